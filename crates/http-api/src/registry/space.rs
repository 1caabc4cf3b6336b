//! Keeps one user from filling the registry. The registry does not record who has registered a schema, so a user's
//! part is whatever that user may change.

use std::collections::BTreeSet;

use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::schemas::{SubjectOperation, SubjectRights};
use ottla_metadata::registry::{RegistryError, RegistryErrorCode, RegistryState};

use crate::routes::Admission;
use crate::share::share_of;

/// The size that the whole registry may reach by a change of this caller, if that is less than its limit.
pub(super) async fn size_bytes_max_for(admission: &Admission) -> Option<usize> {
    let broker = &admission.services.broker;
    let (image, capacity) = (
        broker.metadata_cache.current(),
        broker.config.http.registry_bytes_max,
    );
    let (authorizer, peer) = (&broker.security.authorizer, &admission.caller.peer);
    if image.registry().size_bytes() < capacity / 4
        || authorizer.is_trial()
        || authorizer.allows(peer, Operation::AlterConfigs, AclResource::Cluster)
    {
        return None;
    }
    let admission = admission.clone();
    let measuring = broker.schemas.run(move || {
        let rights = SubjectRights {
            broker: &admission.services.broker,
            peer: &admission.caller.peer,
            api: "",
        };
        let registry = image.registry();
        let others = registry
            .size_bytes()
            .saturating_sub(own_bytes(rights, registry));
        others + share_of(capacity, others)
    });
    measuring.await.filter(|it| *it < capacity)
}

fn own_bytes(rights: SubjectRights<'_>, registry: &RegistryState) -> usize {
    let subjects = registry.subjects();
    let subjects = subjects.filter(|it| rights.may(SubjectOperation::Register, it));
    let scopes = registry.all_settings().map(|(scope, _)| scope);
    let scopes =
        scopes.filter(|it| !it.name().is_empty() && rights.may(SubjectOperation::Configure, it));
    registry.size_bytes_of(&BTreeSet::from_iter(subjects.chain(scopes)))
}

pub(super) fn share_exceeded() -> RegistryError {
    let message = "Your subjects have reached their share of the registry, which is three quarters of the space \
                   that other subjects leave: delete subjects permanently, or raise ottla.schemas.bytes.max.";
    RegistryError::new(RegistryErrorCode::SchemaTooLarge, message)
}
