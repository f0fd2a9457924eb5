//! Simulated machine: starts, pauses and kills its member, loses power, and has its own clocks.
//!
//! A member can't be stopped in the middle of a function, so at a crash point its disk is copied, and every later
//! write fails. It acknowledges nothing more until it is killed after the step.

mod options;

pub(crate) use options::{BATCH_BYTES, Flags, RAFT_TIMEOUTS, SCRUB_REST};

use crate::disk_contents::after_power_loss;
use crate::network::{Address, Network, NodeTransport, ReachableNode};
use crate::random::Random;
use parking_lot::Mutex;
use pintle_fakedisk::Disk;
use pintle_raftstore::crash_point::{self, CrashPoint};
use pintle_raftstore::executor::{DiskSpeeds, set_disk_speeds};
use pintle_raftstore::node::{FatalError, Node, Options, StartError};
use pintle_raftstore::raft::RaftTimeouts;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, EnterGuard, Handle, Runtime};

/// Number of members that a cluster has at first, or grows to. They are on the first machines.
pub(crate) const MEMBERS: usize = 3;

/// Wall time at which a simulation begins, in seconds since 1970.
const EPOCH: u64 = 1_700_000_000;

thread_local! {
    /// Simulated time.
    static ELAPSED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    /// [`Host::wall_offset`] of the machine that runs.
    static WALL_OFFSET: Cell<i64> = const { Cell::new(0) };
}

/// Sets the simulated time, in microseconds.
pub(crate) fn set_time(micros: u64) {
    ELAPSED.set(Duration::from_micros(micros));
}

/// Wall time of the machine that runs, from which its member derives new IDs.
fn wall_time() -> Duration {
    Duration::from_secs(EPOCH.saturating_add_signed(WALL_OFFSET.get())) + ELAPSED.get()
}

/// Simulated machine.
#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) address: Address,
    pub(crate) disk: Disk,
    pub(crate) speeds: DiskSpeeds,
    /// Time at which a disk began to hang.
    pub(crate) hung_since: Option<u64>,
    /// Speed of its monotonic clock, in thousandths.
    pub(crate) pace: u64,
    /// Error of its wall clock, in seconds.
    pub(crate) wall_offset: i64,
    pub(crate) flags: Flags,
    pub(crate) timeouts: RaftTimeouts,
    pub(crate) running: Option<Running>,
    /// ID of its member, if that has lost data on this machine.
    pub(crate) lost_member: Option<u64>,
    /// Whether its files were ever damaged, or replaced by older ones.
    pub(crate) is_damaged: bool,
    /// Whether its next start is a restart by the member itself.
    pub(crate) is_restarted: bool,
    /// `--replace-lost-member`, which the chart sets.
    pub(crate) replaces_lost_member: bool,
    /// Whether its member shares values with an API server, as embedded storage does.
    pub(crate) shares_values: bool,
    /// Whether its member publishes its client URL as soon as it can.
    pub(crate) announces: bool,
    /// Whether the process goes on after its member has failed, as it does when it was asked to stop.
    pub(crate) ignores_failure: bool,
    /// Time at which its stopped member is restarted.
    pub(crate) restart_at: Option<u64>,
    /// Time that its monotonic clock has yet to advance, in nanoseconds.
    behind: u64,
}

/// Running process.
#[derive(Debug)]
pub(crate) struct Running {
    runtime: Runtime,
    pub(crate) node: Option<Node>,
    /// Time by which it must have stopped, because its log has failed.
    pub(crate) must_stop_by: Option<u64>,
    results: Arc<Mutex<ProcessResults>>,
    pause: Option<Pause>,
    crash: Option<Crash>,
}

/// Why a process does not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pause {
    /// As by SIGSTOP: its clock has jumped when it continues.
    Process,
    /// As a suspended virtual machine: its monotonic clock stands still.
    Machine,
}

/// Results that a process has reported.
#[derive(Debug, Default)]
struct ProcessResults {
    started: Option<Result<Node, StartError>>,
    failed: Option<FatalError>,
}

/// Change of a process since the last check.
#[derive(Debug)]
pub(crate) enum ProcessEvent {
    None,
    Started,
    /// The member failed to start.
    StartFailed(StartError),
    /// The member stopped by itself.
    Ended(FatalError),
    /// The member has reached an armed crash point, and must be killed.
    Crashed(CrashPoint),
}

impl Host {
    pub(crate) fn new(address: Address) -> Host {
        Host {
            address,
            disk: Disk::default(),
            speeds: DiskSpeeds::NORMAL,
            hung_since: None,
            pace: 1000,
            wall_offset: 0,
            flags: Flags::default(),
            timeouts: RAFT_TIMEOUTS,
            running: None,
            lost_member: None,
            is_damaged: false,
            is_restarted: false,
            replaces_lost_member: true,
            shares_values: false,
            announces: true,
            ignores_failure: false,
            restart_at: None,
            behind: 0,
        }
    }

    pub(crate) fn node(&self) -> Option<&Node> {
        self.running.as_ref()?.node.as_ref()
    }

    /// Makes this thread read the clock of the process. Outside of its runtime, the member would read the real one.
    pub(crate) fn enter(&self) -> Option<EnterGuard<'_>> {
        Some(self.running.as_ref()?.runtime.enter())
    }

    /// ID of the leader that its member is in contact with.
    pub(crate) fn leader_in_contact(&self) -> Option<u64> {
        let _clock = self.enter()?;
        let node = self.node()?;
        if node.has_leader() { node.leadership().leader } else { None }
    }

    /// Whether the process is paused, or a disk is slow or hangs.
    pub(crate) fn is_delayed(&self) -> bool {
        self.speeds != DiskSpeeds::NORMAL
            || self.running.as_ref().is_some_and(|running| running.pause.is_some())
    }

    /// Whether the member runs, may vote, and is not affected by a fault of this machine.
    pub(crate) fn is_healthy(&self) -> bool {
        self.node().is_some_and(Node::is_in_raft) && !self.is_delayed() && self.disk.is_healthy()
    }

    /// Options for the next start of the member. `scale` multiplies its limits.
    pub(crate) fn options(&self, scale: u64) -> Options {
        let mut options = self.flags.options(self.address, self.timeouts, scale);
        options.resource_limits.store.shares_values = self.shares_values;
        options.is_restarted = self.is_restarted;
        options.replaces_lost_member = self.replaces_lost_member;
        options
    }

    /// Starts the member.
    pub(crate) fn start(&mut self, net: &Network, seed: u64, options: Options) {
        net.note(format_args!("{} starts", self.address));
        let announces = self.announces;
        let data_dir = Arc::new(self.disk.clone());
        let transport = NodeTransport { net: net.clone(), address: self.address };
        let results = Arc::new(Mutex::new(ProcessResults::default()));
        let reported = Arc::clone(&results);

        let runtime = clock(seed);
        runtime.spawn(async move {
            let name = options.name.clone();
            let started = Node::start_at(data_dir, options, &transport).await;
            let node = started.as_ref().ok().cloned();
            reported.lock().started = Some(started);
            if let Some(node) = node {
                if announces {
                    Handle::current().spawn(announce(node.clone(), name));
                }
                let failure = node.failure().await;
                if failure.is_repaired_by_restart() {
                    node.resign().await;
                    node.stop().await;
                }
                reported.lock().failed = Some(failure);
            }
        });

        self.restart_at = None;
        self.is_restarted = false;
        self.ignores_failure = false;
        self.behind = 0;
        self.running =
            Some(Running { runtime, node: None, must_stop_by: None, results, pause: None, crash: None });
    }

    /// Pauses the process, or the whole machine with its monotonic clock.
    pub(crate) fn pause(&mut self, whole_machine: bool) {
        if let Some(running) = &mut self.running {
            running.pause = Some(if whole_machine { Pause::Machine } else { Pause::Process });
        }
    }

    pub(crate) fn resume(&mut self) {
        if let Some(running) = &mut self.running {
            running.pause = None;
        }
    }

    /// Runs the member for a duration of simulated time, in microseconds.
    pub(crate) fn work(&mut self, time: u64, crash_points: &mut BTreeSet<CrashPoint>) {
        let Some(running) = &mut self.running else { return };
        if running.pause != Some(Pause::Machine) {
            self.behind += time * self.pace;
        }

        // tokio timers have a resolution of one millisecond.
        let millis = self.behind / 1_000_000;
        if running.pause.is_some() || millis == 0 {
            return;
        }
        self.behind %= 1_000_000;

        WALL_OFFSET.set(self.wall_offset);
        set_disk_speeds(self.speeds);
        running.crash = kill_at_crash_points(crash_points, &self.disk, || {
            running.runtime.block_on(async {
                // More than a millisecond is a jump: no task runs in between.
                if millis > 1 {
                    tokio::time::advance(Duration::from_millis(millis - 1)).await;
                }
                tokio::time::sleep(Duration::from_millis(1)).await;
            });
        });
        set_disk_speeds(DiskSpeeds::NORMAL);
    }

    /// Returns what has changed since the last call.
    pub(crate) fn take_event(&mut self, net: &Network) -> ProcessEvent {
        let Some(running) = &mut self.running else { return ProcessEvent::None };
        if let Some(crash) = running.crash.take() {
            self.disk = crash.disk;
            return ProcessEvent::Crashed(crash.point);
        }

        let ProcessResults { started, failed } = std::mem::take(&mut *running.results.lock());
        if let Some(failed) = failed
            && !self.ignores_failure
        {
            return ProcessEvent::Ended(failed);
        }

        match started {
            None => ProcessEvent::None,
            Some(Err(error)) => ProcessEvent::StartFailed(error),
            Some(Ok(node)) => {
                let runtime = running.runtime.handle().clone();
                net.join(self.address, ReachableNode { node: node.clone(), runtime });
                running.node = Some(node);
                ProcessEvent::Started
            }
        }
    }

    /// Kills the process. In a `power_loss`, data that was not synced may be lost.
    pub(crate) fn crash(&mut self, net: &Network, power_loss: Option<&mut Random>) {
        net.leave(self.address);
        self.disk = match power_loss {
            Some(random) => after_power_loss(&self.disk, random),
            None => self.disk.after_exit(),
        };

        // Writes during the shutdown of the runtime go to the old disk, which is not used anymore.
        self.running = None;
    }
}

/// Single-threaded runtime with paused time. The seed also determines the order in which tokio wakes tasks, if the
/// build supports it: see [`is_repeatable`].
pub(crate) fn clock(seed: u64) -> Runtime {
    let mut builder = Builder::new_current_thread();
    #[cfg(tokio_unstable)]
    builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.to_le_bytes()));
    #[cfg(not(tokio_unstable))]
    let _ = seed;

    let runtime = builder.enable_time().start_paused(true).build();
    runtime.expect("a runtime without I/O and threads needs no system resources")
}

/// Whether a run is fully determined by its seed. This needs tokio's unstable API, and therefore all crates to be built
/// with `--cfg tokio_unstable` (`.cargo/config.toml`).
pub const fn is_repeatable() -> bool {
    cfg!(tokio_unstable)
}

/// Publishes the client URL of the member, as a server does when it is ready.
pub(crate) async fn announce(node: Node, name: String) {
    let urls = vec![format!("http://node-{name}:2379")];
    while node.announce(&name, urls.clone()).await.is_err() {
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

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
struct Crash {
    point: CrashPoint,
    /// Contents of the disk at that moment.
    disk: Disk,
}

/// Runs a member. The first armed point that it reaches is returned, and is no longer armed.
fn kill_at_crash_points(armed: &mut BTreeSet<CrashPoint>, disk: &Disk, work: impl FnOnce()) -> Option<Crash> {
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
