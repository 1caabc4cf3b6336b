//! All records that a search finds, as a file. The file is made before it is sent, so it is complete or there is an error.

use std::sync::Arc;
use std::time::Duration;

use hyper::StatusCode;
use ottla_client::IsolationLevel;
use ottla_record_formats::RecordPart;
use ottla_record_formats::table::csv_heading;
use tokio::time::timeout;

use super::query::{SearchQuery, readable_topic};
use super::search::{RecordSearch, SearchOutput};
use crate::console::error::{PageError, PageResult};
use crate::console::stream::{send_file, take_place};
use crate::console::visit::PageRequest;

const FILE_BYTES_MAX: usize = 16 << 20;
/// A response must begin within 20 seconds.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(15);

pub(in crate::console) async fn download(visit: &PageRequest) -> PageResult {
    let topic = readable_topic(visit, visit.segment("topic")?)?;
    let text = "text/plain; charset=utf-8";
    let (output, extension, content_type) = match visit.query.get("format") {
        "csv" => (SearchOutput::Csv, "csv", "text/csv; charset=utf-8"),
        "json" | "" => (SearchOutput::Json, "jsonl", "application/jsonl"),
        // The buttons that copy ask for these.
        "key" => (SearchOutput::Text(RecordPart::Key), "txt", text),
        "value" => (SearchOutput::Text(RecordPart::Value), "txt", text),
        _ => return Err(PageError::invalid("The format must be json or csv.")),
    };
    let (query, mut file) = (SearchQuery::read(visit, topic, output)?, String::new());
    if output == SearchOutput::Csv {
        let mark =
            (query.search.isolation == IsolationLevel::ReadUncommitted).then_some("transaction");
        // Excel needs the byte-order mark to read UTF-8.
        file = format!(
            "\u{feff}{}",
            csv_heading(query.search.columns.headings().chain(mark))
        );
    }
    let place = take_place(visit)?;
    let scope = query.scope().await;
    if let Some(message) = scope.problem {
        return Err(PageError::new(StatusCode::SERVICE_UNAVAILABLE, message));
    }
    let search = Arc::new(RecordSearch {
        is_backward: false,
        ..query.search
    });
    let exported = timeout(
        SEARCH_TIME_MAX,
        search.export(scope.unread, &mut file, FILE_BYTES_MAX),
    )
    .await;
    if !exported.unwrap_or(Ok(false))? {
        return Err(PageError::invalid(
            "There are too many records to export in the console. An export can have 16 MiB, and its search can read \
             ottla.http.search.bytes.max bytes and take 15 seconds. Narrow the search, or run ottla consume with \
             --json or --csv.",
        ));
    }
    Ok(send_file(
        place,
        (&format!("{}.{extension}", topic.name), content_type),
        file,
    ))
}
