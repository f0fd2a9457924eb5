//! Generated incidents with real Helm and kubectl, among the changes of other users. The right answer is a second cluster, on
//! which everything but the incident happens. The two are compared after the revert, and after the next deployment.

mod cluster;
mod script;

use super::{SEEDS_AT_ONCE, Verdict, count_verdicts, seeds};
use cluster::{State, Twin};
pub(super) use cluster::{has_helm, path_of};
use futures_util::{StreamExt, stream};
use pintle_tests::program::ProgramOutput;
use pintle_tests::{Directory, Kubectl, is_long_run, pintle, released};
use script::{Action, Script};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

/// Returns what has gone wrong; `None` after `SKIPPED`.
async fn drill(program: &Path, seeds: Range<u64>) -> Option<Vec<String>> {
    if !Kubectl::is_installed().await || !has_helm().await {
        return None;
    }

    let subject = Twin::start(program).await;
    let judge = Twin::start(program).await;
    let runs = stream::iter(seeds).map(async |seed| {
        let mut run =
            Run { subject: &subject, judge: &judge, script: &Script::generate(seed), log: Vec::new() };
        match run.play().await {
            Ok(verdict) => verdict,
            Err(problem) => Verdict::Wrong(format!("seed {seed}: {problem}\n{}", run.log.join("\n"))),
        }
    });
    Some(count_verdicts(runs.buffer_unordered(SEEDS_AT_ONCE).collect().await))
}

/// One seed.
struct Run<'a> {
    /// The cluster that has the incident.
    subject: &'a Twin,
    judge: &'a Twin,
    script: &'a Script,
    /// The commands on the subject, for the report of a failure.
    log: Vec<String>,
}

impl Run<'_> {
    async fn play(&mut self) -> Result<Verdict, String> {
        let script = self.script;
        for action in &script.installation {
            self.on_subject(action).await.assert_success();
            self.judge.run(script, action).await.assert_success();
        }

        let before = self.subject.revision().await;
        let mut has_others = false;
        for action in &script.day {
            let has_worked = self.on_subject(action).await.code == Some(0);
            // What has failed because of the incident has not happened.
            if action.user != script.culprit && has_worked {
                has_others = true;
                self.judge.run(script, action).await;
            }
        }

        let named = self.revert(before).await?;
        if !named.is_empty() && !has_others {
            return Err(format!("nobody else has changed anything, but these are not undone: {named:?}"));
        }
        self.compare(&named, "after the revert").await?;

        for action in &script.next_deployment {
            let output = self.on_subject(action).await;
            let expected = self.judge.run(script, action).await;
            if output.code == expected.code {
                continue;
            }

            // A deployment that fails over a named difference leaves the rest of its work undone.
            return if named.is_empty() {
                Err(format!("the next deployment ends differently: {expected:?}"))
            } else {
                Ok(Verdict::Named)
            };
        }
        self.compare(&named, "after the next deployment").await?;
        Ok(if named.is_empty() { Verdict::Equal } else { Verdict::Named })
    }

    async fn on_subject(&mut self, action: &Action) -> ProgramOutput {
        let output = self.subject.run(self.script, action).await;
        self.log.push(format!(
            "{}: {} => {:?} {}",
            action.user,
            action.line,
            output.code,
            output.stderr.trim()
        ));
        output
    }

    /// Returns the objects whose rows name a difference.
    async fn revert(&mut self, before: u64) -> Result<BTreeSet<String>, String> {
        let output = self.subject.revert(self.script, before).await;
        let report: Json =
            serde_json::from_str(&output.stdout).map_err(|_| format!("no report: {output:?}"))?;

        let mut named = BTreeSet::new();
        for row in report["objects"].as_array().unwrap() {
            let title = format!("{} {}", row["kind"].as_str().unwrap(), row["name"].as_str().unwrap());
            self.log.push(format!("{} {title} {} {}", row["result"], row["differences"], row["remarks"]));
            if !row["differences"].as_array().unwrap().is_empty() {
                named.insert(title);
            }
        }

        if (output.code == Some(0)) != named.is_empty() {
            return Err(format!(
                "the exit status is {:?}: {}{}",
                output.code, output.stderr, report["notes"]
            ));
        }
        Ok(named)
    }

    async fn compare(&self, named: &BTreeSet<String>, moment: &str) -> Result<(), String> {
        let states = [self.subject.state(self.script).await, self.judge.state(self.script).await];
        // Helm writes a release as a whole, so a row for one of its parts stands for all of them.
        let is_of_release = |title: &String| states.iter().any(|state| state.of_release.contains(title));
        let is_release_named = named.iter().any(is_of_release);

        let [State { objects: found, .. }, State { objects: expected, .. }] = &states;
        for title in found.keys().chain(expected.keys()) {
            let is_named = named.contains(title) || (is_release_named && is_of_release(title));
            let [found, expected] =
                [found, expected].map(|objects| objects.get(title).unwrap_or(&Json::Null));
            if found != expected && !is_named {
                return Err(format!("{moment}, {title} is not named\nfound    {found}\nexpected {expected}"));
            }
        }
        Ok(())
    }
}

#[tokio::test]
async fn cluster_equals_one_without_the_incident() {
    let Some(wrong) = drill(pintle(), seeds(60..66, 0..200)).await else { return };
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

/// Shows that the drill can fail.
#[tokio::test]
async fn faults_of_release_0_3_0_are_found() {
    if !is_long_run() {
        return;
    }

    let directory = Directory::new();
    let Some(program) = released("df989f4", &directory) else { return };
    let Some(wrong) = drill(&program, seeds(0..12, 0..12)).await else { return };
    assert!(wrong.iter().any(|problem| problem.contains("is not named")), "{wrong:#?}");
}
