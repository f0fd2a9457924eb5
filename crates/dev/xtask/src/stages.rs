//! Stages of a long command, with their durations. The error of a failed stage says how to fix it.

use crate::Outcome;
use crate::failure::Failure;
use std::time::{Duration, Instant};

/// Finished stages: name, duration, result.
#[derive(Default)]
pub(crate) struct Stages(Vec<(&'static str, Duration, String)>);

impl Stages {
    /// Runs a stage; `advice` is the hint of its error.
    ///
    /// # Errors
    /// [`Failure::Stage`].
    pub(crate) fn run(
        &mut self,
        stage: &'static str,
        advice: &'static str,
        work: impl FnOnce() -> Outcome,
    ) -> Outcome {
        println!("=== {stage}");
        let begun = now();
        let (result, outcome) = match work() {
            Ok(()) => ("ok".to_owned(), Ok(())),
            Err(failure) if failure.is_skip() => {
                println!("SKIPPED: {failure}");
                (format!("SKIPPED: {failure}"), Ok(()))
            }
            Err(failure) => ("FAILED".to_owned(), Err(failure)),
        };

        self.0.push((stage, begun.elapsed(), result));
        outcome.map_err(|source| Failure::Stage { stage, advice, source: Box::new(source) })
    }

    /// Runs two series of stages at the same time, and waits for both.
    ///
    /// # Errors
    /// The error of `foreground`, or else that of `background`. The table shows both.
    pub(crate) fn run_together(
        &mut self,
        foreground: impl FnOnce(&mut Stages) -> Outcome,
        background: fn(&mut Stages) -> Outcome,
    ) -> Outcome {
        let mut background_stages = Stages::default();
        let outcome = std::thread::scope(|scope| {
            let thread = scope.spawn(|| background(&mut background_stages));
            let foreground_outcome = foreground(self);
            let background_outcome = thread.join().expect("a stage does not panic");
            foreground_outcome.and(background_outcome)
        });

        for (stage, took, result) in background_stages.0 {
            self.0.push((stage, took, format!("{result}, in the background")));
        }
        outcome
    }

    /// Table of durations.
    pub(crate) fn table(&self) -> String {
        let line = |(stage, took, result): &(&str, Duration, String)| {
            format!("{stage:12} {:7.1} s  {result}\n", took.as_secs_f64())
        };
        self.0.iter().map(line).collect()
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
    fn failure_in_the_background_fails_the_run() {
        let mut stages = Stages::default();
        let outcome = stages.run_together(
            |stages| stages.run("tests", "", || Ok(())),
            |stages| stages.run("model", "", || Err(Failure::Found("a violation".into()))),
        );

        assert!(outcome.unwrap_err().to_string().starts_with("stage model failed"));
        assert!(stages.table().ends_with("FAILED, in the background\n"));
    }

    #[test]
    fn error_contains_stage_and_hint() {
        let mut stages = Stages::default();
        stages.run("format", "run `cargo fmt`", || Ok(())).unwrap();
        let failure = stages.run("lint", "fix it", || Err(Failure::Found("a warning".into()))).unwrap_err();
        assert_eq!(failure.to_string(), "stage lint failed: a warning\nhelp: fix it");

        let table = stages.table();
        let words: Vec<_> = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>()).collect();
        assert_eq!((words[0][0], words[0][3]), ("format", "ok"));
        assert_eq!((words[1][0], words[1][3]), ("lint", "FAILED"));
    }
}
