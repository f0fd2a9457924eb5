//! CPU profiles. A timer of the process's CPU time sends `SIGPROF` to the running thread, which records its stack.
//!
//! The handler is installed with `SA_RESTART`, so interrupted system calls continue. After a profile the signal is
//! ignored, so one that is still pending does not end the process.

use crate::profile::{Profile, ProfileType, Sample, ValueType};
use crate::{ProfileError, temp_file, unsampled};
use pprof::{ProfilerGuard, ProfilerGuardBuilder};
use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};

const CPU_TIME: ValueType = ValueType { name: "cpu", unit: "nanoseconds" };
pub(crate) static CPU: ProfileType =
    ProfileType { values: &[ValueType { name: "samples", unit: "count" }, CPU_TIME], period: CPU_TIME };

/// Samples per second of CPU time, as in Go.
const FREQUENCY: i32 = 100;
const PERIOD_NANOS: i64 = 1_000_000_000 / FREQUENCY as i64;
/// Its period is rounded to zero, which starts no timer.
const NO_TIMER: i32 = i32::MAX;
/// The sampler reads its table through 4,096 nested iterators.
const STACK_BYTES: usize = 16 << 20;

/// A process has one timer, and one handler of its signal.
static SAMPLER: Semaphore = Semaphore::const_new(1);

/// Samples all threads for `duration`. Dropping the future stops the sampler.
pub(crate) async fn profile(duration: Duration) -> Result<Profile, ProfileError> {
    let permit = SAMPLER.try_acquire().map_err(|_| ProfileError::CpuInUse)?;
    let (_is_wanted, cancelled) = sync_channel(0);
    let (sender, receiver) = oneshot::channel();

    std::thread::Builder::new().name("cpu-profile".to_owned()).stack_size(STACK_BYTES).spawn(move || {
        let sampled = sample(duration, &cancelled);
        // Before the response, so that its client can start the next profile.
        drop(permit);
        // Fails only if the client has left.
        let _ = sender.send(sampled);
    })?;
    receiver.await.map_err(io::Error::other)?
}

/// Samples for `duration`. The profile is empty if the sender of `cancelled` is dropped before.
fn sample(duration: Duration, cancelled: &Receiver<()>) -> Result<Profile, ProfileError> {
    prepare_sampler()?;

    let mut profile = Profile::new(&CPU, PERIOD_NANOS);
    let sampler =
        ProfilerGuardBuilder::default().frequency(FREQUENCY).blocklist(unsampled::libraries()).build()?;
    if cancelled.recv_timeout(duration) != Err(RecvTimeoutError::Timeout) {
        return Ok(profile);
    }

    let report = sampler.report().build_unresolved()?;
    drop(sampler);

    profile.started = report.timing.start_time;
    profile.duration = report.timing.duration;

    let mut samples = Vec::new();
    for (stack, count) in report.data {
        let count = count as i64;
        let addresses = stack.frames.iter().map(|frame| frame.ip).collect();
        samples.push(Sample { addresses, values: [count, count * PERIOD_NANOS] });
    }
    Ok(profile.with_samples(&samples, |_| false))
}

/// Takes one sample at a place where that is safe, and discards it.
///
/// The sampler loads its unwind tables in the signal handler of its first sample. That allocates, and would deadlock
/// a thread that is interrupted in the allocator.
fn prepare_sampler() -> Result<(), ProfileError> {
    // A sampler that once fails to create its temporary file never starts again.
    temp_file::create()?;

    let _sampler = ProfilerGuard::new(NO_TIMER)?;
    // SAFETY: The signal has the sampler's handler, which runs on this thread before `raise` returns.
    #[expect(unsafe_code)]
    let result = unsafe { libc::raise(libc::SIGPROF) };
    if result != 0 {
        return Err(io::Error::last_os_error().into());
    }
    Ok(())
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::os::unix::net::UnixStream;
    use std::pin::pin;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::task::{Context, Waker};
    use std::thread;

    /// Allocates and makes blocking system calls, without a retry after `EINTR`.
    fn exchange_bytes(mut socket: UnixStream, is_done: &AtomicBool) {
        while !is_done.load(Ordering::Relaxed) {
            assert_eq!(socket.write(&Box::<[u8]>::from([0])).unwrap(), 1);
            assert_eq!(socket.read(&mut [0]).unwrap(), 1);
        }
    }

    /// One test, because the process has one sampler.
    #[tokio::test]
    async fn one_profile_runs_at_a_time_stops_when_dropped_and_names_busy_functions() {
        {
            let mut abandoned = pin!(profile(Duration::from_secs(86_400)));
            assert!(abandoned.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
            assert!(matches!(profile(Duration::ZERO).await, Err(ProfileError::CpuInUse)));
        }
        drop(SAMPLER.acquire().await.unwrap());

        let (socket, peer) = UnixStream::pair().unwrap();
        let is_done = Arc::new(AtomicBool::new(false));
        let echo = thread::spawn(move || io::copy(&mut &peer, &mut &peer).unwrap());
        let busy = thread::spawn({
            let is_done = Arc::clone(&is_done);
            move || exchange_bytes(socket, &is_done)
        });

        // On a busy machine, the thread may not run during a profile.
        let mut attempts = 0..200;
        let next_profile = async || profile(Duration::from_millis(300)).await.unwrap().to_string();
        while !next_profile().await.contains("tests::exchange_bytes") {
            assert!(attempts.next().is_some(), "no profile has the busy function");
        }

        is_done.store(true, Ordering::Relaxed);
        busy.join().unwrap();
        echo.join().unwrap();
    }
}
