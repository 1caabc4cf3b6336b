//! The descriptions of the topologies of streams groups (KIP-1331).
//!
//! They are only in the coordinator's memory: a new coordinator asks a member again. So does every join, since an
//! application can change without a new topology epoch.

use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};
use ottla_protocol::messages::streams_topology_description::TopologyDescription;
use ottla_protocol::messages::{
    Decodable, Encodable, StreamsGroupTopologyDescriptionUpdateRequest,
};
use parking_lot::Mutex;

use crate::limits::{TOPOLOGY_DESCRIPTION_BYTES_MAX, TOPOLOGY_DESCRIPTIONS_BYTES_MAX};

/// Without a heartbeat for this long, the group may have had another coordinator, and changed there.
const CURRENT_FOR_MS: i64 = 60_000;
const ENTRY_BYTES: usize = 128;

#[derive(Default)]
pub struct TopologyDescriptions(Mutex<DescriptionEntries>);

#[derive(Default)]
struct DescriptionEntries {
    by_group: BTreeMap<String, DescriptionEntry>,
    size_bytes: usize,
}

#[derive(Default)]
struct DescriptionEntry {
    /// Of the request that has it. Empty while it is only asked for.
    encoded: Bytes,
    heartbeat_ms: i64,
}

impl TopologyDescriptions {
    /// Whether the member that has sent a heartbeat is to describe its topology.
    pub fn is_required(&self, group_id: &str, is_joining: bool, now_ms: i64) -> bool {
        let entries = &mut *self.0.lock();
        if let Some(entry) = entries.by_group.get_mut(group_id) {
            let silent_ms = now_ms - std::mem::replace(&mut entry.heartbeat_ms, now_ms);
            return is_joining || silent_ms > CURRENT_FOR_MS;
        }
        // Running groups must not evict each other without end.
        let is_required = is_joining || entries.size_bytes < TOPOLOGY_DESCRIPTIONS_BYTES_MAX / 2;
        if is_required {
            entries.insert(group_id, Bytes::new(), now_ms);
        }
        is_required
    }

    /// # Errors
    /// It is too large.
    pub fn store(
        &self,
        group_id: &str,
        description: &TopologyDescription,
        now_ms: i64,
    ) -> Result<(), String> {
        let request = StreamsGroupTopologyDescriptionUpdateRequest {
            topology_description: description.clone(),
            ..Default::default()
        };
        let mut encoded = BytesMut::new();
        if request.encode(&mut encoded, 0).is_err()
            || encoded.len() > TOPOLOGY_DESCRIPTION_BYTES_MAX
        {
            return Err(format!(
                "The topology description exceeds {TOPOLOGY_DESCRIPTION_BYTES_MAX} bytes."
            ));
        }
        self.0
            .lock()
            .insert(group_id, Bytes::copy_from_slice(&encoded), now_ms);
        Ok(())
    }

    pub fn get(&self, group_id: &str) -> Option<TopologyDescription> {
        let mut encoded = self.0.lock().by_group.get(group_id)?.encoded.clone();
        let request = StreamsGroupTopologyDescriptionUpdateRequest::decode(&mut encoded, 0);
        request.ok().map(|it| it.topology_description)
    }

    pub fn size_bytes(&self) -> usize {
        self.0.lock().size_bytes
    }
}

impl DescriptionEntries {
    fn insert(&mut self, group_id: &str, encoded: Bytes, heartbeat_ms: i64) {
        self.remove(group_id);
        self.size_bytes += ENTRY_BYTES + group_id.len() + encoded.len();
        if self.size_bytes > TOPOLOGY_DESCRIPTIONS_BYTES_MAX {
            self.evict();
        }
        self.by_group.insert(
            group_id.to_owned(),
            DescriptionEntry {
                encoded,
                heartbeat_ms,
            },
        );
    }

    /// Frees a quarter, of the groups that have been silent longest.
    fn evict(&mut self) {
        let mut groups: Vec<_> = self
            .by_group
            .iter()
            .map(|(id, it)| (it.heartbeat_ms, id.clone()))
            .collect();
        groups.sort();
        for (_, group_id) in groups {
            if self.size_bytes > TOPOLOGY_DESCRIPTIONS_BYTES_MAX / 4 * 3 {
                self.remove(&group_id);
            }
        }
    }

    fn remove(&mut self, group_id: &str) {
        if let Some(entry) = self.by_group.remove(group_id) {
            self.size_bytes -= ENTRY_BYTES + group_id.len() + entry.encoded.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::messages::StrBytes;
    use ottla_protocol::messages::streams_topology_description::TopologyDescriptionSubtopology;

    use super::*;

    fn description(size_bytes: usize) -> TopologyDescription {
        let subtopology_id = StrBytes::from_string("x".repeat(size_bytes));
        let subtopology = TopologyDescriptionSubtopology {
            subtopology_id,
            ..Default::default()
        };
        TopologyDescription {
            subtopologies: vec![subtopology],
            ..Default::default()
        }
    }

    #[test]
    fn a_member_is_asked_when_it_joins_or_its_group_is_new_here() {
        let all = TopologyDescriptions::default();
        let heartbeats = [
            (false, 0),
            (false, 1),
            (true, 2),
            (false, 60_002),
            (false, 120_003),
        ];
        let asked = heartbeats.map(|(is_joining, now_ms)| all.is_required("g", is_joining, now_ms));
        assert_eq!(asked, [true, false, true, false, true]);
        assert_eq!(all.get("g"), None);
    }

    #[test]
    fn the_groups_that_were_silent_longest_make_room() {
        let all = TopologyDescriptions::default();
        assert!(
            all.store("g", &description(TOPOLOGY_DESCRIPTION_BYTES_MAX), 0)
                .is_err()
        );
        for number in 0..40 {
            all.store(&number.to_string(), &description(500_000), number)
                .unwrap();
            assert!(all.size_bytes() <= TOPOLOGY_DESCRIPTIONS_BYTES_MAX);
        }
        assert_eq!(
            (all.get("0"), all.get("39")),
            (None, Some(description(500_000)))
        );
        assert!(!all.is_required("0", false, 40));
    }
}
