//! Settings of transactions and of the topic `__transaction_state`.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "transaction.max.timeout.ms",
        SettingType::Int,
        Some("900000"),
        SettingValidator::AtLeast(1),
        "The maximum transaction timeout that a producer can request.",
    ),
    SettingDefinition::new(
        "transactional.id.expiration.ms",
        SettingType::Int,
        Some("604800000"),
        SettingValidator::AtLeast(1),
        "How long the broker keeps an unused transactional id.",
    ),
    SettingDefinition::new(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        SettingType::Int,
        Some("10000"),
        SettingValidator::AtLeast(1),
        "How often the broker aborts transactions that have timed out.",
    ),
    SettingDefinition::new(
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        SettingType::Int,
        Some("3600000"),
        SettingValidator::AtLeast(1),
        "How often the broker removes expired transactional ids. If transactional.id.expiration.ms is shorter, that is the interval.",
    ),
    SettingDefinition::new(
        "add.partitions.to.txn.retry.backoff.ms",
        SettingType::Int,
        Some("20"),
        SettingValidator::AtLeast(1),
        "The delay between attempts to add a partition to a transaction while the producer's previous transaction is \
         still completing.",
    ),
    SettingDefinition::new(
        "add.partitions.to.txn.retry.backoff.max.ms",
        SettingType::Int,
        Some("100"),
        SettingValidator::AtLeast(0),
        "How long the broker keeps trying to add a partition to a transaction. After that, the client must retry.",
    ),
    SettingDefinition::new(
        "transaction.state.log.num.partitions",
        SettingType::Int,
        Some("50"),
        SettingValidator::AtLeast(1),
        "The number of partitions of the __transaction_state topic. Do not change it after the topic is created.",
    ),
    SettingDefinition::new(
        "transaction.state.log.replication.factor",
        SettingType::Short,
        Some("3"),
        SettingValidator::AtLeast(1),
        "The replication factor of the __transaction_state topic. The topic has fewer replicas while the cluster has \
         too few brokers.",
    ),
    SettingDefinition::new(
        "transaction.state.log.min.isr",
        SettingType::Int,
        Some("2"),
        SettingValidator::AtLeast(1),
        "The value of min.insync.replicas for the __transaction_state topic.",
    ),
    SettingDefinition::new(
        "transaction.state.log.segment.bytes",
        SettingType::Int,
        Some("104857600"),
        SettingValidator::AtLeast(1),
        "The segment size of the __transaction_state topic.",
    ),
];
