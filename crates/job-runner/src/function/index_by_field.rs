//! Keeps a function from indexing the rows of a compacted topic by a field that can change. It does not see the earlier value of
//! a row, so it could not remove the entry for that. Only a worker can parse a program, so it is given the reason in advance.

use ottla_broker_state::context::BrokerContext;
use ottla_metadata::config::is_true;
use ottla_metadata::image::Configs;
use ottla_protocol::extensions::job_definition::{
    FUNCTION_KEY_IMMUTABLE, FunctionDefinition, job_source,
};
use ottla_protocol::extensions::lookup::KeyIndex;

/// Why the function with these configs must not take the key from the value, if there is a reason.
pub(crate) fn key_objection(
    broker: &BrokerContext,
    configs: &Configs,
    function: &FunctionDefinition,
) -> Option<String> {
    let image = broker.metadata_cache.current();
    let mut targets = function.targets.iter().filter_map(|it| image.topic(it));
    let target = targets.find(|it| it.key_index() != KeyIndex::None)?;
    let source = image.topic(job_source(configs)?)?;
    let defaults = broker.dynamic_config.topic_defaults();
    let is_compacted = defaults.configs.resolve(&source.configs).cleanup.compact;
    (is_compacted && !is_true(configs.get(FUNCTION_KEY_IMMUTABLE))).then(|| {
        format!(
            "it takes the key from the value, and cannot delete the old key when a record of its compacted source is replaced, so \
             lookups would return outdated records. If the field never changes, add --immutable-key to `ottla function create` \
             or `ottla function update`. Otherwise, let the producer also write topic {}",
            target.name
        )
    })
}
