//! Decodes, filters and formats records, and says on standard error what the user may not expect.

use std::io::{self, IsTerminal};

use clap::{ArgGroup, Args};
use ottla_client::TopicPartition;
use ottla_protocol::records::Record;
use ottla_record_formats::decode::schema_reference;
use ottla_record_formats::filter::FilterExpression;
use ottla_record_formats::internal::InternalTopic;
use ottla_record_formats::table::CSV_HEADING;
use ottla_record_formats::{
    DataFormat, DecodeError, DecodedRecord, RecordFilter, RecordFormats, RecordPart, SchemaName,
};

use super::format::{FormatToken, PartStyle, RecordFormat, parse_template};
use crate::commands::schema::cache::SchemaCache;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::progress::TransferProgress;
use crate::quantities::counted;

/// Further records that cannot be decoded are only counted.
const REPORTED_PROBLEMS_MAX: u64 = 10;
/// A command that goes on for ever reports a mistyped path after this many records.
const PATH_CHECK_RECORDS: u64 = 1000;

#[derive(Args, Debug)]
#[command(next_help_heading = "Output", group = ArgGroup::new("output"))]
pub(in crate::commands) struct PrintArgs {
    /// The output template for each record; see the format tokens below. The word json means --json [default: %s\n]
    #[arg(long, value_name = "TEMPLATE", value_parser = parse_template, group = "output")]
    format: Option<RecordFormat>,

    /// Print one JSON object per record, which `ottla produce --input records` can read
    #[arg(long, group = "output")]
    json: bool,

    /// Print decoded records as CSV
    #[arg(long, group = "output")]
    csv: bool,

    /// Print decoded records for people, with their positions, times and headers, and with indented JSON
    #[arg(long, group = "output")]
    pretty: bool,

    /// Decode keys and values that have a registered schema, and the records of internal topics
    #[arg(short, long)]
    decode: bool,

    /// Decode keys with this format; implies --decode [default: auto]
    #[arg(long, value_name = "FORMAT")]
    key_format: Option<DataFormat>,

    /// Decode values with this format; implies --decode [default: auto]
    #[arg(long, value_name = "FORMAT")]
    value_format: Option<DataFormat>,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Filters", group = ArgGroup::new("filters").multiple(true))]
pub(super) struct FilterArgs {
    /// Print only records for which this expression is true, such as '.state == "paid" and .total > 100'
    #[arg(long, value_name = "EXPRESSION", group = "filters")]
    filter: Option<String>,

    /// Print only records that contain this text in the key, the value or a header, ignoring case
    #[arg(
        long,
        value_name = "TEXT",
        group = "filters",
        allow_hyphen_values = true
    )]
    grep: Option<String>,

    /// Print only records with this key
    #[arg(
        long,
        value_name = "KEY",
        group = "filters",
        allow_hyphen_values = true
    )]
    key: Option<String>,

    /// Print only records with this header; may be repeated
    #[arg(short = 'H', long, value_name = "NAME[=VALUE]", group = "filters")]
    header: Vec<String>,
}

pub(in crate::commands) struct RecordPrinter {
    pub(super) output: Output,
    format: RecordFormat,
    style: PartStyle,
    formats: RecordFormats,
    filter: RecordFilter,
    schemas: SchemaCache,
    progress: TransferProgress,
    line: Vec<u8>,
    read: u64,
    matched: u64,
    undecoded: u64,
    /// Records whose schema could not be fetched, which is no fault of the record.
    without_schema: u64,
    /// A record that the filter leaves out is not read again.
    pub(super) commits: bool,
    has_hinted: bool,
}

impl PrintArgs {
    pub(in crate::commands) fn key_format(&self) -> Option<DataFormat> {
        self.key_format
    }

    /// Without decoding, the format of keys has no effect on the output.
    pub(in crate::commands) fn set_decoding(&mut self, decodes: bool) {
        self.decode = decodes;
        self.key_format.take_if(|_| !decodes);
    }
}

impl FilterArgs {
    pub(super) fn parse(&self) -> Result<RecordFilter, CommandError> {
        let expression = self
            .filter
            .as_deref()
            .map(|it| FilterExpression::parse(it, true))
            .transpose();
        let headers = self.header.iter().map(String::as_str);
        Ok(RecordFilter::new(
            self.grep.as_deref(),
            self.key.as_deref(),
            headers,
            expression.map_err(CommandError::Usage)?,
        ))
    }
}

impl RecordPrinter {
    pub(in crate::commands) fn start(
        args: &PrintArgs,
        filter: RecordFilter,
        schemas: SchemaCache,
    ) -> io::Result<RecordPrinter> {
        let format = match &args.format {
            Some(template) => template.clone(),
            None if args.json => RecordFormat::Json,
            None if args.csv => RecordFormat::Csv,
            None if args.pretty => RecordFormat::Pretty,
            None => {
                RecordFormat::Template(vec![FormatToken::Value, FormatToken::Text(b"\n".to_vec())])
            }
        };
        let decodes = args.decode
            || args.csv
            || args.pretty
            || args.key_format.or(args.value_format).is_some();
        let is_terminal = io::stdout().is_terminal();
        let style = match (decodes, is_terminal) {
            (false, _) => PartStyle::Raw,
            (true, false) => PartStyle::Decoded,
            (true, true) => PartStyle::DecodedAndEscaped,
        };
        let mut output = Output::new();
        if args.csv {
            output.bytes(CSV_HEADING.as_bytes())?;
        }
        Ok(RecordPrinter {
            output,
            format,
            style,
            formats: RecordFormats {
                key: args.key_format.unwrap_or_default(),
                value: args.value_format.unwrap_or_default(),
            },
            // Records and progress would mix on one terminal.
            progress: TransferProgress::start(is_terminal || filter.is_empty()),
            filter,
            schemas,
            line: Vec::new(),
            read: 0,
            matched: 0,
            undecoded: 0,
            without_schema: 0,
            commits: false,
            has_hinted: false,
        })
    }

    /// Returns whether the record passes the filter.
    pub(in crate::commands) async fn print(
        &mut self,
        partition: &TopicPartition,
        record: &Record,
    ) -> Result<bool, CommandError> {
        let before = self.without_schema;
        let is_selected = self.formatted(partition, record).await.is_some();
        if self.commits && !is_selected && self.without_schema > before {
            return Err(CommandError::Failed(format!(
                "stopped so that the group does not skip {partition} at offset {}, which cannot be filtered without its schema",
                record.offset
            )));
        }
        self.output.bytes(&self.line)?;
        Ok(is_selected)
    }

    /// What [`print`](Self::print) would print; `None` if the record does not pass the filter.
    pub(super) async fn formatted(
        &mut self,
        partition: &TopicPartition,
        record: &Record,
    ) -> Option<&[u8]> {
        if self.style != PartStyle::Raw || !self.filter.is_empty() {
            self.load_schemas(&partition.topic, record).await;
        }
        let decoded = DecodedRecord::new(
            (&partition.topic, partition.partition),
            record,
            self.formats,
            &self.schemas,
        );
        let is_selected = self.filter.matches(&decoded);
        self.line.clear();
        if is_selected {
            self.format.write(&decoded, self.style, &mut self.line);
        }
        // Small integers look as if they had the ID 0, which no schema has.
        let lacks_schema = |why: &DecodeError| matches!(why, DecodeError::UnreadableSchema(name, _) if *name != SchemaName::Id(0));
        self.without_schema += u64::from(decoded.problems().any(|it| lacks_schema(it.1)));
        if let Some((part, why)) = decoded.problems().next() {
            self.undecoded += 1;
            if self.undecoded <= REPORTED_PROBLEMS_MAX {
                let (part, why) = (part.name(), escaped(&why.to_string()));
                message!(
                    "warning: {partition} at offset {}: the {part} is not decoded: {why}",
                    record.offset
                );
            }
        }
        if is_selected && self.style == PartStyle::Raw && !self.has_hinted {
            self.hint_at_decoding(&partition.topic, record);
        }
        self.read += 1;
        self.matched += u64::from(is_selected);
        self.progress
            .add(record.value.as_ref().map_or(0, |it| it.len()));
        if self.read == PATH_CHECK_RECORDS {
            self.report_missing_paths();
        }
        is_selected.then_some(&self.line)
    }

    pub(in crate::commands) fn finish(mut self) -> Result<(), CommandError> {
        self.output.flush()?;
        self.progress.finish();
        if self.undecoded > REPORTED_PROBLEMS_MAX {
            message!(
                "warning: {} could not be decoded in all",
                counted(self.undecoded, "record")
            );
        }
        if self.read != PATH_CHECK_RECORDS {
            self.report_missing_paths();
        }
        if !self.filter.is_empty() {
            message!(
                "{} of {} matched",
                self.matched,
                counted(self.read, "record")
            );
        }
        self.output.finish()?;
        match self.without_schema {
            0 => Ok(()),
            count => Err(CommandError::Failed(format!(
                "the schemas of {} could not be fetched: check the registry, or for data without a schema, use --key-format or --value-format",
                counted(count, "record")
            ))),
        }
    }

    async fn load_schemas(&mut self, topic: &str, record: &Record) {
        self.schemas.make_room();
        for part in [RecordPart::Key, RecordPart::Value] {
            let is_wanted = match self.formats.of(part) {
                DataFormat::Auto => InternalTopic::named(topic).is_none(),
                format => format == DataFormat::Schema,
            };
            if is_wanted && let Some((name, _)) = schema_reference(record, part) {
                self.schemas.load(topic, part, name).await;
            }
        }
    }

    fn hint_at_decoding(&mut self, topic: &str, record: &Record) {
        let what = match schema_reference(record, RecordPart::Value) {
            _ if InternalTopic::named(topic).is_some() => "is an internal topic".to_owned(),
            Some((name @ (SchemaName::Id(1..) | SchemaName::Guid(_)), _)) => {
                format!("has a value that seems to use {name}")
            }
            _ => return,
        };
        // JSON is printed for programs, which often want the bytes.
        if self.format != RecordFormat::Json || io::stdout().is_terminal() {
            message!("hint: {topic} {what}; add --decode to print its records as JSON");
        }
        self.has_hinted = true;
    }

    fn report_missing_paths(&self) {
        for path in self.filter.missing_paths() {
            message!(
                "warning: the path {} was not found in any record so far ({} read)",
                escaped(path),
                self.read
            );
        }
    }
}
