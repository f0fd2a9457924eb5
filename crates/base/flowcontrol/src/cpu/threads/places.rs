//! The places for long evaluations. Unlike other long polls, an evaluation can stop and begin again. So it waits for a place
//! without a thread, and any number of them leave threads and processors for other requests.

use crate::{Rejection, RequestUsage, Wait};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

/// The places of one server. Clones share them.
#[derive(Clone, Debug)]
pub struct EvaluationPlaces(Arc<Semaphore>);

/// Allows one evaluation to go on for seconds, until it is dropped.
#[derive(Debug)]
pub struct EvaluationPlace {
    _permit: OwnedSemaphorePermit,
}

impl EvaluationPlaces {
    /// Allows this many long evaluations at once.
    pub fn new(places: usize) -> EvaluationPlaces {
        EvaluationPlaces(Arc::new(Semaphore::new(places)))
    }

    /// A place, if one is free and no request waits for it.
    pub fn try_take(&self) -> Option<EvaluationPlace> {
        let permit = Arc::clone(&self.0).try_acquire_owned().ok()?;
        Some(EvaluationPlace { _permit: permit })
    }

    /// Waits for a place. Flows take turns.
    ///
    /// # Errors
    /// [`Rejection::TimeOut`] at `deadline`. It is recorded in `usage`.
    pub async fn take(&self, usage: &RequestUsage, deadline: Instant) -> Result<EvaluationPlace, Rejection> {
        let in_turn = async {
            // Only one request of each flow is in the common queue, so a flow gains nothing by sending many.
            let _first_of_flow = match usage.flow.get() {
                Some(flow) => Some(flow.place_queue.lock().await),
                None => None,
            };
            Arc::clone(&self.0).acquire_owned().await.expect("the semaphore is never closed")
        };

        let _waiting = usage.wait_for(Wait::Queue);
        match timeout_at(deadline, in_turn).await {
            Ok(permit) => Ok(EvaluationPlace { _permit: permit }),
            Err(_elapsed) => Err(*usage.rejection.get_or_init(|| Rejection::TimeOut)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cpu::tests::flow;
    use parking_lot::Mutex;
    use std::time::Duration;
    use tokio::task::JoinSet;
    use tokio::time::sleep;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn flows_take_turns_until_their_deadline() {
        let places = EvaluationPlaces::new(1);
        let deadline = Instant::now() + 4 * SECOND + SECOND / 2;
        let order = Arc::new(Mutex::new(Vec::new()));
        let taken = places.try_take();
        assert!(taken.is_some() && places.try_take().is_none());

        let (flood, other) = (flow("flood"), flow("other"));
        let mut requests = JoinSet::new();
        for flow in [&flood, &flood, &flood, &flood, &other] {
            let (places, flow, order) = (places.clone(), Arc::clone(flow), Arc::clone(&order));
            requests.spawn(async move {
                let usage = RequestUsage::default();
                let name = usage.flow.get_or_init(|| flow).distinguisher.clone();
                let place = places.take(&usage, deadline).await;
                order.lock().push(place.as_ref().map(|_| name).map_err(|_| usage.rejection.get().copied()));
                sleep(SECOND).await;
            });
        }
        sleep(SECOND).await;
        drop(taken);
        requests.join_all().await;

        let served = |name: &str| Ok(name.to_owned());
        let timed_out = Err(Some(Rejection::TimeOut));
        assert_eq!(
            *order.lock(),
            [served("flood"), served("other"), served("flood"), served("flood"), timed_out]
        );
    }
}
