//! The threads that decode and encode records. There are as many as writers have worked at the same time.
//!
//! The allocator keeps freed memory for each thread. If the runtime's many blocking threads took turns, each would keep
//! buffers of its own, and together they would exceed the limit of memory.

use std::sync::mpsc::{SyncSender, sync_channel};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::table::computed;

type Work = Box<dyn FnOnce() + Send>;

#[derive(Default)]
pub(super) struct EncodingThreads {
    /// A thread ends when its sender is dropped, which happens if its caller is canceled.
    idle: Mutex<Vec<SyncSender<Work>>>,
}

impl EncodingThreads {
    /// The caller must hold a turn, which limits the number of threads.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        // The simulator has only one thread.
        if cfg!(ottla_sim) {
            return computed(work).await;
        }
        let idle = self.idle.lock().pop();
        let (thread, (reply, result)) = (idle.map_or_else(start_thread, Ok)?, oneshot::channel());
        // If the thread has ended, the work is dropped with its reply.
        let _ = thread.try_send(Box::new(move || drop(reply.send(work()))));
        let result = result
            .await
            .map_err(|_| "the thread that encodes records has ended")?;
        self.idle.lock().push(thread);
        result
    }
}

fn start_thread() -> Result<SyncSender<Work>, String> {
    let (sender, receiver) = sync_channel::<Work>(1);
    std::thread::Builder::new()
        .name("capture-encoder".to_owned())
        .spawn(move || receiver.into_iter().for_each(|work| work()))
        .map_err(|why| format!("a thread for encoding records cannot start: {why}"))?;
    Ok(sender)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consecutive_work_runs_on_the_same_thread() {
        let threads = EncodingThreads::default();
        let id = || {
            futures::executor::block_on(threads.run(|| Ok(std::thread::current().id()))).unwrap()
        };
        let first = id();
        assert_ne!(first, std::thread::current().id());
        assert_eq!(id(), first);
    }
}
