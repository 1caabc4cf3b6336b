//! ShareGroupDescribe, for one group.

use super::ShareContext;
use crate::operations::GroupRejection;
use crate::operations::modern::GroupStep;
use crate::state::ShareGroup;

#[derive(Clone, Debug)]
pub struct DescribeShareGroup {
    pub group_id: String,
}

impl DescribeShareGroup {
    pub(crate) fn decide(self, step: GroupStep<'_>) -> Result<Box<ShareGroup>, GroupRejection> {
        let context = ShareContext::open(step, &self.group_id)?;
        context.require_group("Group")?;
        Ok(Box::new(context.group))
    }
}
