//! The tests of all stages: the slowest, the skipped and the failed ones.
//!
//! nextest counts a test as passed that finds no program or data. Such a test prints a line with `SKIPPED`, and is
//! counted here as skipped.

use std::collections::BTreeMap;
use std::fmt;

/// Number of slow tests that are listed.
const SLOWEST: usize = 15;

#[derive(Debug, PartialEq)]
enum Verdict {
    Passed,
    Failed,
    /// With what makes the test run.
    Skipped(String),
}

#[derive(Debug)]
struct Test {
    program: String,
    name: String,
    seconds: f64,
    verdict: Verdict,
}

/// All tests that have run.
#[derive(Default)]
pub(super) struct Results(Vec<Test>);

impl Results {
    /// Adds the tests of a JUnit report, and returns how many of them have failed.
    pub(super) fn add(&mut self, report: &str) -> usize {
        // The output of tests is escaped, so each `<` begins an element.
        let tests: Vec<Test> = report.split("<testcase").skip(1).map(parse_test).collect();
        let failed = tests.iter().filter(|test| test.verdict == Verdict::Failed).count();

        self.0.extend(tests);
        self.0.sort_by(|a, b| b.seconds.total_cmp(&a.seconds));
        failed
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn names(&self) -> Vec<&str> {
        self.0.iter().map(|test| test.name.as_str()).collect()
    }

    /// The last line of a run.
    pub(super) fn counts(&self) -> String {
        let passed = self.with(&Verdict::Passed).count();
        let failed = self.with(&Verdict::Failed).count();
        format!("{passed} passed, {failed} failed, {} skipped", self.0.len() - passed - failed)
    }

    fn with(&self, verdict: &Verdict) -> impl Iterator<Item = &Test> {
        self.0.iter().filter(move |test| test.verdict == *verdict)
    }
}

/// Reads what follows `<testcase`.
fn parse_test(element: &str) -> Test {
    let attribute = |name: &str| {
        let (_, rest) = element.split_once(&format!(" {name}=\"")).expect("nextest writes this attribute");
        rest.split('"').next().unwrap_or_default()
    };
    let notice = element.split_once("SKIPPED").and_then(|(_, notice)| notice.split_once(": "));

    let verdict = if element.contains("<failure") || element.contains("<error") {
        Verdict::Failed
    } else if let Some((_, advice)) = notice {
        let advice = advice.split(['\n', '<']).next().unwrap_or_default();
        Verdict::Skipped(advice.replace("&apos;", "'").replace("&quot;", "\""))
    } else {
        Verdict::Passed
    };
    Test {
        program: attribute("classname").to_owned(),
        name: attribute("name").to_owned(),
        seconds: attribute("time").parse().expect("nextest writes seconds"),
        verdict,
    }
}

impl fmt::Display for Results {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.0.is_empty() {
            writeln!(f, "\nThe slowest tests:")?;
        }
        for Test { program, name, seconds, .. } in self.0.iter().take(SLOWEST) {
            writeln!(f, "{seconds:7.1} s  {program} {name}")?;
        }

        let mut skipped = BTreeMap::<&str, usize>::new();
        for test in &self.0 {
            if let Verdict::Skipped(advice) = &test.verdict {
                *skipped.entry(advice).or_default() += 1;
            }
        }
        if !skipped.is_empty() {
            writeln!(f, "\nTests that were skipped as a whole or in part, and what makes them run:")?;
        }
        for (advice, count) in skipped {
            writeln!(f, "{count:9}  {advice}")?;
        }

        let mut failed = self.with(&Verdict::Failed).peekable();
        if failed.peek().is_some() {
            writeln!(f, "\nFailed tests, each with the command that runs it alone:")?;
        }
        failed.try_for_each(|test| writeln!(f, "    FAILED in {}: cargo verify {}", test.program, test.name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPORT: &str = r#"<testsuite name="api" tests="4">
<testcase name="quick" classname="api" timestamp="2000-01-01T00:00:00Z" time="0.5"></testcase>
<testcase name="wrong" classname="api" time="1.0"><failure type="test failure">1 is not 2</failure></testcase>
<testcase name="lacks" classname="api" time="0.1"><system-err>SKIPPED lacks: install etcd
</system-err></testcase>
<testcase name="slow" classname="api" time="9.0"><system-out>&lt;failure&gt;</system-out></testcase>
</testsuite>"#;

    #[test]
    fn tests_are_sorted_by_time_and_a_skip_is_no_pass() {
        let mut results = Results::default();
        assert_eq!(results.add(REPORT), 1);
        assert_eq!(results.counts(), "2 passed, 1 failed, 1 skipped");

        let printed = results.to_string();
        assert!(
            printed.starts_with("\nThe slowest tests:\n    9.0 s  api slow\n    1.0 s  api wrong\n"),
            "{printed}"
        );
        assert!(printed.contains("\n        1  install etcd\n"), "{printed}");
        assert!(printed.ends_with("runs it alone:\n    FAILED in api: cargo verify wrong\n"), "{printed}");
    }
}
