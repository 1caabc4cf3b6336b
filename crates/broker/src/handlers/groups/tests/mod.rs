//! Group APIs as a client sees them; the group logic itself is tested in the coordinator crate.

mod finding;
mod lag;
mod membership;
mod modern;
mod offsets;
