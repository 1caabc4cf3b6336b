//! The state that the imports of a module share, and the access to the module's memory.

use std::io;
use std::time::Duration;

use wasmi::{Caller, Error, Extern, Memory};

use crate::channel::Channel;

pub(super) struct Guest {
    pub(super) channel: Channel,
    /// Each is `NAME=VALUE`.
    pub(super) env: Vec<String>,
    pub(super) sleep_max: Duration,
    /// It is set when the input has ended or a pipe has failed.
    pub(super) end: Option<io::Result<()>>,
    /// The next read returns the current record again.
    pub(super) repeats_record: bool,
    pub(super) instance: InstanceState,
}

/// What is lost when the module starts again.
#[derive(Default)]
pub(super) struct InstanceState {
    memory: Option<Memory>,
    pub(super) records_read: u64,
    /// The key, value and headers of the current record, until the module has read them.
    pub(super) payload: Vec<u8>,
    /// How long the module has slept during the current record.
    pub(super) slept: Duration,
    /// The end of what it has printed during the current record. A language's runtime prints why it aborts.
    pub(super) printed: Vec<u8>,
}

/// Each access fails if the module has passed an address outside its memory.
pub(super) struct GuestMemory<'a>(&'a mut [u8]);

pub(super) fn split<'a>(
    caller: &'a mut Caller<'_, Guest>,
) -> Result<(GuestMemory<'a>, &'a mut Guest), Error> {
    let known = caller.data().instance.memory;
    let memory = known.or_else(|| caller.get_export("memory").and_then(Extern::into_memory));
    let memory = memory.ok_or_else(|| Error::new("the module does not export its memory"))?;
    let (bytes, guest) = memory.data_and_store_mut(caller);
    guest.instance.memory = Some(memory);
    Ok((GuestMemory(bytes), guest))
}

impl GuestMemory<'_> {
    pub(super) fn at(&mut self, address: u32, length: usize) -> Result<&mut [u8], Error> {
        let rest = self.0.get_mut(address as usize..);
        rest.and_then(|it| it.get_mut(..length))
            .ok_or_else(|| Error::new("the module has passed an address outside its memory"))
    }

    pub(super) fn write(&mut self, address: u32, bytes: &[u8]) -> Result<(), Error> {
        self.at(address, bytes.len())
            .map(|it| it.copy_from_slice(bytes))
    }

    pub(super) fn read<const BYTES: usize>(&mut self, address: u32) -> Result<[u8; BYTES], Error> {
        self.at(address, BYTES)
            .map(|it| std::array::from_fn(|index| it[index]))
    }
}
