//! The replicated state: the result of replaying the log.

mod apply;
mod consumer;
mod group;
mod modern;
mod modern_view;
mod producers;
mod share;
#[allow(
    clippy::module_inception,
    reason = "the type that the module is named for"
)]
mod state;
mod streams;

pub use consumer::ConsumerGroup;
pub(crate) use group::offset_bytes;
pub use group::{LoggedGroup, PendingOffset};
pub use modern::{ModernGroup, ModernProtocol};
pub use modern_view::{MemberEpoch, ModernGroupView};
pub use producers::TransactionalProducers;
pub use share::ShareGroup;
pub use state::GroupCoordinatorState;
pub use streams::StreamsGroup;
