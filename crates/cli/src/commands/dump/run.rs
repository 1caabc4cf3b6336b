//! The command.

use std::io::{self, IsTerminal};
use std::path::PathBuf;

use clap::Args;
use ottla_platform::disk::RealDisk;
use ottla_storage::inspect::{
    FoundFrame, Frames, LoggedFrames, SegmentFileKind, read_index, read_segment_snapshot,
};
use serde_json::{Value, json};

use super::decode::RecordDecoder;
use super::files::{self, SegmentFile};
use super::{backups, frames, indexes};
use crate::commands::backup::file::is_backup;
use crate::failure::CommandError;
use crate::output::Output;
use crate::progress::TransferProgress;

/// Print the contents of log files (batches, Raft entries, records, indexes), a backup or an object store
///
/// This command writes nothing and contacts no broker, so it is safe to use while a broker is running. If a
/// file is corrupt, the command reports the position of the corruption and exits with status 1.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla dump ottla-data/orders-0/00000000000000000000.log
  ottla dump ottla-data/orders-0 --records
  ottla dump ottla-data/__consumer_offsets-* --records --json
  ottla dump ottla-data/orders-0/00000000000000000000.raftindex
  ottla dump ottla-data                                   print every log in the directory
  ottla dump monday.backup                                print and verify a backup
  ottla dump s3://bucket/prefix                           list the data that can be restored")]
pub(crate) struct DumpArgs {
    /// A segment's .log or one of its index files, a partition directory, a data directory, a backup, or an
    /// object store's URL
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,

    /// Print the records too
    #[arg(short, long)]
    pub(super) records: bool,

    /// How records are decoded and printed
    #[arg(
        short,
        long,
        value_name = "WHAT",
        default_value = "auto",
        requires = "records"
    )]
    decode: RecordDecoder,

    /// Print a JSON object for each batch (including its records), Raft entry or index entry
    #[arg(long)]
    pub(super) json: bool,
}

pub(super) struct DumpSession<'a> {
    pub(super) dump: &'a DumpArgs,
    pub(super) output: Output,
    progress: TransferProgress,
    is_corrupt: bool,
    /// The write-ahead log of the log directory that was used last.
    logged: (PathBuf, LoggedFrames),
}

impl DumpArgs {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let mut session = DumpSession {
            dump: &self,
            output: Output::new(),
            // Progress is of no use if the output itself is on a terminal.
            progress: TransferProgress::start(io::stdout().is_terminal()),
            is_corrupt: false,
            logged: Default::default(),
        };
        for path in &self.paths {
            if let Some(url) = path.to_str().filter(|it| it.contains("://")) {
                session.store(url)?;
                continue;
            }
            if is_backup(path) {
                match backups::print(
                    path,
                    self.records.then_some(self.decode),
                    self.json,
                    &mut session.output,
                ) {
                    Err(CommandError::Failed(text)) => {
                        let _ = session.output.flush();
                        message!("ottla: {text}");
                        session.is_corrupt = true;
                    }
                    printed => printed?,
                }
                continue;
            }
            match files::find(path) {
                Err(error) => {
                    session.report_corrupt(&path.display().to_string(), &error.to_string())
                }
                Ok(found) if found.is_empty() => {
                    session.report_corrupt(
                        &path.display().to_string(),
                        "the directory contains no log segments",
                    );
                }
                Ok(found) => found.iter().try_for_each(|file| session.file(file))?,
            }
        }
        session.progress.finish();
        session.output.finish()?;
        if session.is_corrupt {
            Err(CommandError::PartlyFailed)
        } else {
            Ok(())
        }
    }
}

impl DumpSession<'_> {
    pub(super) fn report_corrupt(&mut self, file: &str, what: &str) {
        // Keeps errors and output in order.
        let _ = self.output.flush();
        message!("ottla: {file}: {what}");
        self.is_corrupt = true;
    }

    fn file(&mut self, file: &SegmentFile) -> Result<(), CommandError> {
        if !self.dump.json {
            self.output.line(&file.path.display().to_string())?;
        }
        match file.kind {
            SegmentFileKind::Log => self.log(file),
            SegmentFileKind::SegmentSnapshot => self.boundary(file),
            kind => self.index(file, kind),
        }
    }

    fn log(&mut self, file: &SegmentFile) -> Result<(), CommandError> {
        let name = file.path.display().to_string();
        let path = file
            .path
            .canonicalize()
            .unwrap_or_else(|_| file.path.clone());
        if let Some(directory) = path.ancestors().nth(2).filter(|it| *it != self.logged.0) {
            let logged = LoggedFrames::read(&RealDisk, directory);
            let problem = match &logged {
                Ok(logged) => logged.is_damaged.then(|| "is corrupt".to_owned()),
                Err(error) => Some(format!("cannot be read: {error}")),
            };
            if let Some(problem) = problem {
                self.report_corrupt(
                    &directory.display().to_string(),
                    &format!(
                        "the newest records may be missing, because the write-ahead log {problem}"
                    ),
                );
            }
            self.logged = (directory.to_owned(), logged.unwrap_or_default());
        }
        let found = match Frames::open(&RealDisk, &path, files::valid_bytes(file), &self.logged.1) {
            Ok(found) => found,
            Err(error) => {
                self.report_corrupt(&name, &error.to_string());
                return Ok(());
            }
        };
        for frame in found {
            match frame {
                Ok(frame) => self.frame(&file.directory, &name, &frame)?,
                Err(error) => self.report_corrupt(&name, &error.to_string()),
            }
        }
        Ok(())
    }

    pub(super) fn frame(
        &mut self,
        directory: &str,
        name: &str,
        found: &FoundFrame,
    ) -> Result<(), CommandError> {
        self.progress.add(found.frame.size_bytes());
        let mut json = frames::to_json(found);
        if !self.dump.json {
            self.output.line(&frames::line(found))?;
        }
        if let Err(error) = &found.crc {
            self.report_corrupt(
                name,
                &format!("corrupt log entry at position {}: {error}", found.position),
            );
        } else if self.dump.records {
            let decoder = self.dump.decode.of(directory);
            // Transaction markers are not records of the topic.
            let header = &found.frame.header;
            let decoder =
                decoder.filter(|_| !(header.attributes.is_control() && header.has_producer()));
            let mut values = Vec::new();
            for record in frames::records(&found.frame) {
                let record = match &record {
                    Ok(record) => record,
                    Err(error) => {
                        let position = found.position;
                        self.report_corrupt(
                            name,
                            &format!("cannot read the records at position {position}: {error}"),
                        );
                        break;
                    }
                };
                let decoded = decoder.map(|decoder| decoder.decode(record)).transpose();
                let decoded = decoded.unwrap_or_else(|error| {
                    self.report_corrupt(
                        name,
                        &format!(
                            "cannot decode the record at offset {}: {error}",
                            record.offset
                        ),
                    );
                    None
                });
                if self.dump.json {
                    values.push(frames::record_json(record, decoded));
                } else {
                    self.output
                        .line(&frames::record_line(record, decoded.as_ref()))?;
                }
            }
            if !found.frame.is_raft_only() {
                json.insert("data".to_owned(), Value::Array(values));
            }
        }
        if self.dump.json {
            json.insert("file".to_owned(), name.into());
            self.output.json(&json)?;
        }
        Ok(())
    }

    fn index(&mut self, file: &SegmentFile, kind: SegmentFileKind) -> Result<(), CommandError> {
        let name = file.path.display().to_string();
        let entries = match read_index(&RealDisk, &file.path, file.base_offset, kind) {
            Ok(entries) => entries,
            Err(error) => {
                self.report_corrupt(&name, &error.to_string());
                return Ok(());
            }
        };
        for entry in &entries {
            if self.dump.json {
                let entry = indexes::to_json(entry);
                self.output.json(&json!({"file": name, "entry": entry}))?;
            } else {
                self.output.line(&indexes::line(entry))?;
            }
        }
        Ok(())
    }

    fn boundary(&mut self, file: &SegmentFile) -> Result<(), CommandError> {
        let name = file.path.display().to_string();
        match read_segment_snapshot(&RealDisk, &file.path) {
            Err(error) => self.report_corrupt(&name, &error.to_string()),
            Ok(boundary) if self.dump.json => {
                let boundary = indexes::boundary_json(&boundary);
                self.output
                    .json(&json!({"file": name, "boundary": boundary}))?;
            }
            Ok(boundary) => self.output.line(&indexes::boundary_line(&boundary))?,
        }
        Ok(())
    }
}
