//! Replays areas against Pintle. A case fails if it differs, or if it matches although pending.txt lists it.

use crate::area::Area;
use crate::case::Case;
use crate::conversation::{self, Pace};
use crate::peers::{Peers, Program};
use crate::{Fallible, block_on, compare, data_path, read_text};
use futures_util::StreamExt;
use indicatif::ProgressBar;
use parking_lot::Mutex;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Number of areas that `cargo conform` runs at the same time.
const PARALLEL_AREAS: usize = 4;
/// Cases of the area `watch` that run at the same time. They wait for timeouts, and do not use the webhook.
const PARALLEL_WATCH_CASES: usize = 8;
/// Time limit for a condition of a step.
const TIMEOUT: Duration = Duration::from_secs(120);
/// The same for pending cases, and after a case has failed: then the wait can't save the run.
const SHORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Reasons of the cases that are known to differ, by name.
pub(crate) struct Pending(pub(crate) BTreeMap<String, String>);

impl Pending {
    pub(crate) fn read() -> Fallible<Pending> {
        Pending::parse(&read_text(&data_path("pending.txt"))?)
    }

    pub(crate) fn parse(text: &str) -> Fallible<Pending> {
        let mut reasons = BTreeMap::new();
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (name, reason) =
                line.split_once(' ').ok_or_else(|| format!("pending.txt: {line} needs a reason"))?;
            reasons.insert(name.to_owned(), reason.to_owned());
        }
        Ok(Pending(reasons))
    }
}

/// Replays areas, prints their failed cases, and returns how many there are.
pub(crate) fn all(areas: &[Area], pintle: &Path, progress: &ProgressBar) -> Fallible<usize> {
    let pending = Pending::read()?;
    let waiting = Mutex::new(areas.iter());
    let next_area = || waiting.lock().next();

    let work = || -> Fallible<usize> {
        let mut failed = 0;
        while let Some(next) = next_area() {
            let failures = area(next, Program::Pintle(pintle, &[]), &pending, progress)?;
            progress.suspend(|| failures.iter().for_each(|failure| println!("{failure}")));
            failed += failures.len();
        }
        Ok(failed)
    };
    let failed: usize = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..PARALLEL_AREAS).map(|_| scope.spawn(work)).collect();
        workers.into_iter().map(|worker| worker.join().map_err(|_| "a replay panicked")?).sum::<Fallible<_>>()
    })?;
    progress.finish_and_clear();

    let names = areas.iter().flat_map(|area| area.selected.iter().map(|index| area.cases[*index].name()));
    for (name, reason) in names.clone().filter_map(|name| pending.0.get_key_value(name)) {
        println!("{name} is pending: {reason}");
    }
    println!("{failed} of {} cases failed", names.count());
    Ok(failed)
}

/// Replays an area against a new server, and returns a message for each failed case.
pub(crate) fn area(
    area: &Area,
    program: Program<'_>,
    pending: &Pending,
    progress: &ProgressBar,
) -> Fallible<Vec<String>> {
    block_on(async {
        let peers = Peers::start(program, &area.name).await?;
        let has_failed = Cell::new(false);

        let replay = async |index: usize| {
            let case = &area.cases[index];
            let is_pending = pending.0.contains_key(case.name());
            let timeout = if is_pending || has_failed.get() { SHORT_TIMEOUT } else { TIMEOUT };

            let lines =
                differences(&peers, case, index, Pace { timeout, after_write: Duration::ZERO }).await?;
            progress.inc(1);

            let failure = match (is_pending, lines.is_empty()) {
                (false, false) => Some(format!("{} differs\n{}", case.name(), lines.join("\n"))),
                (true, true) => Some(format!("{} matches; remove it from pending.txt", case.name())),
                _ => None,
            };
            if failure.is_some() {
                has_failed.set(true);
            }
            Fallible::Ok(failure)
        };

        let parallel = if area.name == "watch" { PARALLEL_WATCH_CASES } else { 1 };
        let mut results =
            futures_util::stream::iter(&area.selected).map(|index| replay(*index)).buffered(parallel);
        let mut failures = Vec::new();
        while let Some(result) = results.next().await {
            let failure = result.map_err(|error| peers.with_log(&error))?;
            failures.extend(failure);
        }
        Ok(failures)
    })
}

/// Lines about the steps that differ.
async fn differences(peers: &Peers, case: &Case, index: usize, pace: Pace) -> Fallible<Vec<String>> {
    let results = conversation::run(peers, case, index, pace).await;
    let results = results.map_err(|error| format!("{}: {error}", case.name()))?;

    let mut lines = Vec::new();
    for (index, (step, result)) in case.steps.iter().zip(results).enumerate() {
        let found = match result {
            Ok(_) if step.is_compared() && step.recorded.is_empty() => {
                vec![format!("not recorded; run `cargo conform record {}`", case.name())]
            }
            Ok(actual) => compare::differences(&step.recorded, &actual),
            Err(error) => vec![error.to_string()],
        };
        if !found.is_empty() {
            lines.push(format!("  {}", step.title(index)));
            lines.extend(found.iter().map(|line| format!("    {line}")));
        }
    }
    Ok(lines)
}
