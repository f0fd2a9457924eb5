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
