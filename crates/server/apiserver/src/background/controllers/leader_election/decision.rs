//! The next step of one coordinated election. It follows from the Lease and its candidates alone, so another API server
//! can go on with an election at any time.
//!
//! ```text
//! does the best candidate hold the Lease?   yes: wait
//! has each candidate just responded?        no:  ping it, and leave it out if it stays silent
//! is the Lease free?                        yes: grant it; no: ask its holder to give way
//! ```
//!
//! Upstream: leaderelection.Controller.reconcileElectionStep

use pintle_catalog::validation::OLDEST_EMULATION_VERSION;
use pintle_meta::time::{MicroTime, Time};
use pintle_meta::{Object, Value};
use semver::{BuildMetadata, Version};

// All times are in microseconds.
const SECOND: i64 = 1_000_000;
/// A candidate has this time to respond to a ping, and its response counts for as long.
const ELECTION_DURATION: i64 = 5 * SECOND;
/// A candidate that is not renewed for this time is deleted. It gets a ping after half of it.
const CANDIDATE_LIFETIME: i64 = 30 * 60 * SECOND;

/// What an election reads of a LeaseCandidate.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) name: String,
    strategy: String,
    emulation_version: Option<Version>,
    binary_version: Option<Version>,
    created: i64,
    renewed: Option<i64>,
    pinged: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Liveness {
    /// It has just renewed itself.
    Alive,
    /// Only a ping can show whether it still runs.
    Unknown,
    /// It still has time to respond to its ping.
    Pinged,
    /// It takes no part until it renews itself.
    Silent,
}

/// What an election reads of its Lease. A missing Lease has the default.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Lease<'a> {
    /// `None` also if the Lease has expired.
    pub(super) holder: Option<&'a str>,
    pub(super) preferred_holder: Option<&'a str>,
    pub(super) strategy: &'a str,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step<'a> {
    Wait,
    /// Ask these candidates to renew themselves.
    Ping(Vec<&'a str>),
    Write {
        strategy: &'a str,
        holder: HolderChange<'a>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HolderChange<'a> {
    /// The controller of the strategy chooses.
    Keep,
    Grant(&'a str),
    /// Sets or removes `preferredHolder`. While it is set, the holder does not renew the Lease.
    Prefer(Option<&'a str>),
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the LeaseCandidates {0:?} and {1:?} have the same binary version, but different strategies")]
pub(super) struct StrategyConflict(String, String);

pub(super) fn decide<'a>(
    lease: Lease<'_>,
    candidates: &'a [Candidate],
    now: i64,
) -> Result<Step<'a>, StrategyConflict> {
    let candidates: Vec<&Candidate> =
        candidates.iter().filter(|candidate| candidate.liveness(now) != Liveness::Silent).collect();
    let outcome = outcome_among(&candidates, lease);

    // The controller of another strategy relies on the pings for as long as the Lease is free.
    let is_settled = lease.holder.is_some() && outcome == Ok(Step::Wait);
    let has_old_candidate = candidates.iter().any(|candidate| candidate.age(now) > CANDIDATE_LIFETIME / 2);
    if is_settled && !has_old_candidate {
        return outcome;
    }

    let names_of = |liveness: Liveness| -> Vec<&'a str> {
        let selected = candidates.iter().filter(|candidate| candidate.liveness(now) == liveness);
        selected.map(|candidate| candidate.name.as_str()).collect()
    };
    let unknown = names_of(Liveness::Unknown);
    if !unknown.is_empty() {
        return Ok(Step::Ping(unknown));
    }
    if !names_of(Liveness::Pinged).is_empty() {
        return Ok(Step::Wait);
    }
    outcome
}

/// The step that follows if all of these candidates are alive.
fn outcome_among<'a>(candidates: &[&'a Candidate], lease: Lease<'_>) -> Result<Step<'a>, StrategyConflict> {
    let Some(strategy) = strategy_of(candidates)? else { return Ok(Step::Wait) };
    if strategy != OLDEST_EMULATION_VERSION {
        if lease.strategy == strategy {
            return Ok(Step::Wait);
        }
        return Ok(Step::Write { strategy, holder: HolderChange::Keep });
    }

    let Some(best) = oldest_of(candidates, lease.holder) else { return Ok(Step::Wait) };
    let Some(holder) = lease.holder else {
        return Ok(Step::Write { strategy, holder: HolderChange::Grant(best) });
    };

    let preferred_holder = (best != holder).then_some(best);
    if preferred_holder == lease.preferred_holder {
        return Ok(Step::Wait);
    }
    Ok(Step::Write { strategy, holder: HolderChange::Prefer(preferred_holder) })
}

/// The newest program knows the most strategies, so it chooses.
///
/// Upstream: leaderelection.pickBestStrategy
fn strategy_of<'a>(candidates: &[&'a Candidate]) -> Result<Option<&'a str>, StrategyConflict> {
    let Some(newest) = candidates.iter().max_by_key(|candidate| &candidate.binary_version) else {
        return Ok(None);
    };

    let mut equally_new = candidates.iter().filter(|other| other.binary_version == newest.binary_version);
    match equally_new.find(|other| other.strategy != newest.strategy) {
        Some(other) => Err(StrategyConflict(other.name.clone(), newest.name.clone())),
        None => Ok(Some(&newest.strategy)),
    }
}

/// Among equal candidates the holder stays, because a component exits when it loses its Lease.
///
/// Upstream: leaderelection.pickBestLeaderOldestEmulationVersion
fn oldest_of<'a>(candidates: &[&'a Candidate], holder: Option<&str>) -> Option<&'a str> {
    let ranks = candidates.iter().filter_map(|candidate| {
        let versions = (candidate.emulation_version.as_ref()?, candidate.binary_version.as_ref()?);
        let name = candidate.name.as_str();
        Some((versions, candidate.created, holder != Some(name), name))
    });
    ranks.min().map(|(.., name)| name)
}

impl Candidate {
    pub(super) fn read(object: &Value) -> Candidate {
        let text = |field: &str| object.text_at(&["spec", field]);
        let time = |field: &str| MicroTime::parse(text(field)).ok().map(MicroTime::unix_micros);
        let version = |field: &str| {
            // The part after a `+` does not count in a comparison.
            Some(Version { build: BuildMetadata::EMPTY, ..Version::parse(text(field)).ok()? })
        };
        let created = Time::from_value(&object["metadata"]["creationTimestamp"]).map_or(0, Time::unix);

        Candidate {
            name: object.name().to_owned(),
            strategy: text("strategy").to_owned(),
            emulation_version: version("emulationVersion"),
            binary_version: version("binaryVersion"),
            created: created.saturating_mul(SECOND),
            renewed: time("renewTime"),
            pinged: time("pingTime"),
        }
    }

    /// Upstream: leaderelection.isLeaseCandidateExpired
    pub(super) fn is_expired(&self, now: i64) -> bool {
        self.age(now) > CANDIDATE_LIFETIME
    }

    /// Time since its last sign of life.
    fn age(&self, now: i64) -> i64 {
        now.saturating_sub(self.renewed.unwrap_or(self.created))
    }

    fn liveness(&self, now: i64) -> Liveness {
        let Some(renewed) = self.renewed.filter(|_| !self.is_expired(now)) else { return Liveness::Silent };

        match self.pinged.filter(|pinged| *pinged > renewed) {
            // A ping in the far future must not hold up the election.
            Some(pinged) if now.abs_diff(pinged) < ELECTION_DURATION.unsigned_abs() => Liveness::Pinged,
            Some(_) => Liveness::Silent,
            None if self.age(now) < ELECTION_DURATION => Liveness::Alive,
            None => Liveness::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 10_000 * SECOND;

    /// A candidate of two minor versions, which has just renewed itself.
    fn candidate(name: &str, emulation: u64, binary: u64) -> Candidate {
        Candidate {
            name: name.to_owned(),
            strategy: OLDEST_EMULATION_VERSION.to_owned(),
            emulation_version: Some(Version::new(1, emulation, 0)),
            binary_version: Some(Version::new(1, binary, 0)),
            created: 0,
            renewed: Some(NOW),
            pinged: None,
        }
    }

    fn held_by(holder: &str) -> Lease<'_> {
        Lease { holder: Some(holder), ..Lease::default() }
    }

    fn write(holder: HolderChange<'_>) -> Step<'_> {
        Step::Write { strategy: OLDEST_EMULATION_VERSION, holder }
    }

    #[test]
    fn candidates_rank_by_emulation_version_then_binary_version_then_age() {
        let younger = Candidate { created: 1, ..candidate("b", 10, 10) };
        let ranked = [candidate("d", 9, 12), candidate("c", 10, 10), younger, candidate("a", 10, 11)];

        for best in 0..ranked.len() {
            let step = decide(Lease::default(), &ranked[best..], NOW).unwrap();
            assert_eq!(step, write(HolderChange::Grant(&ranked[best].name)));
        }
    }

    #[test]
    fn holder_gives_way_only_to_a_better_candidate() {
        let candidates = [candidate("a", 35, 35), candidate("b", 35, 35), candidate("c", 36, 36)];
        let step = |lease| decide(lease, &candidates, NOW).unwrap();

        assert_eq!(step(held_by("b")), Step::Wait);
        assert_eq!(step(held_by("c")), write(HolderChange::Prefer(Some("a"))));
        assert_eq!(step(Lease { preferred_holder: Some("a"), ..held_by("c") }), Step::Wait);
        assert_eq!(
            step(Lease { preferred_holder: Some("gone"), ..held_by("a") }),
            write(HolderChange::Prefer(None))
        );
    }

    #[test]
    fn silent_candidate_is_awaited_once_and_then_left_out() {
        let mut candidates = [candidate("dead", 35, 35), candidate("alive", 36, 36)];
        let free = Lease::default();
        let ping = NOW + 60 * SECOND;
        assert_eq!(decide(free, &candidates, ping), Ok(Step::Ping(vec!["dead", "alive"])));

        candidates[0].pinged = Some(ping);
        candidates[1].pinged = Some(ping);
        candidates[1].renewed = Some(ping + SECOND);
        assert_eq!(decide(free, &candidates, ping + 4 * SECOND), Ok(Step::Wait));
        assert_eq!(decide(free, &candidates, ping + 5 * SECOND), Ok(write(HolderChange::Grant("alive"))));

        assert_eq!(decide(held_by("alive"), &candidates, ping + 60 * SECOND), Ok(Step::Wait));
        assert_eq!(
            decide(held_by("alive"), &candidates, ping + 1000 * SECOND),
            Ok(Step::Ping(vec!["alive"]))
        );
    }

    #[test]
    fn newest_candidate_chooses_the_strategy() {
        let strategy = "example.com/own";
        let other = Candidate { strategy: strategy.to_owned(), ..candidate("b", 36, 36) };
        let candidates = [candidate("a", 35, 35), other, candidate("c", 36, 36)];

        let step = decide(Lease::default(), &candidates[..2], NOW);
        assert_eq!(step, Ok(Step::Write { strategy, holder: HolderChange::Keep }));
        assert_eq!(decide(Lease { strategy, ..Lease::default() }, &candidates[..2], NOW), Ok(Step::Wait));
        assert_eq!(decide(Lease::default(), &candidates, NOW), Err(StrategyConflict("b".into(), "c".into())));
    }
}
