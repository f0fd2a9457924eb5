//! Each violation, with the requests that prove it.

use super::Escaped;
use crate::verify::report::Report;
use crate::verify::terminal::span;
use pintle_guarantees::{Call, Event, Outcome, Recording, Violation};
use std::fmt::{self, Formatter};
use std::time::Duration;

/// Maximum number of violations of one guarantee that are shown.
const VIOLATIONS_MAX: usize = 20;
/// Maximum number of bytes of a body that are shown.
const BODY_MAX: usize = 8 * 1024;
/// Number of events of a watch that are shown.
const EVENTS_MAX: usize = 12;

pub(super) fn write(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    for finding in report.sections().into_iter().flat_map(|section| section.findings) {
        let guarantee = finding.guarantee;
        let count = report.violations_of(guarantee).count();
        if count == 0 {
            continue;
        }

        writeln!(f, "<h2 id={guarantee:?}>{}: {}</h2>", finding.verdict.label(), guarantee.statement())?;
        if count > VIOLATIONS_MAX {
            writeln!(f, "<p class=note>The first {VIOLATIONS_MAX} of {count} violations.</p>")?;
        }
        for violation in report.violations_of(guarantee).take(VIOLATIONS_MAX) {
            write_violation(f, violation, &report.recording)?;
        }
    }
    Ok(())
}

/// Time at which the last request of a violation was sent.
pub(super) fn time(violation: &Violation, recording: &Recording) -> Option<Duration> {
    calls(violation, recording).map(|call| call.begun.elapsed).max()
}

fn calls<'a>(violation: &'a Violation, recording: &'a Recording) -> impl Iterator<Item = &'a Call> {
    violation.calls.iter().filter_map(|id| recording.calls.get(id.0))
}

fn write_violation(f: &mut Formatter<'_>, violation: &Violation, recording: &Recording) -> fmt::Result {
    writeln!(f, "<section class=violation>\n<p>{}</p>", Escaped(&violation.message))?;
    writeln!(f, "<table>\n<tr><th>#<th>Sent<th>Took<th>Server<th>Request<th>Outcome")?;

    for call in calls(violation, recording) {
        let sent = call.begun.elapsed;
        let took = span(call.ended.elapsed.saturating_sub(sent));
        write!(f, "<tr><td>{}<td>{:.3} s<td>{took}<td>{}", call.id.0, sent.as_secs_f64(), call.server)?;

        write!(f, "<td><code>{} {}</code>", call.method, Escaped(&call.target))?;
        write_body(f, "request body", &call.body)?;
        if let Outcome::Response { body, .. } = &call.outcome {
            write_body(f, "response body", body)?;
        }
        if let Some(watch) = recording.watches.iter().find(|watch| watch.call == call.id) {
            let named = watch.events.iter().rfind(|event| is_named(event, &violation.message));
            let moment = named.map(|event| event.received.elapsed).or_else(|| time(violation, recording));
            write_events(f, &watch.events, moment.unwrap_or_default())?;
        }
        writeln!(f, "<td>{}", Escaped(&call.outcome))?;
    }
    writeln!(f, "</table>\n</section>")
}

fn write_body(f: &mut Formatter<'_>, title: &str, body: &[u8]) -> fmt::Result {
    if body.is_empty() {
        return Ok(());
    }
    write!(f, "<details><summary>{title}</summary><pre>{}</pre></details>", Escaped(excerpt(body)))
}

/// Whether the message has the resourceVersion of the event.
fn is_named(event: &Event, message: &str) -> bool {
    let event = pintle_meta::value::parse(&event.line).unwrap_or_default();
    let version = event.text_at(&["object", "metadata", "resourceVersion"]);

    !version.is_empty() && message.split([' ', ',', '.', ':']).any(|word| word == version)
}

/// Writes the events that arrived around `time`.
fn write_events(f: &mut Formatter<'_>, events: &[Event], time: Duration) -> fmt::Result {
    let earlier = events.partition_point(|event| event.received.elapsed < time);
    let first = earlier.saturating_sub(EVENTS_MAX / 2);

    write!(f, "<details><summary>events around that time ({} in all)</summary><pre>", events.len())?;
    for event in events.iter().skip(first).take(EVENTS_MAX) {
        writeln!(f, "{:.3} s {}", event.received.elapsed.as_secs_f64(), Escaped(excerpt(&event.line)))?;
    }
    write!(f, "</pre></details>")
}

fn excerpt(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(&body[..body.len().min(BODY_MAX)]);
    let ellipsis = if body.len() > BODY_MAX { " ..." } else { "" };

    format!("{}{ellipsis}", text.trim_end())
}
