//! Holds back the responses to requests that only carry the commit index. They acknowledge no new entry, and each would
//! cost the follower a message and the leader a wake-up. They share the message of the next response instead.

use super::ConsensusError;
use crate::raft::types::{Config, LogId};
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream, Fuse};
use openraft::raft::StreamAppendResult;
use std::time::Duration;
use tokio::time::timeout;

type Response = Result<StreamAppendResult<Config>, ConsensusError>;

struct HeldResponses {
    responses: Fuse<BoxStream<'static, Response>>,
    hold_max: Duration,
    /// The last entry that a response has acknowledged.
    acknowledged: Option<LogId>,
}

/// Delays each response that acknowledges nothing new until the next one is ready, for at most `hold_max`. Not for
/// heartbeats, whose responses confirm reads.
pub(super) fn hold_repeated(
    responses: BoxStream<'static, Response>,
    hold_max: Duration,
) -> BoxStream<'static, Response> {
    let held = HeldResponses { responses: responses.fuse(), hold_max, acknowledged: None };
    stream::unfold(held, HeldResponses::next_batch).flat_map(stream::iter).boxed()
}

impl HeldResponses {
    async fn next_batch(mut self) -> Option<(Vec<Response>, HeldResponses)> {
        let first = self.responses.next().await?;
        let is_repeated = self.note(&first);
        let mut batch = vec![first];

        if is_repeated {
            let next = timeout(self.hold_max, self.responses.next()).await;
            if let Ok(Some(next)) = next {
                self.note(&next);
                batch.push(next);
            }
        }
        Some((batch, self))
    }

    /// Returns whether the response acknowledges the same entry as the previous one.
    fn note(&mut self, response: &Response) -> bool {
        let Ok(Ok(Some(through))) = response else { return false };
        self.acknowledged.replace(*through) == Some(*through)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::EntryId;
    use crate::raft::state_machine::log_id;
    use tokio::time::Instant;

    const HOLD_MAX: Duration = Duration::from_secs(1);

    /// Indexes of the responses, each with the seconds after which it is passed on.
    async fn passed_on(indexes: &[u64], rest: BoxStream<'static, Response>) -> Vec<(u64, u64)> {
        let response = |index: &u64| -> Response { Ok(Ok(Some(log_id(EntryId { term: 1, index: *index })))) };
        let responses: Vec<Response> = indexes.iter().map(response).collect();
        let held = hold_repeated(stream::iter(responses).chain(rest).boxed(), HOLD_MAX);

        let begun = Instant::now();
        let timed =
            |response: Response| (response.unwrap().unwrap().unwrap().index, begun.elapsed().as_secs());
        held.take(indexes.len()).map(timed).collect().await
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_repeated_response_waits_for_the_next_one() {
        let passed = passed_on(&[1, 1, 2, 3, 3], stream::pending().boxed()).await;
        assert_eq!(passed, [(1, 0), (1, 0), (2, 0), (3, 0), (3, 1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_end_of_the_stream_releases_a_response() {
        assert_eq!(passed_on(&[1, 1], stream::empty().boxed()).await, [(1, 0), (1, 0)]);
    }
}
