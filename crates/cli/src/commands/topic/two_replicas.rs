//! What users must know about topics with two replicas, on standard error.

/// The controller assigns witnesses a moment after it has changed the replicas.
pub(super) fn warn_without_witness(topic: &str, brokers: usize) {
    if brokers <= 2 {
        return warn(topic);
    }
    message!(
        "warning: {topic} has two replicas and no witness (a third broker that votes in leader elections) yet. \
         Until it has one, it is unavailable while either replica is down"
    );
}

/// With two voters a majority needs both.
pub(super) fn warn(topic: &str) {
    message!(
        "warning: {topic} has two replicas and no witness (a third broker that votes in leader elections), \
         so it is unavailable while either replica is down. Add a third broker to tolerate one failure"
    );
}

/// With a witness, a majority does not need both disks.
pub(super) fn note_one_disk(topic: &str) {
    message!(
        "note: while one of the two replicas of {topic} is down or slow, records are acknowledged by a single \
         disk, unless min.insync.replicas is 2"
    );
}
