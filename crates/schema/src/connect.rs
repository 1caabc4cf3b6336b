//! The logical types of Kafka Connect and Debezium. A converter puts their names into the schema that it generates: in Avro as
//! `connect.name`, and in JSON Schema as `title`.

use crate::scalars::DECIMAL_DIGITS_MAX;
use crate::typed::DataType;

/// For decimals whose scale differs from value to value. Spark gives PostgreSQL's `numeric` the same type.
pub(crate) const VARIABLE_DECIMAL: DataType = DataType::Decimal {
    precision: DECIMAL_DIGITS_MAX,
    scale: 18,
};

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum ConnectType {
    /// An integer. A time or a timestamp has the number of its units in a second.
    Counted(DataType, Option<i64>),
    /// A string in the form of ISO 8601.
    Text(DataType),
    /// Its precision and scale are parameters.
    Decimal,
    /// A struct with `scale` and `value`.
    VariableDecimal,
}

impl ConnectType {
    pub(crate) fn named(name: &str) -> Option<ConnectType> {
        const LOCAL: DataType = DataType::Timestamp { is_utc: false };
        const UTC: DataType = DataType::Timestamp { is_utc: true };
        let counted = |data_type, digits| ConnectType::Counted(data_type, Some(10_i64.pow(digits)));
        Some(match name {
            "org.apache.kafka.connect.data.Date" | "io.debezium.time.Date" => {
                ConnectType::Counted(DataType::Date, None)
            }
            "org.apache.kafka.connect.data.Time" | "io.debezium.time.Time" => {
                counted(DataType::Time, 3)
            }
            "io.debezium.time.MicroTime" => counted(DataType::Time, 6),
            "io.debezium.time.NanoTime" => counted(DataType::Time, 9),
            "org.apache.kafka.connect.data.Timestamp" => counted(UTC, 3),
            "io.debezium.time.Timestamp" => counted(LOCAL, 3),
            "io.debezium.time.MicroTimestamp" => counted(LOCAL, 6),
            "io.debezium.time.NanoTimestamp" => counted(LOCAL, 9),
            "io.debezium.time.IsoDate" => ConnectType::Text(DataType::Date),
            "io.debezium.time.IsoTime" => ConnectType::Text(DataType::Time),
            "io.debezium.time.IsoTimestamp" => ConnectType::Text(LOCAL),
            "io.debezium.time.ZonedTimestamp" => ConnectType::Text(UTC),
            "org.apache.kafka.connect.data.Decimal" => ConnectType::Decimal,
            "io.debezium.data.VariableScaleDecimal" => ConnectType::VariableDecimal,
            _ => return None,
        })
    }
}

/// The type of a decimal with these parameters. Returns `None` if it has more digits than a column.
pub(crate) fn decimal_type(precision: Option<&str>, scale: &str) -> Option<DataType> {
    let precision: u8 = precision.map_or(Some(DECIMAL_DIGITS_MAX), |it| it.parse().ok())?;
    // In Oracle and PostgreSQL, the scale can be negative, or greater than the precision.
    let scale: i8 = scale.parse().ok()?;
    let (precision, scale) = match u8::try_from(scale) {
        Ok(scale) => (precision.max(scale), scale),
        Err(_) => (precision.checked_add(scale.unsigned_abs())?, 0),
    };
    (1..=DECIMAL_DIGITS_MAX)
        .contains(&precision)
        .then_some(DataType::Decimal { precision, scale })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decimal_gets_a_type_that_holds_its_values() {
        let decimal = |precision, scale| Some(DataType::Decimal { precision, scale });
        assert_eq!(decimal_type(Some("10"), "2"), decimal(10, 2));
        assert_eq!(decimal_type(None, "2"), decimal(38, 2));
        assert_eq!(decimal_type(Some("3"), "5"), decimal(5, 5));
        assert_eq!(decimal_type(Some("3"), "-2"), decimal(5, 0));
        assert_eq!(decimal_type(Some("39"), "0"), None);
        assert_eq!(decimal_type(Some("x"), "0"), None);
    }
}
