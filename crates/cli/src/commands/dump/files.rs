//! Finds the files that a path of the command line refers to.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use ottla_platform::disk::RealDisk;
use ottla_protocol::Offset;
use ottla_storage::inspect::{IndexEntry, SegmentFileKind, file_kind, read_index};

#[derive(Debug)]
pub(super) struct SegmentFile {
    pub(super) path: PathBuf,
    pub(super) base_offset: Offset,
    pub(super) kind: SegmentFileKind,
    /// The name of the partition's directory, which selects the decoder.
    pub(super) directory: String,
}

/// Returns the file itself, all logs of a partition's directory, or all logs of a data directory.
pub(super) fn find(path: &Path) -> io::Result<Vec<SegmentFile>> {
    if !fs::metadata(path)?.is_dir() {
        let segment_file = segment_file(path).ok_or_else(|| {
            io::Error::new(
                io::ErrorKind::InvalidInput,
                "unrecognized file name: expected a log segment or index file, such as \
                 00000000000000000000.log",
            )
        })?;
        return Ok(vec![segment_file]);
    }
    let mut logs = logs_of(path)?;
    if logs.is_empty() {
        for directory in sorted(path)? {
            if directory.is_dir() {
                logs.extend(logs_of(&directory)?);
            }
        }
    }
    Ok(logs)
}

/// The valid size of a segment's log: bytes after it were truncated when the next segment was started.
pub(super) fn valid_bytes(log: &SegmentFile) -> Option<u64> {
    let directory = log.path.parent()?;
    let logs = logs_of(directory).ok()?;
    let next = logs
        .iter()
        .find(|other| other.base_offset > log.base_offset)?;
    let head = next.path.with_extension("raftindex");
    let entries = read_index(
        &RealDisk,
        &head,
        next.base_offset,
        SegmentFileKind::RaftIndex,
    )
    .ok()?;
    match entries.first()? {
        IndexEntry::SegmentHeader { previous_bytes, .. } => Some(*previous_bytes),
        _ => None,
    }
}

fn logs_of(directory: &Path) -> io::Result<Vec<SegmentFile>> {
    let files = sorted(directory)?
        .into_iter()
        .filter_map(|path| segment_file(&path));
    Ok(files
        .filter(|segment_file| segment_file.kind == SegmentFileKind::Log)
        .collect())
}

fn sorted(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(directory)?.map(|entry| Ok(entry?.path()));
    let mut paths = entries.collect::<io::Result<Vec<PathBuf>>>()?;
    paths.sort();
    Ok(paths)
}

fn segment_file(path: &Path) -> Option<SegmentFile> {
    let (base_offset, kind) = file_kind(path.file_name()?.to_str()?)?;
    // A bare file name has a directory too, whose name is needed.
    let directory = fs::canonicalize(path).ok();
    let directory = directory
        .as_deref()
        .unwrap_or(path)
        .parent()
        .and_then(Path::file_name);
    Some(SegmentFile {
        path: path.to_path_buf(),
        base_offset,
        kind,
        directory: directory.map_or_else(String::new, |name| name.to_string_lossy().into_owned()),
    })
}
