//! Finds the result for each resource of a request in its response.

use std::collections::BTreeMap;

use ottla_broker_state::audit::{AuditedResource, ResourceOutcome};
use ottla_protocol::ErrorCode;
use ottla_protocol::response::Response;

use super::change::{configured, quota_entity};

/// Sets the outcome of each resource that the response names. A resource can have a result for each partition.
pub(super) fn set_outcomes(resources: &mut [AuditedResource], response: &Response) {
    let mut outcomes: BTreeMap<String, ResourceOutcome> = BTreeMap::new();
    for (name, code) in results(resources, response) {
        let outcome = ResourceOutcome::of(ErrorCode::from_code(code));
        let known = outcomes.entry(name).or_insert(outcome);
        *known = known.and(outcome);
    }
    for resource in resources {
        resource.outcome = outcomes.get(&resource.name).copied();
    }
}

/// The error codes by the names of the resources. Empty if the response has only one result.
fn results(resources: &[AuditedResource], response: &Response) -> Vec<(String, i16)> {
    macro_rules! each {
        ($items:expr, $item:ident => $name:expr) => {
            Vec::from_iter(
                $items
                    .iter()
                    .map(|$item| ($name.to_string(), $item.error_code)),
            )
        };
    }
    macro_rules! each_partition {
        ($topics:expr, $name:ident, $partitions:ident) => {
            Vec::from_iter($topics.iter().flat_map(|topic| each!(topic.$partitions, _it => topic.$name)))
        };
    }
    let in_order = |codes: Vec<i16>| {
        resources
            .iter()
            .map(|it| it.name.clone())
            .zip(codes)
            .collect()
    };
    match response {
        Response::CreateTopics(response) => each!(response.topics, it => it.name),
        Response::DeleteTopics(response) => {
            // The request may have named the topic by its ID.
            let mut all = each!(response.responses, it => it.topic_id);
            let named = response.responses.iter();
            all.extend(named.filter_map(|it| Some((it.name.as_ref()?.to_string(), it.error_code))));
            all
        }
        Response::CreatePartitions(response) => each!(response.results, it => it.name),
        Response::DeleteRecords(response) => each_partition!(response.topics, name, partitions),
        Response::AlterPartitionReassignments(response) => {
            each_partition!(response.responses, name, partitions)
        }
        Response::ElectLeaders(response) => {
            each_partition!(response.replica_election_results, topic, partition_result)
        }
        Response::AlterReplicaLogDirs(response) => {
            each_partition!(response.results, topic_name, partitions)
        }
        Response::OffsetDelete(response) => each_partition!(response.topics, name, partitions),
        Response::AlterShareGroupOffsets(response) => {
            let topics = response.responses.iter();
            Vec::from_iter(
                topics.flat_map(|topic| each!(topic.partitions, _it => resources[0].name)),
            )
        }
        Response::DeleteShareGroupOffsets(response) => {
            each!(response.responses, _it => resources[0].name)
        }
        Response::AlterConfigs(response) => {
            each!(response.responses, it => configured(it.resource_type, &it.resource_name))
        }
        Response::IncrementalAlterConfigs(response) => {
            each!(response.responses, it => configured(it.resource_type, &it.resource_name))
        }
        Response::CreateAcls(response) => {
            in_order(response.results.iter().map(|it| it.error_code).collect())
        }
        Response::DeleteAcls(response) => in_order(
            response
                .filter_results
                .iter()
                .map(|it| it.error_code)
                .collect(),
        ),
        Response::AlterUserScramCredentials(response) => each!(response.results, it => it.user),
        Response::AlterClientQuotas(response) => each!(response.entries, it => quota_entity(
            it.entity.iter().map(|part| (&*part.entity_type, part.entity_name.as_deref()))
        )),
        Response::DeleteGroups(response) => each!(response.results, it => it.group_id),
        _ => Vec::new(),
    }
}
