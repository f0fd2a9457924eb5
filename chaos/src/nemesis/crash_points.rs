//! Crashes at named points in the code of a member (`PINTLE_CRASH_AT`), and the work that leads to each point.
//!
//! Some of that work makes a leader send a snapshot, because it has purged the entries that a follower lacks.

use super::Nemesis;
use super::disks::within;
use crate::cluster::{Admin, Bootstrap, Cluster, HEAL_TIMEOUT, check_hashes};
use crate::failure::Failure;
use pintle_launcher::Log;
use pintle_storage::etcd::Etcd;
use pintle_storage::{Compare, Op, Relation, Storage, Target, Txn};
use rand::RngCore;
use std::collections::BTreeSet;
use std::path::Path;
use std::pin::pin;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// What a member logs before it kills itself.
const REACHED: &str = "crash point reached";
/// Timeout of the work that leads to a point.
const REACH_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Delay before a compaction, a defragmentation or a transfer of leadership is requested again.
const RETRY_INTERVAL: Duration = Duration::from_millis(300);

/// Size of a log entry that makes the log grow.
const BALLAST_BYTES: usize = 64 << 10;
/// Delay after a failed write.
const WRITE_RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// Attempts of a transfer. On a busy machine the leader can change during one.
const ATTEMPTS: usize = 5;

/// Work during which a member passes a point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Work {
    WriteSnapshot,
    ReceiveSnapshot,
    Compact,
    Defragment,
    ChangeMembers,
}

const POINTS: [(&str, Work); 15] = [
    ("snapshot-written", Work::WriteSnapshot),
    ("snapshot-renamed", Work::WriteSnapshot),
    ("log-purge-recorded", Work::WriteSnapshot),
    ("log-segment-removed", Work::WriteSnapshot),
    ("snapshot-part-received", Work::ReceiveSnapshot),
    ("snapshot-received", Work::ReceiveSnapshot),
    ("snapshot-install-begun", Work::ReceiveSnapshot),
    ("snapshot-install-written", Work::ReceiveSnapshot),
    ("compaction-applied", Work::Compact),
    ("compaction-removing", Work::Compact),
    ("defragment-copied", Work::Defragment),
    ("defragment-switched", Work::Defragment),
    ("member-added", Work::ChangeMembers),
    ("voters-changing", Work::ChangeMembers),
    ("member-removed", Work::ChangeMembers),
];

/// A member that was started with a crash point.
struct Armed {
    index: usize,
    log: Log,
    /// Size of its log before the start.
    log_length: u64,
}

impl Armed {
    fn has_crashed(&self) -> bool {
        self.log.since(self.log_length).contains(REACHED)
    }

    /// Repeats a step until the member has crashed, or the time is up. Requests fail because of the crash, so
    /// the steps ignore their errors.
    async fn repeat(&self, pause: Duration, step: impl AsyncFn()) -> Result<(), Failure> {
        let repeating = async {
            while !self.has_crashed() {
                step().await;
                sleep(pause).await;
            }
        };

        let _ = timeout(REACH_TIMEOUT, repeating).await;
        Ok(())
    }
}

impl Nemesis {
    /// Restarts a member with a crash point, and makes it pass the point. It must recover at its next start.
    pub(super) async fn crash_at_point(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let needs_others = |work: Work| matches!(work, Work::ReceiveSnapshot | Work::ChangeMembers);
        let points: Vec<_> =
            POINTS.iter().filter(|(_, work)| cluster.len() > 2 || !needs_others(*work)).collect();
        let (name, work) = *points[self.next_crash_point % points.len()];
        self.next_crash_point += 1;

        let storage = cluster.client()?;
        let admin = cluster.admin();

        let index = self.kill_any(cluster).await?;
        if work == Work::ReceiveSnapshot {
            let leader = self.leader(cluster).await;
            let directory = cluster.members[leader].directory();
            // After the timeout the member catches up from the log, and the point is not reached.
            let _ = timeout(REACH_TIMEOUT, purge_log(&storage, &directory)).await;
        }

        let process = &mut cluster.members[index].process;
        let armed = Armed { index, log: process.log.clone(), log_length: process.log.length() };
        process.next_variables = vec![format!("PINTLE_CRASH_AT={name}")];
        cluster.run(index)?;

        let compactable = self.compactable;
        if work == Work::Compact {
            self.compacted = compactable;
        }
        let step = async || match work {
            Work::WriteSnapshot => grow_log(&storage).await,
            Work::Compact => {
                let _may_fail = storage.compact(compactable).await;
            }
            Work::Defragment => {
                let _may_fail = admin.defragment(index).await;
            }
            Work::ReceiveSnapshot | Work::ChangeMembers => {}
        };

        match work {
            Work::ChangeMembers => self.replace_other(cluster, &admin, &armed).await?,
            Work::WriteSnapshot => self.supervise(cluster, &armed, armed.repeat(POLL_INTERVAL, step)).await?,
            _ => self.supervise(cluster, &armed, armed.repeat(RETRY_INTERVAL, step)).await?,
        }

        // It may still have its crash point.
        cluster.kill(index).await?;
        if armed.has_crashed() {
            self.count_kill();
            self.note(name);
        } else {
            self.note(format!("{name} not reached"));
        }
        cluster.heal().await
    }

    /// Replaces another member while the one with the crash point leads.
    async fn replace_other(
        &mut self,
        cluster: &mut Cluster,
        admin: &Admin,
        armed: &Armed,
    ) -> Result<(), Failure> {
        let other = (armed.index + 1) % cluster.len();
        let lead = async {
            while !armed.has_crashed() && !admin.try_move_leader(armed.index).await {
                sleep(RETRY_INTERVAL).await;
            }
        };
        let remove = async {
            // Another leader can change the members as well.
            let _ = timeout(REACH_TIMEOUT, lead).await;
            admin.remove(other).await
        };
        self.supervise(cluster, armed, remove).await?;

        self.kill(cluster, other).await?;
        cluster.lose_directory(other)?;
        self.supervise(cluster, armed, admin.add(other)).await?;
        cluster.members[other].bootstrap = Bootstrap::Added;
        cluster.run(other)
    }

    /// Waits for some work, and meanwhile restarts the member without its crash point when it has ended.
    async fn supervise(
        &mut self,
        cluster: &mut Cluster,
        armed: &Armed,
        work: impl Future<Output = Result<(), Failure>>,
    ) -> Result<(), Failure> {
        let mut work = pin!(work);
        loop {
            if let Ok(done) = timeout(POLL_INTERVAL, &mut work).await {
                return done;
            }
            if !cluster.members[armed.index].process.has_exited() {
                continue;
            }

            if !armed.has_crashed() {
                let what = format!("m{} ended before its crash point:\n{}", armed.index, armed.log.tail());
                return Err(cluster.unhealthy(what));
            }
            cluster.kill(armed.index).await?;
            cluster.run(armed.index)?;
        }
    }

    /// Makes one member send a snapshot to another. Afterwards all members must have the same contents.
    pub(crate) async fn send_snapshot(
        &mut self,
        cluster: &mut Cluster,
        from: usize,
        to: usize,
    ) -> Result<(), Failure> {
        for _ in 0..ATTEMPTS {
            if self.try_send_snapshot(cluster, from, to).await? {
                let revision = cluster.client()?.revision().await.map_err(Failure::Ended)?;
                cluster.heal().await?;
                return check_hashes(cluster, revision, &mut self.statistics.violations).await;
            }
        }
        Err(cluster.unhealthy(format!("m{from} did not lead for long enough to send a snapshot to m{to}")))
    }

    /// Returns whether `from` has led all the time, so that no other member can have sent entries.
    async fn try_send_snapshot(
        &mut self,
        cluster: &mut Cluster,
        from: usize,
        to: usize,
    ) -> Result<bool, Failure> {
        cluster.heal().await?;
        let admin = cluster.admin();

        let leads = async || {
            admin.leadership().await.is_some_and(|leader| leader.index == from)
                || admin.try_move_leader(from).await
        };
        if !within(HEAL_TIMEOUT, leads).await {
            return Err(cluster.unhealthy(format!("m{from} could not be made the leader")));
        }
        let Some(leadership) = admin.leadership().await.filter(|leader| leader.index == from) else {
            return Ok(false);
        };

        self.kill(cluster, to).await?;
        let storage = cluster.client_of(from)?;
        if timeout(HEAL_TIMEOUT, purge_log(&storage, &cluster.members[from].directory())).await.is_err() {
            return Err(cluster.unhealthy(format!("m{from} did not purge its log while m{to} was down")));
        }

        // A member responds to a linearizable read only when it has caught up.
        cluster.heal().await?;
        Ok(admin.leadership().await == Some(leadership))
    }
}

/// Makes the log grow until the member with this data directory has purged its current entries, and later ones.
async fn purge_log(storage: &Etcd, directory: &Path) {
    let current = segments(directory).last().copied().unwrap_or_default();

    while segments(directory).first().is_none_or(|oldest| *oldest <= current + 1) {
        grow_log(storage).await;
    }
}

/// Numbers of the log segments in a data directory.
fn segments(directory: &Path) -> BTreeSet<u64> {
    let files = std::fs::read_dir(directory.join("log")).into_iter().flatten().flatten();
    let number = |name: &str| u64::from_str_radix(name.strip_suffix(".log")?, 16).ok();

    files.filter_map(|file| number(file.file_name().to_str()?)).collect()
}

/// Adds a large entry to the log that changes no key, because its condition is false.
async fn grow_log(storage: &Etcd) {
    let never = Compare::new("/ballast", Relation::Equal, Target::Version(1));
    // Only half of it can be compressed, so that it fills segments.
    let mut value = vec![0; BALLAST_BYTES];
    rand::rng().fill_bytes(&mut value[..BALLAST_BYTES / 2]);
    let ballast = Txn::new().when(never).then(Op::put("/ballast", value));

    if storage.txn(ballast).await.is_err() {
        sleep(WRITE_RETRY_INTERVAL).await;
    }
}
