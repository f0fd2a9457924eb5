//! Clusters of etcd or `pintle storage` as processes, with data directories on the same disk.

use crate::failure::Failure;
use pintle_benches::usage::{self, Memory};
use pintle_launcher::{Log, Member, Process, Signal, free_ports};
use pintle_wire::etcdserverpb::RangeRequest;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fmt, fs, io};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tonic::transport::{Channel, Endpoint};

const START_TIMEOUT: Duration = Duration::from_secs(300);
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
/// Short, because the duration of a restart is measured.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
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
    kind: Kind,
    programs: Programs,
    directory: PathBuf,
    members: Vec<Member>,
    /// One for each member.
    metrics_ports: Vec<u16>,
    /// One for each member, or none while the cluster is stopped.
    processes: Vec<Process>,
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
        if directory.exists() {
            fs::remove_dir_all(&directory)?;
        }
        fs::create_dir_all(&directory)?;

        let members = (0..nodes).map(|number| Member::new(format!("m{number}"), "http"));
        let mut cluster = Cluster {
            kind,
            programs: programs.clone(),
            directory,
            members: members.collect::<io::Result<_>>()?,
            metrics_ports: free_ports(nodes)?,
            processes: Vec::new(),
        };
        cluster.run().await?;
        Ok(cluster)
    }

    /// Starts the stopped cluster, and waits until each member serves a linearizable read. Returns the duration.
    pub(crate) async fn run(&mut self) -> Result<Duration, Failure> {
        let started = Instant::now();
        for (member, metrics_port) in self.members.iter().zip(&self.metrics_ports) {
            let mut command = self.command();
            command.args(member.flags(&self.directory.join(&member.name), &self.members));
            command.arg(format!("--listen-metrics-urls=http://127.0.0.1:{metrics_port}"));
            self.processes.push(Process::spawn(command, Log::named(&member.name, &self.directory))?);
        }

        let mut processes: Vec<&mut Process> = self.processes.iter_mut().collect();
        for member in &self.members {
            let probe = async || read_any_key(member).await;
            let ready = Process::wait_until_ready(&mut processes, START_TIMEOUT, POLL_INTERVAL, probe).await;
            ready.map_err(|error| {
                let directory = self.directory.display();
                Failure::Server(format!("{} does not respond; see {directory}: {error}", self.kind))
            })?;
        }
        Ok(started.elapsed())
    }

    /// The program, with the flags that only its implementation has.
    fn command(&self) -> Command {
        match self.kind {
            Kind::Etcd => {
                let mut command = Command::new(&self.programs.etcd);
                command.args(["--logger", "zap", "--log-level", "error"]);
                command.args(["--quota-backend-bytes", &(8u64 << 30).to_string()]);
                command
            }
            Kind::Pintle => {
                let mut command = Command::new(&self.programs.pintle);
                command.arg("storage").args(&self.programs.pintle_flags);
                command
            }
        }
    }

    /// Opens connections, evenly distributed over the members.
    pub(crate) async fn connect(&self, connections: usize) -> Result<Vec<Channel>, Failure> {
        let mut channels = Vec::with_capacity(connections);
        for member in self.members.iter().cycle().take(connections) {
            channels.push(endpoint(member)?.connect().await?);
        }
        Ok(channels)
    }

    /// CPU time of all members.
    pub(crate) fn cpu(&self) -> io::Result<Duration> {
        self.pids().map(usage::cpu).sum()
    }

    /// Memory of all members.
    pub(crate) fn memory(&self) -> io::Result<Memory> {
        let mut sum = Memory::default();
        for pid in self.pids() {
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
        self.pids().map(usage::written).sum()
    }

    /// Number of fsync calls of all members, according to their metrics.
    pub(crate) async fn syncs(&self) -> Result<u64, Failure> {
        let mut sum = 0;
        for port in &self.metrics_ports {
            let metrics = metrics(*port).await?;
            let counts = metrics.lines().filter_map(|line| line.split_once(' '));
            let counts = counts.filter(|(name, _)| SYNCS.contains(name));
            sum += counts.filter_map(|(_, count)| count.parse::<u64>().ok()).sum::<u64>();
        }
        Ok(sum)
    }

    fn pids(&self) -> impl Iterator<Item = u32> {
        self.processes.iter().map(Process::id)
    }

    /// Stops all members with this signal.
    pub(crate) async fn stop(&mut self, signal: Signal) -> io::Result<()> {
        Process::stop_all(std::mem::take(&mut self.processes), signal, STOP_TIMEOUT).await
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

async fn read_any_key(member: &Member) -> Result<(), Failure> {
    let read = async {
        let channel = endpoint(member)?.connect().await?;
        let request = RangeRequest { key: "0".into(), ..RangeRequest::default() };
        KvClient::new(channel).range(request).await?;
        Ok(())
    };
    timeout(Duration::from_secs(10), read).await.map_err(io::Error::from)?
}

async fn metrics(port: u16) -> io::Result<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await?;
    stream.write_all(b"GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n").await?;

    let mut text = String::new();
    stream.read_to_string(&mut text).await?;
    Ok(text)
}
