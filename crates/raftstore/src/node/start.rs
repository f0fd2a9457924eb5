//! Start of a member: data directory, log, state, and then consensus.

use super::bootstrap::{Bootstrap, complete_bootstrap};
use super::data_dir::DataDir;
use super::identity::{Identity, member_id};
use super::ids::IdGenerator;
use super::join::MissingState;
use super::leases::{LeaseExpiry, revoke_expired_leases};
use super::local_data_dir::{DataDirError, LocalDataDir};
use super::read::{LinearizableReads, confirm_reads};
use super::telemetry::{self, NodeCounters};
use super::{
    Inner, Node, alarms, data_loss, disk_stall, integrity, join, maintenance, members, removed_member,
    versions,
};
use crate::compression::Compression;
use crate::disk::Volume;
use crate::executor::{self, BlockingTask};
use crate::files::Files;
use crate::log::{self, Log, LogError};
use crate::raft::{self, Consensus, ConsensusError, DiskQuota, Member, Peers, RaftTimeouts, Transport};
use crate::store::{self, Store};
use futures_util::future::BoxFuture;
use pintle_storage::Limits;
use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Options of a member.
#[derive(Clone, Debug)]
pub struct Options {
    /// Data directory.
    pub directory: PathBuf,
    /// Name of the member.
    pub name: String,
    /// Peer URLs of the initial members by name, including this one.
    pub members: BTreeMap<String, Vec<String>>,
    /// Whether this member was added to an existing cluster.
    pub existing: bool,
    /// Token that distinguishes clusters with the same addresses.
    pub token: String,
    /// Timeouts of consensus.
    pub timeouts: RaftTimeouts,
    /// Limits of requests.
    pub limits: Limits,
    /// Limits of memory and disk space.
    pub resource_limits: ResourceLimits,
    /// Returns the time since 1970. It is used only to generate unique IDs.
    pub since_epoch: fn() -> Duration,
}

/// Limits of memory and disk space.
#[derive(Clone, Copy, Debug)]
pub struct ResourceLimits {
    /// Limits of the store.
    pub store: store::MemoryLimits,
    /// Limits of the log.
    pub log: log::Options,
    /// Cache size of the state database in bytes.
    pub cache_bytes: u64,
    /// Bytes by which the log grows between two snapshots; more if the state is larger.
    pub log_bytes: u64,
    /// Disk space in bytes that stays free, besides that for a copy of the data. Below it, writes are rejected.
    pub reserve_bytes: u64,
    /// Size of the data in bytes above which writes that grow it are rejected, as with etcd's --quota-backend-bytes. 0:
    /// no quota.
    pub quota_bytes: u64,
    /// Interval between comparisons of the members' states, for which each member reads all its data. `None`: compare
    /// only after a start.
    pub corrupt_check_interval: Option<Duration>,
    /// Time by which an election may prolong a lease. After this time, the leader commits how much of its TTL remains.
    pub lease_checkpoint_interval: Duration,
    /// Holds the cluster version back: it does not rise above this one. `None`: no limit.
    pub max_cluster_version: Option<NonZeroU32>,
}

impl Default for ResourceLimits {
    fn default() -> ResourceLimits {
        ResourceLimits {
            store: store::MemoryLimits::default(),
            log: log::Options::default(),
            cache_bytes: 4 << 20,
            log_bytes: 64 << 20,
            reserve_bytes: 192 << 20,
            quota_bytes: 0,
            corrupt_check_interval: Some(Duration::from_secs(12 * 60 * 60)),
            lease_checkpoint_interval: Duration::from_secs(30),
            max_cluster_version: None,
        }
    }
}

/// Error of starting a member.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Data directory.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// The log can't be opened.
    #[error(transparent)]
    Log(#[from] log::OpenError),
    /// The state can't be opened.
    #[error(transparent)]
    Store(#[from] store::OpenError),
    /// Configuration of consensus.
    #[error(transparent)]
    Consensus(#[from] ConsensusError),
    /// The flags do not contain this member.
    #[error("--name={0} is not among the members of --initial-cluster")]
    NotAMember(String),
    /// The member has lost its data directory, or the end of its log. It has forgotten votes and acknowledged
    /// entries, and could contradict them.
    #[error(
        "member {member:x} has been in this cluster before, and its data directory is empty or outdated: it can't \
         come back under its old id; remove it (`pintle ctl member remove {member:x}`), add it again (`member add`), \
         and start it in an empty data directory with --initial-cluster-state=existing"
    )]
    LostDataDir {
        /// Member ID.
        member: u64,
    },
    /// The log is lost, and with it votes and acknowledged entries that the member could contradict.
    #[error(
        "{} is empty, but member {member:x} has been in its cluster: without its log it could vote twice and lose \
         acknowledged writes. If the log is on another disk, mount it and start again. If it is lost, remove the \
         member (`pintle ctl member remove {member:x}`), add it again (`member add`), and start it in an empty data \
         directory with --initial-cluster-state=existing. If it is the only member, restore a backup or its newest \
         file of snapshots/ into a new data directory (`pintle ctl snapshot restore`)",
        log.display()
    )]
    LostLog {
        /// Directory of the log.
        log: PathBuf,
        /// Member ID.
        member: u64,
    },
    /// The member was not added to the cluster.
    #[error(
        "no member of the cluster at --initial-cluster has the URLs of {0}; add it first: `pintle ctl member add`"
    )]
    NotAdded(String),
    /// No member of the existing cluster responds.
    #[error("no member of the cluster at --initial-cluster responds: {0}")]
    NoResponse(String),
    /// No other member has the snapshot that this one needs.
    #[error(
        "this member lost its state up to entry {needed}, and its log does not contain it{}; no other member hands \
         out a snapshot: {why}; start it again when the others run or, if there are none, restore a backup into a \
         new data directory (`pintle ctl snapshot restore`)",
        store::OpenError::named(damaged)
    )]
    NoSnapshot {
        /// Log index that the state has to reach.
        needed: u64,
        /// Local databases and snapshots that can't be used, with the reason.
        damaged: Vec<String>,
        /// Error of the last member that was asked.
        why: String,
    },
    /// The cluster version is newer than this member supports.
    #[error(
        "the members of this cluster use cluster version {cluster}, but this member supports versions up to \
         {max_cluster_version}: upgrade this member"
    )]
    Outdated {
        /// Cluster version.
        cluster: u32,
        /// Newest version that this member supports.
        max_cluster_version: u32,
    },
    /// The files are inconsistent.
    #[error("{0}")]
    Inconsistent(String),
}

impl StartError {
    /// Whether each further start fails in the same way, until somebody changes the flags, the data directory
    /// or the program. Other errors can end by themselves, for example when a disk is mounted or other
    /// members start.
    pub fn is_permanent(&self) -> bool {
        match self {
            StartError::DataDir(DataDirError::Foreign { .. })
            | StartError::Log(log::OpenError::Damaged { .. })
            | StartError::NotAMember(_)
            | StartError::LostDataDir { .. }
            | StartError::Outdated { .. } => true,
            StartError::DataDir(_)
            | StartError::Log(_)
            | StartError::Store(_)
            | StartError::Consensus(_)
            | StartError::LostLog { .. }
            | StartError::NotAdded(_)
            | StartError::NoResponse(_)
            | StartError::NoSnapshot { .. }
            | StartError::Inconsistent(_) => false,
        }
    }
}

impl Node {
    /// Starts a member that connects to other members with `transport`.
    ///
    /// # Errors
    /// [`StartError`]; no data is lost.
    pub async fn start(options: Options, transport: &dyn Transport) -> Result<Node, StartError> {
        let directory = LocalDataDir::lock(&options.directory)?;
        Node::start_at(Arc::new(directory), options, transport).await
    }

    /// Starts a member with this data directory. The one in `options` is ignored.
    ///
    /// # Errors
    /// [`StartError`]; no data is lost.
    pub fn start_at(
        data_dir: Arc<dyn DataDir>,
        options: Options,
        transport: &dyn Transport,
    ) -> BoxFuture<'_, Result<Node, StartError>> {
        // Boxed, so that consensus is compiled in this crate and not in each caller.
        Box::pin(Node::open(data_dir, options, transport))
    }

    async fn open(
        data_dir: Arc<dyn DataDir>,
        options: Options,
        transport: &dyn Transport,
    ) -> Result<Node, StartError> {
        // A start needs some space even if other programs have filled the disk.
        if let Err(error) = data_dir.set_reserve(0) {
            tracing::warn!(%error, "can't release the reserved disk space; the start may fail on a full disk");
        }

        let identity = join::identify(&*data_dir, &options, transport).await?;
        let storage = Storage {
            logs: data_dir.log_files()?,
            snapshots: data_dir.snapshot_files()?,
            volume: data_dir.volume(options.resource_limits.cache_bytes)?,
            data_dir: Arc::clone(&data_dir),
            member: identity.member,
            resource_limits: options.resource_limits,
        };

        let peers = transport.peers(identity.cluster, identity.member);
        let first_attempt = storage.clone();
        let (mut log, store) = match blocking(move || first_attempt.open()).await? {
            Err(StartError::Store(store::OpenError::NeedsSnapshot { needed, damaged })) => {
                let others = join::others(&options, &identity, transport).await;
                let snapshots = Arc::clone(&storage.snapshots);
                join::fetch_snapshot(others, &*peers, snapshots, MissingState { needed, damaged }).await?;
                blocking(move || storage.open()).await??
            }
            opened => opened?,
        };
        record_log(&*data_dir, &mut log).await?;

        // Long enough for a founder to hear from a cluster that it has been in before: a leader sends heartbeats, and
        // other members make contact within one election timeout after the last heartbeat.
        let founder_delay =
            if transport.is_networked() { options.timeouts.election * 3 / 2 } else { Duration::ZERO };
        let parts = Components { data_dir, identity, log, store, peers, founder_delay };
        Node::assemble(parts, options).await
    }

    async fn assemble(parts: Components, options: Options) -> Result<Node, StartError> {
        let Components { data_dir, identity, log, store, peers, founder_delay } = parts;
        versions::check(store.cluster_version(), options.resource_limits.max_cluster_version)?;

        let disk_quota = DiskQuota::default();
        let log_size = log.gauge();
        let log_reader = log.reader();
        let log_backlog = Arc::clone(log.backlog());
        let log_rotation = Arc::clone(log.rotation());
        let has_data = log.range().is_some() || store.applied().is_some();
        let bootstrap = Bootstrap::of(&options, &identity, data_dir.bootstrap_state()?, has_data);

        let consensus = Consensus::start(
            identity.member,
            options.timeouts,
            log,
            Arc::clone(&store),
            Arc::clone(&peers),
            disk_quota.clone(),
        )
        .await?;

        // Before the election timer is started below: a member that may have lost its data must not campaign.
        if !bootstrap.is_complete() {
            consensus.disable_elections();
        } else if !options.existing {
            consensus.initialize(bootstrap.initial_members().clone()).await?;
        }

        let (reads, read_queue) = LinearizableReads::new();
        let millis = u64::try_from((options.since_epoch)().as_millis()).unwrap_or_default();
        let ids = IdGenerator::new(identity.member, millis);
        let inner = Arc::new(Inner {
            identity,
            timeouts: options.timeouts,
            resource_limits: options.resource_limits,
            limits: options.limits,
            store,
            consensus,
            peers,
            log: log_size,
            log_reader,
            log_backlog,
            log_rotation,
            disk_quota,
            bootstrap,
            data_dir,
            reads,
            large_reads: Arc::new(tokio::sync::Semaphore::new(super::kv::LARGE_READS_MAX)),
            lease_expiry: LeaseExpiry::default(),
            ids,
            started: Instant::now(),
            leader_lost: watch::Sender::new(false),
            corrupt: alarms::Corrupt::default(),
            fatal_error: watch::Sender::new(None),
            counters: NodeCounters::default(),
            since_epoch: options.since_epoch,
            changing: tokio::sync::Mutex::default(),
            no_new_members: OnceLock::new(),
        });

        let node = Node {
            inner: Arc::clone(&inner),
            tasks: TaskTracker::new(),
            streams_ending: CancellationToken::new(),
            stop: CancellationToken::new(),
        };

        node.run(inner.consensus.submit_proposals());
        node.run(confirm_reads(Arc::clone(&inner), read_queue));
        node.run(revoke_expired_leases(Arc::clone(&inner)));
        node.run(maintenance::snapshot_and_purge_log(Arc::clone(&inner)));
        node.run(maintenance::watch_leadership(Arc::clone(&inner)));
        node.run(maintenance::watch_disk_space(Arc::clone(&inner)));
        if !inner.bootstrap.is_complete() {
            node.run(complete_bootstrap(Arc::clone(&inner), founder_delay));
        }
        node.run(data_loss::stop_on_loss(Arc::clone(&inner)));
        node.run(data_loss::contact_members_without_leader(Arc::clone(&inner)));
        node.run(disk_stall::watch(Arc::clone(&inner)));
        let consensus = inner.consensus.clone();
        node.run(async move { consensus.permit_log_reversions().await });
        let consensus = inner.consensus.clone();
        node.run(async move { consensus.run_timers().await });
        node.run(members::complete_changes(Arc::clone(&inner)));
        node.run(removed_member::watch(Arc::clone(&inner)));
        node.run(alarms::monitor(Arc::clone(&inner)));
        node.run(versions::raise(Arc::clone(&inner)));
        node.run(telemetry::measure_round_trips(Arc::clone(&inner)));
        node.run(integrity::compare_states(inner));
        Ok(node)
    }

    /// Runs a background task until the member stops.
    fn run(&self, work: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop.clone();
        self.tasks.spawn(async move {
            tokio::select! {
                () = stop.cancelled() => {}
                () = work => {}
            }
        });
    }
}

struct Components {
    data_dir: Arc<dyn DataDir>,
    identity: Identity,
    log: Log,
    store: Arc<Store>,
    peers: Arc<dyn Peers>,
    /// How long a founder waits for requests of the cluster that it may have been in.
    founder_delay: Duration,
}

/// What is needed to open log and state. It is used twice if a snapshot has to be fetched.
#[derive(Clone)]
struct Storage {
    data_dir: Arc<dyn DataDir>,
    member: u64,
    logs: Arc<dyn Files>,
    snapshots: Arc<dyn Files>,
    volume: Arc<dyn Volume>,
    resource_limits: ResourceLimits,
}

impl Storage {
    /// Opens log and state. Blocks until all data is read.
    fn open(self) -> Result<(Log, Arc<Store>), StartError> {
        // A snapshot may have been renamed just before a crash. Make that durable before the log is purged up to it.
        self.snapshots
            .sync()
            .map_err(|source| DataDirError::Io { path: self.data_dir.path().join("snapshots"), source })?;

        let data_dir = Arc::clone(&self.data_dir);
        let compression = Compression::new(move || data_dir.record_compression().map_err(io::Error::other));

        // Log and state database are read in parallel.
        let logs = Arc::clone(&self.logs);
        let log_options = self.resource_limits.log;
        let log_compression = compression.clone();
        let mut opening = Some(BlockingTask::begin(move || open_log(logs, log_options, log_compression)));
        let mut opened = None;
        let options = store::Options {
            volume: Arc::clone(&self.volume),
            snapshots: Arc::clone(&self.snapshots),
            memory_limits: self.resource_limits.store,
            compression,
        };

        let store = Store::open(options, || {
            opened = opening.take().map(BlockingTask::finish).transpose()?;
            Ok::<_, StartError>(opened.as_ref().and_then(|(_, needed)| *needed))
        });

        // Close the log before another attempt.
        drop(opening.map(BlockingTask::finish));
        let store = store?;

        let (mut log, _) = opened.expect("the store opens the log before it asks for the needed entry");
        self.check_log_not_lost(&log, &store)?;
        if let Some(applied) = store.applied() {
            raft::drop_conflicting_entries(&mut log, applied)
                .map_err(|error| StartError::Inconsistent(format!("the log: {error}")))?;
        }

        store.set_reserve(self.resource_limits.reserve_bytes);

        // The snapshot was damaged, or the state is ahead of the entries that were durable in this member's log,
        // because a majority had them. The log then continues after the state.
        let purged = log.state().purged.map(|purged| purged.index);
        if store.newest_snapshot().map(|file| file.entry_id.index) < purged
            && let Err(error) = store.snapshot()
        {
            tracing::error!(%error, "can't write a snapshot; until then only the state database has all data");
        }
        Ok((log, Arc::new(store)))
    }

    /// Rejects a start without the log: a member writes its vote to the log before it takes part in anything.
    fn check_log_not_lost(&self, log: &Log, store: &Store) -> Result<(), StartError> {
        if log.is_new() && (store.applied().is_some() || self.data_dir.has_log()?) {
            return Err(StartError::LostLog { log: self.data_dir.path().join("log"), member: self.member });
        }
        Ok(())
    }
}

/// Creates the log and records that it exists. From then on it must not be missing.
async fn record_log(data_dir: &dyn DataDir, log: &mut Log) -> Result<(), StartError> {
    if data_dir.has_log()? {
        return Ok(());
    }

    if log.is_new() {
        let (sender, written) = oneshot::channel();
        log.append(Vec::new(), Box::new(move |outcome| drop(sender.send(outcome))));
        let outcome = written.await.unwrap_or(Err(LogError::Closed));
        outcome.map_err(|error| log::OpenError::Io {
            file: "the first segment".to_owned(),
            source: io::Error::other(error),
        })?;
    }

    // Only after the first segment is durable. Otherwise a crash in between would look like a lost log.
    if let Err(error) = data_dir.record_log() {
        // A member with a full disk has to start. The next start tries again.
        tracing::warn!(%error, "can't record that this member has a log; a lost log may go unnoticed");
    }
    Ok(())
}

/// Opens the log and returns the entry that the state has to reach.
fn open_log(
    files: Arc<dyn Files>,
    options: log::Options,
    compression: Compression,
) -> Result<(Log, Option<u64>), StartError> {
    let log = Log::open_with(files, options, compression)?;
    let needed =
        raft::required_index(&log).map_err(|error| StartError::Inconsistent(format!("the log: {error}")))?;
    Ok((log, needed))
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, StartError> {
    executor::blocking(work).await.map_err(|error| StartError::Inconsistent(error.to_string()))
}

/// Returns the members of a new cluster.
pub(super) fn initial_members(options: &Options) -> BTreeMap<u64, Member> {
    let member = |(name, urls): (&String, &Vec<String>)| {
        let id = member_id(urls, &options.token, None);
        (id, Member { name: name.clone(), peer_urls: urls.clone(), ..Member::default() })
    };
    options.members.iter().map(member).collect()
}
