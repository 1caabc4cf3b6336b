//! Reads the bodies of requests, within limits for each and for all together.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use http_body_util::BodyExt;
use ottla_config::MemoryLimit;
use ottla_metadata::registry::{RegistryError, RegistryErrorCode};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

const BODY_BYTES_MAX: usize = 16 << 20;
const ALL_BODIES_BYTES_MAX: usize = 64 << 20;
const BODY_TIME_MAX: Duration = Duration::from_secs(30);

/// Taken as bytes arrive, so that announcing a large body reserves nothing.
#[derive(Clone)]
pub(crate) struct BodyMemory {
    free: Arc<Semaphore>,
    bytes_max: usize,
}

#[derive(Default)]
pub(crate) struct RequestBody {
    pub(crate) bytes: Vec<u8>,
    memory: Option<OwnedSemaphorePermit>,
}

impl BodyMemory {
    pub(crate) fn new(limit: MemoryLimit) -> BodyMemory {
        let bytes_max = limit.fit(ALL_BODIES_BYTES_MAX).max(BODY_BYTES_MAX);
        let free = Arc::new(Semaphore::new(bytes_max));
        BodyMemory { free, bytes_max }
    }

    pub(crate) fn used_bytes(&self) -> usize {
        self.bytes_max - self.free.available_permits()
    }

    pub(crate) async fn read(&self, body: Body) -> Result<RequestBody, RegistryError> {
        let read = timeout(BODY_TIME_MAX, self.collect(body)).await;
        read.unwrap_or_else(|_| {
            let message = format!(
                "The request body was not received within {} s.",
                BODY_TIME_MAX.as_secs()
            );
            Err(RegistryError::new(
                RegistryErrorCode::RequestTimeout,
                message,
            ))
        })
    }

    async fn collect(&self, mut body: Body) -> Result<RequestBody, RegistryError> {
        let mut read = RequestBody::default();
        check_size(usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX))?;
        while let Some(frame) = body.frame().await {
            let cut_off = |_| {
                RegistryError::new(
                    RegistryErrorCode::BadRequest,
                    "The request body is incomplete.",
                )
            };
            let data = frame.map_err(cut_off)?.into_data().unwrap_or_default();
            check_size(read.bytes.len() + data.len())?;
            let taken = Arc::clone(&self.free).try_acquire_many_owned(data.len() as u32);
            let taken = taken.map_err(|_| {
                let message = "Too many large requests are in progress. Try again later.";
                RegistryError::new(RegistryErrorCode::Busy, message)
            })?;
            match &mut read.memory {
                Some(memory) => memory.merge(taken),
                None => read.memory = Some(taken),
            }
            read.bytes.extend_from_slice(&data);
        }
        Ok(read)
    }
}

fn check_size(size_bytes: usize) -> Result<(), RegistryError> {
    if size_bytes > BODY_BYTES_MAX {
        let message = format!("The request body exceeds the limit of {BODY_BYTES_MAX} bytes.");
        return Err(RegistryError::new(RegistryErrorCode::BodyTooLarge, message));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn status(memory: &BodyMemory, size_bytes: usize) -> Result<RequestBody, u16> {
        let read = memory.read(Body::from(vec![0; size_bytes])).await;
        read.map_err(|error| error.code.http_status())
    }

    #[tokio::test]
    async fn bodies_are_limited_alone_and_together_until_they_are_dropped() {
        let memory = BodyMemory::new(MemoryLimit::default());
        assert_eq!(status(&memory, BODY_BYTES_MAX + 1).await.err(), Some(413));
        let mut held = Vec::new();
        for _ in 0..4 {
            held.push(status(&memory, BODY_BYTES_MAX).await.unwrap());
        }
        assert_eq!(status(&memory, 1).await.err(), Some(503));
        assert!(status(&memory, 0).await.is_ok());
        drop(held);
        assert_eq!(memory.used_bytes(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_that_never_ends_is_given_up() {
        let endless = futures::stream::pending::<Result<Vec<u8>, std::io::Error>>();
        let read = BodyMemory::new(MemoryLimit::default())
            .read(Body::from_stream(endless))
            .await;
        assert_eq!(read.err().map(|it| it.code.http_status()), Some(408));
    }
}
