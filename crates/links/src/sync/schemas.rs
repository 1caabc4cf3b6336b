//! Imports the source's schemas with their IDs, from the topic `_schemas` or from the export of an Ottla registry.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use ottla_client::{Client, HttpSecurity, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_http_client::{parse_url, transfer};
use ottla_metadata::operations::{AlterRegistry, RegistryChange};
use ottla_platform::work::blocking;
use ottla_protocol::Offset;
use ottla_protocol::extensions::links::REGISTRY_URL;
use tokio::time::timeout;

use super::round::Round;
use crate::source::message;

const TOPIC: &str = "_schemas";
const TEXT_BYTES_MAX: usize = 100 << 20;
const TIMEOUT: Duration = Duration::from_secs(60);

/// What was imported last.
#[derive(Default)]
pub(super) struct SchemaCopier {
    topic_end: Option<Offset>,
    export_hash: Option<u64>,
}

impl SchemaCopier {
    pub(super) async fn copy(&mut self, round: &Round<'_>, source: &Client) -> Result<(), String> {
        let copying = async {
            match &round.link.registry_url {
                Some(url) => self.copy_export(round, source, url).await,
                None => self.copy_topic(round, source).await,
            }
        };
        timeout(TIMEOUT, copying)
            .await
            .map_err(|_| format!("it has taken more than {} s", TIMEOUT.as_secs()))?
    }

    async fn copy_export(
        &mut self,
        round: &Round<'_>,
        source: &Client,
        url: &str,
    ) -> Result<(), String> {
        let url = parse_url(&format!("{url}/{TOPIC}")).map_err(message)?;
        let HttpSecurity { tls, authorization } =
            HttpSecurity::open(&source.config().security, &url).await?;
        let (mut bytes, mut hasher) = (Vec::new(), DefaultHasher::new());
        let take = |_, piece: &[u8]| {
            bytes.extend_from_slice(piece);
            bytes.len() <= TEXT_BYTES_MAX
        };
        let status = transfer(&url, authorization.as_ref(), None, tls.as_ref(), take)
            .await
            .map_err(message)?;
        if !status.is_success() {
            return Err(format!(
                "{REGISTRY_URL} responds with {status}: it must be the HTTP port of an Ottla broker"
            ));
        }
        check_size(bytes.len())?;
        bytes.hash(&mut hasher);
        if self.export_hash != Some(hasher.finish()) {
            import(round, String::from_utf8(bytes).map_err(message)?).await?;
            self.export_hash = Some(hasher.finish());
        }
        Ok(())
    }

    async fn copy_topic(&mut self, round: &Round<'_>, source: &Client) -> Result<(), String> {
        let partition = TopicPartition::new(TOPIC, 0);
        let look_up = async |spec| {
            let mut listed = source
                .admin()
                .list_offsets(
                    [(partition.clone(), spec)].into(),
                    IsolationLevel::ReadUncommitted,
                )
                .await;
            let listed = listed
                .remove(&partition)
                .transpose()
                .map_err(|it| format!("{it}. If the source is Ottla, set {REGISTRY_URL}"))?;
            listed.map(|it| it.offset).ok_or_else(String::new)
        };
        let end = look_up(OffsetSpec::Latest).await?;
        if self.topic_end == Some(end) {
            return Ok(());
        }
        let (mut next, mut text) = (look_up(OffsetSpec::Earliest).await?, String::new());
        while next < end {
            let batches = source
                .admin()
                .read_batches(&partition, next)
                .await
                .map_err(message)?
                .batches;
            next = batches
                .last()
                .ok_or("the source returns no records")?
                .header
                .next_offset();
            for batch in batches
                .iter()
                .filter(|it| !it.header.attributes.is_control())
            {
                for record in batch.records(TEXT_BYTES_MAX).map_err(message)? {
                    let record = record.map_err(message)?;
                    let [key, value] = [&record.key, &record.value].map(|it| {
                        String::from_utf8_lossy(it.as_deref().unwrap_or(b"null"))
                            .replace(['\n', '\r', '\t'], " ")
                    });
                    text.extend([&key, "\t", &value, "\n"]);
                    check_size(text.len())?;
                }
            }
        }
        import(round, text).await?;
        self.topic_end = Some(end);
        Ok(())
    }
}

fn check_size(bytes: usize) -> Result<(), String> {
    if bytes > TEXT_BYTES_MAX {
        Err(format!("they take more than {TEXT_BYTES_MAX} bytes"))
    } else {
        Ok(())
    }
}

async fn import(round: &Round<'_>, text: String) -> Result<(), String> {
    let (broker, parse) = (&round.runner.broker, round.runner.parse_schemas);
    for part in blocking(move || parse(&text)).await.map_err(message)?? {
        let alter = AlterRegistry {
            change: RegistryChange::Import(part),
            size_bytes_max: broker.config.http.registry_bytes_max,
        };
        broker
            .metadata
            .alter_registry(alter)
            .await
            .map_err(message)?
            .map_err(|it| it.message)?;
    }
    Ok(())
}
