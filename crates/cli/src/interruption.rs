//! Work that has something to say or to remove when it is interrupted.

use tokio::signal::unix::{SignalKind, signal};

use crate::failure::CommandError;

/// Turns Ctrl-C and SIGTERM into a failure of the work.
pub(crate) async fn unless_interrupted<T>(
    work: impl Future<Output = Result<T, CommandError>>,
) -> Result<T, CommandError> {
    let mut interrupt = signal(SignalKind::interrupt()).map_err(CommandError::failed)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(CommandError::failed)?;
    tokio::select! {
        result = work => result,
        _ = interrupt.recv() => Err(CommandError::failed("interrupted")),
        _ = terminate.recv() => Err(CommandError::failed("terminated")),
    }
}

/// Treats Ctrl-C and SIGTERM as the normal end of work that goes on for ever.
pub(crate) async fn until_interrupted(
    work: impl Future<Output = Result<(), CommandError>>,
) -> Result<(), CommandError> {
    unless_interrupted(async { Ok(work.await) })
        .await
        .unwrap_or(Ok(()))
}
