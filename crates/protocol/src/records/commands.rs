//! Command headers: record headers that ask the broker to do something. The broker carries a command out when it appends
//! the record and removes the header, or it rejects the record. The value of each is a decimal number as text.

/// The record is due this many milliseconds after it has reached the broker.
pub const DELAY: &str = "ottla-delay-ms";
/// The record is rejected if the partition has a record after this offset.
pub const EXPECTED_OFFSET: &str = "ottla-expected-offset";
/// The record is rejected if the partition has a record with the same key after this offset.
pub const EXPECTED_KEY_OFFSET: &str = "ottla-expected-key-offset";

/// The kinds of commands that a record has, or that a topic accepts.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct CommandKinds {
    pub delay: bool,
    pub expected_offsets: bool,
}

impl CommandKinds {
    pub(super) fn is_length_of_command(length: usize) -> bool {
        length == DELAY.len()
            || length == EXPECTED_OFFSET.len()
            || length == EXPECTED_KEY_OFFSET.len()
    }

    pub(super) fn note(&mut self, header: &[u8]) {
        self.delay |= header == DELAY.as_bytes();
        self.expected_offsets |=
            header == EXPECTED_OFFSET.as_bytes() || header == EXPECTED_KEY_OFFSET.as_bytes();
    }

    /// Why a topic that accepts these kinds rejects a record with those.
    pub(super) fn rejection(self, found: CommandKinds) -> Option<&'static str> {
        if found.delay && !self.delay {
            Some(
                "the header ottla-delay-ms can be used only in a topic with the config ottla.forward.to",
            )
        } else if found.expected_offsets && !self.expected_offsets {
            Some(
                "the headers ottla-expected-offset and ottla-expected-key-offset can be used only in a topic with \
                 ottla.expected.offsets=strict",
            )
        } else {
            None
        }
    }
}
