//! Running cluster of processes, observed through its output.

use pintle_testkit::eventually;
use pintle_testkit::process::{Process, Signal, signal};
use pintle_tests::{Directory, Kubectl, KubectlOutput, pintle};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::sync::Arc;
use std::time::Duration;

/// Interval between two polls.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Running cluster; killed on drop.
pub(crate) struct Cluster {
    /// Its children exit with it.
    parent: Process,
    directory: Arc<Directory>,
    /// Process IDs by name, as last reported.
    pids: BTreeMap<String, u32>,
    /// Addresses by name.
    pub(crate) addresses: BTreeMap<String, String>,
}

/// Command that starts a cluster in `directory`.
pub(crate) fn command(directory: &Directory, nodes: &str) -> Command {
    let mut command = Command::new(pintle());
    command.args(["dev", "--nodes", nodes, "--apiservers=2", "--port=0", "--data-dir"]).arg(directory.path());
    command
}

impl Cluster {
    /// Starts three storage members and two API servers, and waits until all are ready.
    pub(crate) fn start(directory: &Arc<Directory>) -> Cluster {
        Cluster::start_by(command(directory, "3"), directory, 5)
    }

    /// Starts a cluster of so many processes with this command, and waits until all are ready.
    pub(crate) fn start_by(command: Command, directory: &Arc<Directory>, processes: usize) -> Cluster {
        let parent = Process::spawn(command, directory.path().join("log"));
        let pids = BTreeMap::new();
        let addresses = BTreeMap::new();
        let mut cluster = Cluster { parent, directory: Arc::clone(directory), pids, addresses };

        assert_eq!(cluster.line("export"), format!("export KUBECONFIG={}", cluster.kubeconfig().display()));
        cluster.line("  NAME ");
        while let Some((name, pid, address)) = row(&cluster.line("")) {
            cluster.pids.insert(name.clone(), pid);
            cluster.addresses.insert(name, address);
        }

        assert_eq!(cluster.pids.len(), processes, "{:?}", cluster.pids);
        cluster.line("Objects are stored in");
        cluster
    }

    fn kubeconfig(&self) -> PathBuf {
        self.directory.path().canonicalize().unwrap().join("kubeconfig")
    }

    /// kubectl with the first API server as its current context.
    pub(crate) fn kubectl(&self) -> Kubectl<'static> {
        Kubectl::with_config(&self.kubeconfig())
    }

    /// Next line that starts with `prefix`.
    pub(crate) fn line(&self, prefix: &str) -> String {
        loop {
            let line = self.parent.line().unwrap_or_else(|| panic!("no line {prefix:?}"));
            if line.starts_with(prefix) {
                return line;
            }
        }
    }

    /// Kills a process with SIGKILL, and checks that the parent reports it.
    pub(crate) fn kill(&mut self, name: &str) {
        let pid = self.pids[name];
        signal(pid, Signal::KILL);
        let report = format!("{name} (PID {pid}) ended: signal: 9 (SIGKILL); it will be restarted in 3.0 s");
        assert_eq!(self.line(name), report);
    }

    /// Waits until a killed process is restarted and ready.
    pub(crate) fn until_back(&mut self, name: &str) {
        let started = self.line(&format!("{name} was restarted with PID "));
        self.pids.insert(name.to_owned(), started.rsplit(' ').next().unwrap().parse().unwrap());
        self.line(&format!("{name} is ready again, "));
    }

    /// IDs of all processes except the parent.
    pub(crate) fn children(&self) -> Vec<u32> {
        self.pids.values().copied().collect()
    }

    /// Kills the parent with SIGKILL.
    pub(crate) fn kill_parent(mut self) {
        self.parent.kill();
    }

    /// Stops the parent with SIGTERM, and returns its exit status.
    pub(crate) fn stop(mut self) -> ExitStatus {
        self.parent.terminate();
        self.parent.wait()
    }
}

/// Runs kubectl until it succeeds: requests may fail during a leader election.
pub(crate) async fn until_good(kubectl: &Kubectl<'_>, line: &str) -> KubectlOutput {
    eventually!(every = POLL_INTERVAL, {
        let result = kubectl.run(line).await;
        // A failed request may have been executed.
        let is_done = result.ended.code == Some(0) || result.ended.stderr.contains("already exists");
        if is_done { Ok(result) } else { Err(format!("{result:#?}")) }
    })
    .await
}

/// Waits until all these processes have ended.
pub(crate) async fn until_gone(pids: &[u32]) {
    for pid in pids {
        eventually!(!is_running(*pid), "process {pid} is still running").await;
    }
}

/// Whether a process runs; zombies don't.
pub(crate) fn is_running(pid: u32) -> bool {
    // Small Linux systems lack `ps`.
    if cfg!(target_os = "linux") {
        let status = std::fs::read_to_string(format!("/proc/{pid}/status"));
        return status.is_ok_and(|status| !status.contains("State:\tZ"));
    }

    let state = Command::new("ps").args(["-o", "state=", "-p", &pid.to_string()]).output().unwrap().stdout;
    !matches!(state.first(), None | Some(b'Z'))
}

/// Parses a row of the process table: name, process ID, address.
fn row(line: &str) -> Option<(String, u32, String)> {
    let mut cells = line.split_whitespace();
    Some((cells.next()?.to_owned(), cells.next()?.parse().ok()?, cells.next()?.to_owned()))
}
