//! What differs between two responses, its cause, and whether it is known.

use super::response::Response;
use crate::case::Step;
use crate::{Fallible, data};
use regex::{Regex, RegexSet};
use std::collections::HashSet;
use std::sync::LazyLock;

/// Kinds of lines, from the one that says most about a cause to those that follow from it.
const PRECEDENCE: [&str; 6] = ["cause", "message", "warning", "field", "managed", "unchanged"];
/// Characters of a cause.
const CAUSE_LENGTH_MAX: usize = 110;

/// Parts of a line that vary between cases of one cause, and their replacements.
static VARIABLE_PARTS: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
    let parts = [
        (r#"^warning: 299 - "(.*)"$"#, "warning: $1"),
        (r#"\\*"(?:[^"\\]|\\.)*""#, "_"),
        (r"\{.*\}", "_"),
        (r"\[[^\]]*\]", ""),
        (r"-?\b\d+\b", "_"),
        // The same struct lies at different paths in different kinds.
        (r"^(\w+:?) \S*\.([^. ]+\.[^. ]+: )", "$1 $2"),
        (r"^((?:field|managed) \S*): .*", "$1"),
    ];
    parts.map(|(pattern, replacement)| (Regex::new(pattern).expect("a valid pattern"), replacement)).into()
});

/// Patterns of data/known.txt for one version of kube-apiserver.
pub(super) struct Known {
    patterns: RegexSet,
    /// Those of the rows that explain the whole response.
    whole: RegexSet,
}

impl Known {
    pub(super) fn read(version: &str, has_later_gates: bool) -> Fallible<Known> {
        let mut patterns = Vec::new();
        let mut whole = Vec::new();
        for [scope, pattern, _reason] in data::table("known.txt")? {
            let has = |word: &str| scope.split([' ', ',']).any(|listed| listed == word);
            let is_for_version = has("all") || has(version);
            if !is_for_version || (has_later_gates && has("default-gates")) {
                continue;
            }
            if has("whole") {
                whole.push(pattern.clone());
            }
            patterns.push(pattern);
        }
        Ok(Known { patterns: RegexSet::new(patterns)?, whole: RegexSet::new(whole)? })
    }

    /// The differing lines of both servers that no row explains; `None` if no row applies.
    fn unexplained(&self, step: &Step, expected: &Response, actual: &Response) -> Option<[Response; 2]> {
        let exchange = format!("{} {} {}:{}", step.method, step.path, expected.status, actual.status);
        let listed_in = |patterns: &RegexSet| {
            let missing = listed(patterns, &format!("{exchange} -"), expected);
            let additional = listed(patterns, &format!("{exchange} +"), actual);
            [missing, additional]
        };
        let removed = expected.lines.iter().map(|line| format!("\n-{line}"));
        let added = actual.lines.iter().map(|line| format!("\n+{line}"));
        let all_lines: String = [exchange.clone()].into_iter().chain(removed).chain(added).collect();
        if self.whole.is_match(&all_lines) || listed_in(&self.whole).iter().any(|lines| !lines.is_empty()) {
            return Some([expected, actual].map(|side| Response { status: side.status, lines: Vec::new() }));
        }

        let [missing, additional] = listed_in(&self.patterns);
        if missing.is_empty() && additional.is_empty() {
            return None;
        }

        // A row also explains what the other server says instead: about the same field, or with another status.
        let has_same_status = expected.status == actual.status;
        let rest = |response: &Response, own: &[&String], others: &[&String]| {
            let is_explained = |line: &&String| {
                own.contains(line)
                    || others.iter().any(|other| !has_same_status || subject(other) == subject(line))
                    || (!has_same_status && line.starts_with("warning"))
            };
            let lines = response.lines.iter().filter(|line| !is_explained(line)).cloned().collect();
            Response { status: response.status, lines }
        };
        Some([rest(expected, &missing, &additional), rest(actual, &additional, &missing)])
    }
}

/// The lines of a response in which, after `prefix`, one of the patterns is found.
fn listed<'a>(patterns: &RegexSet, prefix: &str, response: &'a Response) -> Vec<&'a String> {
    response.lines.iter().filter(|line| patterns.is_match(&format!("{prefix}{line}"))).collect()
}

/// Kind of a line, with its field.
fn subject(line: &str) -> &str {
    line.split_once(": ").map_or(line, |(subject, _)| subject)
}

pub(crate) struct Difference {
    /// The most telling line, without names and values. Cases with the same one count as one finding.
    pub(crate) cause: String,
    pub(super) is_known: bool,
    /// The lines that only kube-apiserver's response has.
    pub(crate) expected: Response,
    /// The lines that only Pintle's response has.
    pub(crate) actual: Response,
}

impl Difference {
    /// Difference between two responses to `step` that are not equal.
    pub(super) fn new(step: &Step, upstream: &Response, pintle: &Response, known: &Known) -> Difference {
        let mut expected = without(upstream, pintle);
        let mut actual = without(pintle, upstream);
        if expected.lines.is_empty() && actual.lines.is_empty() {
            // The order differs, or the number of equal lines.
            let label = if distinct(upstream) == distinct(pintle) { "repeated" } else { "order" };
            let common = upstream.lines.iter().zip(&pintle.lines).take_while(|(a, b)| a == b).count();
            expected.lines.extend(upstream.lines.get(common).map(|line| format!("{label}: {line}")));
            actual.lines.extend(pintle.lines.get(common).map(|line| format!("{label}: {line}")));
        }

        let mut is_known = false;
        match known.unexplained(step, &expected, &actual) {
            Some(rest) if rest.iter().all(|response| response.lines.is_empty()) => is_known = true,
            Some(rest) => [expected, actual] = rest,
            None => {}
        }

        let lines = expected.lines.iter().chain(&actual.lines);
        let telling = lines.min_by_key(|line| PRECEDENCE.iter().position(|kind| line.starts_with(kind)));
        let line = telling.map(|line| generalize(line)).unwrap_or_default();
        let cause = format!("{} for {}, {line}", pintle.status, upstream.status);

        Difference { cause, is_known, expected, actual }
    }

    /// Whether the servers may now have different objects, so that later responses would differ too.
    pub(super) fn may_affect_objects(&self) -> bool {
        let mut lines = self.expected.lines.iter().chain(&self.actual.lines);
        self.expected.status != self.actual.status
            || lines.any(|line| line.starts_with("field") || line.starts_with("managed"))
    }
}

/// The lines of `response` that `other` lacks.
fn without(response: &Response, other: &Response) -> Response {
    let mut lines: Vec<String> =
        response.lines.iter().filter(|line| !other.lines.contains(line)).cloned().collect();
    // The message repeats the causes.
    if causes(response).next().is_some() && !causes(response).eq(causes(other)) {
        lines.retain(|line| !line.starts_with("message"));
    }
    // The bodies of a success and a failure have nothing in common.
    if response.status != other.status {
        lines.retain(|line| !line.starts_with("field") && !line.starts_with("managed"));
    }
    Response { status: response.status, lines }
}

/// The lines without repetitions, in order.
fn distinct(response: &Response) -> Vec<&String> {
    let mut seen = HashSet::new();
    response.lines.iter().filter(|line| seen.insert(*line)).collect()
}

fn causes(response: &Response) -> impl Iterator<Item = &String> {
    response.lines.iter().filter(|line| line.starts_with("cause"))
}

fn generalize(line: &str) -> String {
    let mut line = line.lines().next().unwrap_or_default().to_owned();
    for (pattern, replacement) in VARIABLE_PARTS.iter() {
        line = pattern.replace_all(&line, *replacement).into_owned();
    }
    line.chars().take(CAUSE_LENGTH_MAX).collect()
}
