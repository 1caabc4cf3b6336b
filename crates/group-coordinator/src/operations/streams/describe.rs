//! StreamsGroupDescribe, for one group.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::StreamsContext;
use crate::operations::GroupRejection;
use crate::operations::modern::GroupStep;
use crate::record::MemberId;
use crate::state::StreamsGroup;
use crate::topology::ConfiguredTopology;
use crate::volatile::ReportedOffsets;

#[derive(Clone, Debug)]
pub struct DescribeStreamsGroup {
    pub group_id: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedStreamsGroup {
    pub group: Box<StreamsGroup>,
    /// The topology with its partition counts, if all its topics are as it needs them.
    pub configured: Option<Arc<ConfiguredTopology>>,
    pub task_offsets: BTreeMap<MemberId, ReportedOffsets>,
}

impl DescribeStreamsGroup {
    pub(crate) fn decide(
        self,
        step: GroupStep<'_>,
    ) -> Result<DescribedStreamsGroup, GroupRejection> {
        let context = StreamsContext::open(step, &self.group_id)?;
        context.require_group("Group")?;
        let topology = context.group.topology();
        let configured = topology.and_then(|it| context.configure(it).ok());
        let task_offsets = context.local().map(|it| it.streams.task_offsets.clone());
        Ok(DescribedStreamsGroup {
            configured: configured
                .map(|(_, it)| it)
                .filter(|it| it.problem.is_none()),
            task_offsets: task_offsets.unwrap_or_default(),
            group: Box::new(context.group),
        })
    }
}
