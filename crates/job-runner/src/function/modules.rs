//! WebAssembly modules are stored in a compacted topic with one partition, in pieces whose key is `SHA256/NUMBER`.
//!
//! A function names its module by the hash, so whoever can write to the topic cannot change what the function runs.

use std::collections::BTreeMap;

use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use ottla_client::consumer::FetchOutcome;
use ottla_client::{Client, ConsumerConfig, IfMissing, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::extensions::job_definition::{MODULE_BYTES_MAX, MODULES_TOPIC};
use ottla_protocol::records::Record;

pub const PIECE_BYTES: usize = 512 << 10;
const FETCH_ATTEMPTS_MAX: usize = 10;

/// Returns the SHA-256 hash in hexadecimal.
pub fn module_hash(code: &[u8]) -> String {
    hex::encode(digest(&SHA256, code))
}

pub fn piece_key(hash: &str, number: usize) -> String {
    format!("{hash}/{number}")
}

/// Calls `visit` with the hash and the number of each piece in the topic. A later record replaces an earlier one, and one
/// without a value deletes it.
///
/// # Errors
/// The topic cannot be read.
pub async fn visit_pieces(
    client: &Client,
    mut visit: impl FnMut(&str, usize, &Record),
) -> Result<(), String> {
    let failed = |error: &dyn std::fmt::Display| format!("the modules cannot be read: {error}");
    let (partition, admin) = (TopicPartition::new(MODULES_TOPIC, 0), client.admin());
    match admin.describe_topic(MODULES_TOPIC).await {
        Err(error) if error.code() == Some(ottla_protocol::ErrorCode::UnknownTopicOrPartition) => {
            return Ok(());
        }
        described => described.map_err(|it| failed(&it))?,
    };
    client
        .topic(MODULES_TOPIC, IfMissing::Fail)
        .await
        .map_err(|it| failed(&it))?;
    let mut ends = Vec::new();
    for spec in [OffsetSpec::Earliest, OffsetSpec::Latest] {
        let listed = admin
            .list_offsets(
                [(partition.clone(), spec)].into(),
                IsolationLevel::ReadUncommitted,
            )
            .await;
        ends.push(
            listed
                .into_values()
                .next()
                .ok_or("the modules cannot be read")?
                .map_err(|it| failed(&it))?
                .offset,
        );
    }
    let (mut next, mut attempts) = (ends[0], 0);
    while next < ends[1] {
        let leader = client.view().leader(MODULES_TOPIC, 0);
        let fetch = client
            .fetch_once(
                leader,
                &ConsumerConfig::default(),
                vec![(partition.clone(), next)],
            )
            .await
            .pop();
        let fetched = match fetch.map(|it| it.outcome) {
            Some(FetchOutcome::Records(fetched)) => fetched,
            Some(FetchOutcome::Failed(error)) => return Err(failed(&error)),
            _ if attempts == FETCH_ATTEMPTS_MAX => {
                return Err(failed(&format!(
                    "the leader of {partition} does not respond"
                )));
            }
            _ => {
                attempts += 1;
                continue;
            }
        };
        for record in fetched.records_with(&client.config().readers) {
            let record = record.map_err(|it| failed(&it))?;
            let key = record
                .key
                .as_deref()
                .and_then(|it| str::from_utf8(it).ok()?.split_once('/'));
            if let Some((hash, Ok(number))) = key.map(|it| (it.0, it.1.parse())) {
                visit(hash, number, &record);
            }
        }
        next = fetched.next_offset;
    }
    Ok(())
}

/// # Errors
/// The topic cannot be read, or lacks the module.
pub async fn read_module(client: &Client, hash: &str) -> Result<Bytes, String> {
    let mut pieces = BTreeMap::new();
    let keep = |of: &str, number: usize, record: &Record| {
        if of == hash && number < MODULE_BYTES_MAX / PIECE_BYTES {
            let piece = record.value.as_deref().filter(|it| it.len() <= PIECE_BYTES);
            pieces.insert(number, piece.unwrap_or_default().to_vec());
        }
    };
    visit_pieces(client, keep).await?;
    let code = Vec::from_iter(pieces.into_values()).concat();
    if module_hash(&code) != hash {
        return Err(format!(
            "module {hash} is not in topic {MODULES_TOPIC}: add it with `ottla function module upload`"
        ));
    }
    Ok(code.into())
}
