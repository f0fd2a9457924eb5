//! A process of `pintle` in either tier, which faults kill and start again. The launcher does that; this is what
//! lasts from one start to the next.

use crate::environment::tool;
use crate::failure::Failure;
use pintle_launcher::{Log, Signal};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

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
    child: Option<pintle_launcher::Process>,
}

impl Process {
    /// A stopped process, whose log is in `directory`.
    pub(crate) fn new(name: String, binary: &Path, directory: &Path, enter: Vec<String>) -> Process {
        Process {
            log: Log::named(&name, directory),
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

        let mut command = Command::new(&prefix[0]);
        command.args(&prefix[1..]).arg(&self.binary).args(&self.arguments);
        self.child = Some(pintle_launcher::Process::spawn(command, self.log.clone())?);
        self.incarnation.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }

    /// Kills it, and waits for its end.
    pub(crate) async fn kill(&mut self) -> Result<(), Failure> {
        if let Some(mut child) = self.child.take() {
            child.signal(Signal::KILL)?;
            child.ended().await?;
            self.incarnation.fetch_add(1, Ordering::SeqCst);
        }
        Ok(())
    }

    /// Whether it has ended by itself.
    pub(crate) fn has_exited(&mut self) -> bool {
        self.child.as_mut().is_some_and(|child| matches!(child.exit_status(), Ok(Some(_))))
    }

    /// Waits until it has ended by itself. Returns false after the timeout.
    pub(crate) async fn await_end(&mut self, timeout: Duration) -> Result<bool, Failure> {
        if let Some(child) = &mut self.child
            && !child.ends_within(timeout).await?
        {
            return Ok(false);
        }

        self.kill().await?;
        Ok(true)
    }

    pub(crate) fn signal(&self, signal: Signal) -> Result<(), Failure> {
        if let Some(child) = &self.child {
            child.signal(signal)?;
        }
        Ok(())
    }

    /// Pauses or resumes it. After a pause, none of its threads runs, or is in a system call.
    pub(crate) fn set_paused(&self, is_paused: bool) -> Result<(), Failure> {
        let Some(child) = &self.child else { return Ok(()) };
        Ok(if is_paused { child.pause() } else { child.resume() }?)
    }

    /// Makes writes fail beyond this file size (RLIMIT_FSIZE).
    pub(crate) fn limit_files(&self, bytes: u64) -> Result<(), Failure> {
        let Some(pid) = self.pid() else { return Ok(()) };
        tool::run(&["prlimit", "--pid", &pid.to_string(), &format!("--fsize={bytes}")]).map(drop)
    }

    pub(crate) fn pid(&self) -> Option<u32> {
        self.child.as_ref().and_then(pintle_launcher::Process::running_id)
    }
}
