//! The whole recording as text, for `--log`.

use pintle_guarantees::{Outcome, Recording};
use std::io::{self, Write};

/// Writes each call with its bodies, and then each watch with its events.
pub(super) fn write(recording: &Recording, out: &mut dyn Write) -> io::Result<()> {
    for call in &recording.calls {
        write!(out, "{call}")?;
        if !call.body.is_empty() {
            write!(out, "\trequest: {}", one_line(&call.body))?;
        }
        if let Outcome::Response { body, .. } = &call.outcome {
            write!(out, "\tresponse: {}", one_line(body))?;
        }
        writeln!(out)?;
    }

    for watch in &recording.watches {
        for event in &watch.events {
            let time = event.received.elapsed.as_secs_f64();
            writeln!(out, "event of #{} at {time:.3} s: {}", watch.call.0, one_line(&event.line))?;
        }
    }
    Ok(())
}

fn one_line(body: &[u8]) -> String {
    String::from_utf8_lossy(body).trim_end().replace(char::is_control, " ")
}
