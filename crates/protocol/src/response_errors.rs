//! Finds the error codes in a response.
//!
//! Where they are follows from Kafka's schemas: `build.rs` generates `each_error!` from `facts/messages.tsv`.

use crate::ErrorCode;
use crate::api::for_each_api;
use crate::response::{Response, types};

include!(concat!(env!("OUT_DIR"), "/response_errors.rs"));

/// A response, which may have error codes at several levels.
pub trait ErrorCodes {
    /// Calls `on_error` with each error code that is not 0.
    fn for_each_error(&self, on_error: impl FnMut(i16));

    /// Whether this is among the errors.
    fn has_error(&self, error: ErrorCode) -> bool {
        let mut is_found = false;
        self.for_each_error(|code| is_found |= code == error.code());
        is_found
    }
}

macro_rules! define_each_error {
    ($(
        $(#[doc = $purpose:literal])+
        $name:ident = $key:literal, $request:ident => $response:ident,
        $min:literal ..= $max:literal, advertised $advertised:literal, flexible $flexible:literal;
    )+) => {
        $(impl ErrorCodes for types::$response {
            fn for_each_error(&self, mut on_error: impl FnMut(i16)) {
                let mut check = |code: i16| {
                    if code != 0 {
                        on_error(code);
                    }
                };
                each_error!($response, self, check);
            }
        })+

        impl ErrorCodes for Response {
            fn for_each_error(&self, on_error: impl FnMut(i16)) {
                match self {
                    $(Response::$name(body) => body.for_each_error(on_error),)+
                }
            }
        }
    };
}
for_each_api!(define_each_error);

/// A client decodes this type, while a broker builds another one.
impl ErrorCodes for crate::messages::DescribeConfigsResponse {
    fn for_each_error(&self, on_error: impl FnMut(i16)) {
        let codes = self.results.iter().map(|it| it.error_code);
        codes.filter(|it| *it != 0).for_each(on_error);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
    use crate::messages::{HeartbeatResponse, ProduceResponse};

    fn errors(response: Response) -> Vec<i16> {
        let mut errors = Vec::new();
        response.for_each_error(|code| errors.push(code));
        errors
    }

    #[test]
    fn errors_are_found_at_each_level() {
        assert_eq!(errors(HeartbeatResponse::default().into()), [0_i16; 0]);
        let failed = HeartbeatResponse::default().with_error_code(35);
        assert_eq!(errors(failed.into()), [35]);
        let partitions = [0, 3, 6].map(|code| {
            let partition = PartitionProduceResponse::default();
            partition.with_error_code(code)
        });
        let topic = TopicProduceResponse::default().with_partition_responses(partitions.into());
        let produced = ProduceResponse::default().with_responses(vec![topic]);
        assert_eq!(errors(produced.into()), [3, 6]);
    }
}
