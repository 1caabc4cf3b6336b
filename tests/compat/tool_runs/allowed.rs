//! The lines in which the tools' output may differ between the two brokers, each with the reason.
//!
//! In a pattern, `*` stands for text that is the same in both lines, `…` for any text.

use std::collections::BTreeSet;

/// The lines that only one of the two outputs has.
#[derive(Debug, Default)]
pub(crate) struct UnmatchedLines<'a> {
    pub(crate) kafka: Vec<&'a str>,
    pub(crate) ottla: Vec<&'a str>,
}

/// An allowed difference: a line in place of another one; or a line that only one output has, if
/// the other pattern is empty.
pub(crate) struct AllowedLineDifference {
    /// The prefix of the names of runs to which it applies.
    pub(crate) runs: &'static str,
    pub(crate) kafka: &'static str,
    pub(crate) ottla: &'static str,
    pub(crate) why: &'static str,
}

const fn differ(
    runs: &'static str,
    kafka: &'static str,
    ottla: &'static str,
    why: &'static str,
) -> AllowedLineDifference {
    AllowedLineDifference {
        runs,
        kafka,
        ottla,
        why,
    }
}

const SENTENCE: &str = "The error message is worded differently.";
const REPLICAS: &str = "Kafka sets `min.insync.replicas` cluster-wide when it enables its eligible leader replicas feature.";
const AUTHORIZER: &str = "Kafka has this authorizer setting but does not show it.";
const BROKER: &str = "kafka-configs --describe --all, a broker";

/// All allowed differences: pairs first, then lines without a counterpart.
#[rustfmt::skip] // one line per entry
pub(crate) static ALLOWED: &[AllowedLineDifference] = &[
    differ("kafka-broker-api-versions", "*Telemetry*: UNSUPPORTED,", "*Telemetry*: 0 [usable: 0],", "Kafka advertises the client telemetry APIs only if a plug-in receives the metrics."),
    differ("kafka-topics --", "Topic: * Configs: *min.insync.replicas=1,*", "Topic: * Configs: **", REPLICAS),
    differ("kafka-topics --describe", "Topic: dlq.lines *,min.insync.replicas=1", "Topic: dlq.lines *", REPLICAS),
    differ("kafka-topics --describe", "Topic: __share_group_state *,segment.bytes=104857600,retention.ms=-1", "Topic: __share_group_state *,retention.ms=-1,segment.bytes=104857600,retention.bytes=-1",
        "Ottla sets `retention.bytes=-1`, so that a broker default cannot delete the state of share groups."),
    differ("kafka-configs --describe", "min.insync.replicas=1 sensitive=false synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:min.insync.replicas=1, *", "min.insync.replicas=1 sensitive=false synonyms={*", REPLICAS),
    differ(BROKER, "advertised.listeners=null *", "advertised.listeners=PLAINTEXT://ADDRESS *", "Ottla shows the addresses that it advertises to clients."),
    differ(BROKER, "controller.listener.names=CONTROLLER …", "controller.listener.names=null …", "Ottla has no controller listener."),
    differ(BROKER, "listener.security.protocol.map=…", "listener.security.protocol.map=…", "The entries are listed in a different order."),
    differ(BROKER, "listeners=PLAINTEXT://ADDRESS,CONTROLLER://…", "listeners=PLAINTEXT://ADDRESS …", "Ottla has no controller listener, and by default listens only on the loopback address."),
    differ(BROKER, "log.dir=/tmp/kafka-logs …", "log.dir=null …", "In Ottla, `log.dirs` has the default value instead of `log.dir`."),
    differ(BROKER, "log.dirs=* synonyms={STATIC_BROKER_CONFIG:log.dirs=DATA}", "log.dirs=* synonyms={STATIC_BROKER_CONFIG:log.dirs=DATA, DEFAULT_CONFIG:log.dirs=./ottla-data}", "Ottla has a default for `log.dirs`."),
    differ(BROKER, "node.id=1 * synonyms={STATIC_BROKER_CONFIG:node.id=1}", "node.id=1 * synonyms={STATIC_BROKER_CONFIG:node.id=1, DEFAULT_CONFIG:node.id=1}", "Ottla has a default for `node.id`."),
    differ(BROKER, "process.roles=broker,controller …", "process.roles=broker …", "Every Ottla broker can also act as the controller, so the default names only one role."),
    differ(BROKER, "queued.max.request.bytes=-1 …", "queued.max.request.bytes=268435456 …", "Ottla limits request memory by default."),
    differ(BROKER, "socket.*.buffer.bytes=102400 …", "socket.*.buffer.bytes=-1 …", "By default, Ottla lets the operating system choose the buffer sizes."),
    differ("kafka-configs --describe, the loggers", "root=… sensitive=false synonyms={}", "root=… sensitive=false synonyms={}", "Each broker shows the log level that it was started with."),
    differ("kafka-console-share-consumer", "shares lines 0 0 *", "shares lines 0 4 *", "Kafka stores a new start offset only with the next acknowledgement. The lag is the same."),
    differ("kafka-share-groups --describe --offsets", "sharing lines 0 0 … 0", "sharing lines 0 1 10 0", "Kafka stores a new start offset only with the next acknowledgement. Also, Ottla's first leader epoch is 1, because the epoch is the Raft term."),
    differ("kafka-console-share-consumer --reject", "*rejected by client. *", "*rejected by client.;ottla-cause:rejected;ottla-reason:…;ottla-source:… *", "Ottla adds three headers to a dead letter."),
    differ("kafka-features upgrade", "Can not upgrade * to *. …", "Can not upgrade * to *. …", SENTENCE),
    differ("kafka-features downgrade", "Could not disable *. …", "Could not disable *. …", SENTENCE),
    differ("kafka-features describe", "Feature: * Epoch: …", "Feature: * Epoch: …", "The epoch is an offset in the cluster's metadata log."),
    differ(BROKER, "…=… sensitive=… synonyms={…}", "", "Ottla does not use these Kafka settings."),
    differ(BROKER, "", "allow.everyone.if.no.acl.found=…", AUTHORIZER),
    differ(BROKER, "", "super.users=…", AUTHORIZER),
    differ(BROKER, "", "ottla.…", "These settings exist only in Ottla."),
    differ("kafka-configs --describe, a topic", "", "ottla.flush=…", "This setting exists only in Ottla."),
    differ("kafka-configs --alter, the default of brokers", "min.insync.replicas=1 sensitive=false synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:min.insync.replicas=1}", "", REPLICAS),
    differ("kafka-configs --describe, the loggers", "org.apache.kafka.…", "", "Kafka's loggers are named after Java classes."),
    differ("kafka-configs --describe, the loggers", "", "o…=… sensitive=false synonyms={}", "Ottla's loggers are named after its modules."),
    differ("kafka-features describe", "Feature: … Epoch: …", "", "These features belong to Kafka's replication protocol."),
    differ("kafka-metadata-quorum describe --status", "HighWatermark: …", "HighWatermark: …", "The value is an offset in the cluster's metadata log."),
    differ("kafka-metadata-quorum describe --status", "CurrentVoters: [{\"id\": *, …}]", "CurrentVoters: [{\"id\": *, \"directoryId\": …, \"endpoints\": [\"PEER://…\"]}]",
        "Kafka's statically configured voters have no directory ids, and they use the controller listener."),
    differ("kafka-metadata-quorum describe --replication", "* AAAAAAAAAAAAAAAAAAAAAA … * TIME TIME *", "* ID … * TIME TIME *",
        "The offsets are positions in the metadata log. Kafka's statically configured voters have no directory ids."),
    differ("kafka-metadata-quorum remove-controller", "blames UnsupportedVersionException", "blames VoterNotFoundException",
        "Kafka rejects all voter changes when its voters are statically configured."),
    differ("kafka-dump-log", "", "baseOffset: N … isControl: true …", "Ottla's log contains control batches that only Raft uses. Fetch requests never return them."),
];

/// Removes the allowed differences, and records which entries were used.
pub(crate) fn remove_allowed(
    run: &str,
    apart: &mut UnmatchedLines<'_>,
    uses: &mut BTreeSet<usize>,
) {
    for (number, entry) in ALLOWED.iter().enumerate() {
        if !run.starts_with(entry.runs) {
            continue;
        }
        let before = apart.kafka.len() + apart.ottla.len();
        match (entry.kafka, entry.ottla) {
            (kafka, "") => apart.kafka.retain(|line| !matches(kafka, line)),
            ("", ottla) => apart.ottla.retain(|line| !matches(ottla, line)),
            (kafka, ottla) => remove_pairs(kafka, ottla, apart),
        }
        if apart.kafka.len() + apart.ottla.len() < before {
            uses.insert(number);
        }
    }
}

fn remove_pairs(kafka: &str, ottla: &str, apart: &mut UnmatchedLines<'_>) {
    let UnmatchedLines {
        kafka: kafka_lines,
        ottla: ottla_lines,
    } = apart;
    kafka_lines.retain(|line| {
        let counterpart = parts(kafka, line).and_then(|parts| {
            let ottla = filled(ottla, &parts);
            ottla_lines.iter().position(|line| matches(&ottla, line))
        });
        counterpart.is_none_or(|at| {
            ottla_lines.remove(at);
            false
        })
    });
}

fn matches(pattern: &str, line: &str) -> bool {
    parts(pattern, line).is_some()
}

/// The parts of the line for which the `*` of the pattern stand, if it matches; each is as short as
/// possible.
fn parts<'line>(pattern: &str, line: &'line str) -> Option<Vec<&'line str>> {
    let Some(at) = pattern.find(['*', '…']) else {
        return (pattern == line).then(Vec::new);
    };
    let (start, rest) = pattern.split_at(at);
    let mut rest = rest.chars();
    let is_part = rest.next() == Some('*');
    let line = line.strip_prefix(start)?;
    let ends = line.char_indices().map(|(end, _)| end).chain([line.len()]);
    ends.into_iter().find_map(|end| {
        let mut found = parts(rest.as_str(), &line[end..])?;
        if is_part {
            found.insert(0, &line[..end]);
        }
        Some(found)
    })
}

/// The pattern with these parts in place of its `*`.
fn filled(pattern: &str, parts: &[&str]) -> String {
    let mut parts = parts.iter().copied();
    let mut filled = String::new();
    for c in pattern.chars() {
        match c {
            '*' => filled.push_str(parts.next().expect("both patterns have as many parts")),
            c => filled.push(c),
        }
    }
    filled
}
