//! The directory tree of a simulated file system: as the process sees it, and as it is durable.
//!
//! Changes to a directory survive a power failure in the order in which they were made, up to some point;
//! `sync_dir` moves that point to now. A rename within a directory is one change.

use std::collections::BTreeMap;
use std::io;
use std::path::{Component, Path};

use super::inode::{Inode, Survival};
use crate::seed::Random;

/// The number of a file or directory; never reused.
pub(super) type InodeId = u64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TreeNode {
    File(InodeId),
    Dir(InodeId),
}

#[derive(Debug, Clone, Default)]
struct Dir {
    now: BTreeMap<String, TreeNode>,
    durable: BTreeMap<String, TreeNode>,
    pending: Vec<DirectoryChange>,
}

#[derive(Debug, Clone)]
enum DirectoryChange {
    Set(String, TreeNode),
    Remove(String),
    Rename(String, String),
}

#[derive(Debug, Clone)]
pub(super) struct Tree {
    dirs: BTreeMap<InodeId, Dir>,
    pub(super) files: BTreeMap<InodeId, Inode>,
    next_id: InodeId,
}

const ROOT: InodeId = 0;

impl Tree {
    pub(super) fn new() -> Tree {
        Tree {
            dirs: BTreeMap::from([(ROOT, Dir::default())]),
            files: BTreeMap::new(),
            next_id: ROOT + 1,
        }
    }

    pub(super) fn find(&self, path: &Path) -> Option<TreeNode> {
        let mut at = TreeNode::Dir(ROOT);
        for part in path.components() {
            let Component::Normal(name) = part else {
                continue;
            };
            let TreeNode::Dir(id) = at else { return None };
            at = *self.dirs[&id].now.get(&*name.to_string_lossy())?;
        }
        Some(at)
    }

    pub(super) fn file(&self, path: &Path) -> io::Result<InodeId> {
        match self.find(path) {
            Some(TreeNode::File(id)) => Ok(id),
            Some(TreeNode::Dir(_)) => Err(io::ErrorKind::IsADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    pub(super) fn create_file(&mut self, path: &Path) -> io::Result<InodeId> {
        let (dir, name) = self.parent(path)?;
        let id = self.take_id();
        self.files.insert(id, Inode::default());
        self.change(dir, DirectoryChange::Set(name, TreeNode::File(id)));
        Ok(id)
    }

    pub(super) fn create_dir_all(&mut self, path: &Path) -> io::Result<()> {
        let mut at = std::path::PathBuf::new();
        for part in path.components() {
            at.push(part);
            match self.find(&at) {
                Some(TreeNode::Dir(_)) => {}
                Some(TreeNode::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
                None => {
                    let (dir, name) = self.parent(&at)?;
                    let id = self.take_id();
                    self.dirs.insert(id, Dir::default());
                    self.change(dir, DirectoryChange::Set(name, TreeNode::Dir(id)));
                }
            }
        }
        Ok(())
    }

    pub(super) fn list(&self, path: &Path) -> io::Result<Vec<(String, bool)>> {
        let dir = &self.dirs[&self.dir(path)?];
        let is_dir = |node: &TreeNode| matches!(node, TreeNode::Dir(_));
        Ok(dir
            .now
            .iter()
            .map(|(name, node)| (name.clone(), is_dir(node)))
            .collect())
    }

    pub(super) fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let (dir, old) = self.parent(from)?;
        let (other, new) = self.parent(to)?;
        if dir != other {
            return Err(io::ErrorKind::CrossesDevices.into());
        }
        if !self.dirs[&dir].now.contains_key(&old) {
            return Err(io::ErrorKind::NotFound.into());
        }
        self.change(dir, DirectoryChange::Rename(old, new));
        Ok(())
    }

    pub(super) fn link(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let (file, (dir, name)) = (self.file(from)?, self.parent(to)?);
        self.change(dir, DirectoryChange::Set(name, TreeNode::File(file)));
        Ok(())
    }

    pub(super) fn is_linked(&self, file: InodeId) -> bool {
        let names = self.dirs.values().flat_map(|dir| dir.now.values());
        names.filter(|node| **node == TreeNode::File(file)).count() > 1
    }

    pub(super) fn remove(&mut self, path: &Path) -> io::Result<()> {
        let (dir, name) = self.parent(path)?;
        if !self.dirs[&dir].now.contains_key(&name) {
            return Err(io::ErrorKind::NotFound.into());
        }
        self.change(dir, DirectoryChange::Remove(name));
        Ok(())
    }

    pub(super) fn sync_dir(&mut self, path: &Path) -> io::Result<()> {
        let id = self.dir(path)?;
        self.dirs.get_mut(&id).expect("found just now").sync();
        Ok(())
    }

    pub(super) fn sync_everything(&mut self) {
        self.dirs.values_mut().for_each(Dir::sync);
        self.files.values_mut().for_each(Inode::sync);
    }

    /// Space used by files that have a name.
    pub(super) fn space(&self) -> u64 {
        self.space_of(TreeNode::Dir(ROOT))
    }

    /// The number of files and directories that have a name.
    pub(super) fn inodes(&self) -> u64 {
        self.inodes_of(TreeNode::Dir(ROOT))
    }

    fn inodes_of(&self, node: TreeNode) -> u64 {
        let TreeNode::Dir(id) = node else {
            return 1;
        };
        let entries = self.dirs[&id].now.values();
        1 + entries.map(|it| self.inodes_of(*it)).sum::<u64>()
    }

    fn space_of(&self, node: TreeNode) -> u64 {
        match node {
            TreeNode::File(id) => self.files[&id].space(),
            TreeNode::Dir(id) => self.dirs[&id]
                .now
                .values()
                .map(|it| self.space_of(*it))
                .sum(),
        }
    }

    pub(super) fn lose_power(&mut self, survival: Survival, random: &mut Random) {
        for dir in self.dirs.values_mut() {
            let all = dir.pending.len() as u64;
            let kept = match survival {
                Survival::Nothing => 0,
                Survival::Everything => all,
                Survival::Some | Survival::Prefix => random.below(all + 1),
            };
            dir.pending.truncate(kept as usize);
            dir.now.clone_from(&dir.durable);
            for change in dir.pending.clone() {
                apply(&mut dir.now, change);
            }
            dir.sync();
        }
        for inode in self.files.values_mut() {
            inode.lose_power(survival, random);
        }
    }

    fn dir(&self, path: &Path) -> io::Result<InodeId> {
        match self.find(path) {
            Some(TreeNode::Dir(id)) => Ok(id),
            Some(TreeNode::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            None => Err(io::ErrorKind::NotFound.into()),
        }
    }

    fn parent(&self, path: &Path) -> io::Result<(InodeId, String)> {
        let name = path.file_name().ok_or(io::ErrorKind::InvalidInput)?;
        let dir = self.dir(path.parent().unwrap_or(Path::new("")))?;
        Ok((dir, name.to_string_lossy().into_owned()))
    }

    fn change(&mut self, dir: InodeId, change: DirectoryChange) {
        let dir = self
            .dirs
            .get_mut(&dir)
            .expect("directories are never dropped");
        apply(&mut dir.now, change.clone());
        dir.pending.push(change);
    }

    fn take_id(&mut self) -> InodeId {
        self.next_id += 1;
        self.next_id - 1
    }
}

impl Dir {
    fn sync(&mut self) {
        self.pending.clear();
        self.durable.clone_from(&self.now);
    }
}

fn apply(names: &mut BTreeMap<String, TreeNode>, change: DirectoryChange) {
    match change {
        DirectoryChange::Set(name, node) => {
            names.insert(name, node);
        }
        DirectoryChange::Remove(name) => {
            names.remove(&name);
        }
        DirectoryChange::Rename(from, to) => {
            if let Some(node) = names.remove(&from) {
                names.insert(to, node);
            }
        }
    }
}
