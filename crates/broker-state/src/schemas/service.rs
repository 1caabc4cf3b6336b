//! A broker's state for schemas. Reading and comparing them can take seconds, so that is done on threads that may block.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ottla_metadata::image::MetadataImage;
use ottla_metadata::operations::{AlterRegistry, RegistryChange};
use ottla_metadata::registry::{RegistryState, StoredSchema};
use ottla_network::metrics::{Counter, MetricsPage};
use ottla_platform::work::blocking;
use ottla_schema::{InvalidSchema, ReferencedText, Schema, SchemaType};
use tokio::sync::Semaphore;

use super::parsed::{self, ParsedSchemas};
use crate::context::BrokerContext;
use crate::limits::{LARGE_VALIDATION_JOBS_MAX, REGISTRY_JOBS_MAX, VALIDATION_JOBS_MAX};

pub struct SchemaService {
    pub(super) parsed: ParsedSchemas,
    pub(super) rejected_batches: Counter,
    /// Separate, so that clients of the registry cannot hold up producers.
    registry_jobs: Arc<Semaphore>,
    pub(super) validation_jobs: Arc<Semaphore>,
    /// Taken before one of `validation_jobs`.
    pub(super) large_validation_jobs: Arc<Semaphore>,
    /// How often catching up with the controller has begun.
    catch_ups: AtomicU64,
    /// Locked while it is under way: the number of the last one that has ended, and whether it has succeeded.
    last_catch_up: tokio::sync::Mutex<(u64, bool)>,
}

impl Default for SchemaService {
    fn default() -> SchemaService {
        SchemaService {
            parsed: ParsedSchemas::default(),
            rejected_batches: Counter::default(),
            registry_jobs: Arc::new(Semaphore::new(REGISTRY_JOBS_MAX)),
            validation_jobs: Arc::new(Semaphore::new(VALIDATION_JOBS_MAX)),
            large_validation_jobs: Arc::new(Semaphore::new(LARGE_VALIDATION_JOBS_MAX)),
            catch_ups: AtomicU64::new(0),
            last_catch_up: tokio::sync::Mutex::default(),
        }
    }
}

impl SchemaService {
    /// Reads a schema of the registry, unless that was done before. May block.
    pub fn parse_stored(
        &self,
        registry: &RegistryState,
        context: &str,
        stored: &Arc<StoredSchema>,
    ) -> Result<Arc<Schema>, InvalidSchema> {
        self.parsed.get(registry, context, stored)
    }

    /// Reads a schema as it will be read once it is stored, without the cache. May block.
    pub fn parse_imported(
        registry: &RegistryState,
        context: &str,
        schema: &StoredSchema,
    ) -> Result<Schema, InvalidSchema> {
        parsed::parse(registry, context, schema, Schema::parse_stored).map(|it| it.0)
    }

    /// Reads a schema that a client has sent. If it would only pass as one that is stored already, it comes with the reason.
    /// `memory_bytes_max` is for the work on a Protobuf schema. May block.
    pub fn parse_new(
        registry: &RegistryState,
        context: &str,
        schema: &StoredSchema,
        memory_bytes_max: usize,
    ) -> Result<(Schema, Option<InvalidSchema>), InvalidSchema> {
        let parse = |language: SchemaType, text: &str, references: &[ReferencedText<'_>]| {
            let texts = references.iter().map(|it| it.text).chain([text]);
            let bytes: usize = texts.map(|it| language.parsing_bytes(it)).sum();
            if bytes > memory_bytes_max {
                return Err(InvalidSchema(format!(
                    "the schema and its references would take about {} MiB to parse, which exceeds the limit of {} MiB: \
                     remove unused messages, or raise the broker's memory limit if it is below 2 GiB",
                    bytes.div_ceil(1 << 20),
                    memory_bytes_max >> 20
                )));
            }
            Schema::parse(language, text, references)
        };
        match parsed::parse(registry, context, schema, parse) {
            Ok((parsed, _)) => Ok((parsed, None)),
            // The laxer rules for stored JSON schemas would allow the work that the error has just prevented.
            Err(why) if schema.schema_type != SchemaType::Avro.name() => Err(why),
            Err(why) => match parsed::parse(registry, context, schema, Schema::parse_stored) {
                Ok((parsed, _)) => Ok((parsed, Some(why))),
                Err(_) => Err(why),
            },
        }
    }

    /// Runs work for a client of the registry that may block; `None` if the broker stops.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        run_in_turn(&self.registry_jobs, work).await
    }

    /// Runs the check of a batch that would hold up a network thread; `None` if the broker stops.
    pub async fn run_validation<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        run_in_turn(&self.validation_jobs, work).await
    }

    pub fn write_metrics(&self, image: &MetadataImage, page: &mut MetricsPage) {
        let registry = image.registry();
        page.sample("ottla_schemas", registry.schema_count());
        page.sample("ottla_schemas_bytes", registry.size_bytes());
        page.sample("ottla_schema_cache_bytes", self.parsed.size_bytes());
        let rejected = self.rejected_batches.get();
        page.sample("ottla_schema_refused_batches_total", rejected);
    }
}

impl BrokerContext {
    /// Waits until the image has all that any broker has registered so far; returns whether the controller has answered.
    /// Callers share a question that was asked after they came, so the controller gets one at a time.
    pub async fn catch_up_with_registry(&self) -> bool {
        let begun_before = self.schemas.catch_ups.load(Ordering::SeqCst);
        let mut last = self.schemas.last_catch_up.lock().await;
        if last.0 > begun_before {
            return last.1;
        }
        let number = self.schemas.catch_ups.fetch_add(1, Ordering::SeqCst) + 1;
        let nothing = AlterRegistry {
            change: RegistryChange::ReadBarrier,
            size_bytes_max: 0,
        };
        *last = (number, self.metadata.alter_registry(nothing).await.is_ok());
        last.1
    }
}

/// The turn ends with the work, even if nobody waits for that.
pub(crate) async fn run_in_turn<T: Send + 'static>(
    turns: &Arc<Semaphore>,
    work: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let turn = Arc::clone(turns).acquire_owned().await.ok()?;
    let working = blocking(move || {
        let done = work();
        drop(turn);
        done
    });
    working.await.ok()
}
