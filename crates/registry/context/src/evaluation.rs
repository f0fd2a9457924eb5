//! Runs the patterns, schemas and CEL of a request within the limits of the server.
//!
//! ```text
//! evaluate -- no place --> wait for one, without a thread -- wait is over --> 429
//!    ^                          |
//!    +--------------------------+
//! ```
//! A request without memory for its values ends like any other that lacks memory: its handler starts again when there is room.

use pintle_flowcontrol::RequestUsage;
use pintle_flowcontrol::cpu::{EvaluationPlace, EvaluationPlaces};
use pintle_flowcontrol::memory::RequestMemory;
use pintle_meta::Status;
use pintle_meta::evaluation::{Allowance, Budget, Need, Shortage};
use std::cell::Cell;
use std::sync::Arc;
use tokio::time::Instant;

const NO_PLACE: &str =
    "too many requests with expensive patterns or rules are running; please try again later";
const NO_MEMORY: &str = "the rules or policies for this object need more memory than the server has free; please \
                         try again later, or with a smaller object";

/// Gives each evaluation of a write its [`Budget`].
#[derive(Clone, Debug)]
pub enum Evaluator {
    /// For the writes of the server itself.
    Unlimited,
    /// For a client's request.
    Limited(EvaluationLimits),
}

/// What the evaluations of one request draw on.
#[derive(Clone, Debug)]
pub struct EvaluationLimits {
    /// What each evaluation may use without a place or a reservation.
    pub allowance: Allowance,
    /// The places of the server.
    pub places: EvaluationPlaces,
    /// Has the flow of the request, and records its waits.
    pub usage: Arc<RequestUsage>,
    /// `None` if the request does not count in the memory budget.
    pub memory: Option<Arc<RequestMemory>>,
    /// End of the wait for a place.
    pub wait_deadline: Instant,
}

impl Evaluator {
    /// Runs `evaluate`, and runs it again if it had to wait for a place. Its result must be its only effect.
    ///
    /// # Errors
    /// 429 if the wait for a place is over, or there is no memory. No failure policy applies to it.
    pub async fn run<T>(&self, evaluate: impl Fn(Budget<'_>) -> T) -> Result<T, Status> {
        let Evaluator::Limited(limits) = self else { return Ok(evaluate(Budget::UNLIMITED)) };

        let mut place = None;
        loop {
            match limits.attempt(place, &evaluate) {
                Ok(result) => return Ok(result),
                Err(Shortage(Need::Memory(_))) => return Err(Status::too_many_requests(NO_MEMORY, 1)),
                Err(Shortage(Need::Place)) => {}
            }

            // Boxed, because this future is a part of every write.
            let waited = Box::pin(limits.places.take(&limits.usage, limits.wait_deadline)).await;
            place = Some(waited.map_err(|_timed_out| Status::too_many_requests(NO_PLACE, 1))?);
        }
    }
}

impl EvaluationLimits {
    /// The place is returned at the end, so a request never keeps one while it waits for memory or for a webhook.
    fn attempt<T>(
        &self,
        place: Option<EvaluationPlace>,
        evaluate: impl FnOnce(Budget<'_>) -> T,
    ) -> Result<T, Shortage> {
        let place = Cell::new(place);
        let grant = |need| match need {
            Need::Place => {
                let taken = place.take().or_else(|| self.places.try_take());
                let has_place = taken.is_some();
                place.set(taken);
                has_place
            }
            Need::Memory(bytes) => {
                self.memory.as_ref().is_none_or(|memory| memory.try_reserve_values(bytes).is_ok())
            }
        };
        Budget::run(self.allowance, &grant, evaluate)
    }
}
