//! Runs `pintle dev` on a free port, and prints its log when the test fails.

use crate::binary;
use crate::directory::Directory;
use pintle_testkit::process::Process;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

/// Running server; killed on drop.
#[derive(Debug)]
pub struct Server {
    process: Process,
    directory: Arc<Directory>,
    /// Listen address.
    pub address: SocketAddr,
}

impl Server {
    /// Starts a server with an empty data directory, and waits until it reports that it is ready. It runs no
    /// controllers, so that a test sees only the effects of its own requests, and no archiver.
    pub fn start() -> Server {
        Server::start_in(Arc::new(Directory::new()))
    }

    /// Like `start`, with the storage in memory, for tests that are not about storage. The start takes a
    /// quarter of the CPU time, because the bootstrap objects do not pass through Raft.
    pub fn in_memory() -> Server {
        Server::start_with(Arc::new(Directory::new()), &["--no-controllers", "--in-memory"])
    }

    /// Like `start`, with a data directory that a previous server may have used.
    pub fn start_in(directory: Arc<Directory>) -> Server {
        Server::start_by(Command::new(binary::pintle()), directory, &["--no-controllers", "--no-archive"])
    }

    /// Like `start_in`, with these flags, and with the controllers unless one of them says otherwise.
    pub fn start_with(directory: Arc<Directory>, flags: &[&str]) -> Server {
        Server::start_by(Command::new(binary::pintle()), directory, flags)
    }

    /// Starts a server with this soft limit of open files, as a service manager would set it.
    pub fn start_with_open_files(soft_limit: u32) -> Server {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("ulimit -S -n {soft_limit} && exec \"$0\" \"$@\"")]).arg(binary::pintle());
        Server::start_by(shell, Arc::new(Directory::new()), &["--no-controllers"])
    }

    fn start_by(mut command: Command, directory: Arc<Directory>, flags: &[&str]) -> Server {
        command.args(["dev", "--port=0", "--data-dir"]).arg(directory.path());
        if let Some(storage) = directory.shape_flags() {
            let mut parts = flags.splitn(2, |flag| *flag == "--");
            let own = parts.next().unwrap_or_default();
            command.args(own.iter().filter(|flag| !["--in-memory", "--no-archive"].contains(flag)));
            command.args(["--no-archive", "--"]).args(storage).args(parts.flatten());
        } else {
            command.args(flags);
        }
        let process = Process::spawn(command, directory.path().join("log"));
        let line = process.line().expect("the server gets ready");

        let mut server = Server { process, directory, address: ([127, 0, 0, 1], 0).into() };
        let chosen = flags.iter().find_map(|flag| flag.strip_prefix("--kubeconfig="));
        let kubeconfig = chosen.map_or(server.kubeconfig(), PathBuf::from);
        assert_eq!(line, format!("export KUBECONFIG={}", kubeconfig.display()));

        server.address = address(&std::fs::read_to_string(server.kubeconfig()).unwrap());
        server
    }

    /// Path of the administrator's kubeconfig.
    pub fn kubeconfig(&self) -> PathBuf {
        self.directory.path().canonicalize().unwrap().join("kubeconfig")
    }

    /// Path of a key or certificate of the server.
    pub fn pki(&self, name: &str) -> PathBuf {
        self.directory.path().join("pki").join(name)
    }

    /// Kills the server with SIGKILL, and returns its data directory.
    pub fn kill(mut self) -> Arc<Directory> {
        self.process.kill();
        self.directory
    }

    /// Whether the process is still running.
    pub fn is_running(&mut self) -> bool {
        !self.process.has_ended()
    }

    /// Resident memory in KiB; `None` where the system does not report it.
    pub fn resident(&self) -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.process.id())).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
        line.split_whitespace().next()?.parse().ok()
    }

    /// Reads the standard output up to a line that contains `part`, and returns that line.
    pub fn line_with(&self, part: &str) -> String {
        let mut lines = std::iter::from_fn(|| self.process.line());
        lines.find(|line| line.contains(part)).unwrap_or_else(|| panic!("no line contains {part:?}"))
    }

    /// Log written so far.
    pub fn log(&self) -> String {
        self.process.log()
    }

    /// Sends SIGTERM and waits for a successful exit. Open connections must not delay it for ever.
    pub async fn stop(self) {
        self.process.stop().await;
    }
}

fn address(kubeconfig: &str) -> SocketAddr {
    let server = kubeconfig.lines().find_map(|line| line.trim().strip_prefix("server: https://")).unwrap();
    server.parse().unwrap()
}
