//! Finds the records of a backup whose manifest is lost, from the names and indexes of its objects.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};

use ottla_storage::RemoteSegment;

use super::directory::{BackupDirectory, read_again};
use super::manifest::BackupManifest;
use crate::layout::StoredName;
use crate::object::ObjectIndex;
use crate::store::Store;

impl BackupDirectory {
    /// Returns a manifest of the last upload and of the objects that lead up to it, if there are any. Unlike a real one, it
    /// can have records that were trimmed, and can end in a full copy that was never finished.
    pub async fn salvage(self, store: &Store) -> io::Result<Option<BackupManifest>> {
        let names = self.list(store).await?;
        let marked = BTreeSet::from_iter(names.iter().filter_map(|it| match it.1 {
            StoredName::Marker(object, _) => Some(object),
            _ => None,
        }));
        let mut found = Vec::new();
        for (key, name) in &names {
            let StoredName::Segment(object) = *name else {
                continue;
            };
            let index = match read_again(|| ObjectIndex::search(store, key)).await {
                Ok(Some(index)) if !marked.contains(&object) => index,
                Err(error)
                    if !matches!(
                        error.kind(),
                        ErrorKind::InvalidData | ErrorKind::InvalidInput
                    ) =>
                {
                    return Err(error);
                }
                Ok(_) | Err(_) => continue,
            };
            found.extend(
                index
                    .chunks
                    .last()
                    .map(|it| index.describe(object, it.next_offset, i64::MAX))
                    .transpose()?,
            );
        }
        let objects = last_chain(found);
        let (Some(first), Some(last)) = (objects.first(), objects.last()) else {
            return Ok(None);
        };
        Ok(Some(BackupManifest {
            number: last.object.version,
            start: first.object.base_offset,
            end: last.next_offset,
            time_ms: last.max_timestamp,
            // Nobody knows where the full copy has ended.
            exact_from: last.next_offset,
            objects,
            ..BackupManifest::default()
        }))
    }
}

/// The consecutive objects that end with the one that was uploaded last.
fn last_chain(mut found: Vec<RemoteSegment>) -> Vec<RemoteSegment> {
    found.retain(|it| it.object.base_offset < it.next_offset);
    found.sort_by_key(|it| (it.object.version, it.next_offset));
    let mut chain: Vec<RemoteSegment> = Vec::new();
    for segment in found.into_iter().rev() {
        if chain
            .last()
            .is_none_or(|next| next.object.base_offset == segment.next_offset)
        {
            chain.push(segment);
        }
    }
    chain.reverse();
    chain
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::manifest::tests::manifest;

    #[test]
    fn the_last_upload_counts_and_a_gap_ends_the_search() {
        let mut all = manifest(&[1; 4]).objects;
        assert_eq!(last_chain(all.clone()), all);
        assert_eq!(last_chain(vec![all[0], all[2], all[3]]), all[2..]);
        all[1].object.version = u64::MAX;
        assert_eq!(last_chain(all.clone()), all[..2]);
    }
}
