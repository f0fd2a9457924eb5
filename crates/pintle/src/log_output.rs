//! Output of the log. A thread of its own writes it, because a write can hang: on a disk, a log collector, or a
//! terminal after Ctrl-S.
//!
//! Who logs a line waits briefly until it is written, so that a crash does not lose it. If the output is slower,
//! lines are queued without a wait, and dropped when the queue is full.

use parking_lot::{Condvar, Mutex};
use rustix::event::{PollFd, PollFlags, poll};
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::block_in_place;
use tokio::time::Instant;

/// Wait for a line after which the other tasks of the thread move to a new one.
const INLINE_WAIT: Duration = Duration::from_millis(5);
/// Maximum wait for a line. It is well below the election timeout of storage.
const WAIT_MAX: Duration = Duration::from_millis(250);
/// Maximum wait for the queued lines when the process ends.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// Time after which blocked output is a failure, as in kube-apiserver.
const BLOCKED_MAX: Duration = Duration::from_secs(120);
/// Size at which the queue is full, in bytes.
const QUEUE_BYTES: usize = 1024 * 1024;

static STDERR: OnceLock<Arc<LogOutput>> = OnceLock::new();
static STDOUT: OnceLock<Arc<LogOutput>> = OnceLock::new();

/// Writer of whole lines to standard error.
pub(crate) fn stderr() -> &'static LogOutput {
    STDERR.get_or_init(|| LogOutput::start(Blocking(io::stderr())))
}

/// Writer of whole lines to standard output.
pub(crate) fn stdout() -> &'static LogOutput {
    STDOUT.get_or_init(|| LogOutput::start(Blocking(io::stdout())))
}

/// Whether a write has been blocked for two minutes.
pub(crate) fn is_blocked() -> bool {
    started()
        .any(|output| output.state.lock().writing_since.is_some_and(|since| since.elapsed() >= BLOCKED_MAX))
}

/// Gives a slow output the time to take the queued lines. Call this before the process ends.
pub(crate) fn flush() {
    for output in started() {
        let last = output.state.lock().queued;
        output.wait_for(last, FLUSH_TIMEOUT);
    }
}

fn started() -> impl Iterator<Item = &'static Arc<LogOutput>> {
    STDERR.get().into_iter().chain(STDOUT.get())
}

/// Queue of the thread that writes to one file.
#[derive(Debug, Default)]
pub(crate) struct LogOutput {
    state: Mutex<State>,
    has_queued: Condvar,
    has_written: Condvar,
}

#[derive(Debug, Default)]
struct State {
    queue: Vec<u8>,
    /// Number of the last entry that was queued.
    queued: u64,
    /// Number of the last entry that was written.
    written: u64,
    /// Lines that were dropped after those in the queue.
    dropped: usize,
    writing_since: Option<Instant>,
    /// Whether somebody has waited in vain since the output last caught up.
    is_late: bool,
}

impl LogOutput {
    fn start(mut file: impl Write + Send + 'static) -> Arc<LogOutput> {
        let output = Arc::<LogOutput>::default();
        let shared = Arc::clone(&output);
        std::thread::spawn(move || {
            loop {
                shared.write_next(&mut file);
            }
        });
        output
    }

    /// Waits for lines, and writes all that are queued.
    fn write_next(&self, file: &mut impl Write) {
        let mut state = self.state.lock();
        self.has_queued.wait_while(&mut state, |state| state.written == state.queued);
        let mut lines = std::mem::take(&mut state.queue);
        let dropped = std::mem::take(&mut state.dropped);
        let last = state.queued;
        state.writing_since = Some(Instant::now());
        drop(state);

        if dropped > 0 {
            lines.extend(format!("log output was blocked; lines dropped: {dropped}\n").bytes());
        }
        // An error of the log can't be reported anywhere.
        let _ = file.write_all(&lines).and_then(|()| file.flush());

        let mut state = self.state.lock();
        state.written = last;
        state.writing_since = None;
        if state.queue.is_empty() {
            state.is_late = false;
        }
        self.has_written.notify_all();
    }

    /// Queues or drops lines. Returns the number of their entry if the caller should wait for it.
    fn push(&self, lines: &[u8]) -> Option<u64> {
        let mut state = self.state.lock();
        if state.queue.len() >= QUEUE_BYTES {
            state.dropped += lines.split_inclusive(|byte| *byte == b'\n').count();
            return None;
        }

        state.queue.extend_from_slice(lines);
        state.queued += 1;
        self.has_queued.notify_one();
        if state.is_late { None } else { Some(state.queued) }
    }

    /// Returns whether the entry was written in time.
    fn wait_for(&self, entry: u64, timeout: Duration) -> bool {
        let mut state = self.state.lock();
        self.has_written.wait_while_for(&mut state, |state| state.written < entry, timeout);
        state.written >= entry
    }

    fn wait_for_slow_write(&self, entry: u64) {
        let has_workers =
            Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
        if has_workers {
            block_in_place(|| self.wait_for(entry, WAIT_MAX));
        } else {
            self.wait_for(entry, WAIT_MAX);
        }

        let mut state = self.state.lock();
        if state.written < entry {
            state.is_late = true;
        }
    }
}

impl Write for &LogOutput {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        if let Some(entry) = self.push(lines)
            && !self.wait_for(entry, INLINE_WAIT)
        {
            self.wait_for_slow_write(entry);
        }
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Waits for room in a pipe or terminal, also if a process that shares it has set `O_NONBLOCK`.
struct Blocking<W>(W);

impl<W: AsFd> Blocking<W> {
    fn retry<T>(&mut self, attempt: impl Fn(&mut W) -> io::Result<T>) -> io::Result<T> {
        loop {
            match attempt(&mut self.0) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    poll(&mut [PollFd::new(&self.0, PollFlags::OUT)], None)?;
                }
                result => return result,
            }
        }
    }
}

impl<W: Write + AsFd> Write for Blocking<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.retry(|file| file.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.retry(W::flush)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_pipe_that_does_not_block_loses_nothing() {
        let (reader, writer) = io::pipe().unwrap();
        rustix::io::ioctl_fionbio(&writer, true).unwrap();
        let lines = "line\n".repeat(QUEUE_BYTES);
        let log = LogOutput::default();
        assert_eq!(log.push(lines.as_bytes()), Some(1));

        let reading = std::thread::spawn(move || io::read_to_string(reader));
        log.write_next(&mut Blocking(writer));

        assert_eq!(reading.join().unwrap().unwrap().len(), lines.len());
    }

    #[test]
    fn lines_are_queued_and_then_dropped_while_nothing_is_written() {
        let log = LogOutput::default();
        let line = format!("{}\n", "x".repeat(1023));
        let fitting = QUEUE_BYTES / line.len();

        (&log).write_all(line.as_bytes()).unwrap();
        for _ in 1..fitting + 7 {
            assert_eq!(log.push(line.as_bytes()), None, "only the first line waits");
        }

        let mut file = Vec::new();
        log.write_next(&mut file);
        let notice = file.strip_prefix(line.repeat(fitting).as_bytes()).unwrap();
        assert_eq!(notice, b"log output was blocked; lines dropped: 7\n");

        let entry = log.push(b"last\n").expect("lines wait again");
        log.write_next(&mut file);
        assert!(log.wait_for(entry, Duration::ZERO));
        assert!(file.ends_with(b"7\nlast\n"));
    }
}
