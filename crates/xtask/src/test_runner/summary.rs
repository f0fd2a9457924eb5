//! What `cargo tests` prints at its end: the slowest tests, the number of tests, and the failures.

use super::failed_tests::FailedTests;
use super::test_program::Finished;
use crate::Outcome;
use crate::failure::Failure;
use std::fmt;

/// Number of slow tests that are listed.
const SLOWEST: usize = 20;

#[derive(Debug, Default)]
pub(super) struct Summary {
    /// Seconds and name of each test, the slowest first.
    times: Vec<(f64, String)>,
    passed: usize,
    failed: usize,
    failed_tests: FailedTests,
    /// A program can also fail without a failed test, for example if it overflows its stack.
    failed_programs: Vec<String>,
}

impl Summary {
    pub(super) fn add(&mut self, program: &Finished) {
        for line in program.output.lines() {
            self.failed_tests.read_line(line);

            if let Some((seconds, test)) = parse_time(line) {
                self.times.push((seconds, format!("{test} ({})", program.name)));
            } else if let Some(counts) = line.strip_prefix("test result: ") {
                self.passed += number_before(" passed;", counts).unwrap_or(0);
                self.failed += number_before(" failed;", counts).unwrap_or(0);
            }
        }
        self.times.sort_by(|a, b| b.0.total_cmp(&a.0));

        if !program.has_passed {
            self.failed_programs.push(program.name.clone());
        }
    }

    /// Fails if any program has failed.
    pub(super) fn outcome(&self) -> Outcome {
        if self.failed_programs.is_empty() {
            return Ok(());
        }
        let programs = self.failed_programs.join(", ");
        Err(Failure::Found(format!("tests have failed in {programs}{}", self.failed_tests)))
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "\nThe slowest tests, including the time for which they waited for a core:")?;
        for (seconds, test) in self.times.iter().take(SLOWEST) {
            writeln!(f, "{seconds:7.1} s  {test}")?;
        }
        write!(f, "\n{} passed, {} failed", self.passed, self.failed)
    }
}

/// Reads a line such as `test lists::pages ... ok <1.250s>`.
fn parse_time(line: &str) -> Option<(f64, &str)> {
    let (test, result) = line.strip_prefix("test ")?.split_once(" ... ")?;
    let (_, seconds) = result.strip_suffix("s>")?.rsplit_once('<')?;
    Some((seconds.parse().ok()?, test))
}

fn number_before(suffix: &str, text: &str) -> Option<usize> {
    let (before, _) = text.split_once(suffix)?;
    before.rsplit(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finished(name: &str, output: &str, has_passed: bool) -> Finished {
        Finished { name: name.to_owned(), output: output.to_owned(), has_passed }
    }

    #[test]
    fn slowest_tests_of_all_programs_come_first() {
        let mut summary = Summary::default();
        let quick = "test quick ... ok <0.001s>\n".repeat(30);
        summary.add(&finished("a", &format!("{quick}test result: ok. 30 passed; 0 failed; 0 ignored"), true));
        summary.add(&finished("b", "test slow ... ok <12.34s>\ntest result: ok. 1 passed; 0 failed;", true));

        let text = summary.to_string();
        assert!(text.contains(":\n   12.3 s  slow (b)\n    0.0 s  quick (a)\n"), "{text}");
        assert_eq!(text.matches("quick").count(), SLOWEST - 1);
        assert!(text.ends_with("\n31 passed, 0 failed"), "{text}");
        assert!(summary.outcome().is_ok());
    }

    #[test]
    fn program_that_crashes_fails_the_run() {
        let mut summary = Summary::default();
        summary.add(&finished("a", "test one ... ok <0.1s>\nfatal runtime error: stack overflow", false));

        assert_eq!(summary.outcome().unwrap_err().to_string(), "tests have failed in a");
    }
}
