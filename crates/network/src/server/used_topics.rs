//! The topics that a connection has used, so that it can be closed when one of them grows. Clients request metadata as soon as
//! a connection is closed, and otherwise only every few minutes.
//!
//! It is a Bloom filter, which needs no lock and has a fixed size. A false positive costs a client one reconnection.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::Waker;

use ottla_protocol::TopicId;

const WORDS: usize = 16;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TopicUse {
    Produce,
    Consume,
    /// A Metadata request has named the topic. After a broker's restart, an idle producer has no other connection.
    Describe,
}

/// Clones share it.
#[derive(Clone, Debug, Default)]
pub struct UsedTopics(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    is_outdated: AtomicBool,
    filter: [AtomicU64; WORDS],
    /// Of the connection's task.
    waker: OnceLock<Waker>,
}

impl UsedTopics {
    /// Returns whether this is the first such use.
    #[inline]
    pub fn add(&self, topic: TopicId, used: TopicUse) -> bool {
        let (word, bits) = self.place_of(topic, used);
        let is_first = word.load(Relaxed) & bits != bits;
        if is_first {
            word.fetch_or(bits, Relaxed);
        }
        is_first
    }

    /// If the connection has used the topic, it is closed once it has answered the requests that it has begun.
    pub(crate) fn close_if_used(&self, topic: TopicId, used: TopicUse) {
        let (word, bits) = self.place_of(topic, used);
        if word.load(Relaxed) & bits == bits {
            self.close();
        }
    }

    pub(crate) fn close_if_unused(&self) {
        if self.0.filter.iter().all(|it| it.load(Relaxed) == 0) {
            self.close();
        }
    }

    fn close(&self) {
        self.0.is_outdated.store(true, Ordering::Release);
        self.0.waker.get().into_iter().for_each(Waker::wake_by_ref);
    }

    pub(super) fn set_waker(&self, waker: &Waker) {
        self.0.waker.get_or_init(|| waker.clone());
    }

    pub(super) fn is_outdated(&self) -> bool {
        self.0.is_outdated.load(Ordering::Acquire)
    }

    /// Topic IDs are random, so their bits serve as hashes.
    #[inline]
    fn place_of(&self, topic: TopicId, used: TopicUse) -> (&AtomicU64, u64) {
        let [.., word, one, two, three] = *topic.0.as_bytes();
        let word = &self.0.filter[(usize::from(word) + used as usize) % WORDS];
        (word, 1 << (one % 64) | 1 << (two % 64) | 1 << (three % 64))
    }
}
