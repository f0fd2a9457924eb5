//! Clusters of etcd or `pintle storage` as processes, with data directories on the same disk.

use crate::failure::Failure;
use crate::usage::{self, Memory};
use pintle_storage::suite::free_ports;
use pintle_wire::etcdserverpb::RangeRequest;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use rustix::process::{Pid, Signal, kill_process};
use std::fmt;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::time::Instant;
use tonic::transport::{Channel, Endpoint};

/// Timeout for servers to respond after their start.
const START_MAX: Duration = Duration::from_secs(300);
/// Timeout for a server to shut down.
const STOP_MAX: Duration = Duration::from_secs(60);
/// Polling interval during a start.
const ASK_EVERY: Duration = Duration::from_millis(2);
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
}

#[derive(Debug)]
struct Member {
    client: u16,
    peer: u16,
    metrics: u16,
    process: Option<Child>,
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
            std::fs::remove_dir_all(&directory)?;
        }
        std::fs::create_dir_all(&directory)?;
        let members = free_ports(3 * nodes)?;
        let members = members.chunks(3).map(|ports| Member {
            client: ports[0],
            peer: ports[1],
            metrics: ports[2],
            process: None,
        });
        let members = members.collect();
        let mut cluster = Cluster { kind, programs: programs.clone(), directory, members };
        cluster.run().await?;
        Ok(cluster)
    }

    /// Starts stopped members, and waits until each serves a linearizable read. Returns the duration.
    pub(crate) async fn run(&mut self) -> Result<Duration, Failure> {
        let begun = Instant::now();
        for place in 0..self.members.len() {
            if self.members[place].process.is_none() {
                let child = self.command(place)?.spawn()?;
                self.members[place].process = Some(child);
            }
        }
        for member in &self.members {
            while !is_available(member.client).await {
                if begun.elapsed() > START_MAX {
                    let text = format!("{} does not respond; see {}", self.kind, self.directory.display());
                    return Err(Failure::Server(text));
                }
                tokio::time::sleep(ASK_EVERY).await;
            }
        }
        Ok(begun.elapsed())
    }

    fn command(&self, place: usize) -> Result<Command, Failure> {
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let cluster: Vec<String> = self
            .members
            .iter()
            .enumerate()
            .map(|(place, member)| format!("m{place}={}", url(member.peer)))
            .collect();
        let member = &self.members[place];
        let mut command = match self.kind {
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
        };
        let log = self.directory.join(format!("m{place}.log"));
        command
            .args(["--name", &format!("m{place}")])
            .arg("--data-dir")
            .arg(self.directory.join(format!("m{place}")))
            .args(["--listen-client-urls", &url(member.client)])
            .args(["--advertise-client-urls", &url(member.client)])
            .args(["--listen-peer-urls", &url(member.peer)])
            .args(["--initial-advertise-peer-urls", &url(member.peer)])
            .args(["--listen-metrics-urls", &url(member.metrics)])
            .args(["--initial-cluster", &cluster.join(",")])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::options().create(true).append(true).open(log)?)
            .kill_on_drop(true);
        Ok(command)
    }

    /// Opens connections, evenly distributed over the members.
    pub(crate) async fn connect(&self, connections: usize) -> Result<Vec<Channel>, Failure> {
        let mut channels = Vec::with_capacity(connections);
        for member in self.members.iter().cycle().take(connections) {
            channels.push(endpoint(member.client)?.connect().await?);
        }
        Ok(channels)
    }

    /// CPU time of all members.
    pub(crate) fn cpu(&self) -> Result<Duration, Failure> {
        self.processes().map(usage::cpu).sum()
    }

    /// Memory of all members.
    pub(crate) fn memory(&self) -> Result<Memory, Failure> {
        let mut sum = Memory::default();
        for process in self.processes() {
            let memory = usage::memory(process)?;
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
    pub(crate) fn written(&self) -> Result<u64, Failure> {
        self.processes().map(usage::written).sum()
    }

    /// Number of fsync calls of all members, according to their metrics.
    pub(crate) async fn syncs(&self) -> Result<u64, Failure> {
        let mut sum = 0;
        for member in &self.members {
            let metrics = metrics(member.metrics).await?;
            let counts = metrics.lines().filter_map(|line| line.split_once(' '));
            let counts = counts.filter(|(name, _)| SYNCS.contains(name));
            sum += counts.filter_map(|(_, count)| count.parse::<u64>().ok()).sum::<u64>();
        }
        Ok(sum)
    }

    fn processes(&self) -> impl Iterator<Item = u32> {
        self.members.iter().filter_map(|member| member.process.as_ref()?.id())
    }

    /// Stops all members: with SIGTERM if `in_order`, or else with SIGKILL.
    pub(crate) async fn end(&mut self, in_order: bool) -> Result<(), Failure> {
        for process in self.processes() {
            let pid = i32::try_from(process).ok().and_then(Pid::from_raw);
            if let Some(pid) = pid {
                let signal = if in_order { Signal::TERM } else { Signal::KILL };
                kill_process(pid, signal).map_err(std::io::Error::from)?;
            }
        }
        for member in &mut self.members {
            if let Some(mut process) = member.process.take()
                && tokio::time::timeout(STOP_MAX, process.wait()).await.is_err()
            {
                process.kill().await?;
            }
        }
        Ok(())
    }

    /// Stops all members, and removes their data directories.
    pub(crate) async fn remove(mut self) -> Result<(), Failure> {
        self.end(false).await?;
        Ok(std::fs::remove_dir_all(&self.directory)?)
    }
}

/// Same flow-control windows as etcd's client, which never delay a large response.
fn endpoint(port: u16) -> Result<Endpoint, Failure> {
    let endpoint = Endpoint::from_shared(format!("http://127.0.0.1:{port}"))?;
    Ok(endpoint
        .initial_stream_window_size(8 << 20)
        .initial_connection_window_size(32 << 20)
        .tcp_nodelay(true))
}

async fn is_available(port: u16) -> bool {
    let read = async {
        let channel = endpoint(port)?.connect().await?;
        let request = RangeRequest { key: "0".into(), ..RangeRequest::default() };
        Ok::<_, Failure>(KvClient::new(channel).range(request).await?)
    };
    matches!(tokio::time::timeout(Duration::from_secs(10), read).await, Ok(Ok(_)))
}

async fn metrics(port: u16) -> Result<String, Failure> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await?;
    stream.write_all(b"GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n").await?;
    let mut text = String::new();
    stream.read_to_string(&mut text).await?;
    Ok(text)
}
