//! Process of `pintle storage` with its data directory.

use crate::environment::tool;
use crate::failure::Failure;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::process::{Child, Command};

/// Value of --disk-reserve-bytes.
pub(crate) const RESERVE_BYTES: u64 = 24 << 20;
/// Value of --log-segment-bytes: small, so that there are many segments.
const SEGMENT_BYTES: u64 = 256 << 10;
/// Value of --snapshot-log-bytes: small, so that snapshots are frequent.
const SNAPSHOT_LOG_BYTES: u64 = 256 << 10;
/// Size of the log excerpt in error messages, in bytes.
const SHOWN: usize = 1500;

/// Member, running or stopped.
#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) address: IpAddr,
    pub(crate) client_port: u16,
    pub(crate) peer_port: u16,
    /// Parent of its data directories; each loss of data starts a new one.
    pub(crate) disk: PathBuf,
    /// Number of lost data directories.
    pub(crate) directories: usize,
    /// Whether it was added to an existing cluster.
    pub(crate) added: bool,
    /// File of its standard error.
    pub(crate) log: PathBuf,
    /// Command prefix that enters its network namespace.
    pub(crate) enter: Vec<String>,
    /// Incremented at each start and end: responses between two equal values came from the same process.
    pub(crate) incarnation: Arc<AtomicU64>,
    pub(crate) process: Option<Child>,
}

impl Member {
    pub(crate) fn directory(&self) -> PathBuf {
        self.disk.join(format!("directory.{}", self.directories))
    }

    pub(crate) fn client_url(&self) -> String {
        format!("http://{}:{}", self.address, self.client_port)
    }

    pub(crate) fn peer_url(&self) -> String {
        format!("http://{}:{}", self.address, self.peer_port)
    }

    /// Starts the process. `members` is the value of --initial-cluster.
    pub(crate) fn run(&mut self, binary: &Path, members: &str) -> Result<(), Failure> {
        let log = File::options().create(true).append(true).open(&self.log)?;
        let (client, peer) = (self.client_url(), self.peer_url());
        // A write beyond the file size limit must fail with an error, not with the signal SIGXFSZ.
        let argv = self.enter.iter().map(String::as_str).chain(["env", "--ignore-signal=XFSZ"]);
        let argv: Vec<&str> = argv.collect();
        let child = Command::new(argv[0])
            .args(&argv[1..])
            .arg(binary)
            .args(["storage", "--name", &self.name])
            .arg("--data-dir")
            .arg(self.directory())
            .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
            .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
            .args(["--initial-cluster", members, "--initial-cluster-token", "chaos"])
            .args(["--initial-cluster-state", if self.added { "existing" } else { "new" }])
            .args(["--disk-reserve-bytes", &RESERVE_BYTES.to_string()])
            .args(["--log-segment-bytes", &SEGMENT_BYTES.to_string()])
            .args(["--snapshot-log-bytes", &SNAPSHOT_LOG_BYTES.to_string()])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .kill_on_drop(true)
            .spawn()?;
        self.process = Some(child);
        self.incarnation.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }

    /// Kills the process.
    pub(crate) async fn kill(&mut self) -> Result<(), Failure> {
        if let Some(mut process) = self.process.take() {
            process.kill().await?;
            self.incarnation.fetch_add(1, Ordering::SeqCst);
        }
        Ok(())
    }

    /// Whether the process has ended by itself.
    pub(crate) fn has_exited(&mut self) -> bool {
        self.process.as_mut().is_some_and(|process| matches!(process.try_wait(), Ok(Some(_))))
    }

    pub(crate) fn signal(&self, signal: Signal) -> Result<(), Failure> {
        if let Some(pid) = self.pid().and_then(Pid::from_raw) {
            kill_process(pid, signal).map_err(std::io::Error::from)?;
        }
        Ok(())
    }

    /// Makes writes fail beyond this file size (RLIMIT_FSIZE).
    pub(crate) fn limit_files(&self, bytes: u64) -> Result<(), Failure> {
        let Some(pid) = self.pid() else { return Ok(()) };
        tool::run(&["prlimit", "--pid", &pid.to_string(), &format!("--fsize={bytes}")]).map(drop)
    }

    fn pid(&self) -> Option<i32> {
        self.process.as_ref().and_then(Child::id).and_then(|id| i32::try_from(id).ok())
    }

    /// End of its log, for error messages.
    pub(crate) fn log_tail(&self) -> String {
        let text = std::fs::read_to_string(&self.log).unwrap_or_else(|error| error.to_string());
        let from = (text.len().saturating_sub(SHOWN)..).find(|at| text.is_char_boundary(*at)).unwrap_or(0);
        text[from..].to_owned()
    }

    /// Size of its log.
    pub(crate) fn log_length(&self) -> u64 {
        std::fs::metadata(&self.log).map_or(0, |log| log.len())
    }

    /// Log output after an earlier size.
    pub(crate) fn log_since(&self, length: u64) -> String {
        let text = std::fs::read(&self.log).unwrap_or_default();
        let from = usize::try_from(length).unwrap_or(usize::MAX).min(text.len());
        String::from_utf8_lossy(&text[from..]).into_owned()
    }
}
