//! What `cargo tests` prints at its end: the slowest tests, the skips, the failures, and their numbers.
//!
//! Rust's test harness counts a test that finds no program or data as passed. Such a test prints a line with `SKIPPED`,
//! and is counted here as skipped.

use super::failed_tests::FailedTests;
use super::test_program::Finished;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Number of slow tests that are listed.
const SLOWEST: usize = 10;

#[derive(Debug, Default)]
pub(super) struct Summary {
    /// Seconds and name of each test, the slowest first.
    times: Vec<(f64, String)>,
    passed: usize,
    failed: usize,
    /// Number of skipped tests, by the advice that they give.
    skipped: BTreeMap<String, usize>,
    failed_tests: FailedTests,
    /// Programs that have failed without a failed test, for example with a stack overflow. Each counts as one failure.
    crashed: Vec<String>,
}

impl Summary {
    pub(super) fn add(&mut self, program: &Finished) {
        let failed_before = self.failed;
        for line in program.output.lines() {
            self.failed_tests.read_line(line);

            if let Some((seconds, test)) = parse_time(line) {
                self.times.push((seconds, format!("{test} ({})", program.name)));
            } else if let Some(counts) = line.strip_prefix("test result: ") {
                self.passed += number_before(" passed;", counts).unwrap_or(0);
                self.failed += number_before(" failed;", counts).unwrap_or(0);
                self.add_skipped("remove `#[ignore]`", number_before(" ignored;", counts).unwrap_or(0));
            }
        }
        self.times.sort_by(|a, b| b.0.total_cmp(&a.0));

        for advice in skips(&program.output) {
            self.passed = self.passed.saturating_sub(1);
            self.add_skipped(advice, 1);
        }
        if !program.has_passed && self.failed == failed_before {
            self.failed += 1;
            self.crashed.push(program.name.clone());
        }
    }

    fn add_skipped(&mut self, advice: &str, count: usize) {
        if count > 0 {
            *self.skipped.entry(advice.to_owned()).or_default() += count;
        }
    }

    pub(super) fn has_failures(&self) -> bool {
        self.failed > 0
    }

    /// The last line of a run.
    pub(super) fn counts(&self) -> String {
        let skipped: usize = self.skipped.values().sum();
        format!("{} passed, {} failed, {skipped} skipped", self.passed, self.failed)
    }
}

/// Everything but the counts.
impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.times.is_empty() {
            writeln!(f, "\nThe slowest tests, including the time for which they waited for a core:")?;
        }
        for (seconds, test) in self.times.iter().take(SLOWEST) {
            writeln!(f, "{seconds:7.1} s  {test}")?;
        }

        if !self.skipped.is_empty() {
            writeln!(f, "\nTests that were skipped as a whole or in part, and what makes them run:")?;
        }
        for (advice, count) in &self.skipped {
            writeln!(f, "{count:9}  {advice}")?;
        }

        write!(f, "{}", self.failed_tests)?;
        for program in &self.crashed {
            write!(f, "\nFAILED {program}: it has ended with an error before it reported a result")?;
        }
        Ok(())
    }
}

/// The first advice of each test that has skipped something, and has not failed.
fn skips(output: &str) -> Vec<&str> {
    let mut seen = BTreeSet::new();
    let mut skips = Vec::new();
    // The notice can stand in the middle of the line of another test.
    for (_, notice) in output.lines().filter_map(|line| line.split_once("SKIPPED")) {
        let Some((test, advice)) = notice.trim_start().split_once(": ") else { continue };
        let has_failed = output.contains(&format!("---- {test} stdout ----"));
        // A test on the main thread does not know its name.
        let is_first = seen.insert(test) || test.is_empty();
        if is_first && !has_failed {
            skips.push(advice);
        }
    }
    skips
}

/// Reads a line such as `test lists::pages ... ok <1.250s>`.
pub(super) fn parse_time(line: &str) -> Option<(f64, &str)> {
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
        assert_eq!(summary.counts(), "31 passed, 0 failed, 0 skipped");
        assert!(!summary.has_failures());
    }

    #[test]
    fn each_test_is_counted_once_and_a_skipped_one_never_as_passed() {
        let output = "SKIPPED a::twice: install etcd\nSKIPPED a::twice: install Helm\n\
        test a::passes ... SKIPPED a::interleaved: install etcd\nok\n\
        SKIPPED a::fails: install Go\n---- a::fails stdout ----\nfailures:\n\
        test result: FAILED. 3 passed; 1 failed; 1 ignored; 0 measured";
        let mut summary = Summary::default();
        summary.add(&finished("a", output, false));

        assert_eq!(summary.counts(), "1 passed, 1 failed, 3 skipped");
        assert!(summary.to_string().contains("2  install etcd\n"), "{summary}");
    }

    #[test]
    fn program_that_crashes_fails_the_run() {
        let mut summary = Summary::default();
        summary.add(&finished("a", "test one ... ok <0.1s>\nfatal runtime error: stack overflow", false));

        assert!(summary.has_failures());
        assert!(summary.to_string().contains("FAILED a: it has ended"), "{summary}");
    }
}
