//! The send queue of a connection: responses are written in order, several per call, without copying their bytes.
//!
//! A response consists of a few parts: an encoded header, and for a fetch slices of the log's files. On a connection
//! without encryption the kernel sends those by itself. The memory of the request and of the response is released once
//! the last byte has been written.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use ottla_platform::memory::MemoryCharge;
use ottla_platform::net::{self, Socket};
use ottla_protocol::frame_part::FramePart;
use ottla_security::tls::MaybeTlsStream;
use tokio::io::AsyncWrite;

use super::greeting_context::ClientStream;
use super::memory::MemoryPermit;
use crate::limits::SLICES_PER_WRITE_MAX;

/// What responses are written to.
pub(super) trait ResponseSink: AsyncWrite + Unpin {
    /// The socket, if the kernel can send bytes of files to it.
    fn plain_socket(&self) -> Option<&Socket>;
}

impl ResponseSink for ClientStream {
    fn plain_socket(&self) -> Option<&Socket> {
        match self {
            MaybeTlsStream::Plain(socket) => Some(socket),
            MaybeTlsStream::Tls(_) => None,
        }
    }
}

/// The unsent responses of one connection.
pub(super) struct SendQueue {
    /// Contains no empty parts and no responses without parts.
    responses: VecDeque<QueuedResponse>,
    bytes: usize,
    /// TLS keeps bytes that it has accepted until they are flushed.
    is_flushed: bool,
    /// The socket waits until a packet is full. Parts that are in a file are sent by a call of their own, and the few
    /// bytes between them would each get a packet.
    is_corked: bool,
}

struct QueuedResponse {
    parts: VecDeque<FramePart>,
    _memory: (MemoryPermit, Option<MemoryCharge>),
}

impl Default for SendQueue {
    fn default() -> Self {
        SendQueue {
            responses: VecDeque::new(),
            bytes: 0,
            is_flushed: true,
            is_corked: false,
        }
    }
}

impl SendQueue {
    /// Appends a response.
    pub(super) fn push(
        &mut self,
        mut parts: Vec<FramePart>,
        memory: (MemoryPermit, Option<MemoryCharge>),
    ) {
        parts.retain(|part| !part.is_empty());
        if parts.is_empty() {
            return;
        }
        self.bytes += parts.iter().map(FramePart::len).sum::<usize>();
        self.responses.push_back(QueuedResponse {
            parts: parts.into(),
            _memory: memory,
        });
    }

    /// Whether everything has been sent.
    pub(super) fn is_empty(&self) -> bool {
        self.responses.is_empty() && self.is_flushed
    }

    /// The number of unsent bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Sends until the queue is empty or the socket accepts no more.
    pub(super) fn poll_send(
        &mut self,
        context: &mut Context<'_>,
        socket: &mut impl ResponseSink,
    ) -> Poll<io::Result<()>> {
        while !self.responses.is_empty() {
            let from_file = match socket.plain_socket() {
                Some(socket) => ready!(self.poll_send_file(context, socket))?,
                None => None,
            };
            let sent_bytes = match from_file {
                Some(sent_bytes) => sent_bytes,
                None => ready!(self.poll_send_memory(context, socket))?,
            };
            if sent_bytes == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.is_flushed = false;
            self.advance(sent_bytes);
        }
        if std::mem::take(&mut self.is_corked)
            && let Some(socket) = socket.plain_socket()
        {
            net::set_cork(socket, false);
        }
        ready!(Pin::new(socket).poll_flush(context))?;
        self.is_flushed = true;
        Poll::Ready(Ok(()))
    }

    /// Sends the next part from its file; `None` if it has to be sent from memory.
    fn poll_send_file(
        &mut self,
        context: &mut Context<'_>,
        socket: &Socket,
    ) -> Poll<io::Result<Option<usize>>> {
        let part = &mut self.responses[0].parts[0];
        if let Some(source) = &part.source
            && let Some(file) = source.file.upgrade()
        {
            match ready!(net::poll_send_file(
                socket,
                context,
                file,
                source.position,
                part.len()
            )) {
                Err(error) if error.kind() == io::ErrorKind::Unsupported => {}
                sent => return Poll::Ready(sent.map(Some)),
            }
        }
        part.source = None;
        Poll::Ready(Ok(None))
    }

    /// Sends the next parts, up to the first one that the kernel can send from a file.
    fn poll_send_memory(
        &mut self,
        context: &mut Context<'_>,
        socket: &mut impl ResponseSink,
    ) -> Poll<io::Result<usize>> {
        let parts = self.responses.iter().flat_map(|response| &response.parts);
        let mut slices = [IoSlice::new(&[]); SLICES_PER_WRITE_MAX];
        let mut filled = 0;
        for (slice, part) in slices.iter_mut().zip(parts) {
            if part.source.is_some()
                && let Some(socket) = socket.plain_socket()
            {
                if !std::mem::replace(&mut self.is_corked, true) {
                    net::set_cork(socket, true);
                }
                break;
            }
            *slice = IoSlice::new(&part.bytes);
            filled += 1;
        }
        match &slices[..filled] {
            // `send` has a shorter way through the kernel than `writev`.
            [only] => Pin::new(socket).poll_write(context, only),
            several => Pin::new(socket).poll_write_vectored(context, several),
        }
    }

    fn advance(&mut self, sent_bytes: usize) {
        self.bytes -= sent_bytes;
        let mut left_bytes = sent_bytes;
        while let Some(response) = self.responses.front_mut() {
            while let Some(part) = response.parts.front_mut() {
                if left_bytes < part.len() {
                    part.advance(left_bytes);
                    return;
                }
                left_bytes -= part.len();
                response.parts.pop_front();
            }
            self.responses.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::sync::Arc;

    use bytes::Bytes;
    use ottla_protocol::frame_part::FilePosition;
    use tokio::io::AsyncReadExt;

    use super::*;

    /// A socket that accepts a limited number of bytes per call, and counts the calls.
    struct LimitedSocket {
        taken: Vec<u8>,
        per_write: usize,
        writes: usize,
    }

    impl AsyncWrite for LimitedSocket {
        fn poll_write(
            self: Pin<&mut Self>,
            context: &mut Context<'_>,
            bytes: &[u8],
        ) -> Poll<io::Result<usize>> {
            self.poll_write_vectored(context, &[IoSlice::new(bytes)])
        }

        fn poll_write_vectored(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            slices: &[IoSlice<'_>],
        ) -> Poll<io::Result<usize>> {
            let mut taken = 0;
            for slice in slices {
                let length = slice.len().min(self.per_write - taken);
                self.taken.extend_from_slice(&slice[..length]);
                taken += length;
            }
            self.writes += 1;
            Poll::Ready(Ok(taken))
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    impl ResponseSink for LimitedSocket {
        fn plain_socket(&self) -> Option<&Socket> {
            None
        }
    }

    impl LimitedSocket {
        fn new(per_write: usize) -> LimitedSocket {
            LimitedSocket {
                taken: Vec::new(),
                per_write,
                writes: 0,
            }
        }
    }

    fn send(replies: &[&[&'static [u8]]], per_write: usize) -> LimitedSocket {
        let part = |part: &&'static [u8]| Bytes::from_static(part).into();
        let responses = replies.iter().map(|parts| parts.iter().map(part).collect());
        send_parts(responses.collect(), per_write)
    }

    fn send_parts(responses: Vec<Vec<FramePart>>, per_write: usize) -> LimitedSocket {
        let mut outbox = SendQueue::default();
        for parts in responses {
            outbox.push(parts, (MemoryPermit::none(), None));
        }
        let mut socket = LimitedSocket::new(per_write);
        let mut context = Context::from_waker(std::task::Waker::noop());
        assert!(matches!(
            outbox.poll_send(&mut context, &mut socket),
            Poll::Ready(Ok(()))
        ));
        assert!(outbox.is_empty());
        assert_eq!(outbox.bytes(), 0);
        socket
    }

    #[test]
    fn responses_are_sent_in_order_however_little_the_socket_accepts() {
        let replies: &[&[&'static [u8]]] = &[&[b"head", b"", b"slice"], &[b"x"], &[b"", b"yz"]];
        for per_write in [1, 2, 4, 5, 9, 100] {
            assert_eq!(
                send(replies, per_write).taken,
                b"headslicexyz",
                "{per_write}"
            );
        }
    }

    #[test]
    fn responses_that_are_ready_share_a_write() {
        assert_eq!(send(&[&[b"a"], &[b"b", b"c"], &[b"d"]], 100).writes, 1);
    }

    #[test]
    fn more_slices_than_fit_into_a_call_need_several() {
        let many = vec![&b"s"[..]; SLICES_PER_WRITE_MAX + 1];
        let socket = send(&[&many], usize::MAX);
        assert_eq!(
            (socket.taken.len(), socket.writes),
            (SLICES_PER_WRITE_MAX + 1, 2)
        );
    }

    #[test]
    fn an_empty_response_sends_nothing() {
        assert_eq!(send(&[&[], &[b""]], 1).writes, 0);
    }

    /// More than a socket takes at once.
    fn content() -> Bytes {
        (0..=250).collect::<Vec<u8>>().repeat(40_000).into()
    }

    fn file_with(content: &[u8]) -> Arc<File> {
        let mut file = tempfile::tempfile().unwrap();
        std::io::Write::write_all(&mut file, content).unwrap();
        Arc::new(file)
    }

    /// A frame with two slices of a file, which has `mapped` as its mapping.
    fn frame(file: &Arc<File>, mapped: &Bytes) -> Vec<FramePart> {
        let slice = |position: usize, len: usize| FramePart {
            bytes: mapped.slice(position..position + len),
            source: Some(FilePosition {
                file: Arc::<File>::downgrade(file),
                position: position as u64,
            }),
        };
        let memory = |bytes: &'static [u8]| Bytes::from_static(bytes).into();
        vec![
            memory(b"head"),
            slice(7, 10_000_000),
            memory(b"between"),
            slice(99, 1_000),
            memory(b"end"),
        ]
    }

    /// What arrives of a frame on a real connection.
    async fn transfer(parts: Vec<FramePart>) -> io::Result<Vec<u8>> {
        let listener = net::Listener::bind("127.0.0.1", 0).await?;
        let port = listener.local_addr()?.port();
        let (mut near, (far, _)) =
            tokio::try_join!(net::connect("127.0.0.1", port), listener.accept())?;
        let mut far = ClientStream::Plain(far);
        let mut outbox = SendQueue::default();
        outbox.push(parts, (MemoryPermit::none(), None));
        let mut received = vec![0; outbox.bytes()];
        let send = std::future::poll_fn(|context| outbox.poll_send(context, &mut far));
        tokio::try_join!(send, near.read_exact(&mut received))?;
        assert!(outbox.is_empty() && outbox.bytes() == 0 && !outbox.is_corked);
        Ok(received)
    }

    #[tokio::test]
    #[cfg(target_os = "linux")]
    async fn the_kernel_sends_slices_of_files_in_their_place() {
        let content = content();
        let file = file_with(&content);
        let never_read = vec![0; content.len()].into();
        let received = transfer(frame(&file, &never_read)).await.unwrap();
        assert!(received == frame(&file, &content).concat());
    }

    #[tokio::test]
    async fn slices_of_a_file_that_was_closed_are_sent_from_memory() {
        let parts = frame(&file_with(b""), &content());
        assert!(transfer(parts.clone()).await.unwrap() == parts.concat());
    }

    #[test]
    fn an_encrypted_connection_sends_slices_of_files_from_memory() {
        let file = file_with(b"");
        let parts = frame(&file, &content());
        assert!(send_parts(vec![parts.clone()], 70_000).taken == parts.concat());
    }

    #[tokio::test]
    #[cfg(target_os = "linux")]
    async fn a_file_that_is_shorter_than_its_slice_is_an_error() {
        let file = file_with(b"too short");
        let error = transfer(frame(&file, &content())).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    }
}
