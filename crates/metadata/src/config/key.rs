//! The description of a configuration key. The keys themselves are in `table`.

use super::ConfigValidator;

#[derive(Debug)]
pub struct TopicConfigKey {
    pub name: &'static str,
    pub kind: ConfigType,
    /// The default; `None` only for a key that has no value by default.
    pub default: Option<&'static str>,
    pub validator: ConfigValidator,
    /// The broker settings that the default is taken from, highest precedence first.
    pub synonyms: &'static [Synonym],
    pub visibility: ConfigVisibility,
    pub governs: Governs,
    pub documentation: &'static str,
}

/// What a config decides. Links and both kinds of restore match on it to choose the values and the defaults that a copy gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Governs {
    /// Which records are accepted, and which timestamps they get. Producers rely on its default too.
    Acceptance,
    /// How long records are kept.
    Retention,
    /// How long a tiered topic keeps its records on the disks.
    LocalRetention,
    /// When records reach the object store.
    Uploads,
    /// How this cluster stores, replicates or copies the records.
    Storage,
    /// Anything else. A copy gets the topic's own value, but each cluster chooses its default.
    Other,
}

/// The type of a value, with the codes of Kafka's DescribeConfigs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigType {
    /// `true` or `false`, case-insensitive.
    Boolean,
    /// Text, trimmed.
    String,
    /// A 32-bit number.
    Int,
    /// A 64-bit number.
    Long,
    /// A floating-point number.
    Double,
    /// Comma-separated items.
    List,
}

impl ConfigType {
    /// The code in DescribeConfigs responses.
    pub fn code(self) -> i8 {
        match self {
            ConfigType::Boolean => 1,
            ConfigType::String => 2,
            ConfigType::Int => 3,
            ConfigType::Long => 5,
            ConfigType::Double => 6,
            ConfigType::List => 7,
        }
    }

    /// The name in error messages.
    pub fn name(self) -> &'static str {
        match self {
            ConfigType::Boolean => "BOOLEAN",
            ConfigType::String => "STRING",
            ConfigType::Int => "INT",
            ConfigType::Long => "LONG",
            ConfigType::Double => "DOUBLE",
            ConfigType::List => "LIST",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigVisibility {
    /// A public Kafka key.
    Public,
    /// An internal Kafka key: accepted, but shown only where it is set.
    Internal,
    /// An Ottla key, prefixed `ottla.`.
    Ottla,
    /// A key that Kafka does not have and few topics need: shown only where it is set.
    WhereSet,
    /// A key that only brokers use: never shown.
    Hidden,
}

/// A broker setting that serves as the default of a topic config.
#[derive(Debug)]
pub struct Synonym {
    pub name: &'static str,
    /// The unit of its value, where the topic config is in milliseconds.
    pub unit: Unit,
    /// The setting's own default, which Kafka lists among the synonyms; `None` if it has none.
    pub default: Option<&'static str>,
}

impl Synonym {
    /// Whether it can be changed at runtime. As in Kafka, settings in the key's own unit can,
    /// except the one that is the default of another setting.
    pub fn is_dynamic(&self) -> bool {
        self.unit == Unit::Same && self.name != "log.flush.scheduler.interval.ms"
    }
}

/// How a broker setting's value is converted to the topic config's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Same,
    /// Minutes, converted to milliseconds.
    Minutes,
    /// Hours, converted to milliseconds.
    Hours,
}

impl Unit {
    /// Milliseconds per unit; `None` if the value is not converted.
    pub fn milliseconds(self) -> Option<i64> {
        match self {
            Unit::Same => None,
            Unit::Minutes => Some(60_000),
            Unit::Hours => Some(3_600_000),
        }
    }
}
