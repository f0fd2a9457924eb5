//! The process of a server, with its log in a file.
//!
//! A server writes to the file itself, and waits for each line, so a reader sees what was logged before a response.
//! With a pipe, the reader could be behind, and the server would drop lines while it is.

use crate::signals;
use rustix::process::Signal;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};
#[cfg(feature = "cluster")]
use {std::time::Duration, tokio::time::sleep};

/// Size of the log excerpt in error messages, in bytes.
const TAIL_BYTES: u64 = 2000;
/// Interval between two checks for the end of a process.
#[cfg(feature = "cluster")]
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Process of a server. Dropping it kills the process, and waits for its end.
#[derive(Debug)]
pub struct Process {
    child: Child,
    log: Log,
    /// Whether its exit status was collected. From then on, its ID may belong to another process.
    is_reaped: bool,
}

impl Process {
    /// Starts a command without standard input and output, and appends its standard error to the log.
    ///
    /// # Errors
    /// If the log can't be opened, or the program can't be executed.
    pub fn spawn(command: Command, log: Log) -> io::Result<Process> {
        Process::start(command, log, Stdio::null())
    }

    /// The same with a pipe for its standard output. The process blocks if nobody reads it.
    ///
    /// # Errors
    /// Same as [`spawn`](Process::spawn).
    pub fn spawn_with_stdout(command: Command, log: Log) -> io::Result<(Process, ChildStdout)> {
        let mut process = Process::start(command, log, Stdio::piped())?;
        let stdout = process.child.stdout.take().expect("standard output is a pipe");
        Ok((process, stdout))
    }

    fn start(mut command: Command, log: Log, stdout: Stdio) -> io::Result<Process> {
        let stderr = File::options().create(true).append(true).open(log.path())?;

        match command.stdin(Stdio::null()).stdout(stdout).stderr(stderr).spawn() {
            Ok(child) => Ok(Process { child, log, is_reaped: false }),
            Err(error) => {
                let program = command.get_program().display();
                Err(io::Error::new(error.kind(), format!("can't execute {program}: {error}")))
            }
        }
    }

    /// ID of the process.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Its ID, unless an earlier call has found that the process has ended.
    pub fn running_id(&self) -> Option<u32> {
        (!self.is_reaped).then(|| self.id())
    }

    /// File with its standard error.
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// Its exit status; `None` while it runs.
    ///
    /// # Errors
    /// If a system call fails.
    pub fn exit_status(&mut self) -> io::Result<Option<ExitStatus>> {
        let status = self.child.try_wait()?;
        self.is_reaped = status.is_some();
        Ok(status)
    }

    /// Checks that the process still runs.
    ///
    /// # Errors
    /// If it has ended, such as for lack of memory. The error has the name and the end of its log.
    pub fn check_running(&mut self) -> io::Result<()> {
        let Some(status) = self.exit_status()? else { return Ok(()) };

        let name = self.log.name();
        Err(io::Error::other(format!("{name} has ended with {status}:\n{}", self.log.tail().trim_end())))
    }

    /// Sends a signal, unless the process has ended.
    ///
    /// # Errors
    /// If a system call fails.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        self.running_id().map_or(Ok(()), |id| signals::signal(id, signal))
    }

    /// Sends SIGSTOP, unless the process has ended, and blocks until all its threads have stopped.
    ///
    /// # Errors
    /// If a system call fails.
    pub fn pause(&self) -> io::Result<()> {
        self.running_id().map_or(Ok(()), signals::pause)
    }

    /// Lets a paused process continue.
    ///
    /// # Errors
    /// If a system call fails.
    pub fn resume(&self) -> io::Result<()> {
        self.signal(Signal::CONT)
    }

    /// Blocks until the process has ended.
    ///
    /// # Errors
    /// If a system call fails.
    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        let status = self.child.wait()?;
        self.is_reaped = true;
        Ok(status)
    }

    /// Sends SIGKILL, unless the process has ended, and blocks until it has.
    ///
    /// # Errors
    /// If a system call fails.
    pub fn kill(&mut self) -> io::Result<()> {
        self.signal(Signal::KILL)?;
        self.wait().map(drop)
    }
}

#[cfg(feature = "cluster")]
impl Process {
    /// Waits until the process has ended, while other tasks go on.
    ///
    /// # Errors
    /// If a system call fails.
    pub async fn ended(&mut self) -> io::Result<ExitStatus> {
        loop {
            if let Some(status) = self.exit_status()? {
                return Ok(status);
            }
            sleep(EXIT_POLL_INTERVAL).await;
        }
    }

    /// Waits for the end of the process. Returns false if it still runs after `timeout`.
    ///
    /// # Errors
    /// If a system call fails.
    pub async fn ends_within(&mut self, timeout: Duration) -> io::Result<bool> {
        let ended = tokio::time::timeout(timeout, self.ended()).await.ok();
        Ok(ended.transpose()?.is_some())
    }

    /// Sends a signal to all processes at once, because the last member of a cluster would wait for a quorum. Then
    /// waits for their ends, and kills each one that takes longer than `timeout`.
    ///
    /// # Errors
    /// If a system call fails.
    #[allow(clippy::print_stderr, reason = "only commands stop processes in this way")]
    pub async fn stop_all(processes: Vec<Process>, signal: Signal, timeout: Duration) -> io::Result<()> {
        processes.iter().try_for_each(|process| process.signal(signal))?;

        for mut process in processes {
            if !process.ends_within(timeout).await? {
                process.kill()?;
                let name = process.log.name();
                eprintln!("warning: killed {name}, which had not stopped; it writes no profile");
            }
        }
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // A destructor has nobody to report to.
        let _ = self.kill();
    }
}

/// File with the standard error of all runs of a server.
#[derive(Clone, Debug)]
pub struct Log(PathBuf);

impl Log {
    /// The log at this path. The start of a process creates the file.
    pub fn at(path: PathBuf) -> Log {
        Log(path)
    }

    /// The log of the server with this name: `NAME.log` in `directory`.
    pub fn named(name: &str, directory: &Path) -> Log {
        Log(directory.join(format!("{name}.log")))
    }

    /// Path of the file.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Name of its server, for messages.
    fn name(&self) -> impl std::fmt::Display {
        self.0.file_stem().unwrap_or_default().display()
    }

    /// Its size in bytes.
    pub fn length(&self) -> u64 {
        std::fs::metadata(&self.0).map_or(0, |log| log.len())
    }

    /// Output after an earlier size.
    ///
    /// # Errors
    /// If the file can't be read.
    pub fn read_from(&self, length: u64) -> io::Result<String> {
        let mut file = File::open(&self.0)?;
        file.seek(SeekFrom::Start(length))?;

        let mut text = Vec::new();
        file.read_to_end(&mut text)?;
        Ok(String::from_utf8_lossy(&text).into_owned())
    }

    /// Output after an earlier size, or the reason why it can't be read.
    pub fn since(&self, length: u64) -> String {
        self.read_from(length).unwrap_or_else(|error| format!("{}: {error}", self.0.display()))
    }

    /// Its end, for error messages.
    pub fn tail(&self) -> String {
        self.since(self.length().saturating_sub(TAIL_BYTES))
    }
}

#[cfg(test)]
#[cfg(feature = "cluster")]
mod tests {
    use super::*;

    fn shell(script: &str, directory: &Path) -> Process {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        Process::spawn(command, Log::named("server", directory)).unwrap()
    }

    #[tokio::test]
    async fn process_that_has_ended_gets_no_signal() {
        let directory = tempfile::tempdir().unwrap();
        let mut process = shell("exec sleep 300", directory.path());
        assert_eq!(process.running_id(), Some(process.id()));

        process.signal(Signal::TERM).unwrap();
        assert!(!process.ended().await.unwrap().success());

        assert_eq!(process.running_id(), None);
        process.signal(Signal::TERM).unwrap();
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn pause_and_kill_return_only_after_their_effect() {
        let directory = tempfile::tempdir().unwrap();
        let mut process = shell("while :; do :; done", directory.path());
        let status = format!("/proc/{}/status", process.id());
        let is_stopped = || std::fs::read_to_string(&status).unwrap().contains("(stopped)");

        for _ in 0..20 {
            process.pause().unwrap();
            assert!(is_stopped());
            // A second pause must not wait for another stop.
            process.pause().unwrap();
            process.resume().unwrap();
        }

        process.pause().unwrap();
        process.kill().unwrap();
        assert!(!Path::new(&status).exists());
    }

    #[test]
    fn pause_of_a_process_that_has_ended_keeps_its_exit_status() {
        let directory = tempfile::tempdir().unwrap();
        let mut process = shell("exec sleep 300", directory.path());

        process.signal(Signal::KILL).unwrap();
        process.pause().unwrap();

        assert!(!process.wait().unwrap().success());
    }
}
