//! Decides which requests of a test server get a fault, and keeps the report. docs/start/api-faults.md has the rules.
//!
//! The handlers carry a fault out. A server has a [`Faults`] only if it was started with one, so no request can add it.

mod report;
mod rules;
#[cfg(test)]
mod tests;

pub use report::{Injection, Report, RuleReport};
pub use rules::{Fault, InvalidRules, Request, Rule, Rules};

use parking_lot::Mutex;
use pintle_sources::Sources;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::collections::VecDeque;
use std::time::Duration;

/// The environment variable with the rules of a server that a test suite starts.
pub const VARIABLE: &str = "PINTLE_FAULTS";

/// The report has at most this many injections, and as many replaced rules.
const REPORTED_MAX: usize = 1000;

/// The rules of one server, and what they have done. The default has no rules.
#[derive(Debug, Default)]
pub struct Faults(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    seed: u64,
    active: Vec<ActiveRule>,
    replaced: VecDeque<RuleReport>,
    injections: VecDeque<Injection>,
}

#[derive(Debug)]
struct ActiveRule {
    rule: Rule,
    /// Each rule has its own numbers, so that the requests of one rule don't shift the faults of another.
    random: StdRng,
    report: RuleReport,
}

/// A fault that a request is to get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chosen {
    /// Its kind.
    pub fault: Fault,
    /// The length of a delay or a lag.
    pub duration: Duration,
}

impl Faults {
    /// Replaces all rules. Their counts begin at zero, and the report keeps those of the former rules.
    pub fn set(&self, rules: Rules) {
        let mut seeds = StdRng::seed_from_u64(rules.seed);
        let active = rules.rules.into_iter().map(|rule| ActiveRule {
            report: RuleReport { rule: rule.to_string(), matched: 0, injected: 0, replaced: false },
            random: StdRng::from_rng(&mut seeds),
            rule,
        });

        let mut state = self.0.lock();
        state.seed = rules.seed;
        for former in std::mem::replace(&mut state.active, active.collect()) {
            push_bounded(&mut state.replaced, RuleReport { replaced: true, ..former.report });
        }
    }

    /// The fault of the first rule that fires, among those that are possible at this point of the request. It is in the
    /// report from now on, so the caller must carry it out.
    pub fn choose(&self, request: &Request, is_possible: impl Fn(&Rule) -> bool) -> Option<Chosen> {
        let mut state = self.0.lock();
        let chosen = state
            .active
            .iter_mut()
            .filter(|active| is_possible(&active.rule) && active.rule.selects(request))
            .find_map(ActiveRule::count_match)?;

        tracing::debug!(fault = %chosen.fault, %request, "fault injected");
        let injection =
            Injection { time: Sources.timestamp(), fault: chosen.fault, request: request.clone() };
        push_bounded(&mut state.injections, injection);
        Some(chosen)
    }

    /// What was injected so far.
    pub fn report(&self) -> Report {
        let state = self.0.lock();
        let active = state.active.iter().map(|active| &active.report);
        Report {
            seed: state.seed,
            rules: state.replaced.iter().chain(active).cloned().collect(),
            injections: state.injections.iter().cloned().collect(),
        }
    }
}

impl ActiveRule {
    /// Returns the fault if the rule fires for this request.
    fn count_match(&mut self) -> Option<Chosen> {
        self.report.matched += 1;
        let is_used_up = self.rule.count.is_some_and(|count| self.report.injected >= count);
        if is_used_up || !self.random.random_bool(self.rule.probability.unwrap_or(1.0)) {
            return None;
        }

        self.report.injected += 1;
        Some(Chosen { fault: self.rule.fault, duration: self.rule.duration.unwrap_or_default() })
    }
}

fn push_bounded<T>(items: &mut VecDeque<T>, item: T) {
    if items.len() == REPORTED_MAX {
        items.pop_front();
    }
    items.push_back(item);
}
