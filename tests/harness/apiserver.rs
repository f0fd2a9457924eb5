//! Runs `pintle apiserver` with the flags of the test, on a free port, with its own certificate and one
//! static token.

use crate::binary;
use crate::directory::Directory;
use crate::http::{Connection, Protocol, Reply, request};
use crate::program;
use crate::tls::{Tls, dial};
use pintle_launcher::apiserver::admin_token_file;
use pintle_meta::Value;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use std::fmt::Display;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// Time limit for the start, and for a server that is expected to exit.
const TIMEOUT: Duration = Duration::from_secs(180);
/// Shortest interval between two polls.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Interval between two reads of the log during the start. Some tests need a request before the server is ready.
const LOG_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Administrator's token as the value of an Authorization header.
pub const TOKEN: &str = "Bearer a-token-for-tests";
/// Flag for embedded storage in memory.
pub const MEMORY: &str = "--embedded-storage=memory";
/// Log message before the listen address, as text and as JSON.
const LISTENING: [&str; 2] = ["listening address=", r#""listening","address":""#];

/// Running server; killed on drop.
#[derive(Debug)]
pub struct Apiserver {
    process: Process,
    directory: Directory,
    address: SocketAddr,
}

impl Apiserver {
    /// Starts a server with these flags besides the default ones, and waits until it listens. It may not be
    /// ready yet. This blocks the thread, so futures that run beside others use [`ready`](Self::ready).
    pub fn start(flags: &[&str]) -> Apiserver {
        Apiserver::start_program(binary::pintle(), flags)
    }

    /// Like `start`, and waits until the server is ready.
    pub async fn ready(flags: &[&str]) -> Apiserver {
        Apiserver::ready_with_env(flags, &[]).await
    }

    /// Like `ready`, with these environment variables.
    pub async fn ready_with_env(flags: &[&str], env: &[(&str, &str)]) -> Apiserver {
        let flags: Vec<String> = flags.iter().map(|&flag| flag.to_owned()).collect();
        let env: Vec<_> = env.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();

        // The thread of the test may be in a TLS handshake with another server, which waits only ten seconds for it.
        let start = move || {
            Apiserver::spawn(binary::pintle(), &Vec::from_iter(flags.iter().map(String::as_str)), env)
        };
        let server = spawn_blocking(start).await.unwrap();
        server.until("/readyz", 200).await;
        server
    }

    /// Like `ready`, with the storage in memory.
    pub async fn in_memory(flags: &[&str]) -> Apiserver {
        Apiserver::ready(&[&[MEMORY], flags].concat()).await
    }

    /// Like `start`, with this program, which may be an earlier release.
    pub fn start_program(program: &Path, flags: &[&str]) -> Apiserver {
        Apiserver::spawn(program, flags, Vec::new())
    }

    fn spawn(program: &Path, flags: &[&str], env: Vec<(String, String)>) -> Apiserver {
        let directory = Directory::new();
        let mut command = command(program, &directory, flags);
        command.envs(env);

        let process = Process::spawn(command, directory.path().join("log"));
        let mut server = Apiserver { process, directory, address: ([127, 0, 0, 1], 0).into() };
        server.address = server.wait_for_address();
        server
    }

    fn wait_for_address(&mut self) -> SocketAddr {
        let begun = Instant::now();
        loop {
            // Checked before the log is read, so that a server that listens and exits at once is not missed.
            let has_ended = self.process.has_ended();
            if let Some(address) = self.log().lines().find_map(listen_address) {
                return address;
            }

            assert!(!has_ended, "the server has exited before it listened");
            assert!(begun.elapsed() < TIMEOUT, "the server did not listen in time");
            std::thread::sleep(LOG_POLL_INTERVAL);
        }
    }

    /// Runs a server that is expected to exit by itself.
    pub async fn run(flags: &[&str]) -> program::ProgramOutput {
        let directory = Directory::new();
        program::run(command(binary::pintle(), &directory, flags).into(), "", TIMEOUT).await
    }

    /// Listen address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Self-signed certificate of the server.
    pub fn certificate(&self) -> PathBuf {
        self.directory.path().join("apiserver.crt")
    }

    /// Opens a connection without a client certificate.
    pub async fn connect(&self, protocol: Protocol) -> Connection {
        Connection::to(self.address, &self.certificate(), protocol).await.unwrap().comparing_lists()
    }

    /// Opens a TLS connection that offers this ALPN protocol; the caller speaks the protocol.
    pub async fn tls(&self, protocol: &str) -> Tls {
        dial(self.address, &self.certificate(), None, &[protocol]).await.unwrap()
    }

    /// Like `tls`, with this client certificate. The key of `name.crt` is `name.key`.
    pub async fn tls_as(&self, certificate: &Path, protocol: &str) -> Tls {
        let identity = (certificate.to_owned(), certificate.with_extension("key"));
        dial(self.address, &self.certificate(), Some(identity), &[protocol]).await.unwrap()
    }

    /// Opens a connection with this client certificate. The key of `name.crt` is `name.key`.
    pub async fn connect_as(&self, certificate: &Path, protocol: Protocol) -> Connection {
        self.connect_with(&self.certificate(), certificate, protocol).await
    }

    /// Like `connect_as`, to a server whose certificate is signed by `trusted`.
    pub async fn connect_with(&self, trusted: &Path, certificate: &Path, protocol: Protocol) -> Connection {
        Connection::with_certificate(self.address, trusted, certificate, protocol).await.unwrap()
    }

    /// Sends a GET as the administrator on a new connection.
    pub async fn get(&self, path: &str) -> Reply {
        self.send("GET", path, "").await
    }

    /// Sends a POST with a JSON body as the administrator on a new connection.
    pub async fn post(&self, path: &str, body: impl Into<bytes::Bytes>) -> Reply {
        self.send("POST", path, body).await
    }

    /// Creates an object as the administrator on a new connection, and returns it as stored.
    pub async fn create(&self, path: &str, object: &(impl Display + ?Sized)) -> Value {
        self.post(path, object.to_string()).await.into_created(path)
    }

    async fn send(&self, method: &str, path: &str, body: impl Into<bytes::Bytes>) -> Reply {
        let headers = [("authorization", TOKEN), ("content-type", "application/json")];
        self.connect(Protocol::H2).await.send(request(method, path, &headers, body)).await.unwrap()
    }

    /// Polls a path until it returns this status, and returns that response.
    pub async fn until(&self, path: &str, status: u16) -> Reply {
        // Each poll costs a TLS handshake.
        eventually!(every = POLL_INTERVAL, {
            let reply = self.get(path).await;
            if reply.status == status {
                Ok(reply)
            } else {
                Err(format!("{path} does not return {status}: {}", reply.text()))
            }
        })
        .await
    }

    /// Waits until the log has this text at least so many times.
    pub async fn until_logged(&self, text: &str, times: usize) {
        eventually!(self.log().matches(text).count() >= times, "the log lacks {text:?}").await;
    }

    /// Kills the server with SIGKILL.
    pub fn kill(mut self) {
        self.process.kill();
    }

    /// Sends SIGTERM. The server continues until `--shutdown-delay-duration` is over.
    pub fn terminate(&self) {
        self.process.terminate();
    }

    /// Waits until the process exits, and returns its exit status with its log.
    pub async fn ended(self) -> (Option<i32>, String) {
        self.process.ended().await
    }

    /// Sends SIGTERM and waits for a successful exit.
    pub async fn stop(self) {
        self.process.stop().await;
    }

    /// Highest resident memory so far, in KiB; `None` where the system does not report it.
    pub fn peak_resident(&self) -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.process.id())).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
        line.split_whitespace().next()?.parse().ok()
    }

    /// ID of the process.
    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Log written so far.
    pub fn log(&self) -> String {
        self.process.log()
    }
}

impl Connection {
    /// Sends a request with [`TOKEN`] and a body in JSON; that of a PATCH is a merge patch.
    pub async fn send_as_admin(&mut self, method: &str, path: &str, body: &(impl Display + ?Sized)) -> Reply {
        let content_type =
            if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let headers = [("authorization", TOKEN), ("content-type", content_type)];
        self.send(request(method, path, &headers, body.to_string())).await.unwrap()
    }
}

fn command(program: &Path, directory: &Directory, flags: &[&str]) -> std::process::Command {
    let mut command = std::process::Command::new(program);
    command.args(["apiserver", "--bind-address=127.0.0.1", "--secure-port=0", "--v=4"]);

    let has_flag = |name: &str| flags.iter().any(|flag| flag.starts_with(name));
    if !has_flag("--authorization-mode") && !has_flag("--authorization-config") {
        command.arg("--authorization-mode=RBAC");
    }

    command.arg("--advertise-address=127.0.0.1").arg(format!("--cert-dir={}", directory.path().display()));
    command.arg(directory.write_flag("--token-auth-file", "tokens.csv", &token_file()));
    // The flags of the test come last, because the last value of a flag counts.
    match flags.contains(&MEMORY).then(|| directory.shape_flags()).flatten() {
        Some(storage) => command.args(storage).args(flags.iter().filter(|flag| **flag != MEMORY)),
        None => command.args(flags),
    };
    command
}

/// Content of the token file that defines [`TOKEN`].
fn token_file() -> String {
    admin_token_file(TOKEN.trim_start_matches("Bearer "))
}

/// The listen address, if this line of the log reports it.
fn listen_address(line: &str) -> Option<SocketAddr> {
    let (_, rest) = LISTENING.iter().find_map(|message| line.split_once(message))?;
    let address = rest.split('"').next()?;
    Some(address.trim().parse().unwrap())
}
