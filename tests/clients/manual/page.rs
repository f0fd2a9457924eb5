//! Commands of a page, and the output that it shows for them.

use super::shell::Outcome;
use regex::Regex;

/// A line with `$` in a `console` block, and the lines below it.
pub(super) struct Step<'a> {
    pub(super) command: &'a str,
    shown: Vec<&'a str>,
}

/// Panics if the page has another kind of code block, whose commands nothing would run.
pub(super) fn steps(page: &str) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    for block in page.split("```").skip(1).step_by(2) {
        let lines = block.strip_prefix("console\n").expect("each code block is a console block").lines();

        for line in lines {
            match line.strip_prefix("$ ") {
                Some(command) => steps.push(Step { command, shown: Vec::new() }),
                None => steps.last_mut().expect("output follows a command").shown.push(line),
            }
        }
    }

    assert!(!steps.is_empty(), "the page has no commands");
    steps
}

impl Step<'_> {
    /// How an outcome differs from the page. The output must have the shown lines in their order, and may have
    /// others between them. A command without shown lines must succeed.
    pub(super) fn mismatch(&self, outcome: &Outcome) -> Option<String> {
        if self.shown.is_empty() && outcome.status != 0 {
            return Some(format!("the exit status is {}", outcome.status));
        }

        let mut printed = outcome.output.lines().map(with_single_spaces);
        for shown in &self.shown {
            let pattern = pattern(shown);
            let is_printed = printed.any(|line| pattern.is_match(&line));
            if !is_printed {
                return Some(format!("this line is missing: {shown}"));
            }
        }
        None
    }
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

    assert_eq!(silent.mismatch(&outcome(0, "any text")), None);
    assert!(silent.mismatch(&outcome(1, "")).is_some());

    assert_eq!(trace.mismatch(&outcome(1, "policy    1 ms  changed\nresponse\n403")), None);
    for wrong in ["", "403\npolicy 1 ms changed", "policy 1 ms unchanged\n403", "policy 1 ms changed\n4030"] {
        assert!(trace.mismatch(&outcome(0, wrong)).is_some(), "{wrong}");
    }
}
