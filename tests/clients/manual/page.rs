//! Compares the output of a command with the output that a page shows for it.

use super::shell::Outcome;
use pintle_tests::manual::{Step, steps};
use regex::Regex;

/// What differs from run to run in the output of the manual. Any other number, such as a count of objects, must be equal.
const VARYING: [&str; 5] = [
    r"\d{4}-\d\d-\d\d [\d:.]+ [+-][\d:]+",
    r"\b[\d.]+ ?(ns|µs|ms|s|bytes)\b",
    r"\b[0-9a-f]{15,16}\b",
    r"\b127\.0\.0\.\d+:\d+",
    r"(?<label>revision |entry |entries \d+ to )\d+",
];

/// A shown line by which a page says that its command fails: an error, or a step that `pintle trace` marks as rejected.
const FAILURE: &str = r"^error: |^Error from server|^The .* is invalid: | rejected$";

/// Puts `...` in place of times, durations, sizes, IDs, addresses, revisions and indexes of the log.
pub(super) fn mask_varying(line: &str) -> String {
    Regex::new(&VARYING.join("|")).unwrap().replace_all(line, "${label}...").into_owned()
}

/// How an outcome differs from the page. The output must have the shown lines in their order, and may have
/// others between them. A command must fail if the page shows an error, and succeed otherwise.
pub(super) fn mismatch(step: &Step, outcome: &Outcome) -> Option<String> {
    let failure = Regex::new(FAILURE).unwrap();
    let shows_failure = step.shown.iter().any(|line| failure.is_match(line));
    if shows_failure != (outcome.status != 0) {
        let shown = if shows_failure { "an error" } else { "no error" };
        return Some(format!("the exit status is {}, but the page shows {shown}", outcome.status));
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

    assert_eq!(mismatch(trace, &outcome(0, "policy    1 ms  changed\nresponse\n403")), None);
    for wrong in ["", "403\npolicy 1 ms changed", "policy 1 ms unchanged\n403", "policy 1 ms changed\n4030"] {
        assert!(mismatch(trace, &outcome(0, wrong)).is_some(), "{wrong}");
    }
}

#[test]
fn exit_status_must_fit_the_shown_lines() {
    for (line, right, wrong) in [("created", 0, 1), ("error: rejected", 1, 0)] {
        let step = Step { command: String::new(), shown: vec![line.to_owned()] };
        assert_eq!(mismatch(&step, &Outcome { status: right, output: line.to_owned() }), None);
        assert!(mismatch(&step, &Outcome { status: wrong, output: line.to_owned() }).is_some());
    }
}

#[test]
fn counts_must_be_equal_but_durations_and_revisions_may_differ() {
    let shown = pattern(&mask_varying("Created 1 of 1 in 3 ms (revision 7)"));
    assert!(shown.is_match("Created 1 of 1 in 1.2 s (revision 20)"));
    assert!(!shown.is_match("Created 0 of 1 in 3 ms (revision 7)"));
}
