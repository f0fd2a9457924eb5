//! Stages of a long command, with their durations. A failed stage does not stop the later ones.

use crate::Outcome;
use crate::failure::Failure;
use std::time::{Duration, Instant};

/// The stages that have ended.
#[derive(Default)]
pub(crate) struct Stages(Vec<Stage>);

struct Stage {
    name: String,
    took: Duration,
    /// Time that it should take on two cores. A slow machine fails no stage, so this is only printed.
    budget: Option<Duration>,
    /// How to fix a failure.
    advice: String,
    outcome: Outcome,
}

impl Stages {
    /// Runs a stage, and returns whether it has succeeded. `advice` says how to fix a failure.
    pub(crate) fn run(&mut self, name: &str, advice: &str, work: impl FnOnce() -> Outcome) -> bool {
        self.add(name, None, advice, work)
    }

    /// Like [`Stages::run`], for a stage with a budget.
    pub(crate) fn run_within(
        &mut self,
        name: &str,
        budget: Duration,
        advice: &str,
        work: impl FnOnce() -> Outcome,
    ) -> bool {
        self.add(name, Some(budget), advice, work)
    }

    fn add(
        &mut self,
        name: &str,
        budget: Option<Duration>,
        advice: &str,
        work: impl FnOnce() -> Outcome,
    ) -> bool {
        println!("=== {name}");
        let begun = now();
        let outcome = work();
        let has_succeeded = outcome.is_ok();

        let (name, advice) = (name.to_owned(), advice.to_owned());
        self.0.push(Stage { name, took: begun.elapsed(), budget, advice, outcome });
        has_succeeded
    }

    /// Prints the table of stages.
    ///
    /// # Errors
    /// The errors of all failed stages.
    pub(crate) fn finish(self) -> Outcome {
        print!("\n{}", self.table());
        let failures = self.0.into_iter().filter_map(|Stage { name, advice, outcome, .. }| {
            let failure = outcome.err().filter(|failure| !failure.is_skip())?;
            Some(Failure::Stage { stage: name, advice, source: Box::new(failure) })
        });
        Failure::all(failures.collect())
    }

    fn table(&self) -> String {
        let total: Duration = self.0.iter().map(|stage| stage.took).sum();
        let rows: String = self.0.iter().map(Stage::row).collect();
        format!(
            "{:20} {:>7} {:>7}  result\n{rows}{:20} {:5} s\n",
            "stage",
            "time",
            "budget",
            "all",
            total.as_secs()
        )
    }
}

impl Stage {
    fn row(&self) -> String {
        let budget = self.budget.map(|budget| format!("{} s", budget.as_secs())).unwrap_or_default();
        let result = match &self.outcome {
            Ok(()) if self.budget.is_some_and(|budget| self.took > budget) => {
                "ok, but over its budget".to_owned()
            }
            Ok(()) => "ok".to_owned(),
            Err(failure) if failure.is_skip() => format!("SKIPPED: {failure}"),
            Err(_) => "FAILED".to_owned(),
        };
        format!("{:20} {:5} s {budget:>7}  {result}\n", self.name, self.took.as_secs())
    }
}

#[expect(clippy::disallowed_methods, reason = "stages are measured in real time")]
fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_stages_run_and_all_failures_are_reported() {
        let mut stages = Stages::default();
        assert!(!stages.run("format", "run `cargo fmt`", || Err(Failure::Found("a space".into()))));
        assert!(stages.run("build", "", || Ok(())));
        assert!(!stages.run("lint", "fix it", || Err(Failure::Found("a warning".into()))));

        let table = stages.table();
        let results: Vec<_> = table.lines().filter_map(|line| line.split_whitespace().last()).collect();
        assert_eq!(results, ["result", "FAILED", "ok", "FAILED", "s"]);

        let expected =
            "stage format failed: a space\nhelp: run `cargo fmt`\nstage lint failed: a warning\nhelp: fix it";
        assert_eq!(stages.finish().unwrap_err().to_string(), expected);
    }

    #[test]
    fn stage_over_its_budget_is_marked_and_does_not_fail() {
        let (took, budget) = (Duration::from_secs(301), Some(Duration::from_secs(300)));
        let stages = Stages(vec![Stage {
            name: "logic".into(),
            took,
            budget,
            advice: String::new(),
            outcome: Ok(()),
        }]);

        assert!(stages.table().contains("301 s   300 s  ok, but over its budget\n"), "{}", stages.table());
        assert!(stages.finish().is_ok());
    }
}
