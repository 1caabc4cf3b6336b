//! How the commands name and describe kept backups. The name is `PARTITION:NUMBER`, with the number of its manifest.

use ottla_protocol::extensions::store_command::KeptBackup;

use crate::timestamps::format_timestamp;

/// A partition, and the number of a manifest.
pub(in crate::commands) type KeptName = (i32, u64);

pub(in crate::commands) fn parse_kept(text: &str) -> Result<KeptName, String> {
    let parsed = text
        .split_once(':')
        .and_then(|(partition, number)| partition.parse().ok().zip(number.parse().ok()));
    parsed.ok_or_else(|| {
        "the name of a kept backup has the form PARTITION:NUMBER, such as 0:17".to_owned()
    })
}

pub(in crate::commands) fn describe(partition: i32, kept: &KeptBackup) -> String {
    let content = match &kept.offsets {
        Some(offsets) => format!(
            "start {}, end {}, of {}",
            offsets.start,
            offsets.end,
            format_timestamp(kept.time_ms)
        ),
        None => "its manifest is missing or damaged".to_owned(),
    };
    let restored = if kept.was_restored {
        "was restored"
    } else {
        "was never restored"
    };
    format!(
        "kept backup {partition}:{} ({content}) {restored}",
        kept.number
    )
}
