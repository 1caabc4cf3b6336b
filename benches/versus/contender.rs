//! The contenders: brokers with different settings.

use clap::ValueEnum;
use ottla_tests::{BrokerKind, BrokerSettings};

/// A broker with one of the common configurations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Contender {
    /// Apache Kafka with its defaults: acknowledged records are in the page cache
    Kafka,
    /// Apache Kafka with log.flush.interval.messages=1: acknowledged records are on the disks of
    /// all in-sync replicas
    KafkaFsync,
    /// Ottla with ottla.flush=async: the same durability as Kafka's default
    OttlaAsync,
    /// Ottla with its defaults: acknowledged records are on disk
    OttlaFsync,
    /// The program of `--before`, with ottla.flush=async
    #[value(skip)]
    BeforeAsync,
    /// The program of `--before`, with its defaults
    #[value(skip)]
    BeforeFsync,
    /// The broker of `--peer`
    #[value(skip)]
    Peer,
}

impl Contender {
    /// The contenders by default.
    pub(crate) const USUAL: [Contender; 4] = [
        Contender::Kafka,
        Contender::KafkaFsync,
        Contender::OttlaAsync,
        Contender::OttlaFsync,
    ];

    /// The kind of its brokers; `None` if they are not started for a measurement.
    pub(crate) fn kind(self) -> Option<BrokerKind> {
        match self {
            Contender::Kafka | Contender::KafkaFsync => Some(BrokerKind::Kafka),
            Contender::Peer => None,
            _ => Some(BrokerKind::Ottla),
        }
    }

    /// The same settings with the program of `--before`, if this is Ottla.
    pub(crate) fn before(self) -> Option<Contender> {
        match self {
            Contender::OttlaAsync => Some(Contender::BeforeAsync),
            Contender::OttlaFsync => Some(Contender::BeforeFsync),
            _ => None,
        }
    }

    pub(crate) fn settings(self) -> BrokerSettings {
        match self {
            Contender::Kafka | Contender::OttlaFsync | Contender::BeforeFsync | Contender::Peer => {
                BrokerSettings::default()
            }
            Contender::KafkaFsync => {
                BrokerSettings::default().with("log.flush.interval.messages", "1")
            }
            Contender::OttlaAsync | Contender::BeforeAsync => {
                BrokerSettings::default().with("ottla.flush", "async")
            }
        }
    }
}

impl std::fmt::Display for Contender {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.pad(match self {
            Contender::Kafka => "kafka",
            Contender::KafkaFsync => "kafka (fsync)",
            Contender::OttlaAsync => "ottla (async)",
            Contender::OttlaFsync => "ottla (fsync)",
            Contender::BeforeAsync => "before (async)",
            Contender::BeforeFsync => "before (fsync)",
            Contender::Peer => "peer",
        })
    }
}
