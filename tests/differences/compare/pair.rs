//! Runs a case on both servers in lockstep, until the first difference.

use super::client::{Client, Reply};
use super::difference::Difference;
use super::response::Response;
use super::servers::Servers;
use crate::case::{Case, Step};

/// Repetitions that show whether kube-apiserver's response is random. Go iterates over a map with two entries in the
/// rarer order once in 8 times, so that order is missed in one of 600,000 attempts.
const REPETITIONS: usize = 100;

/// Which differing requests are repeated.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Effort {
    /// Those whose responses differ only in their order.
    Quick,
    /// All: kube-apiserver may also report a random one of several errors.
    Thorough,
}

/// Result of a case.
#[derive(Default)]
pub(crate) struct Run {
    /// Steps that were sent, including the one that differs.
    pub(crate) requests: usize,
    /// Steps that kube-apiserver accepted.
    pub(crate) accepted: usize,
    pub(crate) has_known_difference: bool,
    /// The first difference that is not known.
    pub(crate) difference: Option<Difference>,
}

/// One connection to each server.
pub(crate) struct Pair<'a> {
    pub(super) servers: &'a Servers,
    pub(super) upstream: Client,
    pub(super) pintle: Client,
}

impl Pair<'_> {
    pub(crate) async fn run(&mut self, case: &Case, effort: Effort) -> Run {
        let number = self.servers.runs.get() % 99_999 + 1;
        self.servers.runs.set(number);
        self.upstream.name = format!("case{number:05}");
        self.pintle.name = self.upstream.name.clone();

        let mut run = Run::default();
        for step in &case.steps {
            // After a known difference, only one of the servers may have stored a write.
            if step.is_watch() && run.has_known_difference {
                break;
            }

            let (mut upstream, mut pintle) = tokio::join!(self.upstream.step(step), self.pintle.step(step));
            if upstream.is_success() && !step.is_dry_run() {
                // Their order may be random, and this request can't be repeated to find out.
                upstream.warnings.sort();
                pintle.warnings.sort();
            }
            run.requests += 1;
            run.accepted += usize::from(upstream.is_success());

            let Some(difference) = self.compare(step, &upstream, &pintle, effort).await else {
                if is_eviction_with_invalid_options(step, &upstream) {
                    run.has_known_difference = true;
                    break;
                }
                continue;
            };
            if !difference.is_known {
                run.difference = Some(difference);
                break;
            }
            run.has_known_difference = true;
            if difference.may_affect_objects() {
                break;
            }
        }

        tokio::join!(self.upstream.clean_up(), self.pintle.clean_up());
        run
    }

    async fn compare(
        &mut self,
        step: &Step,
        upstream: &Reply,
        pintle: &Reply,
        effort: Effort,
    ) -> Option<Difference> {
        let expected = Response::new(upstream, &self.servers.masks);
        let actual = Response::new(pintle, &self.servers.masks);
        if expected == actual {
            return None;
        }

        let difference = Difference::new(step, &expected, &actual, &self.servers.known);
        // Only errors and warnings are random, and only a request without effects can be repeated.
        let is_repeatable = !upstream.is_success() || (step.is_dry_run() && upstream.warnings.len() > 1);
        let may_be_random = effort == Effort::Thorough || expected.is_permutation_of(&actual);
        if difference.is_known || !is_repeatable || !may_be_random {
            return Some(difference);
        }

        // No difference if kube-apiserver's response varies in its content, or in the order of Pintle's content.
        for _ in 0..REPETITIONS {
            let again = Response::new(&self.upstream.request(step).await, &self.servers.masks);
            let has_other_content = !again.is_permutation_of(&expected);
            if again != expected && (has_other_content || again.is_permutation_of(&actual)) {
                return None;
            }
        }
        Some(difference)
    }
}

/// Whether the servers have different objects after equal responses. By a bug, kube-apiserver marks the Pod and counts a
/// disruption before it rejects the delete options of an eviction. A row of known.txt for the later responses would
/// also hide a mark that is missing after a valid eviction.
fn is_eviction_with_invalid_options(step: &Step, upstream: &Reply) -> bool {
    upstream.status == 422
        && step.path.contains("/eviction")
        && upstream.document().text_at(&["details", "kind"]) == "DeleteOptions"
}
