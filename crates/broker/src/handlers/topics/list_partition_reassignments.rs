//! ListPartitionReassignments (KIP-455): the partitions that are being reassigned, with the added
//! and removed replicas. Ottla's own tools also get the witnesses and the balancer's moves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_metadata::image::{MetadataImage, PartitionRegistration};
use ottla_protocol::extensions::placement::{
    PLACEMENT_TAG, PlacementReport, REPORTED_MOVES_MAX, ReportedMove,
};
use ottla_protocol::extensions::recovery::{PLAN_ELECTIONS, RECOVERY_TAG};
use ottla_protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use ottla_protocol::messages::{
    BrokerId, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, StrBytes,
    TopicName,
};
use ottla_protocol::{ErrorCode, NodeId};

pub(crate) fn handle(
    call: RequestContext<'_>,
    request: ListPartitionReassignmentsRequest,
) -> Reply {
    let mut response = ListPartitionReassignmentsResponse::default().with_error_message(None);
    let (access, allowed) = call.authorize(Operation::Describe, AclResource::Cluster);
    if !allowed {
        let code = ErrorCode::ClusterAuthorizationFailed;
        return access.now(response.with_error_code(code.code()));
    }
    let image = call.metadata_image();
    if request.unknown_tagged_fields.contains_key(&PLACEMENT_TAG)
        && let Ok(report) =
            serde_json::to_vec(&placement(&image, call.broker.dynamic_config.outages()))
    {
        response
            .unknown_tagged_fields
            .insert(PLACEMENT_TAG, report.into());
    }
    let recovery = request.unknown_tagged_fields.get(&RECOVERY_TAG);
    let plans_elections = recovery.map(|it| it == PLAN_ELECTIONS);
    let requested: Option<BTreeSet<(String, i32)>> = request.topics.map(|topics| {
        let partitions = topics.iter().flat_map(|topic| {
            let numbers = topic.partition_indexes.iter();
            numbers.map(|number| (topic.name.to_string(), *number))
        });
        partitions.collect()
    });
    let mut topics: Vec<OngoingTopicReassignment> = Vec::new();
    for (topic, number, partition) in image.moving() {
        let id = (topic.name.to_string(), number);
        let is_requested = requested
            .as_ref()
            .is_none_or(|requested| requested.contains(&id));
        // A replica that starts empty after a change of its disk is not reassigned.
        if !(is_requested && partition.is_being_reassigned()) {
            continue;
        }
        match topics.last_mut().filter(|last| **last.name == *id.0) {
            Some(last) => last.partitions.push(ongoing(number, partition)),
            None => {
                let name = TopicName::from(StrBytes::from_string(id.0));
                let topic = OngoingTopicReassignment::default().with_name(name);
                topics.push(topic.with_partitions(vec![ongoing(number, partition)]));
            }
        }
    }
    let response = response.with_topics(topics);
    let Some(plans_elections) = plans_elections else {
        return access.now(response);
    };
    let reporting = Arc::clone(&call.broker.storage.recovery).report(plans_elections);
    access.later(async move {
        let report =
            serde_json::to_vec(&reporting.await).expect("texts and numbers can be written");
        response.with_unknown_tagged_field(RECOVERY_TAG, report.into())
    })
}

fn placement(image: &MetadataImage, outages: BTreeMap<i32, String>) -> PlacementReport {
    let mut report = PlacementReport {
        outages,
        ..PlacementReport::default()
    };
    let mut moved = Vec::new();
    for topic in image.topics_in_any_order() {
        for (placed, partition) in topic.partitions.iter().zip(0..) {
            moved.extend(
                placed
                    .last_move
                    .as_ref()
                    .map(|it| (it, topic, partition, placed)),
            );
            if let Some(witness) = placed.witness().filter(|it| !it.is_new) {
                report
                    .witnesses
                    .entry(topic.name.to_string())
                    .or_default()
                    .insert(partition, witness.broker);
            }
            if !placed.is_placed_automatically {
                report.fixed_partitions += 1;
                report.fixed_topics.insert(topic.name.to_string());
            }
        }
    }
    moved.sort_by_key(|it| it.0.time_ms);
    let newest = moved[moved.len().saturating_sub(REPORTED_MOVES_MAX)..].iter();
    let newest = newest.map(|(last_move, topic, partition, placed)| ReportedMove {
        topic: topic.name.to_string(),
        partition: *partition,
        time_ms: last_move.time_ms,
        explanation: last_move.explanation.clone(),
        is_complete: !placed.is_being_reassigned(),
    });
    report.moves = newest.collect();
    report
}

fn ongoing(number: i32, partition: &PartitionRegistration) -> OngoingPartitionReassignment {
    let ids = |nodes: &[NodeId]| nodes.iter().map(|node| BrokerId(node.0)).collect();
    OngoingPartitionReassignment::default()
        .with_partition_index(number)
        .with_replicas(ids(&partition.replicas))
        .with_adding_replicas(ids(&partition.adding))
        .with_removing_replicas(ids(&partition.removing))
}
