//! Some stores, such as Azure with a hierarchical namespace, keep a directory after its last object is deleted. The topic
//! would then seem to be in the store forever.

use std::io;

use crate::store::Store;

/// Removes the directories of a topic's partitions, and then its own, until it finds one that has an object. Such a store
/// deletes a directory only if it is empty, and other stores have nothing under these names.
pub async fn remove_empty_directories(store: &Store, topic_directory: &str) -> io::Result<()> {
    for name in store.list(topic_directory).await? {
        let directory = format!("{topic_directory}/{name}");
        if name.parse::<i32>().is_err() || !store.list(&directory).await?.is_empty() {
            return Ok(());
        }
        store.delete_directory(&directory).await;
    }
    store.delete_directory(topic_directory).await;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::ops::Range;
    use std::sync::Arc;

    use bytes::Bytes;
    use parking_lot::Mutex;

    use super::*;
    use crate::store::{MultipartUpload, StoreProvider, StoreResult};

    /// The paths of directories and objects. It can only list and delete them.
    struct Tree(Mutex<BTreeSet<&'static str>>);

    fn unsupported<'a, T: 'a>() -> StoreResult<'a, T> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }

    impl StoreProvider for Tree {
        fn put<'a>(&'a self, _: &'a str, _: Vec<Bytes>) -> StoreResult<'a, ()> {
            unsupported()
        }

        fn create<'a>(&'a self, _: &'a str, _: Bytes) -> StoreResult<'a, ()> {
            unsupported()
        }

        fn begin_upload<'a>(&'a self, _: &'a str) -> StoreResult<'a, Box<dyn MultipartUpload>> {
            unsupported()
        }

        fn get<'a>(&'a self, _: &'a str, _: Option<Range<u64>>) -> StoreResult<'a, Bytes> {
            unsupported()
        }

        fn size<'a>(&'a self, _: &'a str) -> StoreResult<'a, u64> {
            unsupported()
        }

        fn list<'a>(&'a self, directory: &'a str) -> StoreResult<'a, Vec<String>> {
            let paths = self
                .0
                .lock()
                .clone()
                .into_iter()
                .filter_map(|it| it.rsplit_once('/'));
            let names = paths
                .filter(|it| it.0 == directory)
                .map(|it| it.1.to_owned())
                .collect();
            Box::pin(async { Ok(names) })
        }

        fn delete<'a>(&'a self, key: &'a str) -> StoreResult<'a, ()> {
            self.0.lock().remove(key);
            Box::pin(async { Ok(()) })
        }
    }

    #[tokio::test]
    async fn only_directories_without_objects_are_removed() {
        let used = ["b", "b/0", "b/0/segment", "c", "c/notes.txt"];
        let paths = ["a", "a/0", "a/1"].into_iter().chain(used);
        let tree = Arc::new(Tree(Mutex::new(paths.collect())));
        for topic in ["a", "b", "c"] {
            remove_empty_directories(&Store::new(tree.clone()), topic)
                .await
                .unwrap();
        }
        assert_eq!(*tree.0.lock(), used.into());
    }
}
