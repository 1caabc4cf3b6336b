//! The broker's liveness and readiness, for probes.
//!
//! Ready: clients can be served. Alive: no restart is needed. A broker that is starting or stopping is alive but not
//! ready. A dead broker is not ready either, and stays dead until it is restarted.

use std::sync::OnceLock;

use parking_lot::RwLock;

/// The broker's health. Shared by `Arc`; no other work is done while the lock is held.
pub struct Health {
    state: RwLock<HealthState>,
    readiness_checks: RwLock<Vec<ReadinessCheck>>,
    replica_check: OnceLock<ReadinessCheck>,
}

type ReadinessCheck = Box<dyn Fn() -> Option<String> + Send + Sync>;

impl std::fmt::Debug for Health {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.state.fmt(f)
    }
}

#[derive(Clone, Debug)]
enum HealthState {
    Ready,
    NotReady { reason: String },
    Dead { reason: String },
}

impl Health {
    /// Alive, but not ready yet.
    pub fn starting() -> Health {
        Health {
            state: RwLock::new(HealthState::NotReady {
                reason: "starting".to_owned(),
            }),
            readiness_checks: RwLock::default(),
            replica_check: OnceLock::new(),
        }
    }

    /// Adds a check that each probe runs while the broker is otherwise ready. It returns why the broker is not ready,
    /// and must not block.
    pub fn add_readiness_check(&self, check: impl Fn() -> Option<String> + Send + Sync + 'static) {
        self.readiness_checks.write().push(Box::new(check));
    }

    /// Sets the further check of `/readyz/replicas`, under the same rules. Only the first call has an effect.
    pub fn set_replica_check(&self, check: impl Fn() -> Option<String> + Send + Sync + 'static) {
        self.replica_check.get_or_init(|| Box::new(check));
    }

    pub fn is_ready(&self) -> bool {
        self.readiness().is_ok()
    }

    /// Marks the broker as ready.
    pub fn set_ready(&self) {
        self.set_unless_dead(HealthState::Ready);
    }

    /// Marks the broker as not ready, with the reason.
    pub fn set_not_ready(&self, reason: &str) {
        self.set_unless_dead(HealthState::NotReady {
            reason: reason.to_owned(),
        });
    }

    /// Marks the broker as dead: only a restart helps. The first reason is kept.
    pub fn set_dead(&self, reason: &str) {
        self.set_unless_dead(HealthState::Dead {
            reason: reason.to_owned(),
        });
    }

    fn set_unless_dead(&self, next: HealthState) {
        let mut state = self.state.write();
        if !matches!(*state, HealthState::Dead { .. }) {
            *state = next;
        }
    }

    /// `Ok`, or why a restart is needed.
    pub(super) fn liveness(&self) -> Result<(), String> {
        match &*self.state.read() {
            HealthState::Ready | HealthState::NotReady { .. } => Ok(()),
            HealthState::Dead { reason } => Err(reason.clone()),
        }
    }

    /// `Ok`, or why clients are not served.
    pub(super) fn readiness(&self) -> Result<(), String> {
        if let HealthState::NotReady { reason } | HealthState::Dead { reason } = &*self.state.read()
        {
            return Err(reason.clone());
        }
        let checks = self.readiness_checks.read();
        checks.iter().find_map(|check| check()).map_or(Ok(()), Err)
    }

    /// `Ok`, or why the broker is not ready or has replicas that are behind.
    pub(super) fn replica_readiness(&self) -> Result<(), String> {
        self.readiness()?;
        let behind = self.replica_check.get().and_then(|check| check());
        behind.map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(health: &Health, live: Result<(), &str>, ready: Result<(), &str>) {
        assert_eq!(health.liveness(), live.map_err(str::to_owned));
        assert_eq!(health.readiness(), ready.map_err(str::to_owned));
    }

    #[test]
    fn a_broker_is_alive_before_and_after_it_is_ready() {
        let health = Health::starting();
        check(&health, Ok(()), Err("starting"));
        health.set_ready();
        check(&health, Ok(()), Ok(()));
        health.set_not_ready("stopping");
        check(&health, Ok(()), Err("stopping"));
    }

    #[test]
    fn a_dead_broker_stays_dead() {
        let health = Health::starting();
        health.set_dead("disk");
        health.set_ready();
        health.set_dead("something later");
        check(&health, Err("disk"), Err("disk"));
    }
}
