//! The pace of a scenario: rounds, races within them, and waits for controllers.
//!
//! Each scenario of an invariant repeats a round of a few racing requests, and deletes its objects again.
//!
//! Each round has new names and sends each create once. So a write with an unknown outcome that lands late
//! can't undo a delete, nor change an object of another round.

use crate::client::{Client, Request};
use crate::error::Error;
use crate::history::Call;
use futures_util::future::join_all;
use rand::Rng;
use rand::seq::SliceRandom;
use std::time::Duration;
use tokio::time::sleep;

/// Longest delay of a request in a race, in milliseconds: about the duration of a write.
const MAX_STAGGER: u64 = 8;

const FIRST_POLL: Duration = Duration::from_millis(50);
const SLOWEST_POLL: Duration = Duration::from_secs(1);

/// Counts the rounds of a scenario, and pauses between them.
#[derive(Debug)]
pub(crate) struct Rounds {
    /// Pauses between two rounds; one for each request of a round.
    pauses: usize,
    /// Rounds that still run after the stop of the load was requested.
    final_rounds: usize,
    begun: usize,
}

impl Rounds {
    /// With a final round for each of its cases, a scenario tests them all even if the faults left it no
    /// chance.
    pub(crate) fn new(pauses: usize, final_rounds: usize) -> Rounds {
        Rounds { pauses, final_rounds, begun: 0 }
    }

    /// Waits for the next round, and returns its number. There is always a first round.
    pub(crate) async fn next(&mut self, client: &mut Client) -> Option<usize> {
        if self.begun > 0 {
            self.pause(client).await;

            if client.is_stopping() {
                self.final_rounds = self.final_rounds.checked_sub(1)?;
            }
        }

        self.begun += 1;
        Some(self.begun - 1)
    }

    async fn pause(&self, client: &mut Client) {
        for _ in 0..self.pauses {
            if !client.pause().await {
                return;
            }
        }
    }
}

/// Sends the requests once, at about the same time. Returns their records in the order in which they were
/// started.
pub(crate) async fn race(client: &mut Client, mut requests: Vec<Request>) -> Vec<Call> {
    requests.shuffle(&mut client.random);

    // Delays let one request begin in the middle of another.
    let stagger = client.random.random_range(0..=MAX_STAGGER);
    let racers = requests.into_iter().map(|request| {
        let mut racer = client.fork();
        let delay = Duration::from_millis(racer.random.random_range(0..=stagger));

        async move {
            sleep(delay).await;
            racer.send(request).await
        }
    });
    join_all(racers).await
}

/// A wait for something that the cluster does by itself. Only the time to settle limits it, because a fault
/// may last as long as the load.
#[derive(Debug)]
pub(crate) struct Wait {
    what: String,
    interval: Duration,
}

impl Wait {
    /// `what` follows "timed out waiting for".
    pub(crate) fn new(what: String) -> Wait {
        Wait { what, interval: FIRST_POLL }
    }

    /// Waits until it is time to look again.
    pub(crate) async fn next(&mut self, client: &Client) -> Result<(), Error> {
        if client.is_out_of_time() {
            return Err(Error::Timeout(self.what.clone()));
        }

        sleep(self.interval).await;
        self.interval = SLOWEST_POLL.min(2 * self.interval);
        Ok(())
    }
}
