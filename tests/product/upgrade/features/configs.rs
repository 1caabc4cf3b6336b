//! Dynamic settings of each type of resource.

use ottla_tests::BrokerProcess;

use crate::product::upgrade::features::commands::{objects, ottla};

/// The resource, the name and the value.
const CONFIGS: [(&str, &str, &str); 4] = [
    ("broker --default", "message.max.bytes", "2000000"),
    ("topic validated", "ottla.value.schema.validation", "full"),
    ("group queue", "share.record.lock.duration.ms", "45000"),
    ("client-metrics slow", "interval.ms", "60000"),
];

pub(crate) fn fill(broker: &BrokerProcess) {
    ottla(broker, "topic create validated").succeed();
    for (resource, name, value) in CONFIGS {
        let line = format!("config alter {resource} --set {name}={value}");
        ottla(broker, &line).succeed();
    }
}

pub(crate) fn check(broker: &BrokerProcess) {
    for (resource, name, value) in CONFIGS {
        let configs = objects(ottla(broker, &format!("config describe {resource}")));
        let is_set = configs
            .iter()
            .any(|it| it["name"] == name && it["value"] == value);
        assert!(is_set, "{resource} lacks {name}={value}: {configs:?}");
    }
}
