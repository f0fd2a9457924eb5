//! Compares the output of a command with the output that a page shows for it.

use super::shell::Outcome;
use pintle_tests::manual::{Step, steps};
use regex::Regex;

/// How an outcome differs from the page. The output must have the shown lines in their order, and may have
/// others between them. A command without shown lines must succeed.
pub(super) fn mismatch(step: &Step, outcome: &Outcome) -> Option<String> {
    if step.shown.is_empty() && outcome.status != 0 {
        return Some(format!("the exit status is {}", outcome.status));
    }

    let mut printed = outcome.output.lines().map(with_single_spaces);
    for shown in &step.shown {
        let pattern = pattern(shown);
        let is_printed = printed.any(|line| pattern.is_match(&line));
        if !is_printed {
            return Some(format!("this line is missing: {shown}"));
        }
    }
    None
}

/// Matches a whole line, with any text in place of `...`.
fn pattern(shown: &str) -> Regex {
    let literals: Vec<_> = with_single_spaces(shown).split("...").map(regex::escape).collect();
    Regex::new(&format!("^{}$", literals.join(".*"))).unwrap()
}

/// The widths of columns depend on lines that the page leaves out.
fn with_single_spaces(line: &str) -> String {
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn shown_lines_must_be_printed_in_their_order() {
    let steps = steps("Text\n```console\n$ true\n$ trace\n  policy ... changed\n  403\n```\nText");
    let [silent, trace] = &steps[..] else { panic!("{} steps", steps.len()) };
    let outcome = |status, output: &str| Outcome { status, output: output.to_owned() };

    assert_eq!(mismatch(silent, &outcome(0, "any text")), None);
    assert!(mismatch(silent, &outcome(1, "")).is_some());

    assert_eq!(mismatch(trace, &outcome(1, "policy    1 ms  changed\nresponse\n403")), None);
    for wrong in ["", "403\npolicy 1 ms changed", "policy 1 ms unchanged\n403", "policy 1 ms changed\n4030"] {
        assert!(mismatch(trace, &outcome(0, wrong)).is_some(), "{wrong}");
    }
}
