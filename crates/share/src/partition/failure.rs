//! How the deliveries of a record ended. Only the last failure is saved, without its consumer.

use std::fmt::Write;
use std::sync::Arc;

use ottla_statemachine::Timestamp;

use crate::batches::{FailureKind, LastFailure};

/// Of a client id, in characters.
const CLIENT_ID_MAX: usize = 100;

/// A consumer that can hold locks.
#[derive(Debug, PartialEq, Eq)]
pub struct LockHolder {
    pub(super) member_id: Box<str>,
    client_id: Box<str>,
}

/// A failed delivery, and those before it. Records that failed together share it.
#[derive(Debug)]
pub(super) struct FailedDelivery {
    pub(super) last: LastFailure,
    pub(super) holder: Option<Arc<LockHolder>>,
    pub(super) earlier: Option<Arc<FailedDelivery>>,
}

impl LockHolder {
    pub fn new(member_id: &str, client_id: &str) -> Arc<Self> {
        Arc::new(Self {
            member_id: member_id.into(),
            client_id: client_id.chars().take(CLIENT_ID_MAX).collect(),
        })
    }

    pub(super) fn is(&self, other: &LockHolder) -> bool {
        self.member_id == other.member_id
    }
}

/// For people: "Delivery 1, 4.0 s before dead-lettering: released by "worker". Delivery 2, …".
pub(super) fn reason(last: Option<&FailedDelivery>, delivery_count: i16, now: Timestamp) -> String {
    let known = std::iter::successors(last, |it| it.earlier.as_deref());
    let known: Vec<_> = (1..=delivery_count).rev().zip(known).collect();
    let mut text = match known
        .last()
        .map_or(delivery_count, |(number, _)| number - 1)
    {
        0 => String::new(),
        1 => "Delivery 1 failed under a previous leader. ".to_owned(),
        unknown => format!("Deliveries 1 to {unknown} failed under a previous leader. "),
    };
    for (number, failure) in known.into_iter().rev() {
        let seconds = now.since_ms(Timestamp(failure.last.at_ms)).max(0) as f64 / 1000.0;
        let who = match &failure.holder {
            Some(holder) => format!("{:?}", holder.client_id),
            None => "a consumer".to_owned(),
        };
        let how = match failure.last.kind {
            FailureKind::Released => format!("released by {who}"),
            FailureKind::Rejected => format!("rejected by {who}"),
            FailureKind::LockExpired => format!("the lock held by {who} expired"),
            FailureKind::Disconnected => format!("{who} disconnected"),
            FailureKind::Closed => format!("{who} closed its session"),
        };
        write!(
            text,
            "Delivery {number}, {seconds:.1} s before dead-lettering: {how}. "
        )
        .expect("a string can be written to");
    }
    text.trim_end().to_owned()
}
