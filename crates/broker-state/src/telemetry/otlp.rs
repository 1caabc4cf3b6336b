//! OpenTelemetry's `MetricsData`, version 1, as far as Kafka's clients use it: gauges and sums.

use prost::Message;

/// Of a label's value.
const LABEL_CHARACTERS_MAX: usize = 200;
const DELTA_TEMPORALITY: i32 = 1;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SeriesKey {
    pub(super) is_counter: bool,
    pub(super) name: String,
    /// `key=value`, sorted and joined by commas.
    pub(super) attributes: String,
}

#[derive(Debug, PartialEq)]
pub(super) struct PushedSample {
    pub(super) key: SeriesKey,
    pub(super) value: f64,
    /// The value is to be added to the last one.
    pub(super) is_delta: bool,
}

#[derive(Message)]
struct MetricsData {
    #[prost(message, repeated, tag = 1)]
    resource_metrics: Vec<ResourceMetrics>,
}

#[derive(Message)]
struct ResourceMetrics {
    #[prost(message, repeated, tag = 2)]
    scope_metrics: Vec<ScopeMetrics>,
}

#[derive(Message)]
struct ScopeMetrics {
    #[prost(message, repeated, tag = 2)]
    metrics: Vec<OtlpMetric>,
}

#[derive(Message)]
struct OtlpMetric {
    #[prost(string, tag = 1)]
    name: String,
    #[prost(message, optional, tag = 5)]
    gauge: Option<DataPoints>,
    #[prost(message, optional, tag = 7)]
    sum: Option<DataPoints>,
}

/// A `Sum`, or a `Gauge`, which has only the first field.
#[derive(Message)]
struct DataPoints {
    #[prost(message, repeated, tag = 1)]
    data_points: Vec<NumberDataPoint>,
    #[prost(int32, tag = 2)]
    aggregation_temporality: i32,
    #[prost(bool, tag = 3)]
    is_monotonic: bool,
}

#[derive(Message)]
struct NumberDataPoint {
    #[prost(double, optional, tag = 4)]
    as_double: Option<f64>,
    #[prost(sfixed64, optional, tag = 6)]
    as_int: Option<i64>,
    #[prost(message, repeated, tag = 7)]
    attributes: Vec<OtlpAttribute>,
}

#[derive(Message)]
struct OtlpAttribute {
    #[prost(string, tag = 1)]
    key: String,
    #[prost(message, optional, tag = 2)]
    value: Option<AnyValue>,
}

#[derive(Message)]
struct AnyValue {
    #[prost(string, tag = 1)]
    string_value: String,
    #[prost(bool, optional, tag = 2)]
    bool_value: Option<bool>,
    #[prost(int64, optional, tag = 3)]
    int_value: Option<i64>,
}

/// The samples with finite values whose names are wanted, or `None` if the data is malformed.
pub(super) fn decode(
    data: &[u8],
    is_wanted: impl Fn(&str) -> bool,
) -> Option<impl Iterator<Item = PushedSample>> {
    let resources = MetricsData::decode(data).ok()?.resource_metrics.into_iter();
    let metrics = resources
        .flat_map(|it| it.scope_metrics)
        .flat_map(|it| it.metrics);
    Some(
        metrics
            .filter(move |it| is_wanted(&it.name))
            .flat_map(samples),
    )
}

fn samples(metric: OtlpMetric) -> impl Iterator<Item = PushedSample> {
    let (name, points) = (
        label(&metric.name),
        metric.sum.or(metric.gauge).unwrap_or_default(),
    );
    points.data_points.into_iter().filter_map(move |point| {
        let value = point.as_double.or(point.as_int.map(|it| it as f64));
        let value = value.filter(|it| it.is_finite())?;
        let mut attributes: Vec<_> = point.attributes.into_iter().map(attribute).collect();
        attributes.sort();
        Some(PushedSample {
            key: SeriesKey {
                is_counter: points.is_monotonic,
                name: name.clone(),
                attributes: label(&attributes.join(",")),
            },
            value,
            is_delta: points.aggregation_temporality == DELTA_TEMPORALITY,
        })
    })
}

fn attribute(OtlpAttribute { key, value }: OtlpAttribute) -> String {
    match value.unwrap_or_default() {
        AnyValue {
            int_value: Some(value),
            ..
        } => format!("{key}={value}"),
        AnyValue {
            bool_value: Some(value),
            ..
        } => format!("{key}={value}"),
        AnyValue { string_value, .. } => format!("{key}={string_value}"),
    }
}

pub(super) fn label(text: &str) -> String {
    let characters = text.chars().take(LABEL_CHARACTERS_MAX);
    characters
        .map(|it| {
            if it.is_control() {
                char::REPLACEMENT_CHARACTER
            } else {
                it
            }
        })
        .collect()
}
