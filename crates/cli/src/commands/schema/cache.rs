//! The schemas that records refer to. The registry is looked for when the first one is needed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ottla_client::Client;
use ottla_http_client::Method;
use ottla_record_formats::{DecodeError, FoundSchema, RecordPart, SchemaName, SchemaSource};
use ottla_schema::{ReferencedText, Schema, SchemaType};
use serde_json::Value;

use super::file::{SchemaReference, subject_and_version, version_path};
use super::registry::{RegistryConnection, RegistryUrlArg, segment};
use super::show::type_of;
use crate::commands::backup::registry::reason;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;

/// When it is full, the cache starts again.
const ENTRIES_MAX: usize = 1000;
/// Of one schema, including indirect ones.
const REFERENCES_MAX: usize = 1000;
/// A failure is remembered for this long.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

pub(in crate::commands) struct SchemaCache {
    client: Client,
    connect: ConnectArgs,
    url: RegistryUrlArg,
    registry: Option<Result<Arc<RegistryConnection>, (Instant, String)>>,
    /// The same ID can mean another schema in another topic, if their subjects are in different contexts.
    entries: BTreeMap<(SchemaName, RecordPart), BTreeMap<String, CacheEntry>>,
    entry_count: usize,
}

type CacheEntry = Result<Arc<Schema>, (Instant, DecodeError)>;

impl SchemaSource for SchemaCache {
    /// Finds only what has been [loaded](SchemaCache::load).
    fn find(
        &self,
        topic: &str,
        part: RecordPart,
        name: SchemaName,
    ) -> Result<FoundSchema, DecodeError> {
        match self
            .entry(topic, part, name)
            .ok_or(DecodeError::UnknownSchema(name))?
        {
            Ok(schema) => Ok(FoundSchema {
                name,
                schema: Arc::clone(schema),
            }),
            Err((_, error)) => Err(error.clone()),
        }
    }
}

impl SchemaCache {
    pub(in crate::commands) fn new(
        client: &Client,
        connect: &ConnectArgs,
        url: &RegistryUrlArg,
    ) -> SchemaCache {
        let (client, connect, url) = (client.clone(), connect.clone(), url.clone());
        SchemaCache {
            client,
            connect,
            url,
            registry: None,
            entries: BTreeMap::new(),
            entry_count: 0,
        }
    }

    /// Call it before each record: it may forget all schemas.
    pub(in crate::commands) fn make_room(&mut self) {
        if self.entry_count >= ENTRIES_MAX {
            (self.entries, self.entry_count) = (BTreeMap::new(), 0);
        }
    }

    /// Fetches a schema unless it is known.
    pub(in crate::commands) async fn load(
        &mut self,
        topic: &str,
        part: RecordPart,
        name: SchemaName,
    ) {
        let is_current = |entry: &CacheEntry| {
            entry
                .as_ref()
                .err()
                .is_none_or(|it| it.0.elapsed() < RETRY_INTERVAL)
        };
        if self.entry(topic, part, name).is_some_and(is_current) {
            return;
        }
        let entry = match Box::pin(self.fetch(&format!("{topic}-{}", part.name()), name)).await {
            Ok(schema) => schema.ok_or(DecodeError::UnknownSchema(name)),
            Err(error) => Err(DecodeError::UnreadableSchema(name, reason(error))),
        };
        let of_topics = self.entries.entry((name, part)).or_default();
        let replaced = of_topics.insert(topic.to_owned(), entry.map_err(|it| (Instant::now(), it)));
        self.entry_count += usize::from(replaced.is_none());
    }

    /// The schema for an ID, `SUBJECT` or `SUBJECT:VERSION`; `None` if there is none.
    pub(in crate::commands) async fn named(
        &mut self,
        text: &str,
    ) -> Result<Option<FoundSchema>, CommandError> {
        if let Ok(name) = text.parse().map(SchemaName::Id) {
            return Ok(self
                .fetch("", name)
                .await?
                .map(|schema| FoundSchema { name, schema }));
        }
        let (registry, (subject, version)) = (self.registry().await?, subject_and_version(text));
        let Some(found) = registry
            .find(Method::GET, &version_path(subject, version), None)
            .await?
        else {
            return Ok(None);
        };
        let id = serde_json::from_value(found["id"].clone()).map_err(CommandError::failed)?;
        Ok(Some(FoundSchema {
            name: SchemaName::Id(id),
            schema: parse(&registry, subject, &found).await?,
        }))
    }

    /// The IDs and the GUIDs of all versions of a subject.
    pub(in crate::commands) async fn versions(
        &mut self,
        subject: &str,
    ) -> Result<BTreeSet<SchemaName>, CommandError> {
        let (registry, mut names) = (self.registry().await?, BTreeSet::new());
        let path = format!("/subjects/{}/versions", segment(subject));
        let versions = registry.call(Method::GET, &path, None).await?;
        for version in serde_json::from_value::<Vec<i32>>(versions).map_err(CommandError::failed)? {
            let found = registry
                .call(Method::GET, &version_path(subject, Some(version)), None)
                .await?;
            names.extend(serde_json::from_value(found["id"].clone()).map(SchemaName::Id));
            names.extend(
                found["guid"]
                    .as_str()
                    .and_then(|it| it.parse().ok())
                    .map(SchemaName::Guid),
            );
        }
        Ok(names)
    }

    /// The IDs of a subject's versions, including the soft-deleted ones, or `None` if it has more than `count_max`.
    pub(in crate::commands) async fn ids_of(
        &mut self,
        subject: &str,
        count_max: usize,
    ) -> Result<Option<Vec<i32>>, CommandError> {
        let (registry, mut ids) = (self.registry().await?, Vec::new());
        let path = format!("/subjects/{}/versions?deleted=true", segment(subject));
        let versions = registry.call(Method::GET, &path, None).await?;
        let versions: Vec<i32> = serde_json::from_value(versions).map_err(CommandError::failed)?;
        if versions.len() > count_max {
            return Ok(None);
        }
        for version in versions {
            let path = version_path(subject, Some(version)) + "?deleted=true";
            let found = registry.call(Method::GET, &path, None).await?;
            ids.push(serde_json::from_value(found["id"].clone()).map_err(CommandError::failed)?);
        }
        Ok(Some(ids))
    }

    /// Whether the user has named a registry.
    pub(in crate::commands) fn has_url(&self) -> bool {
        matches!(
            self.url.named(&self.connect, self.client.config()),
            Ok(Some(_))
        )
    }

    fn entry(&self, topic: &str, part: RecordPart, name: SchemaName) -> Option<&CacheEntry> {
        self.entries.get(&(name, part))?.get(topic)
    }

    async fn fetch(
        &mut self,
        subject: &str,
        name: SchemaName,
    ) -> Result<Option<Arc<Schema>>, CommandError> {
        let registry = self.registry().await?;
        let path = match name {
            SchemaName::Id(id) if subject.is_empty() => format!("/schemas/ids/{id}"),
            SchemaName::Id(id) => format!("/schemas/ids/{id}?subject={}", segment(subject)),
            SchemaName::Guid(guid) => format!("/schemas/guids/{guid}"),
        };
        match registry.find(Method::GET, &path, None).await? {
            Some(found) => parse(&registry, subject, &found).await.map(Some),
            None => Ok(None),
        }
    }

    async fn registry(&mut self) -> Result<Arc<RegistryConnection>, CommandError> {
        let known = self.registry.take().filter(|it| {
            it.as_ref()
                .err()
                .is_none_or(|it| it.0.elapsed() < RETRY_INTERVAL)
        });
        let registry = if let Some(known) = known {
            known
        } else {
            let opened = Box::pin(self.url.open(&self.connect, &self.client)).await;
            opened
                .map(Arc::new)
                .map_err(|error| (Instant::now(), reason(error)))
        };
        self.registry
            .insert(registry)
            .clone()
            .map_err(|(_, why)| CommandError::Failed(why))
    }
}

/// Fetches what the schema refers to. `found` is the registry's description of it.
async fn parse(
    registry: &RegistryConnection,
    subject: &str,
    found: &Value,
) -> Result<Arc<Schema>, CommandError> {
    let text_of = |schema: &Value| schema["schema"].as_str().unwrap_or_default().to_owned();
    let references_of = |schema: &Value| -> Vec<SchemaReference> {
        serde_json::from_value(schema["references"].clone()).unwrap_or_default()
    };
    // A reference without a context is in the context of the schema that has it.
    let context = subject
        .strip_prefix(":.")
        .and_then(|it| it.split_once(':'))
        .map(|it| it.0);
    let (mut texts, mut seen) = (Vec::new(), BTreeSet::new());
    // Each is added to the texts after those that it needs.
    let mut pending = vec![(String::new(), text_of(found), references_of(found))];
    while let Some((name, text, mut references)) = pending.pop() {
        let Some(next) = references.pop() else {
            texts.push((name, text));
            continue;
        };
        pending.push((name, text, references));
        if !seen.insert(next.name.clone()) {
            continue;
        }
        if seen.len() > REFERENCES_MAX {
            return Err(CommandError::Failed(format!(
                "the schema has more than {REFERENCES_MAX} references"
            )));
        }
        let subject = match context {
            Some(context) if !next.subject.starts_with(":.") => {
                format!(":.{context}:{}", next.subject)
            }
            _ => next.subject,
        };
        let path = version_path(&subject, next.version) + "?deleted=true";
        let referenced = registry.call(Method::GET, &path, None).await?;
        pending.push((next.name, text_of(&referenced), references_of(&referenced)));
    }
    let (_, text) = texts.pop().expect("the schema itself is the last one");
    let references = Vec::from_iter(
        texts
            .iter()
            .map(|(name, text)| ReferencedText { name, text }),
    );
    let schema_type = SchemaType::from_name(type_of(found))
        .ok_or_else(|| CommandError::failed("the schema's type is not supported"))?;
    Schema::parse_stored(schema_type, &text, &references)
        .map(Arc::new)
        .map_err(CommandError::failed)
}
