//! Disk space of the members, as this member knows it. Below the reserve, only writes that grow the data are rejected:
//! deletes, compactions, lease expiry and membership changes need little space and free much. openraft stops at the
//! first failed write, so while the disk is exhausted no entry is passed to it; votes, truncation and reads continue.
//!
//! ```text
//! free bytes:  0 | exhausted: no entries | reserve / 8 | low: no growth | reserve + copy | short | sufficient
//! ```
//!
//! `copy` is the space for a snapshot or a defragmentation, so growth never takes what is needed to free space. While
//! space is short, the member frees what it can. It does so, too, when the leader's snapshot does not fit.
//!
//! Part of the reserve is allocated in a file, so that other programs can't use it. It is released when they have
//! filled the disk.
//!
//! The cluster can store more data if a majority of the voters has space for it. Members report their space to each
//! other (node/maintenance/alarms.rs).

use crate::store::exhausted_below;
use parking_lot::{Mutex, RwLock};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// Time for which space counts as short after a snapshot did not fit. A leader offers it again much sooner.
const SNAPSHOT_AWAITED: Duration = Duration::from_secs(30);

/// Free disk space and quota, shared by the tasks that measure them and those that write.
#[derive(Clone, Debug, Default)]
pub struct DiskQuota(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    disk: watch::Sender<Disk>,
    over_quota: AtomicU64,
    rejects_growth: AtomicBool,
    reports: RwLock<Reports>,
    /// When a snapshot of the leader did not fit, unless a later one did.
    snapshot_rejected: Mutex<Option<Instant>>,
}

/// Disk of this member, as last measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Disk {
    space: DiskSpace,
    /// Bytes that can be written before the disk is exhausted. `None` before the first measurement.
    free_bytes: Option<u64>,
    /// Time since when the free space is below the reserve.
    low_since: Option<Instant>,
    /// Whether space is low, or would soon be.
    is_short: bool,
    /// Size of history and of the files that were set aside.
    expendable_bytes: u64,
    /// Whether it is about to be low.
    is_scarce: bool,
}

/// State of the free disk space.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum DiskSpace {
    /// All writes are possible.
    #[default]
    Sufficient,
    /// Only writes that do not grow the data are possible.
    Low,
    /// No writes are possible.
    Exhausted,
}

impl DiskQuota {
    /// Records the free space of the disk in bytes. `reserve` bytes should stay free, and `copy` more for a copy of the
    /// state. Files of `expendable_bytes` count as free, because the member deletes them when it needs their space.
    pub fn note_free(&self, reserve: u64, copy: u64, free: u64, expendable_bytes: u64) {
        // An entry is written at once, so the space for it must be free already.
        let free = if free < exhausted_below(reserve) { free } else { free.saturating_add(expendable_bytes) };
        let before = *self.0.disk.borrow();
        let space = DiskSpace::of(reserve, copy, free, before.space);
        let low_since = match space {
            DiskSpace::Sufficient => None,
            DiskSpace::Low | DiskSpace::Exhausted => before.low_since.or_else(|| Some(Instant::now())),
        };

        let free_bytes = Some(free.saturating_sub(exhausted_below(reserve)));
        // The margin takes the writes that arrive while a snapshot is written.
        let needed = reserve.saturating_mul(2).saturating_add(copy + copy / 3);
        let is_short = free < needed;
        let is_scarce = free < reserve.saturating_add(reserve / 2).saturating_add(copy);
        self.0.disk.send_replace(Disk {
            space,
            free_bytes,
            low_since,
            is_short,
            expendable_bytes,
            is_scarce,
        });

        if space == before.space {
            return;
        }
        match space {
            DiskSpace::Sufficient => tracing::info!(free, "disk space is sufficient again"),
            DiskSpace::Low => tracing::error!(
                free,
                reserve,
                copy,
                "disk space or inodes are low (alarm NOSPACE): writes that grow the data are rejected unless a majority of \
                 members has space; delete keys and compact, or enlarge the disk"
            ),
            DiskSpace::Exhausted => {
                tracing::error!(
                    free,
                    reserve,
                    "disk space is exhausted: this member accepts no writes until there are free bytes and inodes"
                );
            }
        }
    }

    /// Whether this member's disk is exhausted.
    pub fn is_exhausted(&self) -> bool {
        self.0.disk.borrow().space == DiskSpace::Exhausted
    }

    /// Waits until this member's free disk space is below the reserve.
    pub async fn low(&self) {
        self.when(|space| space != DiskSpace::Sufficient).await;
    }

    /// Waits until this member's disk is exhausted.
    pub async fn exhausted(&self) {
        self.when(|space| space == DiskSpace::Exhausted).await;
    }

    /// Waits until this member's disk is no longer exhausted.
    pub async fn available(&self) {
        self.when(|space| space != DiskSpace::Exhausted).await;
    }

    async fn when(&self, is_reached: impl Fn(DiskSpace) -> bool) {
        let mut disk = self.0.disk.subscribe();
        // Can fail only without a sender, which `self` has.
        let _ = disk.wait_for(|disk| is_reached(disk.space)).await;
    }

    /// Whether this many bytes can be written before the disk is exhausted, according to the last measurement.
    pub fn has_free_bytes(&self, bytes: u64) -> bool {
        self.0.disk.borrow().free_bytes.is_none_or(|free_bytes| bytes <= free_bytes)
    }

    /// Whether this member's free disk space is below the reserve.
    pub fn is_low(&self) -> bool {
        self.0.disk.borrow().space != DiskSpace::Sufficient
    }

    /// How long this member's free disk space has been below the reserve.
    pub fn low_for(&self) -> Duration {
        self.0.disk.borrow().low_since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Whether this member should free space, although that makes it write more.
    pub fn is_short(&self) -> bool {
        self.0.disk.borrow().is_short || self.awaits_space()
    }

    /// Size of history and of the files that were set aside, in bytes.
    pub fn expendable_bytes(&self) -> u64 {
        self.0.disk.borrow().expendable_bytes
    }

    /// Whether this member has to free all that it can, because writes or a snapshot are rejected, or soon will be.
    pub fn is_scarce(&self) -> bool {
        self.0.disk.borrow().is_scarce || self.awaits_space()
    }

    /// Whether there is space for a snapshot of the leader that needs this many more bytes. If not, space becomes
    /// scarce, so that a later attempt succeeds.
    pub fn admit_snapshot(&self, bytes: u64) -> bool {
        let fits = self.has_free_bytes(bytes);
        if !fits && !self.awaits_space() {
            tracing::warn!(bytes, "not enough disk space for the leader's snapshot; freeing space");
        }

        *self.0.snapshot_rejected.lock() = if fits { None } else { Some(Instant::now()) };
        fits
    }

    /// Whether a snapshot of the leader waits for space.
    pub fn awaits_space(&self) -> bool {
        self.0.snapshot_rejected.lock().is_some_and(|at| at.elapsed() < SNAPSHOT_AWAITED)
    }

    /// Whether this member has no space for more data, on its disk or in its quota.
    pub fn is_full(&self) -> bool {
        self.is_low() || self.over_quota() > 0
    }

    /// Size of the largest write that exceeded the quota in bytes, until there is space for it; otherwise 0.
    pub fn over_quota(&self) -> u64 {
        self.0.over_quota.load(Ordering::Relaxed)
    }

    /// Records that a write of this size exceeds the quota. 0: there is space again.
    pub fn set_over_quota(&self, bytes: u64) {
        let was_exceeded = self.0.over_quota.swap(bytes, Ordering::Relaxed) > 0;
        let is_exceeded = bytes > 0;

        if is_exceeded && !was_exceeded {
            tracing::error!(
                bytes,
                "a write exceeds --quota-backend-bytes (alarm NOSPACE): writes that grow the data are rejected; \
                 delete keys and compact"
            );
        } else if was_exceeded && !is_exceeded {
            tracing::info!("the data is below its quota again");
        }
    }

    /// Records whether another member reports that it has no space for more data.
    pub fn note_report(&self, member: u64, no_space: bool) {
        self.0.reports.write().note(member, no_space);
    }

    /// Whether another member reported no space last time.
    pub fn lacks_space(&self, member: u64) -> bool {
        self.0.reports.read().lacks_space(member)
    }

    /// Whether another member has space for more data. `None` without a recent report.
    pub fn has_space(&self, member: u64) -> Option<bool> {
        self.0.reports.read().has_space(member)
    }

    /// Whether writes that grow the data are rejected because no majority has space for them.
    pub fn rejects_growth(&self) -> bool {
        self.0.rejects_growth.load(Ordering::Relaxed)
    }

    /// Decides whether a majority of `voters` has space. `own` is the ID of this member.
    pub fn decide_growth(&self, own: u64, voters: &[u64]) {
        let low_since = self.0.disk.borrow().low_since;
        let rejects = self.0.reports.read().majority_lacks_space(own, low_since, voters);
        self.0.rejects_growth.store(rejects, Ordering::Relaxed);
    }
}

impl DiskSpace {
    /// After low space, slightly more than the reserve is needed before it counts as sufficient, so that the state does
    /// not alternate.
    fn of(reserve: u64, copy: u64, free: u64, before: DiskSpace) -> DiskSpace {
        let margin = if before == DiskSpace::Sufficient { 0 } else { reserve / 8 };
        let sufficient = reserve.saturating_add(copy).saturating_add(margin);

        if free < exhausted_below(reserve) {
            DiskSpace::Exhausted
        } else if free < sufficient {
            DiskSpace::Low
        } else {
            DiskSpace::Sufficient
        }
    }
}

/// Disk space reserved with a file: a quarter of the reserve.
#[derive(Debug, Default)]
pub struct ReservedSpace {
    /// Size of the file in bytes.
    pub bytes: u64,
    /// Free bytes at the last measurement.
    free_before: u64,
}

impl ReservedSpace {
    /// Returns the new size of the file, on a disk with `free` free bytes besides it.
    pub fn target(&mut self, reserve: u64, free: u64) -> u64 {
        let share = reserve / 4;
        let free_before = std::mem::replace(&mut self.free_before, free);

        if free.saturating_add(self.bytes) >= reserve + 2 * share {
            share
        } else if free < share && free >= free_before {
            // A program that is still writing would use the released space, too.
            self.bytes.saturating_sub(share - free)
        } else {
            self.bytes
        }
    }
}

/// A member without a report for this long counts as unreachable.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

/// Last report of each other member.
#[derive(Debug, Default)]
struct Reports(BTreeMap<u64, Report>);

#[derive(Clone, Copy, Debug)]
struct Report {
    no_space: bool,
    at: Instant,
}

impl Reports {
    fn note(&mut self, member: u64, no_space: bool) {
        self.0.insert(member, Report { no_space, at: Instant::now() });
    }

    /// Whether the last report of a member said no space, regardless of its age.
    fn lacks_space(&self, member: u64) -> bool {
        self.0.get(&member).is_some_and(|report| report.no_space)
    }

    /// Whether a member has space. `None` without a recent report.
    fn has_space(&self, member: u64) -> Option<bool> {
        self.recent(member).map(|report| !report.no_space)
    }

    fn recent(&self, member: u64) -> Option<&Report> {
        self.0.get(&member).filter(|report| report.at.elapsed() < REPORT_TIMEOUT)
    }

    /// Whether fewer than a majority of `voters` are known to have space. `own` is the ID of this member; its disk is
    /// low since `low_since`.
    fn majority_lacks_space(&self, own: u64, low_since: Option<Instant>, voters: &[u64]) -> bool {
        let has_space = |voter: &u64| {
            if *voter == own {
                return Some(low_since.is_none());
            }

            let report = self.recent(*voter)?;
            if report.no_space {
                return Some(false);
            }

            // Members store the same data, so their disks fill up together: an earlier report does not prove that there
            // is still space.
            let is_outdated = low_since.is_some_and(|since| report.at <= since);
            if is_outdated { None } else { Some(true) }
        };

        let voters: Vec<_> = voters.iter().map(has_space).collect();
        majority_lacks_space(&voters)
    }
}

/// Decides from the space of each voter. `None` is an unreachable voter, which counts as full only if another one is.
fn majority_lacks_space(voters: &[Option<bool>]) -> bool {
    let with_space = voters.iter().filter(|has_space| **has_space == Some(true)).count();
    voters.contains(&Some(false)) && 2 * with_space <= voters.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use DiskSpace::{Exhausted, Low, Sufficient};

    #[test]
    fn leaves_low_space_only_slightly_above_the_reserve() {
        assert_eq!(DiskSpace::of(800, 0, 800, Sufficient), Sufficient);
        assert_eq!(DiskSpace::of(800, 0, 799, Sufficient), Low);
        assert_eq!(DiskSpace::of(800, 0, 899, Low), Low);
        assert_eq!(DiskSpace::of(800, 0, 900, Low), Sufficient);
        assert_eq!(DiskSpace::of(800, 0, 99, Low), Exhausted);
        assert_eq!(
            DiskSpace::of(0, 0, 0, Sufficient),
            Sufficient,
            "without a reserve all writes are possible"
        );
    }

    #[tokio::test]
    async fn keeps_space_for_a_copy_and_is_short_before_it_is_low() {
        let quota = DiskQuota::default();
        let state = |free| {
            quota.note_free(800, 3000, free, 0);
            (quota.is_short(), quota.is_low(), quota.has_free_bytes(3000))
        };

        assert_eq!(state(5600), (false, false, true));
        assert_eq!(state(3800), (true, false, true));
        assert_eq!(state(3799), (true, true, true), "growth ends while the copy still fits");
        assert!(!quota.is_exhausted());
    }

    #[test]
    fn releases_reserved_space_after_other_programs_filled_the_disk() {
        let mut reserved = ReservedSpace::default();
        assert_eq!(reserved.target(800, 1199), 0, "reserving must not make disk space low");
        assert_eq!(reserved.target(800, 10_000), 200);

        reserved.bytes = 200;
        for free in [9800, 300, 150, 0] {
            assert_eq!(reserved.target(800, free), 200, "{free}: other programs are still writing");
        }
        assert_eq!(reserved.target(800, 0), 0);

        reserved.bytes = 0;
        assert_eq!(reserved.target(800, 200), 0);

        reserved.bytes = 100;
        assert_eq!(reserved.target(800, 200), 100, "there is enough free space");
        assert_eq!(reserved.target(800, 10_000), 200);
    }

    #[test]
    fn needs_space_on_a_majority_for_growth() {
        let free = Some(true);
        let full = Some(false);
        let unknown = None;

        assert!(majority_lacks_space(&[full]));
        assert!(!majority_lacks_space(&[free]));
        assert!(!majority_lacks_space(&[free, free, full]));
        assert!(majority_lacks_space(&[free, full, full]));
        assert!(majority_lacks_space(&[free, full, unknown]));
        assert!(
            !majority_lacks_space(&[free, unknown, unknown]),
            "this is a lost quorum, not a lack of space"
        );
        assert!(majority_lacks_space(&[free, full]));
    }

    #[tokio::test(start_paused = true)]
    async fn ignores_older_reports_when_the_own_disk_is_low() {
        let mut reports = Reports::default();
        let lacks = |reports: &Reports, low_since| reports.majority_lacks_space(1, low_since, &[1, 2, 3]);

        [2, 3].into_iter().for_each(|member| reports.note(member, false));
        assert!(!lacks(&reports, None));

        tokio::time::advance(Duration::from_millis(100)).await;
        let low_since = Some(Instant::now());
        assert!(lacks(&reports, low_since), "the other disks may be full by now");

        tokio::time::advance(Duration::from_millis(100)).await;
        [2, 3].into_iter().for_each(|member| reports.note(member, false));
        assert!(!lacks(&reports, low_since));

        reports.note(3, true);
        assert!(lacks(&reports, low_since) && !lacks(&reports, None));
        assert!(reports.lacks_space(3) && !reports.lacks_space(2));

        tokio::time::advance(REPORT_TIMEOUT).await;
        assert!(!lacks(&reports, None), "old reports prove nothing");
        assert_eq!(reports.has_space(2), None);
    }
}
