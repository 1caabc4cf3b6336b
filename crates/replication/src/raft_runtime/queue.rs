//! A bounded channel from many senders to one receiver, which has no buffer while the receiver waits.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::ops::RangeInclusive;
use std::sync::{Arc, Weak};
use std::task::{Poll, Waker};

use openraft::async_runtime::{
    Mpsc, MpscReceiver, MpscSender, MpscWeakSender, SendError, TryRecvError,
};
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::coop::cooperative;

pub(crate) struct SmallMpsc;

struct Shared<T> {
    /// It has a permit for each further message, and is closed with the receiver.
    room: Semaphore,
    queue: Mutex<Queue<T>>,
}

struct Queue<T> {
    /// Boxed, because most are large, and openraft's futures would keep room for them.
    messages: VecDeque<Box<T>>,
    receiver: Option<Waker>,
    /// One of the ends is gone.
    is_closed: bool,
}

/// The channel is closed when the last clone is dropped.
pub(crate) struct Sender<T>(Arc<SendingEnd<T>>);

pub(crate) struct WeakSender<T>(Weak<SendingEnd<T>>);

struct SendingEnd<T>(Arc<Shared<T>>);

pub(crate) struct Receiver<T>(Arc<Shared<T>>);

impl Mpsc for SmallMpsc {
    type Sender<T: Send> = Sender<T>;
    type Receiver<T: Send> = Receiver<T>;
    type WeakSender<T: Send> = WeakSender<T>;

    fn channel<T: Send>(buffer: usize) -> (Sender<T>, Receiver<T>) {
        let shared = Arc::new(Shared {
            room: Semaphore::new(buffer),
            queue: Mutex::new(Queue {
                messages: VecDeque::new(),
                receiver: None,
                is_closed: false,
            }),
        });
        let sender = Sender(Arc::new(SendingEnd(Arc::clone(&shared))));
        (sender, Receiver(shared))
    }

    fn buffer_size_range() -> RangeInclusive<usize> {
        1..=Semaphore::MAX_PERMITS
    }
}

impl<T: Send> MpscSender<SmallMpsc, T> for Sender<T> {
    fn send(&self, message: T) -> impl Future<Output = Result<(), SendError<T>>> + Send {
        let (shared, message) = (&self.0.0, Box::new(message));
        async move {
            let permit = shared.room.acquire().await;
            let mut queue = shared.queue.lock();
            match permit {
                Ok(permit) if !queue.is_closed => permit.forget(),
                Ok(_) | Err(_) => return Err(SendError(*message)),
            }
            queue.messages.push_back(message);
            let receiver = queue.receiver.take();
            drop(queue);
            receiver.into_iter().for_each(Waker::wake);
            Ok(())
        }
    }

    fn downgrade(&self) -> WeakSender<T> {
        WeakSender(Arc::downgrade(&self.0))
    }
}

impl<T: Send> MpscWeakSender<SmallMpsc, T> for WeakSender<T> {
    fn upgrade(&self) -> Option<Sender<T>> {
        self.0.upgrade().map(Sender)
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Sender<T> {
        Sender(Arc::clone(&self.0))
    }
}

impl<T> Clone for WeakSender<T> {
    fn clone(&self) -> WeakSender<T> {
        WeakSender(Weak::clone(&self.0))
    }
}

impl<T> Drop for SendingEnd<T> {
    fn drop(&mut self) {
        let mut queue = self.0.queue.lock();
        queue.is_closed = true;
        let receiver = queue.receiver.take();
        drop(queue);
        receiver.into_iter().for_each(Waker::wake);
    }
}

impl<T> Receiver<T> {
    /// If the channel is empty, the waker is told when that changes.
    fn take(&self, waker: Option<&Waker>) -> Result<T, TryRecvError> {
        let mut queue = self.0.queue.lock();
        if let Some(message) = queue.messages.pop_front() {
            drop(queue);
            self.0.room.add_permits(1);
            return Ok(*message);
        } else if queue.is_closed {
            return Err(TryRecvError::Disconnected);
        } else if let Some(waker) = waker {
            (queue.messages, queue.receiver) = (VecDeque::new(), Some(waker.clone()));
        }
        Err(TryRecvError::Empty)
    }
}

impl<T: Send> MpscReceiver<T> for Receiver<T> {
    fn recv(&mut self) -> impl Future<Output = Option<T>> + Send {
        cooperative(poll_fn(|context| match self.take(Some(context.waker())) {
            Err(TryRecvError::Empty) => Poll::Pending,
            taken => Poll::Ready(taken.ok()),
        }))
    }

    fn try_recv(&mut self) -> Result<T, TryRecvError> {
        self.take(None)
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        self.0.room.close();
        let mut queue = self.0.queue.lock();
        queue.is_closed = true;
        // Their senders may wait for responses. They are dropped after the lock is released.
        let unread = (std::mem::take(&mut queue.messages), queue.receiver.take());
        drop((queue, unread));
    }
}
