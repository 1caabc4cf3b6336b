//! ConsumerGroupDescribe, for one group.

use super::ConsumerContext;
use crate::config::PartitionAssignor;
use crate::operations::GroupRejection;
use crate::operations::modern::GroupStep;
use crate::state::ConsumerGroup;

#[derive(Clone, Debug)]
pub struct DescribeConsumerGroup {
    pub group_id: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConsumerGroup {
    /// It shares its data with the coordinator's, so a large group holds no heartbeat up.
    pub group: Box<ConsumerGroup>,
    pub assignor: PartitionAssignor,
}

impl DescribeConsumerGroup {
    pub(crate) fn decide(
        self,
        step: GroupStep<'_>,
    ) -> Result<DescribedConsumerGroup, GroupRejection> {
        let context = ConsumerContext::open(step, &self.group_id)?;
        context.require_group("Group")?;
        Ok(DescribedConsumerGroup {
            assignor: context.group.assignor(context.step.state.config()),
            group: Box::new(context.group),
        })
    }
}
