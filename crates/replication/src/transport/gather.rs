//! Collects the messages of many groups for one system call.

use tokio::task::yield_now;

use super::limits::WRITE_BATCH;

/// Lets the tasks that are ready run, for as long as they add messages to a batch. The runtime would otherwise run a
/// connection's task directly after each task that gives it a message. Nothing is delayed if no task is ready.
pub(super) async fn gather<T>(batch: &mut Vec<T>, mut next: impl FnMut() -> Option<T>) {
    while batch.len() < WRITE_BATCH {
        let before = batch.len();
        yield_now().await;
        batch.extend(std::iter::from_fn(&mut next).take(WRITE_BATCH - before));
        if batch.len() == before {
            break;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    #[tokio::test]
    async fn takes_the_messages_of_ready_tasks_up_to_the_limit() {
        for (tasks, expected) in [(0, 0), (10, 10), (WRITE_BATCH + 5, WRITE_BATCH)] {
            let (sender, mut receiver) = mpsc::channel(2 * WRITE_BATCH);
            for number in 0..tasks {
                let sender = sender.clone();
                tokio::spawn(async move { sender.send(number).await });
            }
            let mut batch = Vec::new();
            gather(&mut batch, || receiver.try_recv().ok()).await;
            assert_eq!(batch.len(), expected);
        }
    }
}
