//! Finds the error codes in a response, for metrics.
//!
//! Where they are follows from Kafka's schemas: `build.rs` generates `each_error!` from `facts/messages.tsv`.

use crate::api::for_each_api;
use crate::response::Response;

include!(concat!(env!("OUT_DIR"), "/response_errors.rs"));

macro_rules! define_each_error {
    ($(
        $(#[doc = $purpose:literal])+
        $name:ident = $key:literal, $request:ident => $response:ident,
        $min:literal ..= $max:literal, advertised $advertised:literal, flexible $flexible:literal;
    )+) => {
        impl Response {
            /// Calls `on_error` with each error code of the response that is not 0.
            pub fn for_each_error(&self, mut on_error: impl FnMut(i16)) {
                let mut check = |code: i16| {
                    if code != 0 {
                        on_error(code);
                    }
                };
                match self {
                    $(Response::$name(body) => each_error!($response, body, check),)+
                }
            }
        }
    };
}
for_each_api!(define_each_error);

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
