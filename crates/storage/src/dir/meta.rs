//! `meta.properties`: the identity of a log directory, in Kafka's format with additional lines.
//!
//! ```text
//! version=1
//! cluster.id=MkU3OEVBNTcwNTJENDM2Qk
//! node.id=1
//! directory.id=3Db5QLSqSZieL3rJBUUegA
//! ottla.format=1
//! ottla.starts=12
//! ottla.crc32c=0123abcd
//! ```
//!
//! While a cluster is being bootstrapped or joined, there is an additional line `ottla.founding=`,
//! whose content is defined by the broker. The last line is the CRC-32C of everything before it, so
//! that a corrupt identity is not mistaken for another one. `ottla.format` is the version of the
//! formats in the directory; a program does not open a directory with a newer one. A broker
//! reads all of them, and raises its directories to format 10 when it starts:
//!
//! | format | added |
//! |---|---|
//! | 1 | |
//! | 2 | segments that were rewritten, and gaps ([`crate::frame`]): by compaction, or by repair |
//! | 3 | the cluster's secret, and users with passwords |
//! | 4 | logs in further directories. From here on, a broker's first directory has a [roster](super::roster) |
//! | 5 | remote lists and clones |
//! | 6 | disaster recovery |
//! | 7 | a [write-ahead log](crate::wal). While that exists, there is a line `ottla.format.without.wal`, whose format counts |
//! | 8 | topics with a job or with expected offsets |
//! | 9 | links and mirrors ([`crate::mirror`]), restored offsets, functions, push subscriptions, captures, tenants and topics that grow |
//! | 10 | a metadata log that begins with a snapshot instead of the first record |
//! | 11 | metadata of record level 11. Only a broker's first directory gets this format, and only when the cluster has such metadata |

use std::io;
use std::path::Path;

use ottla_platform::disk::Disk;
use uuid::Uuid;

use crate::base64;
use crate::small_file;

const FILE: &str = "meta.properties";
const CRC_KEY: &str = "ottla.crc32c=";
const STARTS_KEY: &str = "ottla.starts";
const BOOTSTRAP_KEY: &str = "ottla.founding";
const FORMAT_WITHOUT_WAL_KEY: &str = "ottla.format.without.wal";

/// Identity of a log directory, stored in its `meta.properties`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryMeta {
    /// Random id of the directory: an emptied disk gets a new one.
    pub directory_id: Uuid,
    pub cluster_id: String,
    pub node_id: i32,
    /// Start count of the broker on this directory: an old copy that was restored has a lower count
    /// than the cluster has seen.
    pub starts: u64,
    /// State of the broker until it is part of the cluster's metadata: a single line.
    pub bootstrap: Option<String>,
    /// Version of the formats in the directory, apart from a write-ahead log; see the table above.
    pub format: u32,
}

impl DirectoryMeta {
    /// Format of an empty directory.
    pub const FIRST_FORMAT: u32 = 1;
    /// From this format on, a broker's first directory has a roster.
    pub(crate) const WITH_ROSTER: u32 = 4;
    /// Every directory on which this program has started has at least this format. The previous release opens it too.
    pub const FORMAT: u32 = 10;
    /// Newest format that this program supports.
    pub const NEWEST_FORMAT: u32 = 11;

    /// Reads the directory's identity; `None` if it has none yet.
    ///
    /// # Errors
    /// The file cannot be read, is corrupt, or has a newer format.
    pub fn read(disk: &dyn Disk, directory: &Path) -> io::Result<Option<DirectoryMeta>> {
        Ok(DirectoryMeta::read_file(disk, directory)?.map(|(meta, _)| meta))
    }

    /// Whether the directory has a write-ahead log that has to be replayed.
    pub(crate) fn has_wal(disk: &dyn Disk, directory: &Path) -> io::Result<bool> {
        Ok(DirectoryMeta::read_file(disk, directory)?.is_some_and(|(_, has_wal)| has_wal))
    }

    /// Changes that durably.
    pub(crate) fn set_has_wal(disk: &dyn Disk, directory: &Path, has_wal: bool) -> io::Result<()> {
        match DirectoryMeta::read_file(disk, directory)? {
            Some((meta, had_wal)) if had_wal != has_wal => {
                meta.write_file(disk, directory, has_wal)
            }
            Some(_) => Ok(()),
            None => Err(io::Error::new(
                io::ErrorKind::NotFound,
                format!("{FILE} is missing"),
            )),
        }
    }

    /// Gives the directory the newest format durably. Returns whether it had an older one.
    pub(crate) fn raise_format(disk: &dyn Disk, directory: &Path) -> io::Result<bool> {
        let format = DirectoryMeta::NEWEST_FORMAT;
        let older = DirectoryMeta::read(disk, directory)?.filter(|it| it.format < format);
        let written = older.map(|meta| DirectoryMeta { format, ..meta }.write(disk, directory));
        Ok(written.transpose()?.is_some())
    }

    fn read_file(disk: &dyn Disk, directory: &Path) -> io::Result<Option<(DirectoryMeta, bool)>> {
        let Some(bytes) = small_file::read(disk, &directory.join(FILE))? else {
            return Ok(None);
        };
        let invalid =
            |what: &str| io::Error::new(io::ErrorKind::InvalidData, format!("{FILE}: {what}"));
        let text = String::from_utf8(bytes).map_err(|_| invalid("the file is not valid UTF-8"))?;
        DirectoryMeta::parse(&text).map(Some).map_err(invalid)
    }

    /// Writes the identity durably; creates the directory if needed. Whether it has a write-ahead log stays as it is.
    ///
    /// # Errors
    /// The disk fails.
    pub fn write(&self, disk: &dyn Disk, directory: &Path) -> io::Result<()> {
        self.write_file(disk, directory, DirectoryMeta::has_wal(disk, directory)?)
    }

    fn write_file(&self, disk: &dyn Disk, directory: &Path, has_wal: bool) -> io::Result<()> {
        disk.create_dir_all(directory)?;
        small_file::replace(disk, &directory.join(FILE), self.format(has_wal).as_bytes())?;
        disk.sync_dir(directory)?;
        disk.sync_parent_entry(directory)
    }

    fn format(&self, has_wal: bool) -> String {
        let DirectoryMeta {
            directory_id,
            cluster_id,
            node_id,
            starts,
            bootstrap: founding,
            format,
        } = self;
        let founding = founding
            .iter()
            .map(|text| format!("{BOOTSTRAP_KEY}={text}\n"));
        let founding: String = founding.collect();
        let format = if has_wal {
            format!("{format}\n{FORMAT_WITHOUT_WAL_KEY}={format}")
        } else {
            format.to_string()
        };
        let directory_id = base64::encode(directory_id);
        let lines = format!(
            "version=1\ncluster.id={cluster_id}\nnode.id={node_id}\n\
             directory.id={directory_id}\nottla.format={format}\n{STARTS_KEY}={starts}\n{founding}"
        );
        let crc = crc32c::crc32c(lines.as_bytes());
        format!("{lines}{CRC_KEY}{crc:08x}\n")
    }

    /// Also returns whether the directory has a write-ahead log.
    fn parse(text: &str) -> Result<(DirectoryMeta, bool), &'static str> {
        let (lines, crc) = text.split_once(CRC_KEY).ok_or("the checksum is missing")?;
        let crc = u32::from_str_radix(crc.trim_end(), 16).map_err(|_| "invalid checksum")?;
        if crc32c::crc32c(lines.as_bytes()) != crc {
            return Err("checksum mismatch");
        }
        let value = |key: &str| {
            let mut pairs = lines.lines().filter_map(|line| line.split_once('='));
            pairs.find(|(k, _)| *k == key).map(|(_, v)| v)
        };
        let format = value("ottla.format").and_then(|format| format.parse().ok());
        let format: u32 = format.ok_or("ottla.format is missing or invalid")?;
        if format > DirectoryMeta::NEWEST_FORMAT {
            return Err("written by a newer version of Ottla");
        }
        let without_wal = value(FORMAT_WITHOUT_WAL_KEY).map(str::parse).transpose();
        let without_wal =
            without_wal.map_err(|_| "ottla.format.without.wal is not a valid number")?;
        let directory_id = value("directory.id").and_then(base64::decode);
        let node_id = value("node.id").and_then(|id| id.parse().ok());
        // Directories created before starts were counted have no such line.
        let starts = value(STARTS_KEY).map_or(Some(0), |starts| starts.parse().ok());
        let meta = DirectoryMeta {
            directory_id: directory_id.ok_or("directory.id is missing or invalid")?,
            cluster_id: value("cluster.id")
                .ok_or("cluster.id is missing")?
                .to_owned(),
            node_id: node_id.ok_or("node.id is missing or invalid")?,
            starts: starts.ok_or("ottla.starts is not a valid number")?,
            bootstrap: value(BOOTSTRAP_KEY).map(str::to_owned),
            format: without_wal.unwrap_or(format),
        };
        Ok((meta, without_wal.is_some()))
    }
}

#[cfg(test)]
mod tests {
    use ottla_platform::sim::SimDisk;

    use super::*;

    fn meta() -> DirectoryMeta {
        DirectoryMeta {
            directory_id: Uuid::from_u128(7),
            cluster_id: "cluster".into(),
            node_id: 3,
            starts: 4,
            bootstrap: None,
            format: DirectoryMeta::FIRST_FORMAT,
        }
    }

    #[test]
    fn an_identity_survives_a_power_cut() {
        let disk = SimDisk::new(1);
        let directory = Path::new("data");
        assert!(DirectoryMeta::read(&disk, directory).unwrap().is_none());
        meta().write(&disk, directory).unwrap();
        disk.power_on();
        assert_eq!(DirectoryMeta::read(&disk, directory).unwrap(), Some(meta()));
        let founding = DirectoryMeta {
            bootstrap: Some("{\"a\":1}".into()),
            ..meta()
        };
        founding.write(&disk, directory).unwrap();
        disk.power_on();
        assert_eq!(
            DirectoryMeta::read(&disk, directory).unwrap(),
            Some(founding)
        );
    }

    #[test]
    fn a_write_ahead_log_is_recorded_while_it_exists() {
        let (disk, directory) = (SimDisk::new(1), Path::new("data"));
        let text = || String::from_utf8(disk.contents(&directory.join(FILE)).unwrap()).unwrap();
        meta().write(&disk, directory).unwrap();
        DirectoryMeta::set_has_wal(&disk, directory, true).unwrap();
        let raised = DirectoryMeta {
            format: DirectoryMeta::FORMAT,
            ..meta()
        };
        raised.write(&disk, directory).unwrap();
        assert!(text().contains("ottla.format=10\nottla.format.without.wal=10\n"));
        assert_eq!(DirectoryMeta::read(&disk, directory).unwrap(), Some(raised));
        DirectoryMeta::set_has_wal(&disk, directory, false).unwrap();
        assert!(text().contains("ottla.format=10\nottla.starts"));
    }

    #[test]
    fn a_corrupt_or_newer_identity_is_rejected() {
        let good = meta().format(false);
        assert_eq!(DirectoryMeta::parse(&good), Ok((meta(), false)));
        for at in 0..good.len() - 1 {
            let mut bytes = good.clone().into_bytes();
            bytes[at] ^= 1;
            let text = String::from_utf8(bytes).unwrap();
            DirectoryMeta::parse(&text).unwrap_err();
        }
        let newer = good
            .split_once(CRC_KEY)
            .unwrap()
            .0
            .replace("format=1", "format=99");
        let newer = format!("{newer}{CRC_KEY}{:08x}\n", crc32c::crc32c(newer.as_bytes()));
        let error = DirectoryMeta::parse(&newer).unwrap_err();
        assert_eq!(error, "written by a newer version of Ottla");
    }
}
