//! The limit of a single write or consistent read: processes that only exchange its messages over TLS, and sync a log.
//!
//! A request passes an API server and the leader, which asks a majority for a read. All members sync a write, and the
//! leader sends its event to each API server. Each process starts those that it sends to. Its standard input is the
//! connection from its caller, and it ends when that closes, so none outlives the load generator.

use super::bare_tls::{client_config, cpu_seconds, handshake, server_config};
use super::rows::Access;
use crate::args::at_least_one;
use crate::control_plane::Shape;
use clap::{Args, ValueEnum};
use pintle_launcher::pki::Credentials;
use rustix::time::ClockId;
use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, thread};
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// Size of a message with an object, and of one without.
const OBJECT: usize = 2048;
const HEADER: usize = 64;
/// Entries of a log, which is written beforehand and used as a ring. A sync of a growing file costs more.
const LOG_ENTRIES: usize = 1024;
/// Environment variables with PEM. A kill would leave files behind, and all users can read arguments.
const CERTIFICATE: &str = "BARE_SERVER_CERTIFICATE";
const KEY: &str = "BARE_SERVER_KEY";

/// The requests of the only client.
#[derive(Clone, Copy, Debug)]
pub(super) struct Requests {
    pub(super) access: Access,
    pub(super) count: usize,
    /// Per second.
    pub(super) rate: u32,
}

/// An API server or a member, as the arguments of its process.
#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct BareServer {
    role: Role,
    access: Access,
    #[arg(value_parser = at_least_one())]
    members: usize,
    #[arg(value_parser = at_least_one())]
    apiservers: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum Role {
    /// The API server that takes the requests
    Apiserver,
    /// Another API server, which only receives events
    Watcher,
    Leader,
    Follower,
}

/// Connection to a running process. Dropping it ends the process.
struct Link {
    server: BareServer,
    stream: StreamOwned<ClientConnection, TcpStream>,
    process: Child,
}

/// Returns the CPU time of all API servers and members for one request, in microseconds.
pub(super) async fn measure(requests: Requests, shape: Shape, credentials: &Credentials) -> io::Result<f64> {
    let Shape { members, apiservers, .. } = shape;
    let apiserver = BareServer { role: Role::Apiserver, access: requests.access, members, apiservers };
    let credentials = credentials.clone();

    let client = spawn_blocking(move || send(requests, apiserver.start(&credentials)?));
    client.await.map_err(io::Error::other)?
}

fn send(requests: Requests, mut apiserver: Link) -> io::Result<f64> {
    let Requests { count, rate, .. } = requests;
    let mut buffer = [0; OBJECT];

    let start = Instant::now();
    for number in 0..count {
        let due = start + Duration::from_secs_f64(number as f64 / f64::from(rate));
        thread::sleep(due.saturating_duration_since(Instant::now()));

        apiserver.send(&buffer)?;
        apiserver.receive(&mut buffer)?;
    }
    Ok(apiserver.finish()? * 1e6 / count as f64)
}

impl BareServer {
    /// Serves until the caller closes its connection. Then prints the CPU seconds of this process and of all behind it,
    /// without their starts.
    pub(crate) fn serve(self) -> io::Result<()> {
        let credentials = Credentials::from_pem(variable(CERTIFICATE)?, variable(KEY)?)?;
        let start = |role: Role, count: usize| -> io::Result<Vec<Link>> {
            let server = BareServer { role, ..self };
            (0..count).map(|_| server.start(&credentials)).collect()
        };

        let is_write = self.access == Access::Write;
        let mut callees = match self.role {
            Role::Apiserver => start(Role::Leader, 1)?,
            Role::Leader => start(Role::Follower, asked_followers(self.access, self.members))?,
            Role::Watcher | Role::Follower => Vec::new(),
        };
        let mut watchers = match self.role {
            Role::Leader if is_write => start(Role::Watcher, self.apiservers - 1)?,
            _ => Vec::new(),
        };
        let log = match self.role {
            Role::Leader | Role::Follower if is_write => Some(create_log()?),
            _ => None,
        };

        // Last, as it tells the caller that all are ready.
        let socket = TcpStream::from(io::stdin().as_fd().try_clone_to_owned()?);
        let mut caller = handshake(socket, &server_config(&credentials)?)?;
        let mut buffer = [0; OBJECT];

        // The time that /proc shows for real servers. Its steps of 10 ms there are too coarse for these.
        let cpu_before = cpu_seconds(ClockId::ProcessCPUTime);
        for entry in (0..LOG_ENTRIES).cycle() {
            match caller.read_exact(&mut buffer[..self.request_size()]) {
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => break,
                result => result?,
            }
            callees.iter_mut().try_for_each(|callee| callee.send(&buffer))?;

            if let Some(log) = &log {
                log.write_all_at(&buffer, (entry * OBJECT) as u64)?;
                log.sync_data()?;
            }

            callees.iter_mut().try_for_each(|callee| callee.receive(&mut buffer))?;
            caller.write_all(&buffer[..self.response_size()])?;

            // The event follows the response.
            match self.role {
                Role::Leader if is_write => caller.write_all(&buffer)?,
                Role::Apiserver if is_write => callees[0].stream.read_exact(&mut buffer)?,
                _ => {}
            }
            watchers.iter_mut().try_for_each(|watcher| watcher.send(&buffer))?;
        }
        let cpu = cpu_seconds(ClockId::ProcessCPUTime) - cpu_before;

        let others = callees.into_iter().chain(watchers).map(Link::finish).sum::<io::Result<f64>>()?;
        writeln!(io::stdout(), "{}", cpu + others)
    }

    fn start(self, credentials: &Credentials) -> io::Result<Link> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let mut socket = TcpStream::connect(address)?;
        socket.set_nodelay(true)?;
        let (accepted, _) = listener.accept()?;

        // The command is dropped at once: its copy of the socket would hide the end of the process.
        let process = Command::new(env::current_exe()?)
            .arg("bare-server")
            .args([name(&self.role), name(&self.access)])
            .args([self.members.to_string(), self.apiservers.to_string()])
            .env(CERTIFICATE, &credentials.certificate)
            .env(KEY, &credentials.key)
            .stdin(OwnedFd::from(accepted))
            .stdout(Stdio::piped())
            .spawn()?;

        let connection = ClientConnection::new(client_config(credentials)?, ServerName::from(address.ip()));
        let mut connection = connection.map_err(io::Error::other)?;
        connection.complete_io(&mut socket)?;
        Ok(Link { server: self, stream: StreamOwned::new(connection, socket), process })
    }

    fn request_size(self) -> usize {
        match self.access {
            Access::Read => HEADER,
            Access::Write => OBJECT,
        }
    }

    fn response_size(self) -> usize {
        match self.role {
            Role::Apiserver => OBJECT,
            Role::Leader | Role::Follower => HEADER,
            Role::Watcher => 0,
        }
    }
}

impl Link {
    fn send(&mut self, buffer: &[u8]) -> io::Result<()> {
        self.stream.write_all(&buffer[..self.server.request_size()])
    }

    fn receive(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        self.stream.read_exact(&mut buffer[..self.server.response_size()])
    }

    /// Ends the process, and returns the CPU seconds that it prints.
    fn finish(self) -> io::Result<f64> {
        let Link { server, stream, process } = self;
        drop(stream);

        let output = process.wait_with_output()?;
        if !output.status.success() {
            let role = name(&server.role);
            return Err(io::Error::other(format!("the bare {role} has ended with {}", output.status)));
        }
        String::from_utf8_lossy(&output.stdout).trim().parse::<f64>().map_err(io::Error::other)
    }
}

fn name(value: &impl ValueEnum) -> String {
    value.to_possible_value().expect("no variant is skipped").get_name().to_owned()
}

fn variable(name: &str) -> io::Result<String> {
    env::var(name)
        .map_err(|_| io::Error::other(format!("{name} is not set\nhelp: run `pintle-load compare`")))
}

/// With the leader, half of the members are a majority.
fn asked_followers(access: Access, members: usize) -> usize {
    match access {
        Access::Read => members / 2,
        Access::Write => members - 1,
    }
}

/// The file has no name, so nothing is left of it.
fn create_log() -> io::Result<File> {
    let mut log = tempfile::tempfile()?;
    // Entry by entry: one large write may be cached in large pages, which a sync writes whole.
    for _ in 0..LOG_ENTRIES {
        log.write_all(&[0; OBJECT])?;
    }

    log.sync_all()?;
    Ok(log)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_needs_a_majority_and_write_reaches_all() {
        assert_eq!([1, 2, 3, 5].map(|members| asked_followers(Access::Read, members)), [0, 1, 1, 2]);
        assert_eq!([1, 2, 3, 5].map(|members| asked_followers(Access::Write, members)), [0, 1, 2, 4]);
    }
}
