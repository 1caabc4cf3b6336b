//! Share groups as a client sees them. The rules are tested in `ottla-share`, and the protocol beside Kafka.

mod dead_letters;
mod deliveries;
mod stored_state;
mod support;
