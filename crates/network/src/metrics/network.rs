//! Metrics of client connections and of the memory for their requests.

use super::counter::Counter;
use super::page::MetricsPage;

/// Metrics of client connections.
#[derive(Debug, Default)]
pub struct NetworkMetrics {
    opened: Counter,
    closed: Counter,
    malformed: Counter,
    too_many: Counter,
    too_many_per_ip: Counter,
    too_many_files: Counter,
    too_fast: Counter,
    tls_failed: Counter,
    sasl_failed: Counter,
    greeting_timed_out: Counter,
    greeting_displaced: Counter,
}

/// Why a connection was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionRefusal {
    /// `max.connections` is reached.
    MaxConnections,
    /// `max.connections.per.ip` is reached.
    MaxConnectionsPerIp,
    /// The quota `connection_creation_rate` of an address is used up.
    ConnectionCreationRate,
    /// The remaining file descriptors are reserved for files.
    OpenFiles,
}

/// Why a client could not authenticate itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthenticationFailure {
    /// The TLS handshake failed.
    Tls,
    /// SASL failed, mostly for a wrong user or password.
    Sasl,
    /// `ottla.authentication.timeout.ms` has passed.
    Timeout,
    /// Its place was needed for another client.
    TooMany,
}

/// Metrics of the memory for requests.
#[derive(Debug, Default)]
pub struct MemoryMetrics {
    waits: Counter,
}

impl NetworkMetrics {
    /// Counts an accepted connection; [`NetworkMetrics::closed`] has to follow once.
    pub fn opened(&self) {
        self.opened.increment();
    }

    /// Counts an accepted connection that was closed.
    pub fn closed(&self) {
        self.closed.increment();
    }

    /// Counts a connection that was closed because of a malformed request.
    pub fn malformed(&self) {
        self.malformed.increment();
    }

    /// Counts a connection that was closed before anything was read.
    pub fn rejected(&self, rejection: ConnectionRefusal) {
        match rejection {
            ConnectionRefusal::MaxConnections => self.too_many.increment(),
            ConnectionRefusal::MaxConnectionsPerIp => self.too_many_per_ip.increment(),
            ConnectionRefusal::ConnectionCreationRate => self.too_fast.increment(),
            ConnectionRefusal::OpenFiles => self.too_many_files.increment(),
        }
    }

    /// Counts a connection that was closed because its client could not authenticate itself.
    pub fn not_authenticated(&self, failure: AuthenticationFailure) {
        match failure {
            AuthenticationFailure::Tls => self.tls_failed.increment(),
            AuthenticationFailure::Sasl => self.sasl_failed.increment(),
            AuthenticationFailure::Timeout => self.greeting_timed_out.increment(),
            AuthenticationFailure::TooMany => self.greeting_displaced.increment(),
        }
    }

    pub(super) fn write(&self, page: &mut MetricsPage) {
        // In this order, a connection that closes in between cannot make the gauge negative.
        let closed = self.closed.get();
        let opened = self.opened.get();
        page.sample("ottla_connections", opened.saturating_sub(closed));
        page.sample("ottla_connections_opened_total", opened);
        page.family("ottla_connections_refused_total")
            .sample(&[("limit", "max.connections")], self.too_many.get())
            .sample(
                &[("limit", "max.connections.per.ip")],
                self.too_many_per_ip.get(),
            )
            .sample(
                &[("limit", "connection_creation_rate")],
                self.too_fast.get(),
            )
            .sample(&[("limit", "open files")], self.too_many_files.get());
        page.sample("ottla_connections_malformed_total", self.malformed.get());
        page.family("ottla_authentication_failures_total")
            .sample(&[("reason", "TLS")], self.tls_failed.get())
            .sample(&[("reason", "SASL")], self.sasl_failed.get())
            .sample(&[("reason", "timeout")], self.greeting_timed_out.get())
            .sample(&[("reason", "too many")], self.greeting_displaced.get());
    }
}

impl MemoryMetrics {
    /// How many requests have had to wait for memory.
    pub fn wait_count(&self) -> u64 {
        self.waits.get()
    }

    /// Counts a request that has to wait for memory.
    pub fn waited(&self) {
        self.waits.increment();
    }

    pub(super) fn write(&self, page: &mut MetricsPage) {
        page.sample("ottla_request_memory_waits_total", self.waits.get());
    }
}
