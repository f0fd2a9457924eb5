//! Clusters of etcd or `pintle storage` as processes, with data directories on the same disk.

use crate::failure::Failure;
use pintle_benches::usage::{self, Memory};
use pintle_launcher::cluster::{self, Program, Server, Storage};
use pintle_launcher::{Member, Signal, free_ports};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, fs, io};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tonic::transport::{Channel, Endpoint};

const STOP_TIMEOUT: Duration = Duration::from_secs(60);
const ETCD_FLAGS: [&str; 3] = ["--logger=zap", "--log-level=error", "--quota-backend-bytes=8589934592"];
/// Metrics whose sum is the number of fsync calls: of the log, and of the state.
const SYNCS: [&str; 2] =
    ["etcd_disk_wal_fsync_duration_seconds_count", "etcd_disk_backend_commit_duration_seconds_count"];

/// Storage server to measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Etcd,
    Pintle,
}

/// Programs to compare.
#[derive(Clone, Debug)]
pub(crate) struct Programs {
    pub(crate) etcd: PathBuf,
    pub(crate) pintle: PathBuf,
    /// Additional flags of `pintle storage`.
    pub(crate) pintle_flags: Vec<String>,
}

/// Cluster of one or more members.
#[derive(Debug)]
pub(crate) struct Cluster {
    directory: PathBuf,
    storage: Storage,
    /// One for each member.
    servers: Vec<Server>,
    /// One for each member.
    metrics_ports: Vec<u16>,
    running: cluster::Cluster,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Kind::Etcd => "etcd",
            Kind::Pintle => "pintle",
        })
    }
}

impl Cluster {
    /// Starts members with empty data directories, and waits until all respond.
    pub(crate) async fn start(
        kind: Kind,
        programs: &Programs,
        directory: &Path,
        nodes: usize,
    ) -> Result<Cluster, Failure> {
        let directory = directory.join(kind.to_string());
        fs::create_dir(&directory)?;

        let (program, flags) = match kind {
            Kind::Etcd => (Program::Upstream(programs.etcd.clone()), ETCD_FLAGS.map(String::from).to_vec()),
            Kind::Pintle => (Program::Pintle(programs.pintle.clone()), programs.pintle_flags.clone()),
        };
        let storage = Storage::on_loopback((0..nodes).map(|number| format!("m{number}")), None)?;
        let metrics_ports = free_ports(nodes)?;
        let complete = |(server, port): (Server, &u16)| {
            server.with(&flags).with([format!("--listen-metrics-urls=http://127.0.0.1:{port}")])
        };

        let servers = storage.servers(&program).into_iter().zip(&metrics_ports).map(complete).collect();
        let running = cluster::Cluster::new(&directory);
        let mut cluster = Cluster { directory, storage, servers, metrics_ports, running };
        cluster.run().await?;
        Ok(cluster)
    }

    /// Starts the stopped cluster, and waits until each member serves a linearizable read. Returns the duration.
    pub(crate) async fn run(&mut self) -> Result<Duration, Failure> {
        let started = Instant::now();
        let healthy = self.running.start_members(&self.servers).await;
        healthy
            .map_err(|error| Failure::Server(format!("{error}\nhelp: see {}", self.directory.display())))?;
        Ok(started.elapsed())
    }

    /// Opens connections, evenly distributed over the members.
    pub(crate) async fn connect(&self, connections: usize) -> Result<Vec<Channel>, Failure> {
        let mut channels = Vec::with_capacity(connections);
        for member in self.storage.members.iter().cycle().take(connections) {
            channels.push(endpoint(member)?.connect().await?);
        }
        Ok(channels)
    }

    /// CPU time of all members.
    pub(crate) fn cpu(&self) -> io::Result<Duration> {
        self.running.pids().map(usage::cpu).sum()
    }

    /// Memory of all members.
    pub(crate) fn memory(&self) -> io::Result<Memory> {
        let mut sum = Memory::default();
        for pid in self.running.pids() {
            let memory = usage::memory(pid)?;
            sum.resident += memory.resident;
            sum.peak += memory.peak;
            sum.anonymous += memory.anonymous;
        }
        Ok(sum)
    }

    /// Disk usage of all members, in bytes.
    pub(crate) fn disk(&self) -> u64 {
        usage::disk(&self.directory)
    }

    /// Bytes that all members have written to the disk.
    pub(crate) fn written(&self) -> io::Result<u64> {
        self.running.pids().map(usage::written).sum()
    }

    /// Number of fsync calls of all members, according to their metrics.
    pub(crate) async fn syncs(&self) -> Result<u64, Failure> {
        let mut sum = 0;
        for port in &self.metrics_ports {
            let metrics = metrics(*port).await?;
            sum += SYNCS.iter().map(|name| metrics.sum(name, &[]) as u64).sum::<u64>();
        }
        Ok(sum)
    }

    /// Stops all members with this signal.
    pub(crate) async fn stop(&mut self, signal: Signal) -> io::Result<()> {
        self.running.stop(signal, STOP_TIMEOUT).await
    }

    /// Stops all members, and removes their data directories.
    pub(crate) async fn remove(mut self) -> io::Result<()> {
        self.stop(Signal::KILL).await?;
        fs::remove_dir_all(&self.directory)
    }
}

/// Same flow-control windows as etcd's client, which never delay a large response.
fn endpoint(member: &Member) -> Result<Endpoint, Failure> {
    let endpoint = Endpoint::from_shared(member.client_url.clone())?.tcp_nodelay(true);
    Ok(endpoint.initial_stream_window_size(8 << 20).initial_connection_window_size(32 << 20))
}

async fn metrics(port: u16) -> io::Result<pintle_telemetry::Scrape> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await?;
    stream.write_all(b"GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n").await?;

    let mut text = String::new();
    stream.read_to_string(&mut text).await?;
    let (_head, body) = text.split_once("\r\n\r\n").unwrap_or_default();
    body.parse().map_err(io::Error::other)
}
