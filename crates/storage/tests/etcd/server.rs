//! Runs etcd: a single member on a unix socket or on loopback, with a temporary data directory.

use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use pintle_storage::Storage;
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::suite::free_ports;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use tempfile::TempDir;

use crate::new_client;

/// Path of the etcd binary, instead of the one in PATH.
const BINARY: &str = "PINTLE_TEST_ETCD";

/// Startup timeout on a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// Version of the etcd binary, or the reason why it cannot be run.
static VERSION: LazyLock<Result<String, String>> = LazyLock::new(read_version);

/// The process is dropped before its directory, from which it prints its log after a failure.
pub(crate) struct Server {
    _process: Process,
    _directory: TempDir,
    endpoint: String,
}

/// Version of the etcd binary. If it cannot be run, reports a skip and returns `None`.
pub(crate) fn version_or_skip() -> Option<&'static str> {
    VERSION.as_deref().inspect_err(|reason| pintle_skip::skip(reason)).ok()
}

fn read_version() -> Result<String, String> {
    let output = Command::new(binary()).arg("--version").output();
    let output = output.map_err(|error| format!("install etcd, or set {BINARY} ({error})"))?;

    let text = String::from_utf8_lossy(&output.stdout);
    let version = text.lines().find_map(|line| line.strip_prefix("etcd Version: "));
    version.map(|version| version.trim().to_owned()).ok_or_else(|| format!("etcd has no version: {text}"))
}

impl Server {
    /// Starts a member on a unix socket.
    pub(crate) fn start() -> Server {
        let directory = new_directory();
        // etcd only accepts a file name with a port, and creates the socket in its working directory.
        let endpoint = format!("unix://{}", directory.path().join("etcd:1").display());
        Server::start_in(directory, "unix://etcd:1", &endpoint, &[])
    }

    /// Starts a single member in an existing directory. It listens on `url`, which clients reach as
    /// `endpoint`.
    pub(crate) fn start_in(directory: TempDir, url: &str, endpoint: &str, more: &[&str]) -> Server {
        let alone = [
            "--listen-peer-urls=http://127.0.0.1:0",
            "--initial-advertise-peer-urls=http://127.0.0.1:1",
            "--initial-cluster=default=http://127.0.0.1:1",
        ];
        Server::run(directory, url, endpoint, &[&alone, more].concat())
    }

    /// Starts the members of a cluster.
    pub(crate) fn start_cluster(size: usize) -> Vec<Server> {
        let urls: Vec<_> = (0..size).map(|_| (free_url("http"), free_url("http"))).collect();
        let cluster: Vec<_> = urls.iter().enumerate().map(|(i, (peer, _))| format!("m{i}={peer}")).collect();

        let member = |(i, (peer, url)): (usize, &(String, String))| {
            let flags = [
                format!("--name=m{i}"),
                format!("--listen-peer-urls={peer}"),
                format!("--initial-advertise-peer-urls={peer}"),
                format!("--initial-cluster={}", cluster.join(",")),
            ];
            Server::run(new_directory(), url, url, &flags.each_ref().map(String::as_str))
        };
        urls.iter().enumerate().map(member).collect()
    }

    fn run(directory: TempDir, url: &str, endpoint: &str, more: &[&str]) -> Server {
        let mut command = Command::new(binary());
        command
            .current_dir(directory.path())
            .args(["--data-dir", "data", "--logger", "zap"])
            .args(["--listen-client-urls", url, "--advertise-client-urls", url])
            .args(["--heartbeat-interval", "50", "--election-timeout", "500"])
            .arg(progress_flag())
            .args(more);

        let process = Process::spawn(command, directory.path().join("log"));
        Server { _process: process, _directory: directory, endpoint: endpoint.to_owned() }
    }

    pub(crate) fn endpoint(&self) -> &str {
        &self.endpoint
    }

    pub(crate) fn options(&self) -> Options {
        Options { connect_timeout: TIMEOUT, call_timeout: TIMEOUT, ..Options::new([self.endpoint.as_str()]) }
    }

    /// Returns a client after the member has started to serve.
    pub(crate) async fn client(&self, options: Options) -> Etcd {
        let client = new_client(options);
        eventually!(client.revision().await, "etcd does not serve").await;
        client
    }
}

/// URL with a free port. etcd does not report a port that it chose itself.
pub(crate) fn free_url(scheme: &str) -> String {
    let ports = free_ports(1).expect("a port is free");
    format!("{scheme}://127.0.0.1:{}", ports[0])
}

pub(crate) fn new_directory() -> TempDir {
    TempDir::new().expect("the temporary directory can be written")
}

/// Versions with unreliable progress responses still send periodic notifications.
fn progress_flag() -> &'static str {
    match &*VERSION {
        Ok(version) if version.starts_with("3.4.") || version.starts_with("3.5.") => {
            "--experimental-watch-progress-notify-interval=100ms"
        }
        _ => "--watch-progress-notify-interval=100ms",
    }
}

fn binary() -> PathBuf {
    std::env::var_os(BINARY).map_or_else(|| PathBuf::from("etcd"), PathBuf::from)
}
