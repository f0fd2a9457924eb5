//! How many connections a server hands over in one round. It does no I/O.
//!
//! The load balancer chooses where a client goes, and may send it back. So a server checks whether its handovers
//! have an effect, and pauses if they don't.

use pintle_meta::Str;
use pintle_retry::Backoff;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Distance of this server or of the least loaded one from the mean above which handovers start, in percent.
const START_PERCENT: usize = 15;
/// Distance at which they stop.
const STOP_PERCENT: usize = 5;
/// A round hands over at most this fraction (1/n) of the connections, rounded up.
const ROUND_FRACTION: usize = 10;
/// Rounds after which the effect of their handovers is checked.
const TRIAL_ROUNDS: usize = 6;
/// With round robin, each handover narrows the gap to the least loaded peer by one connection. This fraction (1/n)
/// of that counts as an effect.
const EFFECT_FRACTION: usize = 4;
/// The first pause is short, because a load balancer may need a minute to add a new server.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(30), Duration::from_secs(30 * 60));

/// Result of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// This server has its share, or less.
    Keep,
    /// It hands over this many connections, at least one.
    HandOver(usize),
    /// Its last handovers had no effect.
    Paused,
    /// The load of a peer is unknown.
    Unknown,
}

impl Decision {
    /// Name in metrics and in the log.
    pub(super) fn label(self) -> &'static str {
        match self {
            Decision::Keep => "keep",
            Decision::HandOver(_) => "handover",
            Decision::Paused => "paused",
            Decision::Unknown => "unknown",
        }
    }
}

/// What a server remembers from round to round.
#[derive(Debug)]
pub(super) struct Policy {
    /// Names of the peers, sorted.
    peers: Vec<Str>,
    /// `None` unless the last round has handed over.
    trial: Option<Trial>,
    pauses: Backoff,
    paused_until: Option<Instant>,
}

/// Consecutive rounds with handovers, whose effect is not checked yet.
#[derive(Debug)]
struct Trial {
    /// Gap to the least loaded peer before the first one.
    gap: usize,
    rounds: usize,
    handed_over: usize,
}

impl Policy {
    pub(super) fn new() -> Policy {
        Policy { peers: Vec::new(), trial: None, pauses: PAUSES, paused_until: None }
    }

    /// Decides one round, from the connections of this server and of its peers.
    pub(super) fn decide(&mut self, own: usize, peers: &BTreeMap<Str, usize>, now: Instant) -> Decision {
        // A new server must not wait for the end of a pause.
        if !peers.keys().eq(&self.peers) {
            *self = Policy { peers: peers.keys().cloned().collect(), ..Policy::new() };
        }

        let last_trial = self.trial.take();
        let gap = own.saturating_sub(peers.values().copied().min().unwrap_or(own));
        let tolerance = if last_trial.is_some() { STOP_PERCENT } else { START_PERCENT };

        // More than half of the gap would only turn it around.
        let count = excess(own, peers, tolerance).min(gap / 2).min(own.div_ceil(ROUND_FRACTION));
        if count == 0 {
            return Decision::Keep;
        }
        if self.paused_until.is_some_and(|until| now < until) {
            return Decision::Paused;
        }

        let new_trial = Trial { gap, rounds: 0, handed_over: 0 };
        let mut trial = match last_trial {
            None => new_trial,
            Some(trial) if trial.rounds < TRIAL_ROUNDS => trial,
            Some(trial) if trial.gap.saturating_sub(gap) * EFFECT_FRACTION >= trial.handed_over => {
                self.pauses.reset();
                new_trial
            }
            Some(_) => {
                self.paused_until = Some(now + self.pauses.next_delay());
                return Decision::Paused;
            }
        };

        trial.rounds += 1;
        trial.handed_over += count;
        self.trial = Some(trial);
        Decision::HandOver(count)
    }
}

/// Connections that this server has above the mean, rounded up. 0 if it is at most `tolerance` percent above the
/// mean, and no peer is further below.
fn excess(own: usize, peers: &BTreeMap<Str, usize>, tolerance: usize) -> usize {
    let servers = peers.len() + 1;
    let total = own + peers.values().sum::<usize>();
    let least = peers.values().copied().fold(own, usize::min);

    // Distances from the mean, times the number of servers, so that they are integers.
    let above = (own * servers).saturating_sub(total);
    let below = total - least * servers;

    if above.max(below) * 100 > total * tolerance { above.div_ceil(servers) } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::super::ROUND;
    use super::*;

    /// Rounds in five minutes.
    const FIVE_MINUTES: u32 = 30;

    /// The servers other than `own`.
    fn peers_of(own: usize, connections: &[usize]) -> BTreeMap<Str, usize> {
        let others = connections.iter().enumerate().filter(|(index, _)| *index != own);
        others.map(|(index, count)| (Str::from(index.to_string()), *count)).collect()
    }

    /// Runs servers behind round robin, who see the numbers of their peers one round late. Returns their
    /// connections after that.
    fn simulate(start: &[usize], rounds: u32) -> Vec<usize> {
        let begun = Instant::now();
        let mut policies: Vec<Policy> = start.iter().map(|_| Policy::new()).collect();
        let mut connections = start.to_vec();
        let mut published = start.to_vec();
        let mut round_robin = (0..start.len()).cycle();

        for round in 0..rounds {
            let before = connections.clone();
            for (index, policy) in policies.iter_mut().enumerate() {
                let own = before[index];
                let decision = policy.decide(own, &peers_of(index, &published), begun + ROUND * round);
                let Decision::HandOver(count) = decision else { continue };

                assert!((1..=own.div_ceil(10)).contains(&count), "{count} of {own}");
                connections[index] -= count;
                for target in round_robin.by_ref().take(count) {
                    connections[target] += 1;
                }
            }
            published = before;
        }
        connections
    }

    #[test]
    fn new_server_gets_80_percent_of_its_share_within_five_minutes_and_then_nothing_moves() {
        let one_of_ten = [500, 500, 500, 500, 500, 500, 500, 500, 500, 0];

        for start in [&[100, 0][..], &[10, 10, 0], &[2500, 2500, 0], &[5000, 0, 0], &one_of_ten] {
            let total: usize = start.iter().sum();
            let connections = simulate(start, FIVE_MINUTES);
            let has_share = |count: &usize| count * start.len() * 100 >= total * 80;
            assert!(connections.iter().all(has_share), "{connections:?}");

            assert_eq!(simulate(start, 2 * FIVE_MINUTES), simulate(start, 3 * FIVE_MINUTES));
        }
    }

    #[test]
    fn handovers_start_above_15_percent_and_stop_at_5() {
        let mut policy = Policy::new();
        let mut decide = |own, peer| policy.decide(own, &peers_of(0, &[own, peer]), Instant::now());

        assert_eq!(decide(115, 85), Decision::Keep);
        assert_eq!(decide(116, 84), Decision::HandOver(12));
        assert_eq!(decide(106, 94), Decision::HandOver(6));
        assert_eq!(decide(105, 95), Decision::Keep);
        assert_eq!(decide(106, 94), Decision::Keep);
        assert_eq!(decide(0, 200), Decision::Keep);
        assert_eq!(decide(1, 0), Decision::Keep);
    }

    #[test]
    fn clients_that_come_back_cause_growing_pauses_until_the_peers_change() {
        let begun = Instant::now();
        let mut policy = Policy::new();
        let mut decide = |connections: &[usize], round: u32| {
            policy.decide(connections[0], &peers_of(0, connections), begun + ROUND * round)
        };

        let paused: Vec<u32> =
            (0..29).filter(|round| decide(&[100, 0], *round) == Decision::Paused).collect();
        assert_eq!(paused, [6, 7, 8, 15, 16, 17, 18, 19, 20, 27, 28]);
        assert_eq!(decide(&[100, 0, 0], 29), Decision::HandOver(10));
    }
}
