//! Start of a member: data directory, log, state, and then consensus.

use super::ids::IdGenerator;
use super::leases::{LeaseExpiry, revoke_expired_leases};
use super::recovery::Recovery;
use super::telemetry::{self, NodeCounters};
use super::{FatalError, Inner, Node, maintenance};
use crate::executor;
use crate::log::{self, Log};
use crate::node::directory::data_dir::{DataDir, DataDirError};
use crate::node::directory::gate::Gate;
use crate::node::directory::gated_data_dir::GatedDataDir;
use crate::node::directory::identity::member_id;
use crate::node::directory::local_data_dir::LocalDataDir;
use crate::node::maintenance::{alarms, disk_stall, integrity};
use crate::node::membership::{members, versions};
use crate::node::recovery::scrub;
use crate::node::requests::read::{LinearizableReads, complete_start, confirm_reads};
use crate::raft::{Consensus, ConsensusError, DiskQuota, Member, Peers, RaftTimeouts, Transport};
use crate::store::{self, Store};
use futures_util::future::BoxFuture;
use pintle_storage::Limits;
use std::collections::BTreeMap;
use std::future::Future;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{OnceCell, watch};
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
    /// Whether the data is thrown away after a test. The only initial member then does not wait for a cluster that it
    /// may have been in.
    pub is_disposable: bool,
    /// Whether a member with an empty data directory or log replaces itself by a new member, without an operator.
    pub replaces_lost_member: bool,
    /// Whether the member has restarted itself. It then founds no cluster, because its volume may have gone meanwhile.
    pub is_restarted: bool,
    /// Timeouts of consensus.
    pub timeouts: RaftTimeouts,
    /// Limits of requests.
    pub limits: Limits,
    /// Limits of memory and disk space.
    pub resource_limits: ResourceLimits,
    /// Returns the time since 1970. It is used only to generate unique IDs, and to date repairs.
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
    /// Least time between two passes of the scrub. It is longer for much data.
    pub scrub_rest: Duration,
    /// Time by which an election may prolong a lease. After this time, the leader commits how much of its TTL remains.
    pub lease_checkpoint_interval: Duration,
    /// Holds the cluster version back: it does not rise above this one. `None`: no limit. See
    /// [`cluster_version_limit`](super::cluster_version_limit).
    pub max_cluster_version: Option<NonZeroU32>,
}

impl ResourceLimits {
    /// The newest cluster version that a member with these limits agrees to.
    pub(super) fn supported_cluster_version(&self) -> u32 {
        self.max_cluster_version.map_or(u32::MAX, NonZeroU32::get).min(versions::CLUSTER_VERSION_MAX)
    }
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
            scrub_rest: Duration::from_secs(10),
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
    #[error("the log can't be opened ({0}); start the member again when the cause has passed")]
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
    /// The cluster can't use this directory.
    #[error(transparent)]
    Refused(FatalError),
    /// The member can't use its directory without the other members. Says what it has found, and the choices.
    #[error("{0}")]
    Waiting(String),
    /// The log does not continue the state that can be read, but a later state may exist.
    #[error("the state of this member can't be opened now ({0}); start it again when the cause has passed")]
    StateUnavailable(String),
    /// The member was not added to the cluster.
    #[error(
        "no member of the cluster at --initial-cluster has the URLs of {0}; add it first: `pintle ctl member add`"
    )]
    NotAdded(String),
    /// No member of the existing cluster responds.
    #[error("no member of the cluster at --initial-cluster responds: {0}")]
    NoResponse(String),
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
            StartError::Refused(refusal) => refusal.is_permanent(),
            StartError::DataDir(DataDirError::Foreign { .. })
            | StartError::NotAMember(_)
            | StartError::Outdated { .. } => true,
            StartError::DataDir(_)
            | StartError::Log(_)
            | StartError::Store(_)
            | StartError::Consensus(_)
            | StartError::Waiting(_)
            | StartError::StateUnavailable(_)
            | StartError::NotAdded(_)
            | StartError::NoResponse(_)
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
        // A new directory would be in the way of the one that was moved or unmounted.
        if options.is_restarted && !options.directory.exists() {
            return Err(StartError::Waiting(super::recovery::advice_when_gone(&options.directory)));
        }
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
        Box::pin(async move {
            let gate = Arc::default();
            let data_dir = Arc::new(GatedDataDir::new(&gate, data_dir));
            let started = Node::open(data_dir, Arc::clone(&gate), options, transport).await;

            // The caller may try again at once.
            if started.is_err()
                && let Err(error) = executor::blocking(move || gate.close()).await
            {
                tracing::error!(%error, "can't close the data directory after a failed start");
            }
            started
        })
    }

    async fn open(
        data_dir: Arc<dyn DataDir>,
        gate: Arc<Gate>,
        options: Options,
        transport: &dyn Transport,
    ) -> Result<Node, StartError> {
        if !options.members.contains_key(&options.name) {
            return Err(StartError::NotAMember(options.name));
        }
        maintenance::make_room_for_start(&*data_dir, options.resource_limits.reserve_bytes);

        let recovery = Recovery::new(Arc::clone(&data_dir), &options, transport)?;
        let (log, store) = recovery.start().await?;
        let identity = recovery.identity();
        let peers = transport.peers(identity.cluster, identity.member);

        // Long enough for a founder to hear from a cluster that it has been in before: a leader sends heartbeats, and
        // other members make contact within one election timeout after the last heartbeat.
        let may_be_contacted = transport.is_networked() && !options.is_disposable;
        let founder_delay = if may_be_contacted { options.timeouts.election * 3 / 2 } else { Duration::ZERO };
        let parts = Components { gate, recovery, log, store, peers, founder_delay };
        Node::assemble(parts, options).await
    }

    async fn assemble(parts: Components, options: Options) -> Result<Node, StartError> {
        let Components { gate, recovery, log, store, peers, founder_delay } = parts;
        versions::check(store.cluster_version(), options.resource_limits.max_cluster_version)?;

        let disk_quota = DiskQuota::default();
        let log_size = log.gauge();
        let log_reader = log.reader();
        let log_backlog = Arc::clone(log.backlog());
        let log_rotation = Arc::clone(log.rotation());
        let log_scrubber = log.scrubber();
        let has_data = log.range().is_some() || store.applied().is_some();
        let identity = recovery.identity();
        let consensus = Consensus::start(
            identity.member,
            options.timeouts,
            log,
            Arc::clone(&store),
            Arc::clone(&peers),
            disk_quota.clone(),
        )
        .await?;

        // This changes only a member that has never had a vote or an entry. It also waits until the membership is known.
        let state = recovery.state();
        let initial_members = recovery.initial_members();
        if state.is_in_raft() && !options.existing && (has_data || !initial_members.is_empty()) {
            consensus.initialize(initial_members).await?;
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
            log_scrubber,
            disk_quota,
            data_dir: recovery.fenced_data_dir(),
            gate,
            closed: OnceCell::new(),
            member_file: Arc::clone(&recovery.member_file),
            recovery,
            reads,
            large_reads: Arc::new(tokio::sync::Semaphore::new(crate::node::requests::kv::LARGE_READS_MAX)),
            password_hashes: Arc::new(tokio::sync::Semaphore::new(1)),
            accounts: crate::node::auth::accounts::Accounts::default(),
            lease_expiry: LeaseExpiry::default(),
            ids,
            started: Instant::now(),
            term_start: crate::node::requests::cut_off::TermStart::now(),
            leader_lost: watch::Sender::new(false),
            followed_leader_at: Instant::now().into(),
            fatal_error: watch::Sender::new(None),
            is_voting_or_waited: false.into(),
            counters: NodeCounters::default(),
            since_epoch: options.since_epoch,
            changing: tokio::sync::Mutex::default(),
            no_new_members: OnceLock::new(),
            history: OnceLock::new(),
        });

        // This comes before the election timer: a member that may have lost data must not campaign.
        inner.enter(state);

        let stop = CancellationToken::new();
        let node = Node {
            inner: Arc::clone(&inner),
            tasks: TaskTracker::new(),
            streams_ending: CancellationToken::new(),
            working: stop.child_token(),
            stop,
            user: None,
            account: None,
            certificate: None,
        };

        node.run(inner.consensus.submit_proposals());
        node.run(confirm_reads(Arc::clone(&inner), read_queue));
        node.run(complete_start(Arc::clone(&inner)));
        node.run(revoke_expired_leases(Arc::clone(&inner)));
        node.run(maintenance::snapshot_and_purge_log(Arc::clone(&inner)));
        node.run(maintenance::watch_leadership(Arc::clone(&inner)));
        node.run(maintenance::watch_disk_space(Arc::clone(&inner)));
        node.run_recovery(founder_delay);
        node.run(scrub::scrub(Arc::clone(&inner)));
        node.run(scrub::watch(Arc::clone(&inner)));
        node.run(disk_stall::watch(Arc::clone(&inner)));
        let consensus = inner.consensus.clone();
        node.run(async move { consensus.run_timers().await });
        node.run(members::promote_new_voters(Arc::clone(&inner)));
        node.run(alarms::monitor(Arc::clone(&inner)));
        node.run(crate::node::requests::first_revision::log_after_restore(Arc::clone(&inner)));
        node.run(telemetry::measure_round_trips(Arc::clone(&inner)));
        node.run(integrity::compare_states(inner));
        Ok(node)
    }

    /// Runs a background task until the member stops or leaves Raft.
    pub(super) fn run(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.run_until(&self.working, work);
    }

    pub(super) fn run_until(
        &self,
        stop: &CancellationToken,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        let stop = stop.clone();
        self.tasks.spawn(async move {
            tokio::select! {
                biased;
                () = stop.cancelled() => {}
                () = work => {}
            }
        });
    }
}

struct Components {
    gate: Arc<Gate>,
    recovery: Recovery,
    log: Log,
    store: Arc<Store>,
    peers: Arc<dyn Peers>,
    /// How long a founder waits for requests of the cluster that it may have been in.
    founder_delay: Duration,
}

/// Returns the members of a new cluster.
pub(super) fn initial_members(options: &Options) -> BTreeMap<u64, Member> {
    let member = |(name, urls): (&String, &Vec<String>)| {
        let id = member_id(urls, &options.token, None);
        (id, Member { name: name.clone(), peer_urls: urls.clone(), ..Member::default() })
    };
    options.members.iter().map(member).collect()
}
