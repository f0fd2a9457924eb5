//! Trace of all simulated events, which is hashed to compare runs, and optionally printed.

use std::fmt::{self, Write};
use std::hash::{DefaultHasher, Hasher};

/// Trace of a run. Equal hashes mean that two runs were identical.
#[derive(Debug)]
pub(crate) struct Trace {
    hasher: DefaultHasher,
    events: u64,
    /// Whether events are printed.
    prints_trace: bool,
}

impl Trace {
    pub(crate) fn new(prints_trace: bool) -> Trace {
        Trace { hasher: DefaultHasher::new(), events: 0, prints_trace }
    }

    /// Appends an event, with its time in microseconds.
    #[allow(clippy::print_stdout, reason = "--trace prints to the terminal")]
    pub(crate) fn note(&mut self, now: u64, what: fmt::Arguments<'_>) {
        self.events += 1;
        self.hasher.write_u64(now);
        // Hashing never fails.
        let _ = Hashing(&mut self.hasher).write_fmt(what);
        if self.prints_trace {
            println!("{:>9}.{:03} ms  {what}", now / 1000, now % 1000);
        }
    }

    pub(crate) fn hash(&self) -> u64 {
        self.hasher.finish()
    }

    pub(crate) fn events(&self) -> u64 {
        self.events
    }
}

struct Hashing<'a>(&'a mut DefaultHasher);

impl Write for Hashing<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.write(text.as_bytes());
        Ok(())
    }
}
