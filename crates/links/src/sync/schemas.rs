//! Copies the source's schemas with their IDs: from an Ottla broker, from the topic `_schemas`, or from an export over HTTP.
//!
//! By default, a link removes no schema that it has not copied, because records of this cluster may need it. An ID that is missing
//! afterwards, or that stands for another schema here, stops a promotion.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use futures::FutureExt;
use ottla_client::admin::AlterConfigOp;
use ottla_client::{Client, HttpSecurity, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_http_client::{parse_url, transfer};
use ottla_metadata::operations::{AlterRegistry, ImportSchemas, RegistryChange};
use ottla_metadata::registry::{RegistryState, SubjectName};
use ottla_platform::work::blocking;
use ottla_protocol::extensions::links::{
    OTHER_SCHEMA, REGISTRY_URL, Remedy, SAME_SCHEMA, schema_id_note,
};
use ottla_protocol::extensions::state::StateKind::Schemas;
use ottla_protocol::{ErrorCode, Offset};
use tokio::time::timeout;

use super::pair::MAY_HAVE_UNSENT_SCHEMAS;
use super::round::Round;
use crate::error::{LinkError, invalid};
use crate::rules::ownership::Relation;
use crate::rules::schemas::{
    SchemasById, Subject, Subjects, schemas_by_id, subjects_of_imports, subjects_of_registry,
};

const TOPIC: &str = "_schemas";
const TEXT_BYTES_MAX: usize = 100 << 20;
const TIMEOUT: Duration = Duration::from_secs(60);

/// Tells one state of the source's registry from another.
#[derive(Clone, Copy, PartialEq)]
enum SourceVersion {
    TopicEnd(Offset),
    ExportHash(u64),
    Reported(u64),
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
        let relation = round.relation();
        let is_current = |it: &(_, RegistryState, _)| {
            it.1 == *round.image().registry()
                && it.2 == relation
                && !round.has_note(MAY_HAVE_UNSENT_SCHEMAS)
        };
        let known = self.agreed.take().filter(is_current).map(|it| it.0);
        let copying = async {
            let Some((version, parts)) = read(round, source, known).boxed().await? else {
                return Ok(());
            };
            if known == Some(version) || Box::pin(copy_subjects(round, parts)).await? {
                self.agreed = Some((version, round.image().registry().clone(), relation));
            }
            Ok(())
        };
        timeout(TIMEOUT, copying)
            .await
            .map_err(|_| LinkError::TimedOut(TIMEOUT.as_secs()))?
    }
}

/// The source's schemas, unless they have the `known` version. Returns `None` if the link has no way to read them.
async fn read(
    round: &mut Round<'_>,
    source: &Client,
    known: Option<SourceVersion>,
) -> Result<Option<(SourceVersion, Vec<ImportSchemas>)>, LinkError> {
    let (link, parse) = (round.link, round.runner.parse_schemas);
    let lacks_topic = async || {
        let described = source.admin().describe_topic(TOPIC).await;
        described.is_err_and(|it| {
            !it.is_retriable() || it.code() == Some(ErrorCode::UnknownTopicOrPartition)
        })
    };
    let (version, text) = match &link.registry_url {
        Some(url) => read_export(source, url).boxed().await?,
        None if link.schemas.is_none() || lacks_topic().await => {
            return read_broker(round, source, known).await;
        }
        None => read_topic(source, known).await?,
    };
    if known == Some(version) {
        return Ok(Some((version, Vec::new())));
    }
    let parts = blocking(move || parse(&text)).await.map_err(invalid)?;
    Ok(Some((version, parts.map_err(invalid)?)))
}

async fn read_broker(
    round: &mut Round<'_>,
    source: &Client,
    known: Option<SourceVersion>,
) -> Result<Option<(SourceVersion, Vec<ImportSchemas>)>, LinkError> {
    let known = match known {
        Some(SourceVersion::Reported(version)) => Some(version),
        _ => None,
    };
    let why = match source.admin().schemas_for_link(known).await {
        Ok(Some(json)) => {
            let parsing =
                blocking(move || serde_json::from_slice::<(u64, Option<ImportSchemas>)>(&json));
            let (version, schemas) = parsing.await.map_err(invalid)?.map_err(invalid)?;
            return Ok(Some((
                SourceVersion::Reported(version),
                Vec::from_iter(schemas),
            )));
        }
        Ok(None) if is_ottla(round, source).await => {
            "the source runs an older release: upgrade it, or name its HTTP port with `ottla link alter --source-registry`"
        }
        Ok(None) if round.link.schemas.is_none() => return Ok(None),
        Ok(None) => "the link cannot find the source's topic _schemas: give it READ on that topic",
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
            "the link may not read all subjects: give it READ on the topics with the prefix subject: in the source"
        }
        Err(error) => return Err(error.into()),
    };
    let text = format!(
        "the schemas are not copied, because {why}. If the mirrors need none, run `ottla link alter --no-schemas`"
    );
    round.add_difference(Schemas, None, Remedy::CopySchemas, text);
    Ok(None)
}

/// Kafka ignores a request for the connections of a broker. Ottla responds to it, or denies it.
async fn is_ottla(round: &Round<'_>, source: &Client) -> bool {
    let first = source.view().brokers.keys().next().copied();
    let Some(broker) = first.filter(|_| round.pairing.source_links.is_none()) else {
        return true;
    };
    match source.admin().describe_connections(broker).await {
        Ok(report) => report.is_some(),
        Err(error) => error.code() == Some(ErrorCode::ClusterAuthorizationFailed),
    }
}

/// The subjects that a link leaves as they are, unless it was given the whole registry.
fn left_alone(
    round: &Round<'_>,
    (wanted, here): (&Subjects, &Subjects),
    in_source: &SchemasById,
) -> Vec<String> {
    let (owned, none) = (round.owned(Schemas), Subject::default());
    let has_taken_over = round.has_note(MAY_HAVE_UNSENT_SCHEMAS);
    let is_left = |name: &&String| match (round.relation(), here.get(*name)) {
        _ if round.link.schemas.is_some() => false,
        // The subjects would be those of this cluster's own topics.
        _ if !round.link.prefix.is_empty() => true,
        // The settings of a whole context would apply to the subjects of this cluster too.
        (Relation::Independent, own) => {
            SubjectName::from((*name).clone()).name().is_empty()
                || (own.is_some() && !owned.contains(*name))
        }
        (Relation::Primary, Some(own)) if has_taken_over => own.contradicts(name, in_source),
        (Relation::Primary, Some(own)) => {
            !owned.contains(*name) && !own.is_part_of(wanted.get(*name).unwrap_or(&none))
        }
        (Relation::Primary, None) => false,
    };
    let only_here = here.keys().filter(|it| !wanted.contains_key(*it));
    wanted
        .keys()
        .chain(only_here)
        .filter(is_left)
        .cloned()
        .collect()
}

/// Notes which of the source's IDs the brokers may use to decode mirrors. Returns whether that is all of them.
async fn compare_ids(round: &mut Round<'_>, in_source: &SchemasById) -> Result<bool, LinkError> {
    let (image, mut notes, mut differing) = (round.image(), Vec::new(), Vec::new());
    let registry = image.registry();
    for (key, schema) in in_source {
        let is_copied = || {
            registry
                .versions_with(key)
                .any(|it| image.owns_subject(round.name, it.0))
        };
        let note = match registry.schema(key) {
            Some(own) if own == schema => (!is_copied()).then_some(SAME_SCHEMA),
            own => {
                differing.push((key.id, own.is_some()));
                own.map(|_| OTHER_SCHEMA)
            }
        };
        let name = schema_id_note(&key.context, key.id);
        if image.link_note(round.name, &name) != note {
            notes.push(AlterConfigOp::new(&name, note));
        }
    }
    round.alter_link(&notes).await?;
    let Some(&(id, is_taken)) = differing.iter().find(|it| it.1).or(differing.first()) else {
        return Ok(true);
    };
    let why = if is_taken {
        "stands for another schema here, so the mirrors are not decoded with it: delete that schema here permanently"
    } else {
        "is missing here: run `ottla link alter --schemas` to give the link the whole registry"
    };
    let text = format!(
        "{} of the source's schemas are not copied, and ID {id} {why}. If the mirrors need none, run `ottla link alter --no-schemas`",
        differing.len()
    );
    round.add_difference(Schemas, None, Remedy::CopySchemas, text);
    Ok(false)
}

/// Returns whether all were copied. One that cannot be does not stop the others.
async fn copy_subjects(
    round: &mut Round<'_>,
    parts: Vec<ImportSchemas>,
) -> Result<bool, LinkError> {
    let image = round.image();
    let (mut wanted, mut here) = (
        subjects_of_imports(parts),
        subjects_of_registry(image.registry()),
    );
    let source_ids = round
        .has_note(MAY_HAVE_UNSENT_SCHEMAS)
        .then(|| schemas_by_id(&wanted));
    let is_copied = |name: &str| !image.has_subject_moved(round.name, &name.to_owned().into());
    wanted.retain(|name, _| is_copied(name));
    here.retain(|name, _| is_copied(name));
    let in_source = schemas_by_id(&wanted);
    let left = left_alone(round, (&wanted, &here), &in_source);
    round.set_owned(Schemas, &left, false).await?;
    for name in &left {
        wanted.remove(name);
        here.remove(name);
    }
    let changes = round.plan(Schemas, (&wanted, &here), is_copied).await?;
    let none = Subject::default();
    let subject = |all: &Subjects, name: &String| all.get(name).unwrap_or(&none).clone();
    // These come first, because another subject may need an ID that they free.
    for name in changes.set.iter().chain(&changes.removed) {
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
    Ok(compare_ids(round, &in_source).await? && is_complete)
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
        let listed = listed.remove(&partition).transpose()?;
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
