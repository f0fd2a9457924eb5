//! Replaces `getrandom` and `clock_gettime` of the C library in the program that links this crate, so that
//! a simulation decides what all libraries take for random numbers and for the time.
//!
//! Only a thread that has called [`simulate`] is affected; the calls of all others go to the kernel. No part
//! of the product may depend on this crate.
//!
//! A seed replays a run only if nothing else varies, such as the keys of hash maps, UIDs, or the timers of h2. A seeded
//! hasher in every map of the product would not reach the libraries, and would fail silently with the next `HashMap`.
//!
//! This works only on Linux with glibc. Each seed needs a new process, because static values are built once. Addresses
//! still vary, so no order may depend on one, nor on the iteration of a `foldhash` map.

use rand::SeedableRng;
use rand::rngs::StdRng;
use std::cell::{Cell, RefCell};
use std::time::Duration;

/// Whether the functions are replaced on this platform.
pub const IS_SUPPORTED: bool = cfg!(all(target_os = "linux", target_env = "gnu"));

/// What the clocks of a machine show.
#[derive(Clone, Copy, Debug)]
pub struct Clocks {
    /// For `Instant`. It must never decrease.
    pub monotonic: Duration,
    /// For `SystemTime`: the time since the Unix epoch.
    pub wall: Duration,
}

// Neither has a destructor, so they can be read while a thread ends.
thread_local! {
    static RANDOM: RefCell<Option<StdRng>> = const { RefCell::new(None) };
    static CLOCKS: Cell<Option<Clocks>> = const { Cell::new(None) };
}

/// From now on, the random numbers of this thread follow from `seed`, and its clocks move only with
/// [`set_clocks`]. Call it first on a new thread: libraries seed their generators once for each thread.
pub fn simulate(seed: u64, clocks: Clocks) {
    RANDOM.set(Some(StdRng::seed_from_u64(seed)));
    set_clocks(clocks);
}

/// Sets the clocks of this thread.
pub fn set_clocks(clocks: Clocks) {
    CLOCKS.set(Some(clocks));
}

/// Bytes that all threads have allocated with `malloc` and not freed; `None` if the C library does not report them.
pub fn allocated_bytes() -> Option<usize> {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        // SAFETY: it has no arguments, and locks what it reads.
        let heap = unsafe { libc::mallinfo2() };
        Some(heap.uordblks + heap.hblkhd)
    }
    #[cfg(not(all(target_os = "linux", target_env = "gnu")))]
    None
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod replacements {
    use super::{CLOCKS, RANDOM};
    use libc::{c_int, c_uint, c_void, clockid_t, size_t, ssize_t, timespec};
    use rand::Rng;

    /// # Safety
    /// As in getrandom(2): `buffer` has room for `length` bytes.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn getrandom(buffer: *mut c_void, length: size_t, flags: c_uint) -> ssize_t {
        RANDOM.with_borrow_mut(|random| {
            let Some(random) = random else {
                // SAFETY: the arguments are those of the caller.
                return unsafe { libc::syscall(libc::SYS_getrandom, buffer, length, flags) } as ssize_t;
            };

            for index in 0..length {
                // SAFETY: the index is inside of the buffer.
                unsafe { buffer.cast::<u8>().add(index).write(random.random()) };
            }
            length as ssize_t
        })
    }

    /// # Safety
    /// As in clock_gettime(2): `time` has room for a `timespec`.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
        let simulated = match (CLOCKS.get(), clock) {
            (Some(clocks), libc::CLOCK_MONOTONIC) => clocks.monotonic,
            (Some(clocks), libc::CLOCK_REALTIME) => clocks.wall,
            // SAFETY: the arguments are those of the caller.
            _ => return unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) } as c_int,
        };

        let value = timespec { tv_sec: simulated.as_secs() as _, tv_nsec: simulated.subsec_nanos() as _ };
        // SAFETY: the caller has provided the room.
        unsafe { time.write(value) };
        0
    }
}
