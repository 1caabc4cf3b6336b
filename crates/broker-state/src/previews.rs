//! The previews of the console that have not been confirmed yet. The broker that has shown a preview remembers it, so that its
//! confirmation is valid once, whichever broker receives that.

use std::collections::VecDeque;
use std::time::Duration;

use ottla_protocol::NodeId;
use parking_lot::Mutex;

use crate::context::BrokerContext;
use crate::metadata_runner::{ControllerRequest, ask_peer};

/// A preview that is forgotten has to be shown again.
const PREVIEWS_MAX: usize = 10_000;
const WAIT_MAX: Duration = Duration::from_secs(2);

/// Their random tickets, the oldest first.
#[derive(Default)]
pub struct OpenPreviews(Mutex<VecDeque<u64>>);

impl OpenPreviews {
    pub fn open(&self, ticket: u64) {
        let mut tickets = self.0.lock();
        if tickets.len() == PREVIEWS_MAX {
            tickets.pop_front();
        }
        tickets.push_back(ticket);
    }

    /// Returns whether the preview was open.
    pub(crate) fn close(&self, ticket: u64) -> bool {
        let mut tickets = self.0.lock();
        let found = tickets.iter().rposition(|it| *it == ticket);
        found.and_then(|index| tickets.remove(index)).is_some()
    }

    pub fn count(&self) -> usize {
        self.0.lock().len()
    }
}

impl BrokerContext {
    /// Returns true at most once for a ticket, and false if the broker that has shown its preview does not respond.
    pub async fn close_preview(&self, shown_by: NodeId, ticket: u64) -> bool {
        if shown_by == self.node_id {
            return self.statuses.previews.close(ticket);
        }
        let request = ControllerRequest::ClosePreview(ticket);
        self.is_alive(shown_by)
            && ask_peer(&self.peers, shown_by, &request, WAIT_MAX).await == Some(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ticket_is_valid_once_and_the_oldest_is_forgotten() {
        let previews = OpenPreviews::default();
        (0..=PREVIEWS_MAX as u64).for_each(|it| previews.open(it));
        assert_eq!([0, 1, 1].map(|it| previews.close(it)), [false, true, false]);
        assert_eq!(previews.count(), PREVIEWS_MAX - 1);
    }
}
