//! Outages of an operation that is repeated. The log has one line when they begin and one when they end, not one for each
//! failure.

use std::time::Duration;
use tokio::time::Instant;

/// Whether an operation fails at the moment, and since when.
#[derive(Debug, Default)]
pub struct Outage {
    since: Option<Instant>,
}

/// Beginning or end of an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutageChange {
    /// The operation failed, after a success or for the first time.
    Began,
    /// It succeeded again, this long after the first failure.
    Ended(Duration),
}

impl Outage {
    /// Records an outcome. `None` if the one before it was the same.
    pub fn record<T, E>(&mut self, outcome: &Result<T, E>) -> Option<OutageChange> {
        match (outcome, self.since) {
            (Err(_), None) => {
                self.since = Some(Instant::now());
                Some(OutageChange::Began)
            }
            (Ok(_), Some(since)) => {
                self.since = None;
                Some(OutageChange::Ended(since.elapsed()))
            }
            (Ok(_), None) | (Err(_), Some(_)) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn changes_are_returned_once() {
        let (mut outage, second) = (Outage::default(), Duration::from_secs(1));
        let mut changes = Vec::new();
        for outcome in [Ok(()), Err(()), Err(()), Ok(()), Ok(()), Err(())] {
            changes.push(outage.record(&outcome));
            tokio::time::advance(second).await;
        }
        let (began, ended) = (Some(OutageChange::Began), Some(OutageChange::Ended(2 * second)));
        assert_eq!(changes, [None, began, None, ended, None, began]);
    }
}
