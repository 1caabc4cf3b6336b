//! Volatile state that only the leader of the partition keeps: groups in a rebalance, members
//! that wait for a response, and their deadlines.

mod group;
mod member;
mod modern;
mod protocols;
#[allow(
    clippy::module_inception,
    reason = "the type that the module is named for"
)]
mod volatile;

pub use group::{ClassicGroup, GroupPhase};
pub use member::{AwaitedReply, ClassicGroupMember, MemberProtocol};
pub use modern::ReportedOffsets;
pub(crate) use modern::{ModernVolatile, PatternRefresh};
pub use volatile::GroupVolatileState;
