//! Segments: the files that make up a log.
//!
//! In reading order: file names, the segment header, index entries, which frames get one, the files
//! of one segment, the limit on open files, a segment's bytes, the segment itself, a view of it for readers, a cursor over its
//! frames.

mod bytes;
mod cursor;
mod files;
mod header;
mod index_entries;
mod name;
mod open_files;
mod salvage;
mod sparse_indexes;
mod state;
mod view;

pub(crate) use bytes::LogBytes;
pub(crate) use cursor::{FrameCursor, FrameLocation};
pub use files::SegmentFileKind;
pub(crate) use files::{MappingCache, SegmentFiles};
pub(crate) use header::{SEGMENT_HEADER_LEN, SegmentHeader};
pub(crate) use index_entries::{
    FixedSizeEntry, IndexEntries, IndexFileReader, OffsetEntry, RaftEntry, TimeEntry,
};
pub(crate) use name::{file_name, parse_file_name};
pub(crate) use open_files::OpenFileCache;
pub(crate) use salvage::copy_readable;
pub(crate) use sparse_indexes::{SegmentTimestamps, SparseIndexes};
pub(crate) use state::{AbortedIndex, Segment};
pub(crate) use view::SegmentView;
