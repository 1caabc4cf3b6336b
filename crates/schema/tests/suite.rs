//! The tests of the schema languages that use only the public interface. They are one program,
//! because each program has to be linked, and programs run one after another.

mod avro;
mod avro_java;
mod confluent;
mod conversion;
mod exact;
mod json;
mod protobuf;
mod typed;
