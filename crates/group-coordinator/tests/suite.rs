//! The tests of the group coordinator that use only the public interface. They are one program,
//! because each program has to be linked, and programs run one after another.

mod kafka_log;
mod modern_runs;
mod random_runs;
