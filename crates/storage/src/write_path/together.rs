//! Lets the submissions of one request share a flush round.
//!
//! The thread that syncs would otherwise start with the first partition of a request, and sync many small rounds, each padded to a
//! page of the WAL.

use std::cell::RefCell;
use std::sync::Arc;

use ottla_platform::work::Notifier;
use smallvec::SmallVec;

type Notifiers = SmallVec<Arc<Notifier>, 2>;

thread_local! {
    /// The threads to wake, while this thread is in [`submit_together`].
    static POSTPONED: RefCell<Option<Notifiers>> = const { RefCell::new(None) };
}

/// Runs `submit`, and wakes the threads that sync its submissions only afterwards. It must not wait for them.
pub fn submit_together<T>(submit: impl FnOnce() -> T) -> T {
    let outer = POSTPONED.replace(Some(Notifiers::new()));
    let result = submit();
    for notifier in POSTPONED.replace(outer).into_iter().flatten() {
        notifier.notify();
    }
    result
}

/// Wakes a thread now, or at the end of [`submit_together`].
pub(crate) fn notify_with_others(notifier: &Arc<Notifier>) {
    if !postpone(notifier) {
        notifier.notify();
    }
}

/// Returns false if the caller has to wake the thread itself.
pub(super) fn postpone(notifier: &Arc<Notifier>) -> bool {
    POSTPONED.with_borrow_mut(|postponed| {
        if let Some(known) = postponed
            && !known.iter().any(|it| Arc::ptr_eq(it, notifier))
        {
            known.push(Arc::clone(notifier));
        }
        postponed.is_some()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flusher_is_remembered_once_and_only_during_the_call() {
        let notifier = Arc::<Notifier>::default();
        submit_together(|| {
            assert!(postpone(&notifier) && postpone(&notifier));
            assert_eq!(Arc::strong_count(&notifier), 2);
        });
        assert!(!postpone(&notifier));
        assert_eq!(Arc::strong_count(&notifier), 1);
    }
}
