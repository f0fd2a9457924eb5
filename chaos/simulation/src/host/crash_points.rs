//! Kills a simulated member at a crash point. A member can't be stopped in the middle of a function, so its disk is
//! copied there, and every later write fails. It acknowledges nothing more until it is killed after the step.

use pintle_fakedisk::Disk;
use pintle_raftstore::crash_point::{self, CrashPoint};
use std::cell::RefCell;
use std::collections::BTreeSet;

thread_local! {
    /// Set while a member runs and crash points are armed.
    static TRAP: RefCell<Option<Trap>> = const { RefCell::new(None) };
}

struct Trap {
    armed: BTreeSet<CrashPoint>,
    disk: Disk,
    crash: Option<Crash>,
}

/// A crash point that a member has reached.
#[derive(Debug)]
pub(super) struct Crash {
    pub(super) point: CrashPoint,
    /// Contents of the disk at that moment.
    pub(super) disk: Disk,
}

/// Runs a member. The first armed point that it reaches is returned, and is no longer armed.
pub(super) fn run(armed: &mut BTreeSet<CrashPoint>, disk: &Disk, work: impl FnOnce()) -> Option<Crash> {
    if armed.is_empty() {
        work();
        return None;
    }

    crash_point::set_handler(reach);
    TRAP.set(Some(Trap { armed: std::mem::take(armed), disk: disk.clone(), crash: None }));
    work();
    let trap = TRAP.take()?;
    *armed = trap.armed;
    trap.crash
}

fn reach(point: CrashPoint) {
    TRAP.with_borrow_mut(|trap| {
        if let Some(trap) = trap
            && trap.crash.is_none()
            && trap.armed.remove(&point)
        {
            trap.crash = Some(Crash { point, disk: trap.disk.after_exit() });
            trap.disk.log.fail_after(0);
            trap.disk.snapshots.fail_after(0);
        }
    });
}
