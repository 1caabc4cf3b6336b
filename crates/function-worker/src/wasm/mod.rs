//! WebAssembly modules with the host interface of Redpanda's transform SDK, version 2.
//!
//! - [`module`] checks a module, and starts it again when it fails.
//! - [`transform`] has the imports through which it reads and writes records.
//! - [`wasi`] has the part of WASI preview 1 that the runtime of a language needs.
//! - [`guest`] has the state that they share, and the access to the module's memory.

mod guest;
mod module;
mod transform;
mod wasi;

pub(crate) use module::run;
