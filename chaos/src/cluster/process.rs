//! A process of `pintle` in either tier, and its log.

use crate::environment::tool;
use crate::failure::Failure;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::process::{Child, Command};

/// Size of the log excerpt in error messages, in bytes.
const TAIL_BYTES: u64 = 1500;
/// Threads of a multi-threaded runtime. More than the processors of a small machine cause more interleavings.
const WORKER_THREADS: &str = "TOKIO_WORKER_THREADS=4";

/// Process, running or stopped.
#[derive(Debug)]
pub(crate) struct Process {
    pub(crate) name: String,
    pub(crate) binary: PathBuf,
    pub(crate) arguments: Vec<String>,
    /// Environment variables for the next start only, as `NAME=VALUE`.
    pub(crate) next_variables: Vec<String>,
    /// Whether it uses the multi-threaded runtime on any machine.
    pub(crate) is_multi_threaded: bool,
    pub(crate) log: Log,
    /// Incremented at each start and end: responses between two equal values came from the same process.
    pub(crate) incarnation: Arc<AtomicU64>,
    /// Command prefix that enters its network namespace.
    enter: Vec<String>,
    child: Option<Child>,
}

impl Process {
    /// A stopped process, whose log is in `directory`.
    pub(crate) fn new(name: String, binary: &Path, directory: &Path, enter: Vec<String>) -> Process {
        Process {
            log: Log(directory.join(format!("{name}.log"))),
            name,
            binary: binary.to_owned(),
            arguments: Vec::new(),
            next_variables: Vec::new(),
            is_multi_threaded: true,
            incarnation: Arc::default(),
            enter,
            child: None,
        }
    }

    /// Whether it was started, and not killed since. It may have [exited](Self::has_exited).
    pub(crate) fn is_running(&self) -> bool {
        self.child.is_some()
    }

    /// Starts it unless it is running.
    pub(crate) fn start(&mut self) -> Result<(), Failure> {
        if self.is_running() {
            return Ok(());
        }

        // A write beyond the file size limit must fail with an error, not with the signal SIGXFSZ.
        let mut prefix = self.enter.clone();
        prefix.extend(["env".to_owned(), "--ignore-signal=XFSZ".to_owned()]);
        prefix.append(&mut self.next_variables);
        if self.is_multi_threaded {
            prefix.push(WORKER_THREADS.to_owned());
        }

        let child = Command::new(&prefix[0])
            .args(&prefix[1..])
            .arg(&self.binary)
            .args(&self.arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::options().create(true).append(true).open(self.log.path())?)
            .kill_on_drop(true)
            .spawn()?;
        self.child = Some(child);
        self.incarnation.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }

    /// Kills it, and waits for its end.
    pub(crate) async fn kill(&mut self) -> Result<(), Failure> {
        if let Some(mut child) = self.child.take() {
            child.kill().await?;
            self.incarnation.fetch_add(1, Ordering::SeqCst);
        }
        Ok(())
    }

    /// Whether it has ended by itself.
    pub(crate) fn has_exited(&mut self) -> bool {
        self.child.as_mut().is_some_and(|child| matches!(child.try_wait(), Ok(Some(_))))
    }

    /// Waits until it has ended by itself. Returns false after the timeout.
    pub(crate) async fn await_end(&mut self, timeout: Duration) -> Result<bool, Failure> {
        if let Some(child) = &mut self.child
            && tokio::time::timeout(timeout, child.wait()).await.is_err()
        {
            return Ok(false);
        }

        self.kill().await?;
        Ok(true)
    }

    pub(crate) fn signal(&self, signal: Signal) -> Result<(), Failure> {
        if let Some(pid) = self.pid().and_then(|pid| Pid::from_raw(pid.try_into().ok()?)) {
            kill_process(pid, signal).map_err(io::Error::from)?;
        }
        Ok(())
    }

    /// Pauses or resumes it.
    pub(crate) fn set_paused(&self, is_paused: bool) -> Result<(), Failure> {
        self.signal(if is_paused { Signal::STOP } else { Signal::CONT })
    }

    /// Makes writes fail beyond this file size (RLIMIT_FSIZE).
    pub(crate) fn limit_files(&self, bytes: u64) -> Result<(), Failure> {
        let Some(pid) = self.pid() else { return Ok(()) };
        tool::run(&["prlimit", "--pid", &pid.to_string(), &format!("--fsize={bytes}")]).map(drop)
    }

    pub(crate) fn pid(&self) -> Option<u32> {
        self.child.as_ref().and_then(Child::id)
    }
}

/// File with the standard error of all runs of a process.
#[derive(Clone, Debug)]
pub(crate) struct Log(PathBuf);

impl Log {
    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// Its size in bytes.
    pub(crate) fn length(&self) -> u64 {
        std::fs::metadata(&self.0).map_or(0, |log| log.len())
    }

    /// Output after an earlier size, or the reason why it can't be read.
    pub(crate) fn since(&self, length: u64) -> String {
        let read = || -> io::Result<String> {
            let mut file = File::open(&self.0)?;
            file.seek(SeekFrom::Start(length))?;
            let mut text = Vec::new();
            file.read_to_end(&mut text)?;
            Ok(String::from_utf8_lossy(&text).into_owned())
        };

        read().unwrap_or_else(|error| format!("{}: {error}", self.0.display()))
    }

    /// Its end, for error messages.
    pub(crate) fn tail(&self) -> String {
        self.since(self.length().saturating_sub(TAIL_BYTES))
    }
}
