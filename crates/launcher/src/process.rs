//! The process of a server under test, with its log in a file.

use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Number of lines that are shown of the log of a failed process.
const LOG_LINES: usize = 10;

/// Running server. Dropping it kills the process.
#[derive(Debug)]
pub struct Process {
    name: String,
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts a server, and appends its standard error to `NAME.log` in `directory`.
    ///
    /// # Errors
    /// If the log can't be opened, or the program can't be executed.
    pub fn spawn(name: &str, mut command: Command, directory: &Path) -> io::Result<Process> {
        let log = directory.join(format!("{name}.log"));
        let stderr = File::options().create(true).append(true).open(&log)?;

        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(stderr).spawn()?;
        Ok(Process { name: name.to_owned(), child, log })
    }

    /// ID of the process.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Checks that the process still runs.
    ///
    /// # Errors
    /// If it has ended, such as for lack of memory. The error has the end of its log.
    pub fn check_running(&mut self) -> io::Result<()> {
        let Some(status) = self.child.try_wait()? else { return Ok(()) };

        let log = fs::read(&self.log)?;
        let log = String::from_utf8_lossy(&log);
        let lines: Vec<&str> = log.lines().collect();
        let last_lines = lines[lines.len().saturating_sub(LOG_LINES)..].join("\n");

        Err(io::Error::other(format!("{} has ended with {status}:\n{last_lines}", self.name)))
    }

    /// Sends a signal, unless the process has ended.
    ///
    /// # Errors
    /// If a system call fails.
    pub fn signal(&mut self, signal: Signal) -> io::Result<()> {
        // The ID of a process that has ended may belong to another one.
        if self.child.try_wait()?.is_none() {
            kill_process(Pid::from_child(&self.child), signal)?;
        }
        Ok(())
    }

    /// Waits for the end of the process, and kills it after the timeout.
    ///
    /// # Errors
    /// If a system call fails.
    pub async fn wait(mut self, timeout: Duration) -> io::Result<()> {
        let deadline = Instant::now() + timeout;
        while self.child.try_wait()?.is_none() {
            if Instant::now() >= deadline {
                eprintln!("warning: killing {}, which has not stopped; it writes no profile", self.name);
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
