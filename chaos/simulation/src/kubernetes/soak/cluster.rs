//! The API server and the storage members of a soak test, and the network to their clients.

use crate::host::{Flags, set_time};
use crate::kubernetes::api_server::{FIRST_ADDRESS, Port};
use crate::kubernetes::connection::ServerConnection;
use crate::kubernetes::settings::{self, STORAGE_PREFIX};
use crate::kubernetes::valve::Valve;
use crate::network::{Network, Sockets};
use crate::random::Random;
use crate::trace::Trace;
use futures_util::FutureExt;
use futures_util::future::select_all;
use pintle_apiserver::{ShutdownSignals, run_without_port};
use pintle_config::{AuthorizationMode, Config, ServiceAccountConfig};
use pintle_fakedisk::Disk;
use pintle_raftstore::HISTOGRAMS;
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::files::Files;
use pintle_raftstore::node::{Node, Options, ResourceLimits};
use pintle_raftstore::peers::InProcessTransport;
use pintle_raftstore::raft::RaftTimeouts;
use pintle_soak::Connect;
use pintle_storage::{KeyRange, RangeRequest, Storage};
use pintle_telemetry::Exporter;
use rcgen::KeyPair;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

/// Factor for the memory and log limits of the members. With it, each is reached within a few rounds.
const STORAGE_SCALE: u64 = 16;
/// Ten times the defaults. With those, the ticks of idle members would take most of the CPU time.
const RAFT_TIMEOUTS: RaftTimeouts =
    RaftTimeouts { heartbeat: Duration::from_secs(1), election: Duration::from_secs(10) };
const WATCH_HISTORY_BYTES: usize = 256 << 10;
const START_TIMEOUT: Duration = Duration::from_secs(180);
/// Intervals at which the network delivers: during requests, and between rounds.
const BUSY_STEP: Duration = Duration::from_millis(1);
const IDLE_STEP: Duration = Duration::from_secs(1);

pub(super) struct Cluster {
    members: Vec<(Node, Disk)>,
    storage: Arc<Embedded>,
    exporter: Exporter,
    net: Network,
    sockets: Sockets,
    port: Port,
    is_ready: CancellationToken,
    start: Instant,
}

impl Cluster {
    /// Starts the members, but not the API server.
    pub(super) async fn start(count: usize, mut random: Random) -> io::Result<Cluster> {
        let start = Instant::now();
        let exporter = Exporter::new(HISTOGRAMS.into_iter().chain(pintle_telemetry::histogram_buckets()));
        exporter.install().map_err(|error| io::Error::other(error.to_string()))?;

        let transport = InProcessTransport::default();
        let mut members = Vec::new();
        for address in 0..count {
            let disk = Disk::default();
            let starting = Node::start_at(Arc::new(disk.clone()), member_options(address, count), &transport);
            let node = starting.await.map_err(io::Error::other)?;
            transport.join(node.clone());
            members.push((node, disk));
        }

        let net = Network::new(random.fork(), Trace::new(false));
        let sockets = Sockets::new(net.clone(), random.fork());
        Ok(Cluster {
            storage: Arc::new(Embedded::new(members[0].0.clone())),
            members,
            exporter,
            port: Port::new(FIRST_ADDRESS, sockets.clone()),
            net,
            sockets,
            is_ready: CancellationToken::new(),
            start,
        })
    }

    /// Runs the API server. Returns only if it or a member fails.
    pub(super) async fn serve(&self, directory: &Path) -> io::Error {
        let config = match server_config(directory) {
            Ok(config) => config,
            Err(error) => return error,
        };
        let serve = |options, handler| self.port.clone().serve(options, handler).boxed_local();
        let ready = Box::new(|_: SocketAddr| self.is_ready.cancel());
        let storage = self.storage.clone();
        let stopping = ShutdownSignals::default();

        let server = run_without_port(config, storage, self.exporter.clone(), &serve, ready, stopping);
        let members = select_all(self.members.iter().map(|(node, _)| node.failure().boxed()));
        let reason = tokio::select! {
            biased;
            ended = server => format!("the API server has stopped: {ended:?}"),
            (reason, index, _) = members => format!("member {index} has stopped: {reason}"),
        };
        io::Error::other(reason)
    }

    pub(super) async fn wait_until_ready(&self) -> io::Result<()> {
        let ready = timeout(START_TIMEOUT, self.is_ready.cancelled()).await;
        ready.map_err(|_| io::Error::other("timed out waiting for the API server to start"))
    }

    pub(super) fn connector(&self) -> Connect {
        let port = self.port.clone();
        Box::new(move || Arc::new(ServerConnection::new(port.clone(), Valve::default())))
    }

    /// Runs clients, and the network meanwhile.
    pub(super) async fn exchange<T>(
        &self,
        clients: impl Future<Output = Result<T, pintle_soak::Error>>,
    ) -> io::Result<T> {
        self.deliver_during(BUSY_STEP, clients).await.map_err(io::Error::other)
    }

    pub(super) async fn idle(&self, pause: impl Future<Output = ()>) {
        self.deliver_during(IDLE_STEP, pause).await;
    }

    /// Size of the logs, snapshots and states of all members.
    pub(super) fn disk_bytes(&self) -> io::Result<u64> {
        let mut bytes = 0;
        for (node, disk) in &self.members {
            bytes += node.store().size().map_err(io::Error::other)?;
            for files in [&disk.log, &disk.snapshots] {
                bytes += files.list()?.iter().map(|name| files.bytes(name).len() as u64).sum::<u64>();
            }
        }
        Ok(bytes)
    }

    pub(super) async fn keys(&self) -> io::Result<u64> {
        let count = RangeRequest::new(KeyRange::prefix(STORAGE_PREFIX)).count_only();
        Ok(self.storage.range(count).await.map_err(io::Error::other)?.count)
    }

    async fn deliver_during<T>(&self, step: Duration, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        loop {
            tokio::select! {
                biased;
                result = &mut work => return result,
                () = sleep(step) => {}
            }

            let now = self.start.elapsed().as_micros() as u64;
            set_time(now);
            self.net.advance(now - self.net.now());
            self.sockets.deliver();
        }
    }
}

/// The sizes of the other simulations, with the intervals of production.
fn member_options(address: usize, count: usize) -> Options {
    let production = ResourceLimits::default();
    let mut options = Flags::initial((0..count).collect()).options(address, RAFT_TIMEOUTS, STORAGE_SCALE);

    options.resource_limits.store.write_after = production.store.write_after;
    options.resource_limits.corrupt_check_interval = production.corrupt_check_interval;
    options.resource_limits.lease_checkpoint_interval = production.lease_checkpoint_interval;
    options
}

/// Also writes the key that signs tokens.
fn server_config(directory: &Path) -> io::Result<Config> {
    let key_file = directory.join("service-accounts.key");
    fs::write(&key_file, KeyPair::generate().map_err(io::Error::other)?.serialize_pem())?;

    let mut config = settings::of_server(&settings::defaults(directory), 0);
    config.watch_history_bytes = Some(WATCH_HISTORY_BYTES);
    config.storage_in_process = true;
    config.authorization.modes = vec![AuthorizationMode::Node, AuthorizationMode::Rbac];
    config.authentication.service_accounts = ServiceAccountConfig {
        issuers: vec!["https://kubernetes.default.svc".to_owned()],
        key_files: vec![key_file.clone()],
        signing_key_file: Some(key_file),
        ..ServiceAccountConfig::default()
    };
    Ok(config)
}
