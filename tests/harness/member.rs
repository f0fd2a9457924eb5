//! Runs members of a storage cluster as processes, and `pintle ctl`.

use crate::binary::pintle;
use crate::directory::Directory;
use crate::program::{self, ProgramOutput};
use pintle_launcher::cluster::{Program, Server, Storage};
use pintle_launcher::{Member, free_ports};
use pintle_storage::etcd::{Etcd, Options};
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use std::ffi::OsStr;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time limit for one command.
const COMMAND_MAX: Duration = Duration::from_secs(120);
/// Timeout of clients for a connection and for a request. Their defaults are too short for a busy machine.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(45);
/// Time limit for a cluster to become healthy.
const HEALTHY_MAX: Duration = Duration::from_secs(120);
/// Members that are paused for a moment keep their leader. A longer timeout would slow the tests down: the first election
/// of a cluster begins after half of it at the earliest.
const PATIENT_ELECTION_TIMEOUT: &str = "--election-timeout=3000";

/// Lets a member have users although its peer URL has no TLS. Earlier releases would reject the flag.
pub const ALLOW_OPEN_STORAGE: &str = "PINTLE_ALLOW_OPEN_STORAGE";

/// URLs of the members of a cluster.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Peer URLs.
    pub peers: Vec<String>,
    /// Client URLs, in the same order.
    pub clients: Vec<String>,
    token: String,
    /// The flag for members whose test sets none; `None` for the default of the program.
    election_timeout: Option<&'static str>,
}

impl Plan {
    /// Plans `count` members, whose IDs are derived from `token` (`--initial-cluster-token`).
    pub fn new(count: usize, token: &str) -> Plan {
        let urls =
            || free_ports(count).unwrap().iter().map(|port| format!("http://127.0.0.1:{port}")).collect();
        let peers = urls();
        let clients = urls();
        // A single member can't lose its leader, and the timeout would raise the shortest TTL of its leases.
        let election_timeout = (count > 1).then_some(PATIENT_ELECTION_TIMEOUT);
        Plan { peers, clients, token: token.to_owned(), election_timeout }
    }

    /// For a test of elections, or of another interval that follows from `--election-timeout`.
    pub fn with_default_election_timeout(self) -> Plan {
        Plan { election_timeout: None, ..self }
    }

    /// Name of the member at this index.
    pub fn name(index: usize) -> String {
        format!("member-{index}")
    }

    /// Value of `--initial-cluster`.
    pub fn initial_cluster(&self) -> String {
        Member::initial_cluster(&self.describe().members)
    }

    fn describe(&self) -> Storage {
        let member = |(index, (client, peer)): (usize, (&String, &String))| Member {
            name: Plan::name(index),
            client_url: client.clone(),
            peer_url: peer.clone(),
        };
        let members = self.clients.iter().zip(&self.peers).enumerate().map(member).collect();
        Storage { members, token: self.token.clone(), tls: None }
    }

    /// Flag that connects an API server to all members.
    pub fn etcd_servers(&self) -> String {
        format!("--etcd-servers={}", self.clients.join(","))
    }

    /// Value of `--initial-cluster-token`.
    pub fn token(&self) -> &str {
        &self.token
    }

    /// Starts the member at `index` with `directory` as its data directory.
    pub fn start(&self, index: usize, directory: &Path) -> Process {
        self.start_with(index, directory, &["--initial-cluster", &self.initial_cluster()])
    }

    /// Like `start`, with these flags instead of `--initial-cluster`.
    pub fn start_with(&self, index: usize, directory: &Path, flags: &[&str]) -> Process {
        self.start_program(pintle(), index, directory, flags)
    }

    /// Like `start_with`, with this program, which may be an earlier release.
    pub fn start_program(&self, program: &Path, index: usize, directory: &Path, flags: &[&str]) -> Process {
        let storage = self.describe();
        let server = Server::member(
            &Program::Pintle(program.to_owned()),
            &storage,
            &storage.members[index],
            directory,
        );
        let has_own_timeout = flags.iter().any(|flag| flag.starts_with("--election-timeout"));
        let server = server.with(self.election_timeout.filter(|_| !has_own_timeout));
        let mut command = server.with(flags).command().unwrap();
        command.env(ALLOW_OPEN_STORAGE, "true");
        Process::spawn(command, directory.with_extension("log"))
    }

    /// Runs `pintle ctl` with all endpoints and a command line, which is split at white space.
    pub async fn ctl(&self, line: &str) -> ProgramOutput {
        let words: Vec<&str> = line.split_whitespace().collect();
        ctl(&[&["--endpoints", &self.clients.join(",")], &words[..]].concat()).await
    }

    /// Changes the members. As etcd does, the leader rejects that until it has heard from enough of them lately.
    pub async fn reconfigure(&self, line: &str) -> ProgramOutput {
        let begun = Instant::now();
        loop {
            let ended = self.ctl(line).await;
            if !ended.stderr.contains("unhealthy cluster") || begun.elapsed() > HEALTHY_MAX {
                return ended;
            }
            sleep(Duration::from_millis(200)).await;
        }
    }

    /// Removes a member from the cluster, and leaves its process alone.
    pub async fn remove(&self, index: usize) {
        let members = self.ctl("member list").await.assert_success();
        let line = members.lines().find(|line| line.contains(&self.peers[index])).expect("a member");
        let (id, _) = line.split_once(',').expect("an ID");
        self.reconfigure(&format!("member remove {id}")).await.assert_success();
    }

    /// Waits until all members are healthy and have published their client URLs.
    pub async fn healthy(&self) {
        // Each poll starts a process.
        eventually!(every = Duration::from_millis(100), {
            let health = self.ctl("endpoint health").await;
            if health.code != Some(0) {
                return Err(format!("{health:#?}"));
            }

            let members = self.ctl("member list").await;
            let has_all = self.clients.iter().all(|url| members.stdout.contains(url));
            if has_all { Ok(()) } else { Err(format!("{members:#?}")) }
        })
        .await;
    }

    /// Client with all members as endpoints.
    pub fn storage(&self) -> Etcd {
        let defaults = Options::new(self.clients.clone());
        Etcd::new(Options { connect_timeout: CLIENT_TIMEOUT, call_timeout: CLIENT_TIMEOUT, ..defaults })
            .unwrap()
    }
}

/// Starts a cluster of one member in `directory`, and waits until it is healthy.
pub async fn start_single(directory: &Directory) -> (Plan, Process) {
    let plan = Plan::new(1, "first");
    let member = plan.start(0, &directory.path().join("first"));
    plan.healthy().await;
    (plan, member)
}

/// Runs `pintle ctl` with these arguments.
pub async fn ctl(words: &[&str]) -> ProgramOutput {
    let mut command = tokio::process::Command::new(pintle());
    command.arg("ctl").args(timeout_flags(words)).args(words);
    program::run(command, "", COMMAND_MAX).await
}

/// Long timeouts for `pintle ctl` or etcdctl, except for those that these arguments set.
pub fn timeout_flags(words: &[impl AsRef<OsStr>]) -> Vec<String> {
    let is_set = |flag: &str| words.iter().any(|word| word.as_ref().to_string_lossy().starts_with(flag));
    let missing = ["--dial-timeout", "--command-timeout"].into_iter().filter(|flag| !is_set(flag));
    missing.map(|flag| format!("{flag}={}s", CLIENT_TIMEOUT.as_secs())).collect()
}
