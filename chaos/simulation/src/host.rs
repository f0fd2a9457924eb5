//! Simulated machine: starts and kills its node, loses power, and has its own clock.

use crate::disk::Disk;
use crate::network::{Address, Network, NodeTransport, ReachableNode, url};
use crate::random::Random;
use parking_lot::Mutex;
use pintle_raftstore::log;
use pintle_raftstore::node::{Node, Options, ResourceLimits, StartError};
use pintle_raftstore::raft::RaftTimeouts;
use pintle_raftstore::store;
use pintle_storage::Limits;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, Handle, Runtime};

/// Number of initial members, which are the first machines.
pub(crate) const MEMBERS: usize = 3;
/// Raft timeouts, shorter than in production so that a run contains more elections.
pub(crate) const SETTINGS: RaftTimeouts =
    RaftTimeouts { heartbeat: Duration::from_millis(50), election: Duration::from_millis(300) };

/// Maximum size of a log record: so small that one command often needs several records.
pub(crate) const BATCH_BYTES: usize = 1000;

thread_local! {
    /// Simulated wall time, from which new IDs are derived.
    static SINCE_EPOCH: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Sets the simulated wall time.
pub(crate) fn set_time(micros: u64) {
    SINCE_EPOCH.set(Duration::from_secs(1_700_000_000) + Duration::from_micros(micros));
}

/// Simulated machine.
#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) address: Address,
    pub(crate) disk: Disk,
    /// Speed of its clock, in thousandths.
    pub(crate) pace: u64,
    /// Initial members, and whether the node joins an existing cluster.
    pub(crate) flags: Flags,
    pub(crate) running: Option<Running>,
    /// Number of starts.
    pub(crate) starts: u64,
    behind: u64,
}

/// Flags of a node.
#[derive(Clone, Debug)]
pub(crate) struct Flags {
    pub(crate) members: Vec<Address>,
    pub(crate) existing: bool,
}

/// Running process.
#[derive(Debug)]
pub(crate) struct Running {
    runtime: Runtime,
    pub(crate) node: Option<Node>,
    results: Arc<Mutex<ProcessResults>>,
    pub(crate) since: u64,
}

/// Results that a process has reported.
#[derive(Debug, Default)]
struct ProcessResults {
    started: Option<Result<Node, StartError>>,
    failed: Option<String>,
}

/// Change of a process since the last check.
#[derive(Debug)]
pub(crate) enum ProcessEvent {
    None,
    Started,
    /// The node failed to start.
    StartFailed(StartError),
    /// The node stopped by itself.
    Ended(String),
}

impl Host {
    pub(crate) fn new(address: Address, pace: u64, flags: Flags) -> Host {
        Host { address, disk: Disk::default(), pace, flags, running: None, starts: 0, behind: 0 }
    }

    pub(crate) fn node(&self) -> Option<&Node> {
        self.running.as_ref()?.node.as_ref()
    }

    /// Starts the node.
    pub(crate) fn start(&mut self, net: &Network, seed: u64) {
        net.note(format_args!("{} starts", self.address));
        let runtime = clock(seed);
        let results = Arc::new(Mutex::new(ProcessResults::default()));
        let (reported, data_dir, options) =
            (Arc::clone(&results), Arc::new(self.disk.clone()), self.options());
        let transport = NodeTransport { net: net.clone(), address: self.address };
        let name = options.name.clone();
        runtime.spawn(async move {
            let started = Node::start_at(data_dir, options, &transport).await;
            let node = started.as_ref().ok().cloned();
            reported.lock().started = Some(started);
            if let Some(node) = node {
                let announced = node.clone();
                Handle::current().spawn(async move { announce(&announced, &name).await });
                reported.lock().failed = Some(node.failure().await);
            }
        });
        self.starts += 1;
        self.running = Some(Running { runtime, node: None, results, since: net.now() });
    }

    /// Advances the node's clock by a duration of simulated time, in microseconds.
    pub(crate) fn work(&mut self, time: u64) {
        let Some(running) = &self.running else { return };
        // tokio timers have a resolution of one millisecond.
        let owed = self.behind + time * self.pace;
        self.behind = owed % 1_000_000;
        let millis = owed / 1_000_000;
        if millis > 0 {
            running.runtime.block_on(async { tokio::time::sleep(Duration::from_millis(millis)).await });
        }
    }

    /// Returns what has changed since the last call.
    pub(crate) fn news(&mut self, net: &Network) -> ProcessEvent {
        let Some(running) = &mut self.running else { return ProcessEvent::None };
        let ProcessResults { started, failed } = std::mem::take(&mut *running.results.lock());
        if let Some(failed) = failed {
            return ProcessEvent::Ended(failed);
        }
        match started {
            None => ProcessEvent::None,
            Some(Err(error)) => ProcessEvent::StartFailed(error),
            Some(Ok(node)) => {
                net.join(
                    self.address,
                    ReachableNode { node: node.clone(), runtime: running.runtime.handle().clone() },
                );
                running.node = Some(node);
                ProcessEvent::Started
            }
        }
    }

    /// Kills the process. With `power`, data that was not synced may be lost.
    pub(crate) fn crash(&mut self, net: &Network, power: Option<&mut Random>) {
        net.leave(self.address);
        self.disk = match power {
            Some(random) => self.disk.after_power_loss(random),
            None => self.disk.after_exit(),
        };
        // Writes during the shutdown of the runtime go to the old disk, which is not used anymore.
        self.running = None;
    }

    fn options(&self) -> Options {
        let member = |address: &Address| (address.to_string(), vec![url(*address)]);
        Options {
            directory: PathBuf::new(),
            name: self.address.to_string(),
            members: self.flags.members.iter().map(member).collect::<BTreeMap<_, _>>(),
            existing: self.flags.existing,
            token: "simulation".to_owned(),
            settings: SETTINGS,
            limits: Limits::default(),
            bounds: ResourceLimits {
                store: store::MemoryLimits {
                    recent_bytes: 6000,
                    unwritten_bytes: 20_000,
                    cached_bytes: 8000,
                    write_after: Duration::from_millis(100),
                    write_bytes: 1500,
                },
                log: log::Options {
                    segment_bytes: 8000,
                    cached_bytes: 4000,
                    batch_bytes: BATCH_BYTES,
                    queue: 1024,
                },
                cache_bytes: 0,
                log_bytes: Some(8000),
                reserve_bytes: 1,
                quota_bytes: 0,
                compare_every: Some(Duration::from_secs(10)),
                lease_checkpoint_interval: Duration::from_millis(400),
            },
            since_epoch: || SINCE_EPOCH.get(),
        }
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

/// Publishes the client URL of the node, as a server does when it is ready.
async fn announce(node: &Node, name: &str) {
    let urls = vec![format!("http://node-{name}:2379")];
    while node.announce(name, urls.clone()).await.is_err() {
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}
