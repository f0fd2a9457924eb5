//! Split log (`--log-json-split-stream`, `--log-text-split-stream`): errors on standard error, all other lines on
//! standard output, optionally through a buffer.

use crate::log_output::{self, LogOutput};
use crate::options::InfoStream;
use parking_lot::Mutex;
use std::io::{self, BufWriter, Write};
use std::sync::OnceLock;
use std::time::Duration;
use tracing::Level;
use tracing_subscriber::fmt::writer::{BoxMakeWriter, MakeWriterExt};

/// Shortest time between two flushes.
const FLUSH_MIN: Duration = Duration::from_millis(100);

/// Buffer of standard output.
static BUFFER: OnceLock<Mutex<BufWriter<&LogOutput>>> = OnceLock::new();

/// Writer for a split log.
pub(crate) fn split(info: InfoStream) -> BoxMakeWriter {
    let errors = log_output::stderr.with_max_level(Level::ERROR);
    if info.buffer_bytes == 0 {
        return BoxMakeWriter::new(errors.or_else(log_output::stdout));
    }

    BUFFER.get_or_init(|| Mutex::new(BufWriter::with_capacity(info.buffer_bytes, log_output::stdout())));
    std::thread::spawn(move || {
        loop {
            std::thread::sleep(info.flush_interval.max(FLUSH_MIN));
            flush();
        }
    });
    BoxMakeWriter::new(errors.or_else(|| Buffered))
}

/// Writes the buffered lines. Must be called before the process ends.
pub(crate) fn flush() {
    // As for other lines of the log, errors can't be reported anywhere.
    let _ = Buffered.flush();
}

/// Writer of lines to the buffer.
struct Buffered;

impl Write for Buffered {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        BUFFER.get().map_or(Ok(line.len()), |buffer| buffer.lock().write(line))
    }

    fn flush(&mut self) -> io::Result<()> {
        BUFFER.get().map_or(Ok(()), |buffer| buffer.lock().flush())
    }
}
