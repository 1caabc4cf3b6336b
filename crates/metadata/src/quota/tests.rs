use super::*;

fn named(name: &str) -> EntityName {
    EntityName::Named(name.to_owned())
}

fn client(user: EntityName, client_id: EntityName) -> QuotaEntity {
    QuotaEntity::Client { user, client_id }
}

#[test]
fn the_most_specific_quota_applies() {
    use EntityName::{Absent, Default};
    // In Kafka's order, the most specific first.
    let order = [
        client(named("ann"), named("app")),
        client(named("ann"), Default),
        client(named("ann"), Absent),
        client(Default, named("app")),
        client(Default, Default),
        client(Default, Absent),
        client(Absent, named("app")),
        client(Absent, Default),
    ];
    let shared = [
        (true, true),
        (true, true),
        (true, false),
        (true, true),
        (true, true),
        (true, false),
        (false, true),
        (false, true),
    ];
    let key = QuotaKey::ProducerByteRate;
    let mut table = QuotaTable::default();
    for (entity, rate) in order.iter().zip(1..) {
        table.set(entity, key, Some(QuotaRate(f64::from(rate))));
    }
    for ((entity, rate), (by_user, by_client_id)) in order.iter().zip(1..).zip(shared) {
        let expected = AppliedQuota {
            per_second: f64::from(rate),
            by_user,
            by_client_id,
        };
        assert_eq!(table.find(key, "ann", "app"), Some(expected), "{entity}");
        table.set(entity, key, None);
    }
    assert_eq!(table.find(key, "ann", "app"), None);
    assert!(table.is_empty());
}

#[test]
fn quotas_of_others_and_of_other_things_do_not_apply() {
    let mut table = QuotaTable::default();
    let ann = client(named("ann"), EntityName::Absent);
    table.set(&ann, QuotaKey::ProducerByteRate, Some(QuotaRate(5.0)));
    assert_eq!(table.find(QuotaKey::ConsumerByteRate, "ann", "app"), None);
    assert_eq!(table.find(QuotaKey::ProducerByteRate, "bob", "app"), None);
    assert_eq!(table.connection_rate("10.0.0.1"), None);
    let all = QuotaEntity::Address(EntityName::Default);
    let one = QuotaEntity::Address(named("10.0.0.1"));
    let key = QuotaKey::ConnectionCreationRate;
    table.set(&all, key, Some(QuotaRate(7.0)));
    table.set(&one, key, Some(QuotaRate(3.0)));
    assert_eq!(table.connection_rate("10.0.0.1"), Some(3.0));
    assert_eq!(table.connection_rate("10.0.0.2"), Some(7.0));
    assert_eq!(table.iter().count(), 3);
}
