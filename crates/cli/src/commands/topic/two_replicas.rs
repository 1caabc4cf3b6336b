//! A warning about topics with two replicas and no witness, on standard error.

/// With two voters a majority needs both.
pub(super) fn warn(topic: &str) {
    eprintln!(
        "warning: {topic} has two replicas and no witness (a third broker that votes in leader elections), \
         so it is unavailable while either replica is down. Add a third broker to tolerate one failure"
    );
}
