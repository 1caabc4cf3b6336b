//! What requests that serve all types of groups need to know of a modern group.

use ottla_protocol::{ErrorCode, TopicId};

use super::{ModernGroup, ModernProtocol};

/// A consumer, streams or share group, whichever it is.
pub trait ModernGroupView {
    /// Kafka's name of the type.
    fn type_name(&self) -> &'static str;

    /// Kafka's name of the state.
    fn state_name(&self) -> &'static str;

    fn has_members(&self) -> bool;

    /// When the last member left, if that is known and none has joined since.
    fn empty_since_ms(&self) -> Option<i64>;

    /// Whether a topic's offsets are in use.
    fn is_subscribed_to(&self, topic: &str) -> bool;

    fn member_epoch(&self, member_id: &str) -> Option<MemberEpoch>;

    /// The member epoch since which a member has held a partition; `None` if it does not.
    fn assignment_epoch(
        &self,
        member_id: &str,
        topic: (&str, TopicId),
        partition: i32,
    ) -> Option<i32>;
}

#[derive(Clone, Copy, Debug)]
pub struct MemberEpoch {
    pub epoch: i32,
    /// Whether the member uses the classic protocol, and so calls it its generation.
    pub is_classic: bool,
}

impl MemberEpoch {
    /// The error for a request of this member with another epoch.
    pub fn mismatch(self) -> ErrorCode {
        if self.is_classic {
            ErrorCode::IllegalGeneration
        } else {
            ErrorCode::StaleMemberEpoch
        }
    }
}

impl<P: ModernProtocol> ModernGroupView for ModernGroup<P> {
    fn type_name(&self) -> &'static str {
        P::NAME
    }

    fn state_name(&self) -> &'static str {
        if self.has_members() {
            P::state_name(self)
        } else {
            "Empty"
        }
    }

    fn has_members(&self) -> bool {
        !self.members().is_empty()
    }

    fn empty_since_ms(&self) -> Option<i64> {
        self.target_timestamp_ms().filter(|_| !self.has_members())
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        self.has_members() && P::is_subscribed_to(self, topic)
    }

    fn member_epoch(&self, member_id: &str) -> Option<MemberEpoch> {
        Some(MemberEpoch {
            is_classic: P::classic(self.members().get(member_id)?).is_some(),
            epoch: self.current(member_id).epoch,
        })
    }

    fn assignment_epoch(
        &self,
        member_id: &str,
        topic: (&str, TopicId),
        partition: i32,
    ) -> Option<i32> {
        let unit = P::unit_of(self, topic, partition)?;
        let current = self.current(member_id);
        let assigned = current.assigned.get(&unit);
        assigned.or_else(|| current.revoking.get(&unit)).copied()
    }
}
