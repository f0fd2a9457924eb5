//! Times within which a cluster must recover. Each follows from Pintle's timers with default flags. The simulation
//! enforces the tight value, because its time is virtual. Real processes get more.

use std::time::Duration;

/// Margin for real processes to get their CPU time on a busy machine, and for TCP to retransmit after a partition.
const LOAD_FACTOR: u32 = 4;

/// Time within which a healthy majority acknowledges a write: the 5 s after which a leader regards its disk as
/// stalled and an election, or the timeout of a request that a fault has lost.
pub const STORAGE_FAILOVER: Duration = Duration::from_secs(10);

/// Time for an API server to connect to another member.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time after which an API server opens a storage watch again that lags.
const LAG_TIMEOUT: Duration = Duration::from_secs(15);
/// Duration of the Lease of the controllers.
const CONTROLLERS_LEASE: Duration = Duration::from_secs(15);

/// A named limit of the time to recover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bound {
    /// Its name in reports.
    pub name: &'static str,
    /// The limit if computing takes no time.
    pub tight: Duration,
    real: Duration,
}

impl Bound {
    /// Until the next acknowledged write, while storage has a healthy majority.
    pub const FAILOVER: Bound = Bound::new("failover", STORAGE_FAILOVER.saturating_add(CONNECT_TIMEOUT));

    /// From the end of a fault until each API server is ready, and has acknowledged a write.
    pub const RECOVERY: Bound = Bound::new("recovery", Bound::FAILOVER.tight.saturating_add(LAG_TIMEOUT));

    /// From the death of the server that runs the controllers until those of another server work.
    pub const TAKEOVER: Bound =
        Bound::new("takeover", Bound::FAILOVER.tight.saturating_add(CONTROLLERS_LEASE));

    const fn new(name: &'static str, tight: Duration) -> Bound {
        Bound { name, tight, real: tight.saturating_mul(LOAD_FACTOR) }
    }

    /// From the last write that has filled the disks until their history is compacted, and writes succeed. A
    /// revision is kept for less than two intervals, however busy the machine is.
    pub fn free_space(compaction_interval: Duration) -> Bound {
        let kept = 2 * compaction_interval;

        Bound { name: "free space", tight: kept + Bound::RECOVERY.tight, real: kept + Bound::RECOVERY.real }
    }

    /// The limit for real processes.
    pub const fn real(self) -> Duration {
        self.real
    }
}
