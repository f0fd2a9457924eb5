//! Slow and hung disks in a simulation. Its only thread can't block in a write, so a task waits before it
//! begins one. Without a simulation every disk has its normal speed, and nothing waits here.

use std::cell::Cell;
use std::time::Duration;

/// Interval at which a task checks whether its disk still hangs.
const HUNG_POLL: Duration = Duration::from_millis(20);

thread_local! {
    static SPEEDS: Cell<DiskSpeeds> = const { Cell::new(DiskSpeeds::NORMAL) };
}

/// Part of a data directory. Each may be on a disk of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Device {
    /// The Raft log.
    Log,
    /// The snapshot files.
    Snapshots,
    /// The state database.
    State,
}

/// Speed of a simulated disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Speed {
    /// Operations have their usual latency.
    Normal,
    /// Each operation takes this much longer.
    Slow(Duration),
    /// No operation completes.
    Hung,
}

/// Speed of each [`Device`] of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpeeds([Speed; 3]);

impl DiskSpeeds {
    /// No disk is slow.
    pub const NORMAL: DiskSpeeds = DiskSpeeds([Speed::Normal; 3]);

    /// Speed of a device.
    pub fn of(self, device: Device) -> Speed {
        self.0[device as usize]
    }

    /// Changes the speed of a device.
    pub fn set(&mut self, device: Device, speed: Speed) {
        self.0[device as usize] = speed;
    }
}

/// Sets the speeds for all tasks on this thread. A simulation calls it each time before it runs a member.
pub fn set_disk_speeds(speeds: DiskSpeeds) {
    SPEEDS.set(speeds);
}

/// Whether a simulated disk hangs.
pub(crate) fn is_hung(device: Device) -> bool {
    SPEEDS.get().of(device) == Speed::Hung
}

/// Waits for as long as a simulated disk would delay an operation.
pub(crate) async fn wait_for(device: Device) {
    if let Speed::Slow(delay) = SPEEDS.get().of(device) {
        tokio::time::sleep(delay).await;
    }
    while is_hung(device) {
        tokio::time::sleep(HUNG_POLL).await;
    }
}
