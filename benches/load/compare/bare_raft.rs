//! The limit of a single write or consistent read: threads that only exchange its messages over TLS, and sync a log.
//!
//! A request passes an API server and the leader, which asks a majority for a read. All members sync a write, and the
//! leader sends its event to each API server. The threads block on their sockets, and share an address space, so any
//! real servers need more. Like theirs, the CPU time lacks that of the kernel's own threads.

use super::bare_tls::{accept, client_config, server_config, thread_cpu_seconds};
use super::counter::Access;
use crate::control_plane::{Certificate, Shape};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, ServerConfig, ServerConnection, StreamOwned};
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// Size of a message with an object, and of one without.
const OBJECT: usize = 2048;
const HEADER: usize = 64;
/// Entries of a log, which is written beforehand and used as a ring. A sync of a growing file costs more.
const LOG_ENTRIES: usize = 1024;

/// The requests of the only client.
#[derive(Clone, Copy, Debug)]
pub(super) struct Requests {
    pub(super) access: Access,
    pub(super) count: usize,
    /// Per second.
    pub(super) rate: u32,
}

/// An API server or a member.
#[derive(Default)]
struct Node {
    /// Sizes of the messages from and to its caller; a watcher sends no response.
    request: usize,
    response: usize,
    /// Nodes that it waits for.
    callees: Vec<Link>,
    /// Nodes that it notifies afterwards.
    watchers: Vec<Link>,
    log: Option<File>,
}

/// Connection to a running node.
struct Link {
    stream: StreamOwned<ClientConnection, TcpStream>,
    request: usize,
    response: usize,
    /// Returns the CPU seconds of the node, and of all nodes behind it.
    thread: JoinHandle<io::Result<f64>>,
}

struct Launcher {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    requests: Requests,
}

/// Returns the CPU time of all API servers and members for one request, in microseconds.
pub(super) async fn measure(requests: Requests, shape: Shape, certificate: &Certificate) -> io::Result<f64> {
    let launcher =
        Launcher { server: server_config(certificate)?, client: client_config(certificate)?, requests };
    spawn_blocking(move || launcher.run(shape)).await.map_err(io::Error::other)?
}

impl Launcher {
    fn run(&self, shape: Shape) -> io::Result<f64> {
        let Requests { count, rate, .. } = self.requests;
        let mut apiserver = self.start_all(shape)?;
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

    /// Returns the API server that takes the requests.
    fn start_all(&self, shape: Shape) -> io::Result<Link> {
        let is_write = self.requests.access == Access::Write;
        let request = if is_write { OBJECT } else { HEADER };
        let member = || -> io::Result<Node> {
            let log = if is_write { Some(create_log()?) } else { None };
            Ok(Node { request, response: HEADER, log, ..Node::default() })
        };

        let mut leader = member()?;
        for _ in 0..asked_followers(self.requests.access, shape.members) {
            leader.callees.push(self.start(member()?)?);
        }
        if is_write {
            for _ in 0..shape.apiservers {
                leader.watchers.push(self.start(Node { request: OBJECT, ..Node::default() })?);
            }
        }

        self.start(Node { request, response: OBJECT, callees: vec![self.start(leader)?], ..Node::default() })
    }

    fn start(&self, node: Node) -> io::Result<Link> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let mut socket = TcpStream::connect(address)?;
        socket.set_nodelay(true)?;

        let Node { request, response, .. } = node;
        let config = Arc::clone(&self.server);
        let count = self.requests.count;
        let thread = thread::spawn(move || node.serve(accept(&listener, &config)?, count));

        let connection = ClientConnection::new(Arc::clone(&self.client), ServerName::from(address.ip()));
        let mut connection = connection.map_err(io::Error::other)?;
        connection.complete_io(&mut socket)?;
        Ok(Link { stream: StreamOwned::new(connection, socket), request, response, thread })
    }
}

impl Node {
    /// An error closes the connections, which ends all other nodes.
    fn serve(
        mut self,
        mut caller: StreamOwned<ServerConnection, TcpStream>,
        count: usize,
    ) -> io::Result<f64> {
        let mut buffer = [0; OBJECT];

        let cpu_before = thread_cpu_seconds();
        for number in 0..count {
            caller.read_exact(&mut buffer[..self.request])?;
            self.callees.iter_mut().try_for_each(|callee| callee.send(&buffer))?;

            if let Some(log) = &self.log {
                log.write_all_at(&buffer, (number % LOG_ENTRIES * OBJECT) as u64)?;
                log.sync_data()?;
            }

            self.callees.iter_mut().try_for_each(|callee| callee.receive(&mut buffer))?;
            caller.write_all(&buffer[..self.response])?;
            self.watchers.iter_mut().try_for_each(|watcher| watcher.send(&buffer))?;
        }
        let cpu = thread_cpu_seconds() - cpu_before;

        let others = self.callees.into_iter().chain(self.watchers);
        Ok(cpu + others.map(Link::finish).sum::<io::Result<f64>>()?)
    }
}

impl Link {
    fn send(&mut self, buffer: &[u8]) -> io::Result<()> {
        self.stream.write_all(&buffer[..self.request])
    }

    fn receive(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        self.stream.read_exact(&mut buffer[..self.response])
    }

    fn finish(self) -> io::Result<f64> {
        self.thread.join().map_err(|_| io::Error::other("a thread of the bare servers has panicked"))?
    }
}

/// With the leader, half of the members are a majority.
fn asked_followers(access: Access, members: usize) -> usize {
    match access {
        Access::Read => members / 2,
        Access::Write => members - 1,
    }
}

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
    use std::net::Ipv4Addr;

    #[test]
    fn read_needs_a_majority_and_write_reaches_all() {
        assert_eq!([1, 2, 3, 5].map(|members| asked_followers(Access::Read, members)), [0, 1, 1, 2]);
        assert_eq!([1, 2, 3, 5].map(|members| asked_followers(Access::Write, members)), [0, 1, 2, 4]);
    }

    #[tokio::test]
    async fn all_nodes_finish_their_reads_and_writes() {
        let certificate = Certificate::generate(Ipv4Addr::LOCALHOST.into()).unwrap();
        let shape = Shape { apiservers: 2, members: 3, storage_clusters: 1 };

        for access in [Access::Read, Access::Write] {
            let cost = measure(Requests { access, count: 3, rate: 1000 }, shape, &certificate).await.unwrap();
            assert!(cost > 0.0, "{access:?}");
        }
    }
}
