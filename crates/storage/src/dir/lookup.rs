//! Finding a log that is not open.

use std::io;

use super::LogDir;
use super::strays::identity_in;
use crate::PartitionIdentity;

impl LogDir {
    /// Whether the directory `name` exists here and belongs to this log. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn has_log(&self, name: &str, identity: PartitionIdentity) -> io::Result<bool> {
        let (disk, path) = (&*self.shared.disk, self.path().join(name));
        Ok(disk.exists(&path)? && identity_in(disk, &path, identity.partition)? == Some(identity))
    }
}
