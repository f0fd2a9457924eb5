//! Servers as child processes of a test: a failed step panics, and a failed test prints the logs.
#![allow(clippy::print_stdout, reason = "a failed test prints the logs of its processes")]

use parking_lot::Mutex;
use pintle_launcher::Log;
use pintle_launcher::cluster::Server;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::Duration;

pub use pintle_launcher::Signal;

/// Time limit for the next line of standard output.
const LINE_TIMEOUT: Duration = Duration::from_secs(300);
/// Number of unread lines of standard output that are kept.
const LINES_MAX: usize = 1024;

/// Running process. On drop, it is killed, and prints its log if the test has failed.
#[derive(Debug)]
pub struct Process {
    process: pintle_launcher::Process,
    lines: Mutex<Receiver<String>>,
}

impl Process {
    /// Starts a command without standard input, and appends its standard error to the file `log`.
    pub fn spawn(command: Command, log: PathBuf) -> Process {
        let (process, stdout) = pintle_launcher::Process::spawn_with_stdout(command, Log::at(log)).unwrap();

        let (sender, lines) = sync_channel(LINES_MAX);
        // Ends when the process closes its standard output.
        std::thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                // Most tests read no lines, which must not block the process.
                let _ = sender.try_send(line);
            }
        });

        Process { process, lines: Mutex::new(lines) }
    }

    /// Waits until the server that this process runs is ready.
    pub async fn until_ready(&mut self, server: &Server) {
        server.wait_until_ready(|| self.process.check_running()).await.unwrap();
    }

    /// Process ID.
    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// Blocks until the next line of standard output; `None` after the last.
    #[track_caller]
    pub fn line(&self) -> Option<String> {
        let received = self.lines.lock().recv_timeout(LINE_TIMEOUT);
        assert!(received != Err(RecvTimeoutError::Timeout), "the process prints no line");
        received.ok()
    }

    /// Complete lines of the log. The process may be in the middle of the next one.
    pub fn log(&self) -> String {
        let mut log = self.process.log().read_from(0).unwrap();
        log.truncate(log.rfind('\n').map_or(0, |last| last + 1));
        log
    }

    /// Whether the process has exited.
    pub fn has_ended(&mut self) -> bool {
        self.process.exit_status().unwrap().is_some()
    }

    /// Sends SIGKILL, unless the process has exited, and blocks until it has.
    pub fn kill(&mut self) {
        self.process.kill().unwrap();
    }

    /// Sends SIGSTOP, and blocks until all threads of the process have stopped.
    pub fn pause(&self) {
        self.process.pause().unwrap();
    }

    /// Lets a paused process continue.
    pub fn resume(&self) {
        self.process.resume().unwrap();
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) {
        self.process.signal(Signal::TERM).unwrap();
    }

    /// Blocks until the process exits.
    pub fn wait(&mut self) -> ExitStatus {
        self.process.wait().unwrap()
    }

    /// Like `wait`, while the other tasks of the test go on. Returns the exit code and the log.
    pub async fn ended(mut self) -> (Option<i32>, String) {
        let wait = move || (self.wait().code(), self.log());
        tokio::task::spawn_blocking(wait).await.unwrap()
    }

    /// Sends SIGTERM and waits for a successful exit.
    pub async fn stop(self) {
        self.terminate();
        let (code, log) = self.ended().await;
        assert!(code == Some(0), "the process failed to shut down:\n{log}");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = self.process.log();
            println!("{}:\n{}", log.path().display(), log.since(0));
        }
    }
}

/// Sends a signal to a process that is no [`Process`].
#[track_caller]
pub fn signal(pid: u32, signal: Signal) {
    pintle_launcher::signal(pid, signal).unwrap();
}
