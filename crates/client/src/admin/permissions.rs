//! The operations that the cluster allows this client (KIP-430), also on resources that do not exist yet.

use ottla_protocol::ErrorCode;
use ottla_protocol::messages::describe_topic_partitions_request::TopicRequest;
use ottla_protocol::messages::{
    DescribeClusterRequest, DescribeGroupsRequest, DescribeGroupsResponse,
    DescribeTopicPartitionsRequest, GroupId, TopicName,
};

use super::Admin;
use crate::wire::str_bytes;

/// The last version of DescribeGroups that describes a missing group without an error.
const LAST_WITH_DEAD_GROUPS: i16 = 5;

/// A bit for the code of each allowed operation. The number is negative if the operations are unknown, because the
/// request has failed or the broker does not report them.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct AuthorizedOperations(i32);

impl AuthorizedOperations {
    const UNKNOWN: Self = Self(i32::MIN);

    /// Whether the operation with this ACL code is known to be denied.
    pub fn denies(self, operation: i8) -> bool {
        self.0 >= 0 && (0..31).contains(&operation) && (self.0 & (1 << operation)) == 0
    }

    fn of_response(code: ErrorCode, bits: i32) -> Self {
        match code {
            ErrorCode::None | ErrorCode::UnknownTopicOrPartition => Self(bits),
            ErrorCode::TopicAuthorizationFailed | ErrorCode::GroupAuthorizationFailed => Self(0),
            _ => Self::UNKNOWN,
        }
    }
}

impl Admin<'_> {
    pub async fn cluster_operations(&self) -> AuthorizedOperations {
        let build =
            |_| DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
        let response = self.client.send_to_any_node(build).await;
        response.map_or(AuthorizedOperations::UNKNOWN, |it| {
            let code = ErrorCode::from_code(it.error_code);
            AuthorizedOperations::of_response(code, it.cluster_authorized_operations)
        })
    }

    pub async fn topic_operations(&self, topic: &str) -> AuthorizedOperations {
        let build = |_| {
            let asked = TopicRequest::default().with_name(TopicName(str_bytes(topic)));
            DescribeTopicPartitionsRequest::default()
                .with_topics(vec![asked])
                .with_response_partition_limit(1)
        };
        let response = self.client.send_to_any_node(build).await.ok();
        let described = response.and_then(|it| it.topics.into_iter().next());
        described.map_or(AuthorizedOperations::UNKNOWN, |it| {
            let code = ErrorCode::from_code(it.error_code);
            AuthorizedOperations::of_response(code, it.topic_authorized_operations)
        })
    }

    pub async fn group_operations(&self, group: &str) -> AuthorizedOperations {
        let build = |_| {
            DescribeGroupsRequest::default()
                .with_groups(vec![GroupId(str_bytes(group))])
                .with_include_authorized_operations(true)
        };
        let code = |response: &DescribeGroupsResponse| {
            response.groups.first().map_or(0, |group| group.error_code)
        };
        let sent = self.send_to_coordinator(group, LAST_WITH_DEAD_GROUPS, build, code);
        let found = match sent.await {
            Ok((_, response)) => response.groups.first().map(|it| {
                (
                    ErrorCode::from_code(it.error_code),
                    it.authorized_operations,
                )
            }),
            Err(error) => error.code().map(|code| (code, i32::MIN)),
        };
        found.map_or(AuthorizedOperations::UNKNOWN, |(code, bits)| {
            AuthorizedOperations::of_response(code, bits)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_is_denied_only_if_the_broker_says_so() {
        let denies_read = |code, bits| AuthorizedOperations::of_response(code, bits).denies(3);
        assert!(denies_read(ErrorCode::UnknownTopicOrPartition, 16));
        assert!(denies_read(ErrorCode::TopicAuthorizationFailed, i32::MIN));
        assert!(!denies_read(ErrorCode::None, 8));
        assert!(!denies_read(ErrorCode::None, i32::MIN));
        assert!(!denies_read(ErrorCode::InvalidRequest, 0));
    }
}
