//! The queues of one level: shuffle sharding and fair queuing. It has no clock and no lock.
//!
//! Each queue has a virtual time: the seat time that it has been given. The queue with the lowest one is served
//! first, and a queue that was idle starts at the time of the last one served (start-time fair queuing).

use super::Queuing;
use aws_lc_rs::digest::{Context, SHA256};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Time that a request is expected to hold its seat. The real time replaces it at the end.
pub const ESTIMATED_SEAT_TIME: Duration = Duration::from_millis(3);

/// Queues of requests of type `T`. Only those in use take memory.
#[derive(Debug)]
pub(super) struct QueueSet<T> {
    queues: BTreeMap<u32, Queue<T>>,
    virtual_time: Duration,
    waiting: usize,
}

#[derive(Debug)]
pub(super) struct Queue<T> {
    /// Oldest first.
    pub(super) waiting: VecDeque<T>,
    /// Virtual time at which its next request starts.
    pub(super) virtual_time: Duration,
    /// Requests that left this queue and still hold their seat.
    seated: u32,
}

impl<T> QueueSet<T> {
    pub(super) fn new() -> QueueSet<T> {
        QueueSet { queues: BTreeMap::new(), virtual_time: Duration::ZERO, waiting: 0 }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting == 0
    }

    pub(super) fn queues(&self) -> &BTreeMap<u32, Queue<T>> {
        &self.queues
    }

    pub(super) fn length(&self, index: u32) -> usize {
        self.queues.get(&index).map_or(0, |queue| queue.waiting.len())
    }

    /// The shortest queue of a hand.
    pub(super) fn shortest(&self, hand: &[u32]) -> u32 {
        hand.iter().copied().min_by_key(|index| self.length(*index)).unwrap_or(0)
    }

    pub(super) fn push(&mut self, index: u32, request: T) {
        let idle = || Queue { waiting: VecDeque::new(), virtual_time: Duration::ZERO, seated: 0 };
        let queue = self.queues.entry(index).or_insert_with(idle);
        // A queue saves no credit while it is idle.
        if queue.waiting.is_empty() {
            queue.virtual_time = queue.virtual_time.max(self.virtual_time);
        }

        queue.waiting.push_back(request);
        self.waiting += 1;
    }

    /// Of the queues whose first request may start, the one whose turn it is, and that request.
    pub(super) fn next(&self, may_start: impl Fn(&T) -> bool) -> Option<(u32, &T)> {
        let ready = self.queues.iter().filter(|(_, queue)| queue.waiting.front().is_some_and(&may_start));
        let (index, queue) = ready.min_by_key(|(_, queue)| queue.virtual_time)?;
        Some((*index, queue.waiting.front()?))
    }

    /// Takes the first request of a queue, which gets a seat. [`finish`](Self::finish) must follow.
    pub(super) fn start(&mut self, index: u32) -> Option<T> {
        let queue = self.queues.get_mut(&index)?;
        let request = queue.waiting.pop_front()?;
        self.waiting -= 1;

        self.virtual_time = self.virtual_time.max(queue.virtual_time);
        queue.virtual_time += ESTIMATED_SEAT_TIME;
        queue.seated += 1;
        Some(request)
    }

    /// Charges a queue the time for which one of its requests has held a seat.
    pub(super) fn finish(&mut self, index: u32, seat_time: Duration) {
        if let Some(queue) = self.queues.get_mut(&index) {
            queue.virtual_time = (queue.virtual_time + seat_time).saturating_sub(ESTIMATED_SEAT_TIME);
            queue.seated -= 1;
        }
        self.forget_idle_queues();
    }

    /// Removes a request that gave up.
    pub(super) fn remove(&mut self, index: u32, is_request: impl Fn(&T) -> bool) {
        if let Some(queue) = self.queues.get_mut(&index)
            && let Some(position) = queue.waiting.iter().position(is_request)
        {
            queue.waiting.remove(position);
            self.waiting -= 1;
        }
        self.forget_idle_queues();
    }

    /// An idle queue stays while it is ahead of others that wait. Otherwise a flow that sends one long request at a
    /// time would never pay for it.
    fn forget_idle_queues(&mut self) {
        let is_contended = self.waiting > 0;
        let now = self.virtual_time;
        self.queues.retain(|_, queue| {
            !queue.waiting.is_empty() || queue.seated > 0 || (is_contended && queue.virtual_time > now)
        });
    }
}

/// Hash of a flow. It is that of kube-apiserver, so that a flow has the same queues on both.
///
/// Upstream: flowcontrol.hashFlowID
pub(super) fn flow_hash(schema: &str, distinguisher: &str) -> u64 {
    let mut context = Context::new(&SHA256);
    context.update(schema.as_bytes());
    context.update(&[0]);
    context.update(distinguisher.as_bytes());

    let digest = context.finish();
    u64::from_le_bytes(*digest.as_ref().first_chunk().expect("a digest has 32 bytes"))
}

/// The different queues that the flow with this hash can use.
///
/// Upstream: shufflesharding.Dealer.Deal
pub(super) fn hand(mut hash: u64, queuing: Queuing) -> Vec<u32> {
    /// Validation allows no larger hand: it would need more bits than the hash has.
    const HAND_MAX: usize = 15;

    let mut hand: Vec<u32> = Vec::new();
    let decks = (1..=queuing.queues).rev().take(HAND_MAX.min(queuing.hand_size as usize));
    for remaining in decks {
        // A position among the queues that are not dealt yet.
        let mut index = (hash % u64::from(remaining)) as u32;
        hash /= u64::from(remaining);

        let mut dealt = hand.clone();
        dealt.sort_unstable();
        for taken in dealt {
            if index >= taken {
                index += 1;
            }
        }
        hand.push(index);
    }
    hand
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    /// Seat time of each queue after `turns` requests on one seat. A queue always has `backlog` requests, which take
    /// its entry of `costs`.
    fn seat_times(costs: &[Duration], backlog: usize, turns: usize) -> Vec<Duration> {
        let mut set = QueueSet::new();
        for index in 0..costs.len() as u32 {
            for _ in 0..backlog {
                set.push(index, ());
            }
        }

        let mut seat_time = vec![Duration::ZERO; costs.len()];
        for _ in 0..turns {
            let (index, ()) = set.next(|()| true).unwrap();
            set.start(index).unwrap();
            set.finish(index, costs[index as usize]);
            set.push(index, ());
            seat_time[index as usize] += costs[index as usize];
        }
        seat_time
    }

    proptest! {
        #![proptest_config(super::super::tests::seeded())]

        #[test]
        fn busy_queues_get_equal_seat_time(
            millis in prop::collection::vec(1..40_u64, 2..6),
            backlog in 1..4_usize,
        ) {
            let costs: Vec<Duration> = millis.into_iter().map(Duration::from_millis).collect();
            let times = seat_times(&costs, backlog, 300);
            let spread = *times.iter().max().unwrap() - *times.iter().min().unwrap();
            prop_assert!(spread <= *costs.iter().max().unwrap(), "{:?}", times);
        }

        #[test]
        fn queue_that_wants_less_than_its_share_waits_one_round_at_most(
            busy in 1..8_u32,
            earlier in 0..50_usize,
        ) {
            let mut set = QueueSet::new();
            for index in 0..busy {
                for _ in 0..100 {
                    set.push(index, ());
                }
            }
            let serve = |set: &mut QueueSet<()>| {
                let (index, ()) = set.next(|()| true).unwrap();
                set.start(index).unwrap();
                set.finish(index, ESTIMATED_SEAT_TIME);
                index
            };
            for _ in 0..earlier {
                serve(&mut set);
            }

            set.push(busy, ());
            prop_assert!((0..=busy).any(|_| serve(&mut set) == busy));
        }

        #[test]
        fn hand_has_different_queues(hash: u64, queues in 1..200_u32, hand_size in 1..8_u32) {
            let hand = hand(hash, Queuing { queues, hand_size, length_limit: 1 });
            let different: BTreeSet<u32> = hand.iter().copied().filter(|index| *index < queues).collect();
            prop_assert_eq!(different.len(), hand_size.min(queues) as usize);
        }
    }

    #[test]
    fn queues_take_no_memory_when_nothing_waits() {
        let mut set = QueueSet::new();
        set.push(9_999_999, 'a');
        set.push(7, 'b');

        set.start(7).unwrap();
        set.finish(7, Duration::from_secs(1));
        set.remove(9_999_999, |request| *request == 'a');

        assert!(set.is_empty() && set.queues().is_empty());
    }
}
