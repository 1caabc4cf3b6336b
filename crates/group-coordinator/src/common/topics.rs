//! The cluster's topics, as far as groups depend on them.

use std::sync::Arc;

use imbl::OrdMap;
use ottla_protocol::types::TopicId;

/// The racks that have a replica of a partition: sorted, each once.
pub type Racks = Arc<[Arc<str>]>;

/// What an assignment depends on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicFacts {
    pub id: TopicId,
    pub name: Arc<str>,
    pub partition_count: i32,
    /// By partition; empty if no replica of the topic is in a rack.
    racks: Vec<Racks>,
    hash: u64,
}

/// All topics at one point of the cluster metadata. Clones share their data.
#[derive(Clone, Debug, Default)]
pub struct TopicCatalog {
    by_name: OrdMap<Arc<str>, Arc<TopicFacts>>,
    by_id: OrdMap<TopicId, Arc<TopicFacts>>,
    version: u64,
    created: u64,
}

impl TopicFacts {
    /// A topic whose replicas are in no rack.
    pub fn new(id: TopicId, name: Arc<str>, partition_count: i32) -> Self {
        Self::with_racks(id, name, partition_count, Vec::new())
    }

    /// `racks` has an entry for each partition, or none at all.
    pub fn with_racks(
        id: TopicId,
        name: Arc<str>,
        partition_count: i32,
        racks: Vec<Racks>,
    ) -> Self {
        let mut hash = Fnv::default();
        hash.add(id.0.as_bytes());
        hash.add(name.as_bytes());
        hash.add(&partition_count.to_be_bytes());
        for of_partition in &racks {
            hash.add(&[]);
            of_partition.iter().for_each(|it| hash.add(it.as_bytes()));
        }
        Self {
            id,
            name,
            partition_count,
            racks,
            hash: hash.0,
        }
    }

    /// Whether any replica of the topic is in a rack.
    pub fn has_racks(&self) -> bool {
        !self.racks.is_empty()
    }

    /// The racks that have a replica of the partition.
    pub fn racks(&self, partition: i32) -> &[Arc<str>] {
        let racks = usize::try_from(partition).ok();
        racks.and_then(|at| self.racks.get(at)).map_or(&[], |it| it)
    }
}

impl TopicCatalog {
    pub fn by_name(&self, name: &str) -> Option<&TopicFacts> {
        self.by_name.get(name).map(|topic| &**topic)
    }

    pub fn by_id(&self, id: TopicId) -> Option<&TopicFacts> {
        self.by_id.get(&id).map(|topic| &**topic)
    }

    /// Rises with each change. It is this process's own count: it means nothing to another.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Rises with each topic that is added.
    pub fn created_count(&self) -> u64 {
        self.created
    }

    /// Adds a topic, or replaces the one with its name.
    pub fn insert(&mut self, topic: TopicFacts) {
        match self.by_name(&topic.name) {
            Some(known) if *known == topic => return,
            Some(known) if known.id == topic.id => {}
            known => {
                if let Some(id) = known.map(|known| known.id) {
                    self.by_id.remove(&id);
                }
                self.created += 1;
            }
        }
        let topic = Arc::new(topic);
        self.by_id.insert(topic.id, Arc::clone(&topic));
        self.by_name.insert(Arc::clone(&topic.name), topic);
        self.version += 1;
    }

    pub fn remove(&mut self, id: TopicId) {
        if let Some(topic) = self.by_id.remove(&id) {
            self.by_name.remove(&topic.name);
            self.version += 1;
        }
    }

    /// The *metadata hash* of a group with these topics, which must be sorted: it changes when one
    /// is created, deleted or grows, or when its replicas move to other racks. It is stored, so it
    /// must stay the same in later releases; Kafka's is another one.
    pub(crate) fn hash<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> i64 {
        let mut topics = names.into_iter().filter_map(|name| self.by_name(name));
        let Some(first) = topics.next() else {
            return 0;
        };
        let mut hash = Fnv(first.hash);
        topics.for_each(|topic| hash.add(&topic.hash.to_be_bytes()));
        hash.0.cast_signed()
    }
}

/// FNV-1a with 64 bits.
struct Fnv(u64);

impl Default for Fnv {
    fn default() -> Self {
        Fnv(0xcbf2_9ce4_8422_2325)
    }
}

impl Fnv {
    /// Adds a field; its end counts too, so that "ab", "c" is not "a", "bc".
    fn add(&mut self, field: &[u8]) {
        for byte in field.iter().chain(&[0xff]) {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
        }
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn topic(id: u128, name: &str, racks: &[&str]) -> TopicFacts {
        let racks: Vec<Racks> = racks.iter().map(|&it| [it.into()].into()).collect();
        let count = racks.len().try_into().unwrap();
        TopicFacts::with_racks(TopicId(Uuid::from_u128(id)), name.into(), count, racks)
    }

    fn hash_of(topic: TopicFacts) -> i64 {
        let mut catalog = TopicCatalog::default();
        catalog.insert(topic);
        catalog.hash(["missing", "t"])
    }

    #[test]
    fn the_hash_covers_id_partitions_and_racks() {
        let first = hash_of(topic(1, "t", &["a", "b"]));
        assert_eq!(first, hash_of(topic(1, "t", &["a", "b"])));
        assert_ne!(first, hash_of(topic(2, "t", &["a", "b"])));
        assert_ne!(first, hash_of(topic(1, "t", &["a", "b", "b"])));
        assert_ne!(first, hash_of(topic(1, "t", &["b", "a"])));
        assert_eq!(hash_of(topic(1, "other", &["a"])), 0);
    }

    #[test]
    fn a_topic_that_is_created_again_replaces_the_old_one() {
        let mut catalog = TopicCatalog::default();
        catalog.insert(topic(1, "t", &["a"]));
        catalog.insert(topic(1, "t", &["a"]));
        assert_eq!((catalog.version(), catalog.created_count()), (1, 1));
        catalog.insert(topic(1, "t", &["a", "a"]));
        assert_eq!((catalog.version(), catalog.created_count()), (2, 1));
        catalog.insert(topic(2, "t", &["a"]));
        catalog.remove(TopicId(Uuid::from_u128(1)));
        assert_eq!((catalog.version(), catalog.created_count()), (3, 2));
        assert_eq!(catalog.by_name("t").unwrap().id.0.as_u128(), 2);
    }
}
