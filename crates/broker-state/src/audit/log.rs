//! Writes events to the broker's log, with the logger `ottla_audit`.

use std::hash::{BuildHasher, Hash};
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::acl::Operation;
use ottla_network::server::{ClientPeer, SignIn};
use ottla_platform::clock::Clock;
use ottla_platform::seed::Hashing;
use parking_lot::Mutex;
use serde_json::Value;

use super::event::{self, Activity, EventStatus, RESOURCES_MAX, shortened};
use super::repeats::Repeats;
use super::resource::{AuditedResource, ResourceOutcome};
use crate::authorizer::AclResource;

/// The logger, by which people find the events and set their level.
const LOGGER: &str = "ottla_audit";
const REPEATS_INTERVAL: Duration = Duration::from_secs(5);

pub struct AuditLog {
    is_enabled: bool,
    clock: Arc<dyn Clock>,
    hashing: Hashing,
    repeats: Mutex<Repeats>,
}

/// What a client was not allowed to do.
pub(crate) struct Rejection<'a> {
    pub(crate) api: &'a str,
    pub(crate) operation: Operation,
    pub(crate) resource: AclResource<'a>,
    /// It was done nevertheless: `ottla.authorizer.mode=log`.
    pub(crate) is_trial: bool,
}

impl AuditLog {
    pub fn new(is_enabled: bool, clock: Arc<dyn Clock>) -> AuditLog {
        AuditLog {
            is_enabled,
            clock,
            hashing: Hashing::default(),
            repeats: Mutex::default(),
        }
    }

    pub fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// A client has signed in, or could not.
    pub fn sign_in(&self, peer: &ClientPeer, sign_in: &SignIn<'_>) {
        if !self.is_enabled {
            return;
        }
        let now_ms = self.clock.now_ms();
        let same = (peer.address.ip(), sign_in.user, sign_in.rejection.is_some());
        self.write_unless_repeated(peer, &same, now_ms, |count| {
            let status = EventStatus {
                is_success: sign_in.rejection.is_none(),
                detail: sign_in.rejection,
                count,
            };
            event::sign_in(peer, sign_in.user, sign_in.method, &status, now_ms)
        });
    }

    /// A client was rejected, or would have been.
    pub(crate) fn rejected(&self, peer: &ClientPeer, rejection: &Rejection<'_>) {
        // A trial without its results would be of no use.
        if !self.is_enabled && !rejection.is_trial {
            return;
        }
        let now_ms = self.clock.now_ms();
        let (resource_type, name) = rejection.resource.parts();
        let principal = &peer.principal;
        let same = (&principal.name, rejection.operation, resource_type, name);
        self.write_unless_repeated(peer, &same, now_ms, |count| {
            let (kind, operation) = (event::kind(resource_type), rejection.operation.name());
            let outcome = if rejection.is_trial {
                "would be refused (ottla.authorizer.mode=log)"
            } else {
                "was refused"
            };
            let name = shortened(name);
            let detail = format!(
                "{operation} on {kind} {name} {outcome}: no ACL allows it, or one denies it"
            );
            let status = EventStatus {
                is_success: rejection.is_trial,
                detail: Some(&detail),
                count,
            };
            let (activity, resource) = (
                Activity::of(rejection.operation),
                AuditedResource::new(kind, name),
            );
            event::api_activity(peer, rejection.api, activity, &[resource], &status, now_ms)
        });
    }

    /// `describe` gets the number of times that the event has happened since it was last logged.
    fn write_unless_repeated(
        &self,
        peer: &ClientPeer,
        same: &impl Hash,
        now_ms: i64,
        describe: impl FnOnce(u32) -> Value,
    ) {
        let same = self.hashing.hash_one(same);
        let client = self.hashing.hash_one(peer.address.ip());
        let count = self.repeats.lock().count(same, client, now_ms);
        if let Some(mut event) = count.map(describe) {
            write(&event);
            // The repetitions of a failed change can have other resources.
            if let Some(resources) = event.get_mut("resources").and_then(Value::as_array_mut) {
                resources.truncate(1);
            }
            self.repeats.lock().remember(same, event.to_string().into());
        }
    }

    /// Logs the repetitions of events that have not come again. It never returns.
    pub async fn write_repeats(&self) {
        loop {
            tokio::time::sleep(REPEATS_INTERVAL).await;
            let now_ms = self.clock.now_ms();
            let due = self.repeats.lock().take_due(now_ms);
            for (text, count) in due {
                let mut event: Value =
                    serde_json::from_str(&text).expect("it was printed from JSON");
                (event["time"], event["count"]) = (now_ms.into(), count.into());
                write(&event);
            }
        }
    }

    /// A client has changed something, or has tried to. `errors` are the names of the errors in the response.
    pub fn changed(
        &self,
        peer: &ClientPeer,
        api: &str,
        activity: Activity,
        resources: &[AuditedResource],
        errors: &[&str],
    ) {
        let now_ms = self.clock.now_ms();
        let errors = errors.join(", ");
        let describe = |resources: &[AuditedResource], count| {
            let status = EventStatus {
                is_success: errors.is_empty(),
                detail: Some(&*errors).filter(|errors| !errors.is_empty()),
                count,
            };
            event::api_activity(peer, api, activity, resources, &status, now_ms)
        };
        let mut resources = resources.to_vec();
        for resource in resources.iter_mut().filter(|_| errors.is_empty()) {
            resource.outcome.get_or_insert(ResourceOutcome::Applied);
        }
        // Changes cost their client more than us, but failures may not.
        let changed = resources.iter().filter(|it| it.may_have_changed()).count();
        if changed == 0 && !errors.is_empty() {
            let same = (&peer.principal.name, api, &errors);
            return self
                .write_unless_repeated(peer, &same, now_ms, |count| describe(&resources, count));
        }
        // Every change is named. The last event also has as many of the failures as fit.
        if resources.len() > RESOURCES_MAX {
            resources.sort_by_key(|it| !it.may_have_changed());
        }
        let (full, last) =
            resources.split_at(changed.saturating_sub(1) / RESOURCES_MAX * RESOURCES_MAX);
        for some in full.chunks(RESOURCES_MAX).chain([last]) {
            write(&describe(some, 1));
        }
    }
}

fn write(event: &Value) {
    tracing::info!(target: LOGGER, "{event}");
}
