//! The part of WASI preview 1 that the runtime of a language needs. A module has no files and no sockets.

use std::time::Duration;

use ottla_platform::{child, clock, seed};
use wasmi::{Caller, Error, FuncType, Linker, Val};

use super::guest::{Guest, split};

pub(super) const MODULE: &str = "wasi_snapshot_preview1";

const SUCCESS: i32 = 0;
const BAD_DESCRIPTOR: i32 = 8;
const NOT_SUPPORTED: i32 = 52;
const REALTIME_CLOCK: u32 = 0;
const SUBSCRIPTION_BYTES: usize = 48;
const PRINTED_BYTES_MAX: usize = 400;

type Call<'a> = Caller<'a, Guest>;

/// Makes a function return ENOSYS, unless [`define`] replaces it.
pub(super) fn define_unsupported(
    linker: &mut Linker<Guest>,
    name: &str,
    signature: &FuncType,
) -> Result<(), Error> {
    linker.func_new(
        MODULE,
        name,
        signature.clone(),
        |_, _, results| match results {
            [Val::I32(code)] => {
                *code = NOT_SUPPORTED;
                Ok(())
            }
            _ => Err(Error::new(
                "it has called a function that is not part of WASI",
            )),
        },
    )?;
    Ok(())
}

pub(super) fn define(linker: &mut Linker<Guest>) -> Result<(), Error> {
    let arguments = |_: &Guest| vec!["function".to_owned()];
    let env = |guest: &Guest| guest.env.clone();
    linker.func_wrap(
        MODULE,
        "args_sizes_get",
        move |call: Call<'_>, count: u32, size: u32| write_sizes(call, arguments, count, size),
    )?;
    linker.func_wrap(
        MODULE,
        "args_get",
        move |call: Call<'_>, list: u32, buffer: u32| write_texts(call, arguments, list, buffer),
    )?;
    linker.func_wrap(
        MODULE,
        "environ_sizes_get",
        move |call: Call<'_>, count: u32, size: u32| write_sizes(call, env, count, size),
    )?;
    linker.func_wrap(
        MODULE,
        "environ_get",
        move |call: Call<'_>, list: u32, buffer: u32| write_texts(call, env, list, buffer),
    )?;
    linker.func_wrap(
        MODULE,
        "clock_res_get",
        |call: Call<'_>, _: u32, result: u32| write_number(call, result, 1_000_000),
    )?;
    linker.func_wrap(
        MODULE,
        "clock_time_get",
        |call: Call<'_>, id: u32, _: u64, result: u32| write_number(call, result, nanoseconds(id)),
    )?;
    linker.func_wrap(MODULE, "random_get", fill_randomly)?;
    linker.func_wrap(MODULE, "poll_oneoff", sleep)?;
    linker.func_wrap(MODULE, "sched_yield", || SUCCESS)?;
    linker.func_wrap(MODULE, "fd_write", print)?;
    // A runtime asks for its directories until it gets this error.
    linker.func_wrap(MODULE, "fd_prestat_get", |_: u32, _: u32| BAD_DESCRIPTOR)?;
    linker.func_wrap(MODULE, "proc_exit", |status: i32| {
        Err::<(), _>(Error::i32_exit(status))
    })?;
    Ok(())
}

fn write_sizes(
    mut call: Call<'_>,
    texts: impl Fn(&Guest) -> Vec<String>,
    count: u32,
    size: u32,
) -> Result<i32, Error> {
    let (mut memory, guest) = split(&mut call)?;
    let texts = texts(guest);
    memory.write(count, &(texts.len() as u32).to_le_bytes())?;
    memory.write(
        size,
        &texts
            .iter()
            .map(|it| it.len() as u32 + 1)
            .sum::<u32>()
            .to_le_bytes(),
    )?;
    Ok(SUCCESS)
}

fn write_texts(
    mut call: Call<'_>,
    texts: impl Fn(&Guest) -> Vec<String>,
    mut list: u32,
    mut buffer: u32,
) -> Result<i32, Error> {
    let (mut memory, guest) = split(&mut call)?;
    for text in texts(guest) {
        memory.write(list, &buffer.to_le_bytes())?;
        memory.write(buffer, &[text.as_bytes(), &[0]].concat())?;
        (list, buffer) = (
            list.saturating_add(4),
            buffer.saturating_add(text.len() as u32 + 1),
        );
    }
    Ok(SUCCESS)
}

fn write_number(mut call: Call<'_>, address: u32, number: u64) -> Result<i32, Error> {
    split(&mut call)?
        .0
        .write(address, &number.to_le_bytes())
        .map(|()| SUCCESS)
}

fn nanoseconds(id: u32) -> u64 {
    let clock = clock::system();
    if id == REALTIME_CLOCK {
        clock.now_ms().unsigned_abs() * 1_000_000
    } else {
        clock.boottime().as_nanos() as u64
    }
}

fn fill_randomly(mut call: Call<'_>, address: u32, length: u32) -> Result<i32, Error> {
    for piece in split(&mut call)?
        .0
        .at(address, length as usize)?
        .chunks_mut(256)
    {
        piece.copy_from_slice(&seed::secret_bytes::<256>()[..piece.len()]);
    }
    Ok(SUCCESS)
}

/// Supports one subscription to a clock. Sleeping takes no CPU time, so it has a limit of its own.
fn sleep(
    mut call: Call<'_>,
    subscription: u32,
    event: u32,
    count: u32,
    event_count: u32,
) -> Result<i32, Error> {
    let (mut memory, guest) = split(&mut call)?;
    let asked: [u8; SUBSCRIPTION_BYTES] = memory.read(subscription)?;
    let (is_clock, id, is_absolute) = (asked[8] == 0, asked[16].into(), asked[40] & 1 == 1);
    if count != 1 || !is_clock {
        return Ok(NOT_SUPPORTED);
    }
    let time = u64::from_le_bytes(memory.read(subscription + 24)?);
    let time =
        Duration::from_nanos(time.saturating_sub(if is_absolute { nanoseconds(id) } else { 0 }));
    // The operating system makes a short sleep longer.
    guest.instance.slept += time.max(Duration::from_micros(100));
    if guest.instance.slept > guest.sleep_max {
        return Err(Error::new(
            "it has slept for longer than ottla.functions.record.cpu.ms",
        ));
    }
    child::sleep(time);
    memory.write(event, &[&asked[..8], &[0; 24]].concat())?;
    memory
        .write(event_count, &1_u32.to_le_bytes())
        .map(|()| SUCCESS)
}

/// Standard output and standard error both go to the function's log.
fn print(
    mut call: Call<'_>,
    descriptor: u32,
    pieces: u32,
    count: u32,
    written: u32,
) -> Result<i32, Error> {
    let ((mut memory, guest), mut total) = (split(&mut call)?, 0_u32);
    if !matches!(descriptor, 1 | 2) {
        return Ok(BAD_DESCRIPTOR);
    }
    for index in 0..count {
        let piece =
            u64::from_le_bytes(memory.read(pieces.saturating_add(index.saturating_mul(8)))?);
        let (bytes, printed) = (
            memory.at(piece as u32, (piece >> 32) as usize)?,
            &mut guest.instance.printed,
        );
        crate::log::log(bytes);
        printed.extend_from_slice(&bytes[bytes.len().saturating_sub(PRINTED_BYTES_MAX)..]);
        printed.drain(..printed.len().saturating_sub(PRINTED_BYTES_MAX));
        total = total.saturating_add(bytes.len() as u32);
    }
    memory
        .write(written, &total.to_le_bytes())
        .map(|()| SUCCESS)
}
