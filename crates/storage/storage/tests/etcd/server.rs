//! Runs etcd: a single member on a unix socket or on loopback, with a temporary data directory.

use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use pintle_launcher::{Member, etcd, free_address};
use pintle_storage::Storage;
use pintle_storage::etcd::{Etcd, Options};
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use tempfile::TempDir;

use crate::new_client;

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
    etcd::version(&etcd::program())
        .map_err(|error| format!("install etcd, or set PINTLE_TEST_ETCD ({error})"))
}

impl Server {
    /// Starts a member on a unix socket.
    pub(crate) fn start() -> Server {
        let directory = new_directory();
        let endpoint = format!("unix://{}", etcd::socket_path(directory.path()).display());
        Server::start_in(directory, etcd::SOCKET_URL, &endpoint, &[])
    }

    /// Starts a single member in an existing directory. It listens on `url`, which clients reach as
    /// `endpoint`.
    pub(crate) fn start_in(directory: TempDir, url: &str, endpoint: &str, more: &[&str]) -> Server {
        let mut command = etcd::single_member_command(directory.path(), url);
        command.args(more);
        Server::run(command, directory, endpoint)
    }

    /// Starts the members of a cluster.
    pub(crate) fn start_cluster(size: usize) -> Vec<Server> {
        let new_member = |number| Member::new(format!("m{number}"), "http").expect("ports are free");
        let cluster: Vec<Member> = (0..size).map(new_member).collect();

        let start = |member: &Member| {
            let directory = new_directory();
            let command = etcd::member_command(directory.path(), member, &cluster);
            Server::run(command, directory, &member.client_url)
        };
        cluster.iter().map(start).collect()
    }

    fn run(mut command: Command, directory: TempDir, endpoint: &str) -> Server {
        command.arg(progress_flag());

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
    format!("{scheme}://{}", free_address().expect("a port is free"))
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
