//! Supervision of one child process: start, readiness, restart after an unexpected end, and shutdown.

use crate::child;
use crate::storage::config::is_variable;
use pintle_retry::Backoff;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

/// Delays of restarts.
const RESTART_BACKOFF: Backoff = Backoff::new(Duration::from_secs(3), Duration::from_secs(30));
/// Timeout of a shutdown, slightly longer than the child's own.
const END_MAX: Duration = Duration::from_secs(28);
/// A larger log is renamed when the process starts, and replaces the log that was renamed before.
const LOG_BYTES_MAX: u64 = 16 << 20;
/// Number of log lines that are shown if a process can't start.
const LAST_LINES: usize = 3;

/// Command of a child process.
#[derive(Clone, Debug)]
pub(super) struct ProcessSpec {
    /// Name for messages.
    pub(super) name: String,
    /// Arguments, without the program.
    pub(super) words: Vec<String>,
    /// File for standard error.
    pub(super) log: PathBuf,
}

/// Event of a child process.
#[derive(Debug)]
pub(super) enum Event {
    /// The process was started with this PID.
    Started(u32),
    /// The server is ready, this long after its start or after the end of its predecessor.
    Ready(Duration),
    /// The process ended unexpectedly, and will be restarted.
    Ended {
        /// Exit status or signal.
        how: String,
        /// Delay of the restart.
        again: Duration,
    },
}

/// Runs and restarts the process until `stop` is cancelled. Sends its events with `index`.
pub(super) async fn supervise(
    spec: ProcessSpec,
    index: usize,
    events: mpsc::Sender<(usize, Event)>,
    stop: CancellationToken,
) {
    // If the receiver is gone, events are dropped.
    let report = async |event| drop(events.send((index, event)).await);
    let mut backoff = RESTART_BACKOFF;
    let mut since = Instant::now();

    loop {
        let mut was_ready = false;
        let how = match ChildProcess::start(&spec) {
            Err(error) => error.to_string(),
            Ok(mut running) => {
                report(Event::Started(running.id)).await;
                let ChildProcess { child, stdout, .. } = &mut running;
                let serving = async {
                    until_ready(stdout).await;
                    was_ready = true;
                    report(Event::Ready(since.elapsed())).await;
                    std::future::pending().await
                };
                let ended = tokio::select! {
                    () = stop.cancelled() => None,
                    ended = child.wait() => Some(ended),
                    () = serving => None,
                };
                let Some(ended) = ended else {
                    running.end(&spec.name).await;
                    return;
                };
                exit_reason(ended)
            }
        };

        since = Instant::now();
        if was_ready {
            backoff.reset();
        }

        let again = backoff.next_delay();
        report(Event::Ended { how, again }).await;
        if timeout(again, stop.cancelled()).await.is_ok() {
            return;
        }
    }
}

/// Sends a signal to a child process.
///
/// # Errors
/// If it does not exist.
pub(super) fn signal(id: u32, signal: Signal) -> io::Result<()> {
    let pid = i32::try_from(id).ok().and_then(Pid::from_raw).ok_or(io::ErrorKind::InvalidInput)?;
    Ok(kill_process(pid, signal)?)
}

/// Last lines of a log, indented, for error messages.
pub(super) fn last_lines(log: &Path) -> String {
    let Ok(text) = fs::read(log) else { return String::new() };
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LAST_LINES)..].iter().map(|line| format!("  {line}\n")).collect()
}

/// Running child process.
struct ChildProcess {
    id: u32,
    child: Child,
    /// The child shuts down when this pipe is closed, also if this process is killed.
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

impl ChildProcess {
    fn start(spec: &ProcessSpec) -> io::Result<ChildProcess> {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg(child::FLAG).args(&spec.words);
        // Variables for another member or an etcd must not configure this one.
        for (name, _) in std::env::vars_os().filter(|(name, _)| is_variable(name)) {
            command.env_remove(name);
        }

        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log(&spec.log)?).kill_on_drop(true);
        // Without its own process group, Ctrl-C would end the children in any order.
        command.process_group(0);

        let mut child = command.spawn()?;
        let broken_pipe = || io::Error::from(io::ErrorKind::BrokenPipe);
        let stdin = child.stdin.take().ok_or_else(broken_pipe)?;
        let stdout = child.stdout.take().ok_or_else(broken_pipe)?;
        let id = child.id().ok_or_else(broken_pipe)?;
        Ok(ChildProcess { id, child, stdin, stdout: BufReader::new(stdout) })
    }

    /// Shuts the process down, or kills it after a timeout.
    async fn end(mut self, name: &str) {
        drop(self.stdin);
        // A paused process would not notice that.
        if let Err(error) = signal(self.id, Signal::CONT) {
            tracing::warn!(name, %error, "resuming the child process failed");
        }
        match timeout(END_MAX, self.child.wait()).await {
            Ok(Ok(status)) if status.success() => {}
            Ok(ended) => {
                tracing::warn!(name, how = exit_reason(ended), "child process failed during shutdown")
            }
            Err(_) => {
                tracing::warn!(name, "child process did not shut down in time; killing it");
                if let Err(error) = self.child.kill().await {
                    tracing::warn!(name, %error, "killing the child process failed");
                }
            }
        }
    }
}

/// Waits until the process reports that it is ready; for ever if it closes its output.
async fn until_ready(stdout: &mut BufReader<ChildStdout>) {
    let mut line = String::new();
    while stdout.read_line(&mut line).await.is_ok_and(|bytes| bytes > 0) {
        if line.trim_end() == child::READY_LINE {
            return;
        }
        line.clear();
    }
    std::future::pending().await
}

fn exit_reason(ended: io::Result<ExitStatus>) -> String {
    ended.map_or_else(|error| error.to_string(), |status| status.to_string())
}

/// Opens a log for appending, after renaming a large one.
fn log(path: &Path) -> io::Result<File> {
    if fs::metadata(path).is_ok_and(|log| log.len() > LOG_BYTES_MAX) {
        fs::rename(path, path.with_extension("log.old"))?;
    }
    File::options().create(true).append(true).open(path)
}
