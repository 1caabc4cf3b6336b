//! The consumers of this broker. Each belongs to the principal that has created it: for all others it does not exist.
//!
//! Each has a task that keeps it in its group between requests, and deletes it when none has come for too long.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ottla_config::Config;
use ottla_metadata::image::UserAccount;
use ottla_network::metrics::{Counter, MetricsPage};
use ottla_network::server::StoredUsers;
use ottla_security::principal::Principal;
use parking_lot::Mutex;
use tokio::sync::{MappedMutexGuard, MutexGuard};
use tokio::time::{Instant, sleep_until, timeout};

use super::state::ConsumerState;
use crate::gateway::call::GatewayCall;
use crate::gateway::error::{GatewayError, GatewayErrorCode};
use crate::gateway::service::GatewayService;
use crate::share::share_of;

/// A task looks at its consumer at least this often.
const TICK_MAX: Duration = Duration::from_millis(500);
/// For how long consumers may hold up a broker that stops.
const STOPPING_MAX: Duration = Duration::from_secs(2);

/// The owner, the group and the name.
type InstanceKey = (Principal, String, String);

pub(in crate::gateway) struct ConsumerTable {
    /// Locked before an instance's `usage`. `None` when the broker stops.
    instances: Mutex<Option<BTreeMap<InstanceKey, Arc<ConsumerInstance>>>>,
    count_max: usize,
    idle_max: Duration,
    expired: Counter,
}

struct ConsumerInstance {
    key: InstanceKey,
    /// Set if the owner is one of the cluster's users. The consumer is deleted with that user.
    account: Option<UserAccount>,
    /// Held while brokers are asked, so that one thing happens at a time. `None` once it is deleted.
    state: tokio::sync::Mutex<Option<ConsumerState>>,
    /// The requests under way, and when the last one has ended.
    usage: Mutex<(usize, Instant)>,
}

/// A consumer that a request is about. It is not idle meanwhile.
pub(super) struct InstanceInUse<'a> {
    call: &'a GatewayCall,
    instance: Arc<ConsumerInstance>,
}

impl ConsumerTable {
    pub(in crate::gateway) fn new(config: &Config) -> ConsumerTable {
        ConsumerTable {
            instances: Mutex::new(Some(BTreeMap::new())),
            count_max: config.http.gateway_consumers_max,
            idle_max: config.http.gateway_consumer_idle,
            expired: Counter::default(),
        }
    }

    pub(super) fn insert(
        &self,
        call: &GatewayCall,
        name: &str,
        state: ConsumerState,
    ) -> Result<(), GatewayError> {
        let (key, mut instances) = (key_of(call, name), self.instances.lock());
        let stopping = || GatewayErrorCode::Busy.because("The broker is stopping.");
        let instances = instances.as_mut().ok_or_else(stopping)?;
        if instances.contains_key(&key) {
            let message = "Consumer instance with the specified name already exists.";
            return Err(GatewayErrorCode::ConsumerExists.because(message));
        }
        if instances.len() >= self.count_max {
            return Err(GatewayErrorCode::Busy.because(format!(
                "This broker has reached its limit of consumer instances \
                 (ottla.gateway.consumers.max={}). Delete unused instances, or use another \
                 broker.",
                self.count_max
            )));
        }
        let sign_in = &call.admission.services.sign_in;
        let own = instances.keys().filter(|it| it.0 == key.0).count();
        if call.is_one_of_many_users() && own >= share_of(self.count_max, instances.len() - own) {
            return Err(GatewayErrorCode::Busy.because(format!(
                "Your {own} consumer instances are your share of this broker's limit \
                 (ottla.gateway.consumers.max={}). Delete unused instances, or use another broker.",
                self.count_max
            )));
        }
        let account = sign_in.users.account(&key.0.name);
        let instance = Arc::new(ConsumerInstance {
            account: account.filter(|_| call.admission.caller.method == Some("Basic")),
            key: key.clone(),
            state: tokio::sync::Mutex::new(Some(state)),
            usage: Mutex::new((0, Instant::now())),
        });
        instances.insert(key, Arc::clone(&instance));
        let users = Arc::clone(&sign_in.users);
        tokio::spawn(keep(Arc::clone(call.service()), users, instance));
        Ok(())
    }

    /// Returns whether it was idle, and is removed.
    fn remove_if_idle(&self, instance: &Arc<ConsumerInstance>) -> bool {
        let mut instances = self.instances.lock();
        let (requests, used_at) = *instance.usage.lock();
        let is_idle = requests == 0 && used_at.elapsed() >= self.idle_max;
        is_idle && remove(&mut instances, instance)
    }

    pub(in crate::gateway) async fn stop(&self) {
        let instances = self.instances.lock().take().unwrap_or_default();
        let closing = join_all(instances.values().map(|it| it.close(false)));
        let _ = timeout(STOPPING_MAX, closing).await;
    }

    pub(in crate::gateway) fn write_metrics(&self, page: &mut MetricsPage) {
        let count = self.instances.lock().as_ref().map_or(0, BTreeMap::len);
        page.sample("ottla_gateway_consumers", count);
        page.sample("ottla_gateway_expired_consumers_total", self.expired.get());
    }
}

/// Returns whether it was there; another one may have its name by now.
fn remove(
    instances: &mut Option<BTreeMap<InstanceKey, Arc<ConsumerInstance>>>,
    instance: &Arc<ConsumerInstance>,
) -> bool {
    instances.as_mut().is_some_and(|all| {
        let is_there = all
            .get(&instance.key)
            .is_some_and(|it| Arc::ptr_eq(it, instance));
        is_there && all.remove(&instance.key).is_some()
    })
}

/// The task of a consumer.
async fn keep(
    service: Arc<GatewayService>,
    users: Arc<dyn StoredUsers>,
    instance: Arc<ConsumerInstance>,
) {
    while !service.consumers.remove_if_idle(&instance) {
        if instance
            .account
            .as_ref()
            .is_some_and(|it| !users.still_exists(it))
        {
            remove(&mut service.consumers.instances.lock(), &instance);
            return instance.close(false).await;
        }
        let due_at = match &mut *instance.state.lock().await {
            Some(state) => state.maintain().await,
            None => return,
        };
        sleep_until(due_at.min(Instant::now() + TICK_MAX)).await;
    }
    instance.close(false).await;
    service.consumers.expired.increment();
}

impl ConsumerInstance {
    /// `is_done` says that the client has dealt with the records of its last response.
    async fn close(&self, is_done: bool) {
        let Some(mut state) = self.state.lock().await.take() else {
            return;
        };
        if is_done {
            state.positions.confirm();
        }
        state.leave().await;
    }
}

impl<'a> InstanceInUse<'a> {
    /// That of the path.
    pub(super) fn of(call: &'a GatewayCall) -> Result<InstanceInUse<'a>, GatewayError> {
        let key = key_of(call, call.segment("instance"));
        let instances = call.service().consumers.instances.lock();
        let instance = instances.as_ref().and_then(|it| it.get(&key));
        let instance = Arc::clone(instance.ok_or_else(not_found)?);
        instance.usage.lock().0 += 1;
        Ok(InstanceInUse { call, instance })
    }

    pub(super) async fn lock(&self) -> Result<MappedMutexGuard<'_, ConsumerState>, GatewayError> {
        let state = MutexGuard::try_map(self.instance.state.lock().await, Option::as_mut);
        let mut state = state.map_err(|_| not_found())?;
        state.take_rights_of(self.call);
        Ok(state)
    }

    pub(super) async fn delete(self) {
        let (table, instance) = (&self.call.service().consumers, Arc::clone(&self.instance));
        remove(&mut table.instances.lock(), &instance);
        // A task, so that it leaves its group even if the client goes away.
        let _ = tokio::spawn(async move { instance.close(true).await }).await;
    }
}

impl Drop for InstanceInUse<'_> {
    fn drop(&mut self) {
        let mut usage = self.instance.usage.lock();
        *usage = (usage.0 - 1, Instant::now());
    }
}

fn key_of(call: &GatewayCall, name: &str) -> InstanceKey {
    let owner = call.admission.caller.peer.principal.clone();
    (owner, call.segment("group").to_owned(), name.to_owned())
}

fn not_found() -> GatewayError {
    GatewayErrorCode::ConsumerNotFound.because("Consumer instance not found.")
}
