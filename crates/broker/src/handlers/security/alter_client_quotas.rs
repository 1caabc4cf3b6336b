//! AlterClientQuotas (KIP-546): sets and removes quotas of users, client ids and addresses.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_metadata::operations::{
    AlterClientQuotas, MetadataError, QuotaAlteration, QuotaOutcome, RequestedEntity,
};
use ottla_metadata::quota::{EntityType, QuotaRate};
use ottla_metadata::record::ClusterSecret;
use ottla_platform::seed::secret_bytes;
use ottla_protocol::messages::alter_client_quotas_request::EntryData as RequestedEntry;
use ottla_protocol::messages::alter_client_quotas_response::{EntityData, EntryData};
use ottla_protocol::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse, StrBytes};

pub(crate) fn handle(call: RequestContext<'_>, request: AlterClientQuotasRequest) -> Reply {
    let (access, reach) = call.authorize_administration(Operation::AlterConfigs);
    let mut alterations: Vec<QuotaAlteration> =
        request.entries.into_iter().map(alteration).collect();
    let entities: Vec<RequestedEntity> = alterations.iter().map(|it| it.entity.clone()).collect();
    let image = call.metadata_image();
    let reach = match reach {
        Ok(reach) => reach,
        Err(rejected) => return access.now(rejection(entities, &rejected)),
    };
    let mut denied = Vec::new();
    if let Some(managed) = reach.scope().map(|it| it.in_image(&image)) {
        alterations.retain(|QuotaAlteration { entity, .. }| {
            let user = entity
                .get(EntityType::User.name())
                .and_then(Option::as_deref);
            let result = call.check_managed_user(&managed, user.unwrap_or_default());
            let is_allowed = result.is_ok();
            denied.extend((!is_allowed).then(|| QuotaOutcome {
                entity: entity.clone(),
                result,
            }));
            is_allowed
        });
    }
    let altered = call
        .broker
        .metadata
        .for_request()
        .alter_client_quotas(AlterClientQuotas {
            alterations,
            validate_only: request.validate_only,
            secret: ClusterSecret(secret_bytes()),
        });
    access.later(async move {
        match altered.await {
            Ok(outcomes) => response([outcomes, denied].concat()),
            Err(code) => rejection(entities, &MetadataError::from_code(code)),
        }
    })
}

fn alteration(entry: RequestedEntry) -> QuotaAlteration {
    let parts = entry.entity.into_iter().map(|part| {
        let name = part.entity_name.map(|name| name.to_string());
        (part.entity_type.to_string(), name)
    });
    let changes = entry.ops.into_iter().map(|change| {
        let rate = (!change.remove).then_some(QuotaRate(change.value));
        (change.key.to_string(), rate)
    });
    QuotaAlteration {
        entity: parts.collect(),
        changes: changes.collect(),
    }
}

fn response(outcomes: Vec<QuotaOutcome>) -> AlterClientQuotasResponse {
    let entries = outcomes.into_iter().map(|QuotaOutcome { entity, result }| {
        let parts = entity.into_iter().map(|(kind, name)| {
            EntityData::default()
                .with_entity_type(StrBytes::from_string(kind))
                .with_entity_name(name.map(StrBytes::from_string))
        });
        let entry = EntryData::default()
            .with_entity(parts.collect())
            .with_error_message(None);
        match result {
            Ok(()) => entry,
            Err(rejected) => entry
                .with_error_code(rejected.code.code())
                .with_error_message(Some(StrBytes::from_string(rejected.message))),
        }
    });
    AlterClientQuotasResponse::default().with_entries(entries.collect())
}

/// The same error for all entities.
fn rejection(
    entities: Vec<RequestedEntity>,
    rejected: &MetadataError,
) -> AlterClientQuotasResponse {
    let outcomes = entities.into_iter().map(|entity| QuotaOutcome {
        entity,
        result: Err(rejected.clone()),
    });
    response(outcomes.collect())
}
