//! Server under test: one per area, started by the script that comes with the recordings.

use super::Setup;
use super::areas::Area;
use crate::failure::Failure;
use crate::program;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

/// Timeout of the start.
const READY_MAX: Duration = Duration::from_secs(180);
/// Ports below those that the system gives to other sockets, and above the fixed port of webhooks.
const PORTS: Range<u16> = 20_000..32_000;
/// Log line of a ready server.
const READY_WORDS: &str = "serving address=";

/// Running server, which is killed when dropped.
pub(super) struct Server {
    child: Child,
    log: Option<JoinHandle<()>>,
    /// HTTPS port.
    pub(super) port: u16,
}

impl Server {
    /// Starts a server, and waits until it is ready.
    ///
    /// # Errors
    /// If it ends early or is not ready in time; contains the last lines of its log.
    pub(super) fn start(setup: &Setup, area: &Area) -> Result<Server, Failure> {
        let port = free_port()?;
        let pki = setup.directory.join("pki");
        let mut command = Command::new(setup.shared.join("serve.sh"));
        command.arg(&setup.pintle).arg(&pki).arg(port.to_string());
        if area.is_audit() {
            command.args(audit_flags(&setup.shared, &pki)?);
        }
        let log = setup.directory.join(format!("{}.log", area.name()));
        let spawned = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn();
        let mut child = spawned.map_err(|error| program::failure(&command, error))?;
        let stderr = child.stderr.take().ok_or_else(|| program::failure(&command, "has no log"))?;
        let (ready, receiver) = sync_channel(1);
        let copied = log.clone();
        let file = File::create(&log).map_err(|error| Failure::file(&log, error))?;
        let copier = std::thread::spawn(move || copy(stderr, file, &ready));
        let server = Server { child, log: Some(copier), port };
        receiver.recv_timeout(READY_MAX).map_err(|_| Failure::file(&copied, last_words(&copied)))?;
        Ok(server)
    }

    /// Shuts the server down.
    ///
    /// # Errors
    /// If it has ended before, or its exit status is not 0.
    pub(super) fn stop(mut self) -> Result<(), Failure> {
        let early = self.child.try_wait().ok().flatten();
        program::run(Command::new("kill").arg(self.child.id().to_string()))?;
        let status = self.child.wait().map_err(|error| Failure::Found(format!("the server: {error}")))?;
        match early {
            None if status.success() => Ok(()),
            _ => Err(Failure::Found(format!("the server failed: {status}"))),
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Both calls fail if the process has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if let Some(log) = self.log.take() {
            let _ = log.join();
        }
    }
}

/// Finds a port on which nothing listens, and which this process has not returned before.
pub(super) fn free_port() -> Result<u16, Failure> {
    static TRIED: AtomicUsize = AtomicUsize::new(0);
    // Processes that run at the same time start at different ports.
    let first = std::process::id() as usize * 64;

    for _ in PORTS {
        let offset = (first + TRIED.fetch_add(1, Ordering::Relaxed)) % PORTS.len();
        let port = PORTS.start + offset as u16;
        if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            return Ok(port);
        }
    }
    Err(Failure::Found(format!("no port between {} and {} is free", PORTS.start, PORTS.end)))
}

/// Copies the log line by line until the server ends, and signals the ready line.
fn copy(log: impl Read, mut file: File, ready: &SyncSender<()>) {
    for line in BufReader::new(log).lines().map_while(Result::ok) {
        if line.contains(READY_WORDS) {
            let _ = ready.try_send(());
        }
        if writeln!(file, "{line}").is_err() {
            return;
        }
    }
}

fn last_words(log: &Path) -> String {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    let last: Vec<_> = text.lines().rev().take(5).collect();
    format!("the server is not ready:\n{}", last.into_iter().rev().collect::<Vec<_>>().join("\n"))
}

fn audit_flags(shared: &Path, pki: &PathBuf) -> Result<Vec<String>, Failure> {
    let mut command = Command::new("python3");
    let output = program::output(command.arg(shared.join("audit-setup.py")).arg(pki))?;
    Ok(String::from_utf8_lossy(&output.stdout).split_whitespace().map(str::to_owned).collect())
}
