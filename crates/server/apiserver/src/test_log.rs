//! The log of a test whose tasks all run on its own thread.

use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use tracing::Dispatch;
use tracing::subscriber::{DefaultGuard, set_default};

/// Collects the log of this thread until it is dropped. A failed test prints it.
pub(crate) struct TestLog {
    written: Buffer,
    _is_default: DefaultGuard,
    /// With a single subscriber, `tracing` disables a line for all threads if another test is the first to log it.
    _second_subscriber: Dispatch,
}

impl TestLog {
    pub(crate) fn capture() -> TestLog {
        let written = Buffer::default();
        let writer = written.clone();
        let _second_subscriber = Dispatch::new(tracing_subscriber::registry());
        let subscriber = tracing_subscriber::fmt().with_writer(move || writer.clone()).finish();
        TestLog { written, _is_default: set_default(subscriber), _second_subscriber }
    }

    /// How often the log has this text.
    pub(crate) fn count(&self, text: &str) -> usize {
        self.text().matches(text).count()
    }

    fn text(&self) -> String {
        String::from_utf8_lossy(&self.written.0.lock()).into_owned()
    }
}

impl Drop for TestLog {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.text());
        }
    }
}

#[derive(Clone, Default)]
struct Buffer(Arc<Mutex<Vec<u8>>>);

impl io::Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
