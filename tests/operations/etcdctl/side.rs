//! Two clusters of one member each, without data: one of etcd, one of pintle.

use crate::support::{etcdctl_command, program_in};
use pintle_launcher::free_ports;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::timeout_flags;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Directory, pintle};
use std::ffi::OsStr;
use std::process::Command;
use std::time::Duration;

/// Time limit for one command.
const COMMAND_MAX: Duration = Duration::from_secs(120);

/// Running member, and etcdctl for it; killed on drop.
pub(crate) struct Side {
    /// First, so that it ends before its directory is deleted.
    _member: Process,
    pub(crate) client: String,
    pub(crate) peer: String,
    pub(crate) directory: Directory,
    /// Flags for all etcdctl commands.
    flags: Vec<String>,
}

impl Side {
    /// Starts a member of etcd.
    pub(crate) async fn etcd() -> Side {
        let mut command = Command::new(program_in("PINTLE_TEST_ETCD", "etcd"));
        command.env("ETCD_UNSUPPORTED_ARCH", std::env::consts::ARCH).args(["--logger", "zap"]);
        Side::start("http", command, &[]).await
    }

    /// Starts a member of pintle.
    pub(crate) async fn pintle() -> Side {
        Side::pintle_with("http", &[], &[]).await
    }

    /// Starts a member of pintle with flags for the server and for etcdctl; `scheme` is that of the client
    /// URL.
    pub(crate) async fn pintle_with(scheme: &str, flags: &[&str], etcdctl: &[&str]) -> Side {
        let mut command = Command::new(pintle());
        command.args(["storage", "--disk-reserve-bytes", "0", "-v", "4"]).args(flags);
        command.env(pintle_tests::member::ALLOW_OPEN_STORAGE, "true");
        Side::start(scheme, command, etcdctl).await
    }

    async fn start(scheme: &str, mut command: Command, etcdctl: &[&str]) -> Side {
        let directory = Directory::new();
        let ports = free_ports(2).unwrap();
        let client = format!("{scheme}://127.0.0.1:{}", ports[0]);
        let peer = format!("http://127.0.0.1:{}", ports[1]);

        command.current_dir(directory.path()).args(["--name", "one", "--data-dir", "data"]);
        command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        command.args(["--initial-cluster", &format!("one={peer}")]);
        command.args(["--heartbeat-interval", "50", "--election-timeout", "500"]);
        let member = Process::spawn(command, directory.path().join("log"));

        let flags = etcdctl.iter().map(|flag| (*flag).to_owned()).collect();
        let side = Side { _member: member, client, peer, directory, flags };
        side.healthy().await;
        side
    }

    /// Runs etcdctl with this standard input.
    pub(crate) async fn etcdctl(&self, words: &[impl AsRef<OsStr>], input: &str) -> ProgramOutput {
        program::run(self.command(words), input, COMMAND_MAX).await
    }

    pub(crate) fn command(&self, words: &[impl AsRef<OsStr>]) -> tokio::process::Command {
        self.command_at(&self.client, words)
    }

    /// etcdctl command for an endpoint of this member.
    pub(crate) fn command_at(&self, endpoint: &str, words: &[impl AsRef<OsStr>]) -> tokio::process::Command {
        let mut command = etcdctl_command();
        command.args(["--endpoints", endpoint]).args(&self.flags);
        command.args(timeout_flags(words)).args(words);
        command
    }

    async fn healthy(&self) {
        eventually!(every = Duration::from_millis(100), {
            let ended = self.etcdctl(&["member", "list"], "").await;
            // The list has a member's name and client URL once it has published them.
            let is_listed = ended.code == Some(0) && ended.stdout.contains(&self.client);
            if is_listed { Ok(()) } else { Err(format!("{ended:#?}")) }
        })
        .await;
    }
}
