//! DescribeClientQuotas (KIP-546): the quotas that fit a filter.

use std::collections::BTreeMap;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_metadata::operations::MetadataError;
use ottla_metadata::quota::{EntityType, QuotaEntity, QuotaRate, Quotas};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::describe_client_quotas_request::ComponentData;
use ottla_protocol::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use ottla_protocol::messages::{
    DescribeClientQuotasRequest, DescribeClientQuotasResponse, StrBytes,
};

/// Kafka's codes of what a component of the filter matches.
const MATCH_EXACT: i8 = 0;
const MATCH_DEFAULT: i8 = 1;
const MATCH_SPECIFIED: i8 = 2;

/// What the part of an entity has to be.
enum NameFilter<'a> {
    Exactly(&'a str),
    Default,
    Any,
}

type EntityFilter<'a> = BTreeMap<EntityType, NameFilter<'a>>;

pub(crate) fn handle(call: RequestContext<'_>, request: DescribeClientQuotasRequest) -> Reply {
    let (access, reach) = call.authorize_administration(Operation::DescribeConfigs);
    let filter = reach.and_then(|reach| Ok((reach, parse_filter(&request.components)?)));
    let response = DescribeClientQuotasResponse::default();
    access.now(match filter {
        // The message is empty and not null, as in Kafka.
        Ok((reach, filter)) => {
            let image = call.metadata_image();
            let found = image.client_quotas().iter();
            let is_shown = |entity: &QuotaEntity| {
                reach.covers(|it| it.owns_user(image.tenants(), entity.user().unwrap_or_default()))
            };
            let found = found
                .filter(|(entity, _)| fits(entity, &filter, request.strict) && is_shown(entity));
            response.with_entries(Some(found.map(entry).collect()))
        }
        Err(rejected) => response
            .with_error_code(rejected.code.code())
            .with_error_message(Some(StrBytes::from_string(rejected.message)))
            .with_entries(None),
    })
}

/// A strict filter only finds entities without other parts.
fn fits(entity: &QuotaEntity, filter: &EntityFilter<'_>, is_strict: bool) -> bool {
    let parts: BTreeMap<EntityType, Option<&str>> = entity.parts().collect();
    let fits_name = |(kind, wanted): (&EntityType, &NameFilter<'_>)| {
        parts.get(kind).is_some_and(|name| match wanted {
            NameFilter::Exactly(wanted) => *name == Some(*wanted),
            NameFilter::Default => name.is_none(),
            NameFilter::Any => true,
        })
    };
    filter.iter().all(fits_name) && !(is_strict && parts.len() != filter.len())
}

fn entry((entity, quotas): (QuotaEntity, &Quotas)) -> EntryData {
    let parts = entity.parts().map(|(kind, name)| {
        EntityData::default()
            .with_entity_type(StrBytes::from_static_str(kind.name()))
            .with_entity_name(name.map(|name| StrBytes::from_string(name.to_owned())))
    });
    let values = quotas.iter().map(|(key, QuotaRate(rate))| {
        ValueData::default()
            .with_key(StrBytes::from_static_str(key.name()))
            .with_value(*rate)
    });
    EntryData::default()
        .with_entity(parts.collect())
        .with_values(values.collect())
}

/// The checks and messages are Kafka's.
fn parse_filter(components: &[ComponentData]) -> Result<EntityFilter<'_>, MetadataError> {
    let invalid = |message: String| MetadataError::new(ErrorCode::InvalidRequest, message);
    let mut filter = EntityFilter::new();
    for component in components {
        let entity_type = &*component.entity_type;
        if entity_type.is_empty() {
            return Err(invalid("Invalid empty entity type.".to_owned()));
        }
        let known = EntityType::from_name(entity_type);
        if known.is_some_and(|known| filter.contains_key(&known)) {
            return Err(invalid(format!(
                "Entity type {entity_type} cannot appear more than once in the filter."
            )));
        }
        let Some(known) = known else {
            return Err(MetadataError::new(
                ErrorCode::UnsupportedVersion,
                format!("Unsupported entity type {entity_type}"),
            ));
        };
        let wanted = match (component.match_type, &component._match) {
            (MATCH_EXACT, Some(name)) => NameFilter::Exactly(name),
            (MATCH_DEFAULT, None) => NameFilter::Default,
            (MATCH_SPECIFIED, None) => NameFilter::Any,
            (MATCH_EXACT, None) => {
                let message = "Request specified MATCH_TYPE_EXACT, but set match string to null.";
                return Err(invalid(message.to_owned()));
            }
            (MATCH_DEFAULT, Some(_)) => {
                let message =
                    "Request specified MATCH_TYPE_DEFAULT, but also specified a match string.";
                return Err(invalid(message.to_owned()));
            }
            (MATCH_SPECIFIED, Some(_)) => {
                let message =
                    "Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.";
                return Err(invalid(message.to_owned()));
            }
            (other, _) => return Err(invalid(format!("Unknown match type {other}"))),
        };
        filter.insert(known, wanted);
    }
    if filter.contains_key(&EntityType::Ip) && filter.len() > 1 {
        let message = "Invalid entity filter component combination. IP filter component should not \
                       be used with user or clientId filter component.";
        return Err(invalid(message.to_owned()));
    }
    Ok(filter)
}
