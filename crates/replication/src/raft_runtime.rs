//! Tokio as openraft's runtime, with channels that take little memory while they are empty.
//!
//! A Tokio channel allocates room for 32 messages at a time. Each Raft group has six channels, most of them for large messages,
//! and steady writes use none of them. These channels hold pointers instead.

use std::ops::RangeInclusive;
use std::time::Duration;

use openraft::AsyncRuntime;
use openraft::async_runtime::{
    Mpsc, MpscReceiver, MpscSender, MpscWeakSender, SendError, TryRecvError,
};
use openraft_rt_tokio::TokioRuntime;

type TokioMpsc = <TokioRuntime as AsyncRuntime>::Mpsc;

#[derive(Debug)]
pub(crate) struct RaftRuntime(TokioRuntime);

impl AsyncRuntime for RaftRuntime {
    type Mpsc = BoxingMpsc;

    // All the rest is Tokio's.
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: Send + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + Send> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: Send + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T: Future<Output: Send + 'static> + Send + 'static>(
        future: T,
    ) -> Self::JoinHandle<T::Output> {
        TokioRuntime::spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + Send>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + Send>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        RaftRuntime(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}

pub(crate) struct BoxingMpsc;

/// An end of a channel of boxes.
#[derive(Clone)]
pub(crate) struct Boxing<End>(End);

impl Mpsc for BoxingMpsc {
    type Sender<T: Send> = Boxing<<TokioMpsc as Mpsc>::Sender<Box<T>>>;
    type Receiver<T: Send> = Boxing<<TokioMpsc as Mpsc>::Receiver<Box<T>>>;
    type WeakSender<T: Send> = Boxing<<TokioMpsc as Mpsc>::WeakSender<Box<T>>>;

    fn channel<T: Send>(buffer: usize) -> (Self::Sender<T>, Self::Receiver<T>) {
        let (sender, receiver) = TokioMpsc::channel(buffer);
        (Boxing(sender), Boxing(receiver))
    }

    fn buffer_size_range() -> RangeInclusive<usize> {
        TokioMpsc::buffer_size_range()
    }
}

impl<T: Send, End: MpscSender<TokioMpsc, Box<T>>> MpscSender<BoxingMpsc, T> for Boxing<End> {
    fn send(&self, message: T) -> impl Future<Output = Result<(), SendError<T>>> + Send {
        let sending = self.0.send(Box::new(message));
        async { sending.await.map_err(|it| SendError(*it.0)) }
    }

    fn downgrade(&self) -> <BoxingMpsc as Mpsc>::WeakSender<T> {
        Boxing(self.0.downgrade())
    }
}

impl<T, End: MpscReceiver<Box<T>>> MpscReceiver<T> for Boxing<End> {
    async fn recv(&mut self) -> Option<T> {
        self.0.recv().await.map(|it| *it)
    }

    fn try_recv(&mut self) -> Result<T, TryRecvError> {
        self.0.try_recv().map(|it| *it)
    }
}

impl<T: Send, End: MpscWeakSender<TokioMpsc, Box<T>>> MpscWeakSender<BoxingMpsc, T>
    for Boxing<End>
{
    fn upgrade(&self) -> Option<<BoxingMpsc as Mpsc>::Sender<T>> {
        self.0.upgrade().map(Boxing)
    }
}
