//! Comparison of the members' states. All members hash their state at the same revision. A member whose hash differs
//! from that of the majority is corrupt, because its data was damaged or its program computes differently.
//!
//! ```text
//! after a start   Each member compares itself with the others. It stops if a majority contradicts it. Without a
//!                 majority, alarms are raised as below.
//! periodically    The leader compares the others with itself. A CORRUPT alarm for each different member stops all
//!                 writes until an operator has removed the member or disarmed the alarm (etcd's
//!                 server/etcdserver/corrupt.go).
//! again           A comparison that has missed a member is repeated when that member responds.
//! ```

use crate::executor;
use crate::node::{FatalError, Inner, NodeError, Result};
use crate::raft::{PeerError, Rejection};
use crate::store::HashKv;
use futures_util::future::join_all;
use pintle_storage::{Error, Reason};
use pintle_wire::pintle::peer::HashRequest;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// Number of retries for members that have not applied as much yet, or are compacted at another revision.
const TRIES: u32 = 5;
/// Interval between these retries, and between checks for a leader after a start.
const PAUSE: Duration = Duration::from_secs(1);
/// Revision of a state without writes.
const EMPTY_REVISION: u64 = 1;

/// Time until an incomplete comparison is repeated. It doubles each time, because each member reads all its data.
const REPEAT_FIRST: Duration = Duration::from_secs(5);
/// Maximum of that time.
const REPEAT_MAX: Duration = Duration::from_secs(5 * 60);

/// What happens to a member whose state differs from that of a majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Remedy {
    /// It stops after the comparison at its own start, so that the others can go on writing.
    Stop,
    /// It gets a CORRUPT alarm.
    Alarm,
}

/// What is left to do after a comparison.
enum Remaining {
    Nothing,
    /// These members were not compared.
    Members(Vec<u64>),
    /// Another member differs, and needs an alarm unless it stops.
    Alarm,
}

/// Compares the states after the start and then periodically.
pub(in crate::node) async fn compare_states(inner: Arc<Inner>) {
    if inner.store.revision() > EMPTY_REVISION {
        inner.compare_all(Remedy::Stop).await;
    }

    let Some(interval) = inner.resource_limits.corrupt_check_interval else { return };
    loop {
        tokio::time::sleep(interval).await;
        if inner.consensus.leadership().is_leader {
            inner.compare_all(Remedy::Alarm).await;
        }
    }
}

impl Inner {
    /// Repeats the comparison until it has covered all members.
    async fn compare_all(&self, mut remedy: Remedy) {
        let mut delay = REPEAT_FIRST;
        loop {
            while let Err(error) = self.reads.linearize().await {
                tracing::debug!(%error, "the state comparison waits for a leader");
                tokio::time::sleep(PAUSE).await;
            }

            match self.compare(remedy).await {
                Ok(Remaining::Nothing) => return,
                Ok(Remaining::Members(missing)) => {
                    self.wait_for_any(&missing).await;
                    // The member that returns may just have started.
                    remedy = Remedy::Stop;
                }
                Ok(Remaining::Alarm) => remedy = Remedy::Alarm,
                Err(error) => tracing::warn!(%error, "can't compare the members' states; trying again"),
            }

            tokio::time::sleep(delay).await;
            delay = REPEAT_MAX.min(2 * delay);
        }
    }

    /// Waits until one of these members is reachable or removed, or the others are due for a periodic comparison.
    async fn wait_for_any(&self, missing: &[u64]) {
        let started = Instant::now();
        let interval = self.resource_limits.corrupt_check_interval.unwrap_or(Duration::MAX);
        let is_absent = |id: &u64| self.member(*id).is_some() && !self.consensus.links().reaches(*id);
        while missing.iter().all(is_absent) && started.elapsed() < interval {
            self.next_tick(PAUSE).await;
        }
    }

    async fn compare(&self, remedy: Remedy) -> Result<Remaining> {
        let members = self.consensus.members();
        if members.len() < 2 {
            return Ok(Remaining::Nothing);
        }

        let (revision, hashes) = self.hashes().await?;
        let ids = members.iter().map(|member| member.id);
        let missing: Vec<u64> = ids.filter(|id| !hashes.contains_key(id)).collect();
        if missing.is_empty() {
            self.counters.comparisons.fetch_add(1, Ordering::Relaxed);
        }

        let own_id = self.identity.member;
        match compare_hashes(members.len(), &hashes) {
            Comparison::Equal if !missing.is_empty() => {
                tracing::warn!(
                    revision,
                    missing = missing.len(),
                    "the states of some members were not compared; trying again when they respond"
                );
                return Ok(Remaining::Members(missing));
            }
            Comparison::Equal => {
                tracing::info!(revision, members = hashes.len(), "the members' states are identical");
            }
            Comparison::Different { corrupt, by_majority: true }
                if remedy == Remedy::Stop && corrupt.contains(&own_id) =>
            {
                let error = FatalError::Corrupt { member: own_id, revision };
                tracing::error!("{error}");
                self.fail(error);
            }
            Comparison::Different { corrupt, by_majority: true } if remedy == Remedy::Stop => {
                let corrupt: Vec<_> = corrupt.iter().map(|id| format!("{id:x}")).collect();
                tracing::error!(
                    ?corrupt,
                    revision,
                    "the state of these members differs from that of the majority"
                );
                return Ok(Remaining::Alarm);
            }
            Comparison::Different { corrupt, by_majority } => {
                for member in &corrupt {
                    tracing::error!(
                        member = format!("{member:x}"),
                        revision,
                        by_majority,
                        "the state of this member differs from that of others; no more writes are accepted"
                    );
                }
                self.raise(corrupt).await?;
            }
        }
        Ok(Remaining::Nothing)
    }

    /// Raises an alarm for each of these members. Retries, because another member may raise the same alarm now, and the
    /// cluster accepts one membership change at a time.
    async fn raise(&self, mut corrupt: Vec<u64>) -> Result<()> {
        let mut tries = 0;
        loop {
            let mut failed = None;
            for member in std::mem::take(&mut corrupt) {
                if let Err(error) = self.set_corrupt(member, true).await {
                    failed = Some(error);
                    corrupt.push(member);
                }
            }

            tries += 1;
            match failed {
                Some(error) if tries == TRIES => return Err(error),
                Some(_) => tokio::time::sleep(PAUSE).await,
                None => return Ok(()),
            }
        }
    }

    /// Returns a revision and the hashes of all reachable members at this revision.
    async fn hashes(&self) -> Result<(u64, BTreeMap<u64, u32>)> {
        let mut tries = 0;
        loop {
            self.reads.linearize().await?;
            let own = self.own_hash().await?;

            let others =
                self.consensus.members().into_iter().filter(|other| other.id != self.identity.member);
            let requests = others.map(|other| async move { (other.id, self.peer_hash(other.id, own).await) });
            let responses = join_all(requests).await;

            tries += 1;
            let is_incomplete =
                responses.iter().any(|(_, response)| matches!(response, HashReply::NotComparable));
            if is_incomplete && tries < TRIES {
                tokio::time::sleep(PAUSE).await;
                continue;
            }

            let mut hashes = BTreeMap::from([(self.identity.member, own.hash)]);
            for (id, response) in responses {
                match response {
                    HashReply::Hash(hash) => {
                        hashes.insert(id, hash);
                    }
                    HashReply::NotComparable => tracing::info!(
                        member = format!("{id:x}"),
                        "can't compare this member's state: it has applied too little or is compacted at another \
                         revision"
                    ),
                    HashReply::Unavailable(why) => tracing::info!(
                        member = format!("{id:x}"),
                        why,
                        "can't get the hash of a member's state"
                    ),
                }
            }
            return Ok((own.revision, hashes));
        }
    }

    async fn own_hash(&self) -> Result<HashKv> {
        let store = Arc::clone(&self.store);
        let hashing = executor::blocking(move || store.hash_kv(0));
        let hashed = hashing.await.map_err(|_| NodeError::Storage(Error::NotApplied(Reason::Stopped)))?;
        hashed.map_err(|error| NodeError::from_store_read(error, self.store.compacted()))
    }

    async fn peer_hash(&self, id: u64, own: HashKv) -> HashReply {
        let Some(peer) = self.peer(id) else {
            return HashReply::Unavailable("it is no longer a member".to_owned());
        };

        let revision = i64::try_from(own.revision).unwrap_or(i64::MAX);
        match peer.hash(HashRequest { revision }).await {
            // A hash covers the history since the compaction, so only those with the same two revisions are comparable.
            Ok(theirs) if theirs.compacted == own.compacted && theirs.revision == own.revision => {
                HashReply::Hash(theirs.hash)
            }
            Ok(_) | Err(PeerError::Rejected(Rejection::Unavailable(_))) => HashReply::NotComparable,
            Err(error) => HashReply::Unavailable(error.to_string()),
        }
    }
}

/// Response of a member.
enum HashReply {
    Hash(u32),
    /// The member has not applied as much, or is compacted at another revision.
    NotComparable,
    /// The member did not respond.
    Unavailable(String),
}

#[derive(Debug, PartialEq, Eq)]
enum Comparison {
    Equal,
    Different {
        /// Corrupt members: all but the majority, or all if there is no majority.
        corrupt: Vec<u64>,
        by_majority: bool,
    },
}

/// Compares the hashes of the members that responded, out of `member_count` in total.
fn compare_hashes(member_count: usize, hashes: &BTreeMap<u64, u32>) -> Comparison {
    let mut counts: BTreeMap<u32, usize> = BTreeMap::new();
    for hash in hashes.values() {
        *counts.entry(*hash).or_default() += 1;
    }
    if counts.len() < 2 {
        return Comparison::Equal;
    }

    let majority = counts.iter().find(|(_, count)| **count > member_count / 2).map(|(hash, _)| *hash);
    let corrupt = hashes.iter().filter(|(_, hash)| Some(**hash) != majority).map(|(id, _)| *id).collect();
    Comparison::Different { corrupt, by_majority: majority.is_some() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_members_that_contradict_a_majority() {
        let compare =
            |members, hashes: &[(u64, u32)]| compare_hashes(members, &hashes.iter().copied().collect());
        let different =
            |corrupt: &[u64], by_majority| Comparison::Different { corrupt: corrupt.to_vec(), by_majority };

        assert_eq!(compare(3, &[(1, 7), (2, 7), (3, 7)]), Comparison::Equal);
        assert_eq!(compare(3, &[(1, 7)]), Comparison::Equal);
        assert_eq!(compare(3, &[(1, 7), (2, 8), (3, 7)]), different(&[2], true));
        assert_eq!(compare(3, &[(1, 7), (2, 8)]), different(&[1, 2], false));
        assert_eq!(compare(3, &[(1, 7), (2, 8), (3, 9)]), different(&[1, 2, 3], false));
        assert_eq!(compare(5, &[(1, 7), (2, 8), (3, 7), (4, 9), (5, 7)]), different(&[2, 4], true));
        assert_eq!(
            compare(5, &[(1, 7), (2, 8), (3, 7)]),
            different(&[1, 2, 3], false),
            "two of five are not a majority"
        );
    }
}
