//! Signals that stop the broker: the first SIGTERM, SIGINT or SIGHUP in order, a second one at once.

use std::io;
use std::sync::Arc;

#[cfg(unix)]
use ottla_platform::process;
#[cfg(unix)]
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::Notify;

/// Registers the signals when it is created, so that none is missed.
pub(crate) struct StopSignals {
    end_of_input: Arc<Notify>,
    #[cfg(unix)]
    terminate: Signal,
    #[cfg(unix)]
    interrupt: Signal,
    /// The terminal was closed. Not handled if it is ignored, as under nohup.
    #[cfg(unix)]
    hangup: Option<Signal>,
}

impl StopSignals {
    #[cfg(unix)]
    pub(crate) fn listen() -> io::Result<Self> {
        let handles_hangup = process::ignores_hangup() == Some(false);
        let hangup = handles_hangup.then(|| signal(SignalKind::hangup()));
        Ok(StopSignals {
            end_of_input: Arc::default(),
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup: hangup.transpose()?,
        })
    }

    #[cfg(not(unix))]
    pub(crate) fn listen() -> io::Result<Self> {
        Ok(StopSignals {
            end_of_input: Arc::default(),
        })
    }

    /// Counts the end of standard input as a signal.
    pub(super) fn watch_input(&self) -> io::Result<()> {
        let end_of_input = Arc::clone(&self.end_of_input);
        let watch = move || {
            // An input that cannot be read has ended too.
            let _ = io::copy(&mut io::stdin(), &mut io::sink());
            end_of_input.notify_one();
        };
        std::thread::Builder::new().spawn(watch).map(drop)
    }

    /// Waits for the next signal and returns its name.
    #[cfg(unix)]
    pub(crate) async fn next(&mut self) -> &'static str {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
            _ = hangup => "SIGHUP",
            () = self.end_of_input.notified() => "end of input",
        }
    }

    /// Waits for the next signal and returns its name.
    #[cfg(not(unix))]
    pub(crate) async fn next(&mut self) -> &'static str {
        // An error means that no signal will ever arrive.
        if tokio::signal::ctrl_c().await.is_err() {
            std::future::pending::<()>().await;
        }
        "Ctrl-C"
    }
}
