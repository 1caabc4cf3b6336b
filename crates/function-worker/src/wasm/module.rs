//! Checks a module, and starts it again when it fails. The module's `_start` runs the loop over all records.

use std::io;
use std::time::Duration;

use ottla_job_rules::function::frames::WorkerStart;
use wasmi::{Engine, Error, Linker, Module, Store};

use super::guest::{Guest, InstanceState};
use super::{transform, wasi};
use crate::channel::Channel;

pub(crate) fn run(start: &WorkerStart, mut channel: Channel) -> io::Result<()> {
    let engine = Engine::default();
    let (module, linker) = match prepare(&engine, &start.code) {
        Ok(prepared) => prepared,
        Err(reason) => return channel.reject_program(&reason),
    };
    let mut guest = Guest {
        channel,
        env: start
            .env
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect(),
        sleep_max: Duration::from_millis(start.record_cpu_ms),
        end: None,
        repeats_record: false,
        instance: InstanceState::default(),
    };
    loop {
        let mut store = Store::new(&engine, guest);
        let ended = run_instance(&linker, &module, &mut store);
        guest = store.into_data();
        let instance = std::mem::take(&mut guest.instance);
        let reason = failure(ended, &instance.printed);
        match (guest.end.take(), instance.records_read) {
            (Some(end), _) => return end,
            _ if !guest.channel.is_ready() => {
                return guest
                    .channel
                    .reject_program(&format!("{reason}, before it has read a record"));
            }
            (None, 0) => return Err(io::Error::other(reason)),
            (None, 1) => guest.channel.fail(&reason),
            // The cause may be an earlier record, or memory that the module has leaked.
            (None, _) => {
                guest.channel.discard_results();
                guest.repeats_record = true;
            }
        }
    }
}

fn prepare(engine: &Engine, code: &[u8]) -> Result<(Module, Linker<Guest>), String> {
    if !code.starts_with(b"\0asm") {
        return Err("the file is not a WebAssembly module in the binary format".to_owned());
    }
    let module =
        Module::new(engine, code).map_err(|why| format!("the module is invalid: {why}"))?;
    let mut linker = Linker::new(engine);
    linker.allow_shadowing(true);
    for import in module.imports() {
        match (import.module(), import.ty().func()) {
            (transform::MODULE, _) if transform::FUNCTIONS.contains(&import.name()) => {}
            (wasi::MODULE, Some(signature)) => {
                wasi::define_unsupported(&mut linker, import.name(), signature)
                    .map_err(|it| it.to_string())?
            }
            (from, _) => {
                return Err(format!(
                    "the module imports {} from {from}, which is not supported",
                    import.name()
                ));
            }
        }
    }
    if !module.imports().any(|it| it.module() == transform::MODULE) {
        return Err("the module imports nothing from redpanda_transform: build it with Redpanda's transform SDK for the target \
                    wasm32-wasip1"
            .to_owned());
    }
    transform::define(&mut linker)
        .and_then(|()| wasi::define(&mut linker))
        .map_err(|it| it.to_string())?;
    Ok((module, linker))
}

fn run_instance(
    linker: &Linker<Guest>,
    module: &Module,
    store: &mut Store<Guest>,
) -> Result<(), Error> {
    let instance = linker.instantiate_and_start(&mut *store, module)?;
    let main = instance.get_typed_func::<(), ()>(&*store, "_start");
    main.map_err(|_| Error::new("it does not export the function _start"))?
        .call(store, ())
}

fn failure(ended: Result<(), Error>, printed: &[u8]) -> String {
    let cause = ended.map_or_else(
        |it| format!("the module has failed ({it})"),
        |()| "the module has ended".to_owned(),
    );
    let printed = String::from_utf8_lossy(printed);
    let lines = Vec::from_iter(printed.lines().map(str::trim).filter(|it| !it.is_empty()));
    if lines.is_empty() {
        cause
    } else {
        format!("{cause} after it printed: {}", lines.join(" "))
    }
}
