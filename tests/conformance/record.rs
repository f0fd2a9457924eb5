//! Writes the responses of kube-apiserver into the cases.

use crate::area::Area;
use crate::case::Case;
use crate::conversation::{self, Pace};
use crate::peers::{Peers, Program};
use crate::{Fallible, block_on, compare};
use indicatif::ProgressBar;
use pintle_tests::Etcd;
use std::path::Path;
use std::time::Duration;

/// The admission plugins and authorizers of kube-apiserver learn of a write some time after its response.
const PACE: Pace = Pace { timeout: Duration::from_secs(60), after_write: Duration::from_millis(50) };

/// Records the selected cases, and returns how many of them could not be recorded.
pub(crate) fn all(areas: Vec<Area>, kube_apiserver: &Path, progress: &ProgressBar) -> Fallible<usize> {
    if !Etcd::is_installed() {
        return Err("kube-apiserver needs etcd".into());
    }

    let mut failed = 0;
    for mut next in areas {
        failed += area(&mut next, Program::KubeApiserver(kube_apiserver), progress)?;
        next.write()?;
    }
    progress.finish_and_clear();
    Ok(failed)
}

/// Renews the responses in an area, but not yet in its file. Returns the number of cases that could not be recorded.
pub(crate) fn area(area: &mut Area, program: Program<'_>, progress: &ProgressBar) -> Fallible<usize> {
    block_on(async {
        let peers = Peers::start(program, &area.name).await?;
        let version = peers.version().await?;
        progress.suspend(|| println!("recording {} from {version}", area.name));

        let mut failed = 0;
        for index in &area.selected {
            let case = &mut area.cases[*index];
            match record(&peers, case, *index).await {
                Ok(0) => {}
                Ok(changed) => progress.suspend(|| println!("{}: new responses: {changed}", case.name())),
                Err(error) => {
                    progress.suspend(|| println!("{} was not recorded: {error}", case.name()));
                    failed += 1;
                }
            }
            progress.inc(1);
        }
        Ok(failed)
    })
}

/// Returns the number of changed steps. After an error, the case is unchanged.
async fn record(peers: &Peers, case: &mut Case, index: usize) -> Fallible<usize> {
    let results = conversation::run(peers, case, index, PACE).await?;

    let mut responses = Vec::new();
    for (index, (step, result)) in case.steps.iter().zip(results).enumerate() {
        responses.push(result.map_err(|error| format!("{}: {error}", step.title(index)))?);
    }

    let mut changed = 0;
    for (step, response) in case.steps.iter_mut().zip(responses) {
        // Another order of keys is not worth a diff.
        if !compare::differences(&step.recorded, &response).is_empty() {
            step.recorded = response;
            changed += 1;
        }
    }
    Ok(changed)
}
