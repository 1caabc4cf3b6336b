//! UnregisterController, version 0.

use kafka_protocol::protocol::StrBytes;

use super::declare::{declare_api, declare_structs};

declare_api!(94, UnregisterControllerRequest => UnregisterControllerResponse, 0..=0);

declare_structs! {
    pub struct UnregisterControllerRequest {
        pub controller_id: i32,
    }

    pub struct UnregisterControllerResponse {
        pub throttle_time_ms: i32,
        pub error_code: i16,
        pub error_message: Option<StrBytes> = Some(StrBytes::new()),
    }
}
