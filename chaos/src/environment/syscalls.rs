//! Delays and errors in the system calls of a running process, injected by strace.
//!
//! A frozen file system would delay writes too, but its processes can't be killed: they and their mounts would
//! outlive a run that is killed. The faults of strace end with strace.

use crate::failure::Failure;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};

/// Calls that wait until data is on the disk.
const SYNCS: &str = "fsync,fdatasync,?sync_file_range";
/// Calls that read files.
const READS: &str = "read,pread64";
const ATTACH_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Fault of a disk, as a process sees it.
#[derive(Debug)]
pub(crate) enum SyscallFault {
    /// Each sync takes this much longer.
    DelaySyncs(Duration),
    /// Reads of these files fail with EIO, from the read with this number on. Each thread counts from 1.
    FailReads { files: Vec<PathBuf>, from: u32 },
}

/// An active fault. Dropping it ends the fault.
#[derive(Debug)]
pub(crate) struct Injection(Child);

impl Injection {
    /// Starts a fault. Returns `None` if the process may not be traced, or has ended.
    pub(crate) async fn start(pid: u32, fault: &SyscallFault) -> Result<Option<Injection>, Failure> {
        let mut command = Command::new("strace");
        command.args(["-f", "-o", "/dev/null", "-p", &pid.to_string()]);

        let (calls, action) = match fault {
            SyscallFault::DelaySyncs(delay) => (SYNCS, format!("delay_enter={}", delay.as_micros())),
            SyscallFault::FailReads { files, from } => {
                for file in files {
                    command.arg("-P").arg(file);
                }
                (READS, format!("error=EIO:when={from}+"))
            }
        };

        command.args(["-e", &format!("trace={calls}"), "-e", &format!("inject={calls}:{action}")]);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut strace = command.kill_on_drop(true).spawn()?;

        let deadline = Instant::now() + ATTACH_TIMEOUT;
        while !is_traced(pid) {
            if strace.try_wait()?.is_some() || Instant::now() > deadline {
                return Ok(None);
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(Some(Injection(strace)))
    }

    /// Ends the fault. Delayed calls continue at once.
    pub(crate) async fn end(mut self) -> Result<(), Failure> {
        Ok(self.0.kill().await?)
    }
}

fn is_traced(pid: u32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();

    status.lines().filter_map(|line| line.strip_prefix("TracerPid:")).any(|tracer| tracer.trim() != "0")
}
