//! Settings of captures, functions and push subscriptions.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "ottla.capture.url",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The object store or directory for the tables of captures: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, \
         az://CONTAINER/PREFIX or file:///DIRECTORY. It must be the same on all brokers. Without it, captures are disabled.",
    ),
    SettingDefinition::new(
        "ottla.capture.threads",
        SettingType::Int,
        Some("1"),
        SettingValidator::AtLeast(1),
        "How many writers of captures can work at the same time on this broker. Each uses at most one processor.",
    ),
    SettingDefinition::new(
        "ottla.capture.memory.bytes",
        SettingType::Long,
        Some("134217728"),
        SettingValidator::AtLeast(16 << 20),
        "The memory for the records and open files of all captures on this broker.",
    ),
    SettingDefinition::new(
        "ottla.capture.catalog.uri",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The URL of an Iceberg REST catalog, without /v1, for captures that are created with --catalog.",
    ),
    SettingDefinition::new(
        "ottla.capture.catalog.warehouse",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The warehouse that is requested from the catalog.",
    ),
    SettingDefinition::new(
        "ottla.capture.catalog.namespace",
        SettingType::String,
        Some("ottla"),
        SettingValidator::Any,
        "The namespace of the tables in the catalog. It is created if it does not exist.",
    ),
    SettingDefinition::new(
        "ottla.capture.catalog.token",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "A bearer token for the catalog.",
    ),
    SettingDefinition::new(
        "ottla.capture.catalog.credential",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The OAuth client for the catalog, as ID:SECRET. It is used if there is no token.",
    ),
    SettingDefinition::new(
        "ottla.capture.catalog.oauth2.server.uri",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The token endpoint for the OAuth client. The default is the catalog's /v1/oauth/tokens.",
    ),
    SettingDefinition::new(
        "ottla.capture.catalog.scope",
        SettingType::String,
        Some("catalog"),
        SettingValidator::Any,
        "The scope that the OAuth client requests.",
    ),
    SettingDefinition::new(
        "ottla.capture.catalog.oauth2.parameters",
        SettingType::String,
        None,
        SettingValidator::Any,
        "Further parameters that the OAuth client sends, such as audience=NAME or resource=URL, separated by &.",
    ),
    SettingDefinition::new(
        "ottla.capture.catalog.signing.name",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The AWS service for which requests to the catalog are signed: glue or s3tables. The broker's AWS credentials are \
         used, and the region in the catalog's host name or in AWS_REGION.",
    ),
    SettingDefinition::new(
        "ottla.capture.catalog.ssl.ca.location",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A PEM file with the CA certificates for the catalog and its token endpoint. By default, the CA certificates of \
         the operating system are used.",
    ),
    SettingDefinition::new(
        "ottla.job.hold.ms",
        SettingType::Long,
        Some("604800000"),
        SettingValidator::AtLeast(0),
        "How long retention and compaction wait for a function, a push subscription or a capture that has not finished the \
         records that they would remove. The job then stops, and says what it has missed.",
    ),
    SettingDefinition::new(
        "ottla.functions.workers.max",
        SettingType::Int,
        Some("8"),
        SettingValidator::AtLeast(0),
        "The maximum number of worker processes. Each runs one function, and further functions take turns. The value 0 \
         disables functions on this broker.",
    ),
    SettingDefinition::new(
        "ottla.functions.memory.bytes",
        SettingType::Long,
        Some("134217728"),
        SettingValidator::AtLeast(32 << 20),
        "The maximum memory of each worker process, in addition to the memory of the broker.",
    ),
    SettingDefinition::new(
        "ottla.functions.record.cpu.ms",
        SettingType::Int,
        Some("1000"),
        SettingValidator::AtLeast(10),
        "How much CPU time a function can use for one record before that record fails. A record that is larger than 16 KiB gets \
         this time for each 16 KiB, up to 64 times.",
    ),
    SettingDefinition::new(
        "ottla.link.aws.allowed.hosts",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The brokers of Amazon MSK at which links may sign in with this broker's AWS identity, as HOST or HOST:PORT. A * \
         stands for any text, as in *.prod.x7k2.c2.kafka.eu-west-1.amazonaws.com. If the list is empty, no link may use it.",
    ),
    SettingDefinition::new(
        "ottla.push.allowed.urls",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The URLs to which records can be pushed, such as https://ship.example/hooks. Longer paths are allowed too. A host \
         can be * or begin with *., but then matches only public addresses. If the list is empty, push is disabled.",
    ),
    SettingDefinition::new(
        "ottla.push.ssl.ca.location",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A PEM file with the CA certificates for the endpoints of push subscriptions. By default, the CA certificates of \
         the operating system are used.",
    ),
];
