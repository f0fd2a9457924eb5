//! Calls, violations and summaries as plain text.

use super::Summary;
use crate::history::{Call, Recording, Watch};
use crate::violation::Violation;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;

/// Number of characters of a body that are shown.
const MAX_BODY: usize = 1500;

/// Number of events of a watch that are shown.
const MAX_EVENTS: usize = 6;

impl fmt::Display for Call {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Call { id, server, method, target, outcome, .. } = self;
        let begun = self.begun.elapsed.as_secs_f64();
        let ended = self.ended.elapsed.as_secs_f64();

        write!(formatter, "#{} {begun:.3}s-{ended:.3}s server {server}: {method} {target} -> {outcome}", id.0)
    }
}

impl Violation {
    /// The message and the calls with their bodies, in lines. Of a watch it shows the events that the message
    /// names.
    pub fn render(&self, recording: &Recording) -> String {
        let mut lines =
            vec![format!("Violated: {}", self.guarantee.statement()), format!("  {}", self.message)];

        for call in self.calls.iter().filter_map(|id| recording.calls.get(id.0)) {
            lines.push(format!("  {call}"));

            if !call.body.is_empty() {
                lines.push(format!("      request:  {}", excerpt(&call.body)));
            }
            if !call.response_bytes().is_empty() {
                lines.push(format!("      response: {}", excerpt(call.response_bytes())));
            }
            if let Some(watch) = recording.watches.iter().find(|watch| watch.call == call.id) {
                lines.extend(self.named_events(watch));
            }
        }
        lines.join("\n")
    }

    /// The events whose resourceVersion is in the message.
    fn named_events(&self, watch: &Watch) -> Vec<String> {
        let words: BTreeSet<&str> = self.message.split([' ', ',', '.', ':']).collect();
        let is_named = |line: &[u8]| {
            let event: Value = serde_json::from_slice(line).unwrap_or_default();
            event["object"]["metadata"]["resourceVersion"]
                .as_str()
                .is_some_and(|version| words.contains(version))
        };

        let named =
            watch.events.iter().enumerate().filter(|(_, event)| is_named(&event.line)).take(MAX_EVENTS);
        let lines = named.map(|(index, event)| {
            let received = event.received.elapsed.as_secs_f64();
            format!(
                "      event {} of {} at {received:.3}s: {}",
                index + 1,
                watch.events.len(),
                excerpt(&event.line)
            )
        });
        lines.collect()
    }
}

/// One line without control characters, which a terminal would interpret.
fn excerpt(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let mut characters = text.chars().filter(|character| !character.is_control());
    let mut excerpt: String = characters.by_ref().take(MAX_BODY).collect();

    if characters.next().is_some() {
        excerpt.push_str("...");
    }
    excerpt
}

impl fmt::Display for Summary {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Summary { outcomes, watches, events, relists, .. } = self;

        writeln!(
            formatter,
            "{} requests in {:.0?}: {} acknowledged, {} rejected, {} throttled, {} server errors, {} without a response, {} not sent",
            outcomes.total(),
            self.duration,
            outcomes.acknowledged,
            outcomes.rejected,
            outcomes.throttled,
            outcomes.server_errors,
            outcomes.no_response,
            outcomes.not_sent
        )?;
        write!(formatter, "{watches} watches with {events} events; {relists} had to list again")?;

        for evidence in &self.evidence {
            let verdict = if evidence.count == 0 { "NOT CHECKED" } else { "checked" };
            write!(
                formatter,
                "\n{verdict} with {} {}: {}",
                evidence.count,
                evidence.unit,
                evidence.guarantee.statement()
            )?;
        }
        Ok(())
    }
}
