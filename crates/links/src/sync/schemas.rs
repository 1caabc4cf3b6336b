//! Copies the source's schemas with their IDs, from the topic `_schemas` or from the export of an Ottla registry.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use ottla_client::{Client, HttpSecurity, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_http_client::{parse_url, transfer};
use ottla_metadata::operations::{
    AlterRegistry, ImportSchemas, RegistryChange, check_brokers_change_roles,
};
use ottla_metadata::registry::RegistryState;
use ottla_platform::work::blocking;
use ottla_protocol::Offset;
use ottla_protocol::extensions::links::{REGISTRY_URL, Remedy};
use ottla_protocol::extensions::state::StateKind::Schemas;
use tokio::time::timeout;

use super::pair::MAY_HAVE_UNSENT_SCHEMAS;
use super::round::Round;
use crate::error::{LinkError, invalid};
use crate::rules::ownership::Relation;
use crate::rules::schemas::{
    Subject, Subjects, schema_ids, subjects_of_imports, subjects_of_registry,
};

const TOPIC: &str = "_schemas";
const TEXT_BYTES_MAX: usize = 100 << 20;
const TIMEOUT: Duration = Duration::from_secs(60);

/// Tells one state of the source's registry from another.
#[derive(Clone, Copy, PartialEq)]
enum SourceVersion {
    TopicEnd(Offset),
    ExportHash(u64),
}

#[derive(Default)]
pub(super) struct SchemaCopier {
    /// Both registries when they last agreed. While neither changes, they need not be compared again.
    agreed: Option<(SourceVersion, RegistryState, Relation)>,
}

impl SchemaCopier {
    pub(super) async fn copy(
        &mut self,
        round: &mut Round<'_>,
        source: &Client,
    ) -> Result<(), LinkError> {
        let (link, relation) = (round.link, round.relation());
        let is_current = |it: &(_, RegistryState, _)| {
            it.1 == *round.image().registry()
                && it.2 == relation
                && !round.has_note(MAY_HAVE_UNSENT_SCHEMAS)
        };
        let known = self.agreed.take().filter(is_current).map(|it| it.0);
        let copying = async {
            let (version, text) = match &link.registry_url {
                Some(url) => read_export(source, url).await?,
                None => read_topic(source, known).await?,
            };
            if known == Some(version) || Box::pin(copy_subjects(round, text)).await? {
                self.agreed = Some((version, round.image().registry().clone(), relation));
            }
            Ok(())
        };
        timeout(TIMEOUT, copying)
            .await
            .map_err(|_| LinkError::TimedOut(TIMEOUT.as_secs()))?
    }
}

/// Returns whether all were copied. One that cannot be does not stop the others.
async fn copy_subjects(round: &mut Round<'_>, text: String) -> Result<bool, LinkError> {
    let (parse, image) = (round.runner.parse_schemas, round.image());
    let parts = blocking(move || parse(&text))
        .await
        .map_err(invalid)?
        .map_err(invalid)?;
    let (mut wanted, mut here) = (
        subjects_of_imports(parts),
        subjects_of_registry(image.registry()),
    );
    let source_ids = round
        .has_note(MAY_HAVE_UNSENT_SCHEMAS)
        .then(|| schema_ids(&wanted));
    let is_copied = |name: &str| !image.has_subject_moved(round.name, &name.to_owned().into());
    wanted.retain(|name, _| is_copied(name));
    here.retain(|name, _| is_copied(name));
    let changes = round.plan(Schemas, (&wanted, &here), is_copied).await?;
    let (none, may_remove) = (
        Subject::default(),
        check_brokers_change_roles(&image).is_ok(),
    );
    let subject = |all: &Subjects, name: &String| all.get(name).unwrap_or(&none).clone();
    // These come first, because another subject may need an ID that they free.
    for name in changes
        .set
        .iter()
        .chain(&changes.removed)
        .filter(|_| may_remove)
    {
        let removal =
            subject(&here, name).removal(name, &subject(&wanted, name), source_ids.as_ref());
        if let Some(kept) = removal.versions.first() {
            round.report.notes.push(format!(
                "the schemas of subject {name} that the source lacks are now in subject {}",
                kept.subject
            ));
        }
        if removal != ImportSchemas::default() {
            import(round, removal).await?;
        }
    }
    round.set_owned(Schemas, &changes.removed, false).await?;
    round.set_note(MAY_HAVE_UNSENT_SCHEMAS, false).await?;
    let mut is_complete = true;
    // A subject that was defined here gets the source's versions too, as long as they fit.
    for name in changes.set.iter().chain(&changes.conflicts) {
        for part in subject(&here, name).additions(name, &wanted[name]) {
            if let Err(why) = import(round, part).await {
                round.add_problem(
                    Schemas,
                    None,
                    Remedy::Other,
                    format!("cannot copy subject {name}: {why}"),
                );
                is_complete = false;
                break;
            }
        }
    }
    Ok(is_complete)
}

async fn read_export(source: &Client, url: &str) -> Result<(SourceVersion, String), LinkError> {
    let url = parse_url(&format!("{url}/{TOPIC}")).map_err(invalid)?;
    let HttpSecurity { tls, authorization } = HttpSecurity::open(&source.config().security, &url)
        .await
        .map_err(invalid)?;
    let (mut bytes, mut hasher) = (Vec::new(), DefaultHasher::new());
    let take = |_, piece: &[u8]| {
        bytes.extend_from_slice(piece);
        bytes.len() <= TEXT_BYTES_MAX
    };
    let status = transfer(&url, authorization.as_ref(), None, tls.as_ref(), take)
        .await
        .map_err(invalid)?;
    if !status.is_success() {
        return Err(invalid(format!(
            "{REGISTRY_URL} responds with {status}: it must be the HTTP port of an Ottla broker"
        )));
    }
    check_size(bytes.len())?;
    bytes.hash(&mut hasher);
    Ok((
        SourceVersion::ExportHash(hasher.finish()),
        String::from_utf8(bytes).map_err(invalid)?,
    ))
}

/// The text is empty if the topic has the `known` version.
async fn read_topic(
    source: &Client,
    known: Option<SourceVersion>,
) -> Result<(SourceVersion, String), LinkError> {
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
            .map_err(|it| invalid(format!("{it}. If the source is Ottla, set {REGISTRY_URL}")))?;
        listed.map(|it| it.offset).ok_or(LinkError::NoFirstOffset)
    };
    let end = look_up(OffsetSpec::Latest).await?;
    if known == Some(SourceVersion::TopicEnd(end)) {
        return Ok((SourceVersion::TopicEnd(end), String::new()));
    }
    let (mut next, mut text) = (look_up(OffsetSpec::Earliest).await?, String::new());
    while next < end {
        let batches = source
            .admin()
            .read_batches(&partition, next)
            .await
            .map_err(invalid)?
            .batches;
        next = batches
            .last()
            .ok_or_else(|| invalid("the source returns no records"))?
            .header
            .next_offset();
        for batch in batches
            .iter()
            .filter(|it| !it.header.attributes.is_control())
        {
            for record in batch.records(TEXT_BYTES_MAX).map_err(invalid)? {
                let record = record.map_err(invalid)?;
                let [key, value] = [&record.key, &record.value].map(|it| {
                    String::from_utf8_lossy(it.as_deref().unwrap_or(b"null"))
                        .replace(['\n', '\r', '\t'], " ")
                });
                text.extend([&key, "\t", &value, "\n"]);
                check_size(text.len())?;
            }
        }
    }
    Ok((SourceVersion::TopicEnd(end), text))
}

fn check_size(bytes: usize) -> Result<(), LinkError> {
    if bytes > TEXT_BYTES_MAX {
        return Err(LinkError::TooLarge(TEXT_BYTES_MAX));
    }
    Ok(())
}

async fn import(round: &Round<'_>, part: ImportSchemas) -> Result<(), LinkError> {
    let broker = &round.runner.broker;
    let alter = AlterRegistry {
        change: RegistryChange::Import(part),
        size_bytes_max: broker.config.http.registry_bytes_max,
    };
    let outcome = broker
        .metadata
        .alter_registry(alter)
        .await
        .map_err(LinkError::Controller)?;
    outcome
        .map(drop)
        .map_err(|it| LinkError::Rejected(it.message))
}
