//! Lines of text are sent as they are. This notices those that were probably meant differently.

use ottla_record_formats::envelope::RecordEnvelope;

use crate::quantities::counted;

#[derive(Default)]
pub(super) struct InputHints {
    lines: u64,
    empty_lines: u64,
}

impl InputHints {
    pub(super) fn look_at(&mut self, line: &[u8]) {
        self.lines += 1;
        self.empty_lines += u64::from(line.is_empty());
        if self.lines == 1
            && let Some(hint) = first_line_hint(line)
        {
            message!("hint: {hint}");
        }
    }

    pub(super) fn finish(&self) {
        if self.empty_lines > 0 {
            let (empty, all) = (self.empty_lines, counted(self.lines, "record"));
            message!(
                "hint: {empty} of {all} had no content because of empty lines; add --skip-empty to leave such lines out"
            );
        }
    }
}

fn first_line_hint(line: &[u8]) -> Option<&'static str> {
    let is_envelope =
        |text: &str| text.starts_with("{\"headers\":[") && RecordEnvelope::read(text).is_ok();
    match str::from_utf8(line).ok()?.trim() {
        "[" | "{" | "[{" => {
            Some("each line becomes a record; to send JSON that spans lines, add --input json")
        }
        text if is_envelope(text) => Some(
            "the input looks like the output of `ottla consume --json`; to send its keys, values and headers, add --input records",
        ),
        text if text.contains('\r') => Some(
            "a carriage return alone does not end a line; convert the file, or for JSON add --input json",
        ),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unusual_first_lines_get_a_hint() {
        for (line, advice) in [
            ("[", "--input json"),
            ("a\rb", "carriage return"),
            (r#"{"headers":[],"key":null}"#, "--input records"),
        ] {
            assert!(first_line_hint(line.as_bytes()).unwrap().contains(advice));
        }
        for line in ["", "[1]", r#"{"key":1}"#] {
            assert_eq!(first_line_hint(line.as_bytes()), None);
        }
    }
}
