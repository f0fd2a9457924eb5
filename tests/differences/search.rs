//! Runs cases on several connections at once, and keeps the smallest one for each cause of a difference.

use crate::case::{Case, NAME};
use crate::compare::{Difference, Effort, Pair, Servers};
use crate::{Fallible, tree};
use futures_util::future::try_join_all;
use indicatif::{ProgressBar, ProgressStyle};
use parking_lot::Mutex;
use pintle_meta::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// Cases that run at the same time. Those with policies mostly wait, until kube-apiserver has loaded them.
const CONCURRENCY: usize = 12;

/// Runs in a row in which a case must differ. If a new second begins between two writes on only one server, responses
/// differ by chance; on a slow machine in up to half of the runs.
pub(crate) const CONFIRMATIONS: usize = 20;

/// End of a search.
#[derive(Clone, Copy)]
pub(crate) enum Limit {
    Cases(usize),
    Time(Duration),
}

/// Smallest case of one cause. Its last step differs.
pub(crate) struct Finding {
    pub(crate) case: Case,
    pub(crate) difference: Difference,
    /// Number of cases with this cause.
    pub(crate) count: usize,
    /// Runs in a row in which the case has differed again; fewer than [`CONFIRMATIONS`] if the time was up.
    pub(crate) confirmations: usize,
}

/// Counts of one generator.
#[derive(Default)]
pub(crate) struct Counts {
    pub(crate) cases: usize,
    pub(crate) requests: usize,
    /// Requests that kube-apiserver accepted.
    pub(crate) accepted: usize,
    /// Cases with a known difference.
    pub(crate) known: usize,
    /// Cases whose cause did not appear again.
    pub(crate) unconfirmed: usize,
    pub(crate) different: usize,
}

#[derive(Default)]
pub(crate) struct Results {
    /// By generator.
    pub(crate) counts: BTreeMap<String, Counts>,
    /// By cause.
    pub(crate) findings: BTreeMap<String, Finding>,
    /// Causes that did not appear again.
    pub(crate) unconfirmed: BTreeSet<String>,
}

#[derive(Clone, Copy)]
struct Deadlines {
    shrink: Instant,
    confirm: Instant,
}

pub(crate) struct Search<'a> {
    servers: &'a Servers,
    results: Mutex<Results>,
}

impl Search<'_> {
    pub(crate) fn new(servers: &Servers) -> Search<'_> {
        Search { servers, results: Mutex::default() }
    }

    /// Runs cases until the limit.
    pub(crate) async fn run(&self, cases: impl Iterator<Item = Case>, limit: Limit) -> Fallible<()> {
        let begun = Instant::now();
        let bar = match limit {
            Limit::Cases(count) => progress(count as u64, "cases"),
            Limit::Time(time) => progress(time.as_secs(), "s"),
        };

        let cases = cases.enumerate().map_while(|(index, case)| {
            let position = match limit {
                Limit::Cases(_) => index as u64,
                Limit::Time(_) => begun.elapsed().as_secs(),
            };
            bar.set_position(position);
            bar.set_message(format!("{} causes", self.results.lock().findings.len()));
            if Some(position) < bar.length() { Some(case) } else { None }
        });

        let outcome = self.for_each(cases, async |pair, case| self.run_case(pair, case).await).await;
        bar.finish_and_clear();
        outcome
    }

    /// Confirms and shrinks all findings. After `time`, each gets only one more run.
    pub(crate) async fn finish(self, time: Duration) -> Fallible<Results> {
        // The last third is left for confirming the shrunk cases.
        let deadlines = Deadlines { shrink: Instant::now() + time * 2 / 3, confirm: Instant::now() + time };
        let candidates = std::mem::take(&mut self.results.lock().findings);
        if !candidates.is_empty() {
            println!("confirming and shrinking {} causes for up to {} s", candidates.len(), time.as_secs());
        }
        let bar = progress(candidates.len() as u64, "causes");

        let work = async |pair: &mut Pair<'_>, candidate: Finding| {
            let origin = candidate.case.origin.clone();
            let cause = candidate.difference.cause.clone();
            let count = candidate.count;
            let finding = confirm_and_shrink(pair, candidate, deadlines).await;

            let results = &mut *self.results.lock();
            let counts = results.counts.entry(origin).or_default();
            match finding {
                Some(finding) => {
                    counts.different += count;
                    results.findings.insert(cause, finding);
                }
                None => {
                    counts.unconfirmed += count;
                    results.unconfirmed.insert(cause);
                }
            }
            bar.inc(1);
        };
        self.for_each(candidates.into_values(), work).await?;
        bar.finish_and_clear();
        Ok(self.results.into_inner())
    }

    async fn run_case(&self, pair: &mut Pair<'_>, mut case: Case) {
        let run = pair.run(&case, Effort::Quick).await;

        let results = &mut *self.results.lock();
        let counts = results.counts.entry(case.origin.clone()).or_default();
        counts.cases += 1;
        counts.requests += run.requests;
        counts.accepted += run.accepted;
        counts.known += usize::from(run.has_known_difference);

        let Some(difference) = run.difference else { return };
        case.steps.truncate(run.requests);
        let cause = difference.cause.clone();
        let mut finding = Finding { case, difference, count: 1, confirmations: 0 };

        if let Some(earlier) = results.findings.remove(&cause) {
            let count = earlier.count + 1;
            // The text decides between equal sizes, so that it does not matter which case ends first.
            let rank = |Finding { case, .. }: &Finding| {
                (case.size(), case.steps.iter().map(ToString::to_string).collect::<Vec<_>>())
            };
            finding = std::cmp::min_by_key(earlier, finding, rank);
            finding.count = count;
        }
        results.findings.insert(cause, finding);
    }

    /// Gives each item to the next free pair of connections.
    async fn for_each<T>(
        &self,
        items: impl Iterator<Item = T>,
        work: impl AsyncFn(&mut Pair<'_>, T),
    ) -> Fallible<()> {
        let items = Mutex::new(items.fuse());
        let next = || items.lock().next();
        let workers = (0..CONCURRENCY).map(|_| async {
            let mut pair = self.servers.connect().await?;
            while let Some(item) = next() {
                work(&mut pair, item).await;
            }
            Fallible::Ok(())
        });
        try_join_all(workers).await?;
        Ok(())
    }
}

/// `None` if the case does not differ in each run: a concurrent case or the clock has disturbed it.
async fn confirm_and_shrink(
    pair: &mut Pair<'_>,
    candidate: Finding,
    deadlines: Deadlines,
) -> Option<Finding> {
    let found = confirm(pair, candidate.case.clone(), &candidate, deadlines.confirm).await?;

    let cause = &found.difference.cause;
    let still_differs = async |case: &Case| {
        Instant::now() < deadlines.shrink && difference_of(pair, case, cause, Effort::Quick).await.is_some()
    };
    let case = shrink(found.case.clone(), still_differs).await;
    if case.size() == found.case.size() {
        return Some(found);
    }
    confirm(pair, case, &found, deadlines.confirm).await.or(Some(found))
}

/// Finding for `case`, if it has the cause of `found` in each of [`CONFIRMATIONS`] runs, or in all until the deadline.
async fn confirm(pair: &mut Pair<'_>, case: Case, found: &Finding, deadline: Instant) -> Option<Finding> {
    let cause = &found.difference.cause;
    let difference = difference_of(pair, &case, cause, Effort::Thorough).await?;

    let mut confirmations = 1;
    while confirmations < CONFIRMATIONS && Instant::now() < deadline {
        difference_of(pair, &case, cause, Effort::Quick).await?;
        confirmations += 1;
    }
    Some(Finding { case, difference, count: found.count, confirmations })
}

/// Difference in the last step, if it has this cause.
async fn difference_of(pair: &mut Pair<'_>, case: &Case, cause: &str, effort: Effort) -> Option<Difference> {
    let run = pair.run(case, effort).await;
    let difference = run.difference?;
    let is_in_last_step = run.requests == case.steps.len();
    if is_in_last_step && difference.cause == cause { Some(difference) } else { None }
}

/// Progress bar on standard error, if that is a terminal.
fn progress(length: u64, unit: &str) -> ProgressBar {
    let template = format!("{{bar:30}} {{pos}}/{{len}} {unit}  {{elapsed}}  {{msg}}");
    let style = ProgressStyle::with_template(&template).expect("a valid template");
    let bar = ProgressBar::new(length).with_style(style);
    bar.enable_steady_tick(Duration::from_secs(1));
    bar
}

/// Removes all requests and values from a case that its difference does not need.
///
/// Smallest case for which `still_differs` holds: no single request or value can be removed from it.
pub(crate) async fn shrink(mut case: Case, mut still_differs: impl AsyncFnMut(&Case) -> bool) -> Case {
    loop {
        let size = case.size();
        remove_steps(&mut case, &mut still_differs).await;
        for index in (0..case.steps.len()).rev() {
            remove_values(&mut case, index, &mut still_differs).await;
        }
        if case.size() == size {
            return case;
        }
    }
}

/// The last step is the one that differs, so it stays.
async fn remove_steps(case: &mut Case, still_differs: &mut impl AsyncFnMut(&Case) -> bool) {
    for index in (0..case.steps.len() - 1).rev() {
        let mut smaller = case.clone();
        smaller.steps.remove(index);
        if still_differs(&smaller).await {
            *case = smaller;
        }
    }
}

async fn remove_values(case: &mut Case, index: usize, still_differs: &mut impl AsyncFnMut(&Case) -> bool) {
    let mut last_removed: Option<tree::Path> = None;
    for path in tree::paths(&case.steps[index].body) {
        if last_removed.as_ref().is_some_and(|removed| path.starts_with(removed)) {
            continue;
        }

        let mut smaller = case.clone();
        let removed = tree::remove(&mut smaller.steps[index].body, &path);
        if removed.is_some_and(|value| !isolates_case(&value)) && still_differs(&smaller).await {
            *case = smaller;
            last_removed = Some(path);
        }
    }
}

/// Names and selectors with the name of the case keep it apart from those that run at the same time.
fn isolates_case(value: &Value) -> bool {
    tree::json(value).contains(NAME)
}
