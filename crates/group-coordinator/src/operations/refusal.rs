//! An error code with the message that newer APIs send beside it.

use ottla_protocol::ErrorCode;

use crate::topology::InvalidTopology;

/// Messages repeat names from the request, and clients read no string over 32,767 bytes.
const MESSAGE_BYTES_MAX: usize = 2_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupRejection {
    pub error: ErrorCode,
    pub message: Option<String>,
}

impl GroupRejection {
    pub fn new(error: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            error,
            message: Some(shortened(message.into())),
        }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::InvalidRequest, message)
    }

    pub(crate) fn no_group(message: String) -> Self {
        Self::new(ErrorCode::GroupIdNotFound, message)
    }
}

impl From<ErrorCode> for GroupRejection {
    fn from(error: ErrorCode) -> Self {
        Self {
            error,
            message: None,
        }
    }
}

impl From<InvalidTopology> for GroupRejection {
    fn from(invalid: InvalidTopology) -> Self {
        Self::new(ErrorCode::StreamsInvalidTopology, invalid.0)
    }
}

/// A text for a client, cut to a length that it can read.
pub(crate) fn shortened(mut text: String) -> String {
    if text.len() > MESSAGE_BYTES_MAX {
        text.truncate(text.floor_char_boundary(MESSAGE_BYTES_MAX));
        text.push('…');
    }
    text
}
