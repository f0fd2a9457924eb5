//! Free ports of the loopback interface.

use parking_lot::Mutex;
use socket2::{Domain, Socket, Type};
use std::collections::VecDeque;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;

/// These ports are below the ephemeral range, from which the system chooses ports for outgoing connections and for
/// listeners on port 0. So a port remains free until its server binds it.
const PORTS: Range<u16> = 10_000..32_000;
/// Number of ports that a process claims at once.
const BLOCK_PORTS: u16 = 64;
/// Number of blocks that a process keeps. It gives up the oldest one, so that a long run leaves ports for others.
const CLAIMS_MAX: usize = 32;

/// Returns different ports of the loopback interface on which nothing listens. A process never gets the same port
/// twice, unless it requests thousands.
///
/// # Errors
/// When no port is free, or when the system returns another error.
pub fn free_ports(count: usize) -> io::Result<Vec<u16>> {
    (0..count).map(|_| free_port()).collect()
}

/// Returns a loopback address with one such port.
///
/// # Errors
/// Same as [`free_ports`].
pub fn free_address() -> io::Result<SocketAddr> {
    Ok((Ipv4Addr::LOCALHOST, free_port()?).into())
}

fn free_port() -> io::Result<u16> {
    static BLOCKS: Mutex<Blocks> = Mutex::new(Blocks::new());
    BLOCKS.lock().free_port()
}

/// The blocks of ports that belong to one process.
///
/// A port is unused until its server starts, and again while that server restarts. So that no other process takes it
/// then, each process claims a whole block, by listening on the first port of the block.
struct Blocks {
    claims: VecDeque<TcpListener>,
    /// Number of blocks that this process has tried to claim.
    tried: u32,
    /// The remaining ports of the newest block.
    unused: Range<u16>,
}

impl Blocks {
    const fn new() -> Blocks {
        Blocks { claims: VecDeque::new(), tried: 0, unused: 0..0 }
    }

    fn free_port(&mut self) -> io::Result<u16> {
        for _ in PORTS {
            match self.unused.next() {
                Some(port) if unless_in_use(probe(port))?.is_some() => return Ok(port),
                Some(_in_use) => {}
                None => self.try_next_block()?,
            }
        }
        Err(io::Error::new(io::ErrorKind::AddrNotAvailable, "no port between 10000 and 31999 is free"))
    }

    fn try_next_block(&mut self) -> io::Result<()> {
        // Each process begins at another block, so that it rarely gets the ports of one that has just ended.
        let blocks = PORTS.len() as u32 / u32::from(BLOCK_PORTS);
        let block = std::process::id().wrapping_add(self.tried) % blocks;
        self.tried = self.tried.wrapping_add(1);

        let first = PORTS.start + block as u16 * BLOCK_PORTS;
        let Some(claim) = unless_in_use(TcpListener::bind((Ipv4Addr::LOCALHOST, first)))? else {
            return Ok(());
        };
        self.unused = first + 1..first + BLOCK_PORTS;

        self.claims.push_back(claim);
        if self.claims.len() > CLAIMS_MAX {
            self.claims.pop_front();
        }
        Ok(())
    }
}

/// Binds a port, but does not listen on it. A program that another thread starts has a copy of the socket for a moment,
/// and a copy that listens would keep the server from binding the port.
fn probe(port: u16) -> io::Result<()> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, port)).into())
}

/// Returns `None` if the port is in use.
fn unless_in_use<T>(bound: io::Result<T>) -> io::Result<Option<T>> {
    match bound {
        Ok(bound) => Ok(Some(bound)),
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    #[test]
    fn ports_in_use_and_ports_returned_before_are_skipped() {
        let first = free_ports(3).unwrap();
        let _server = TcpListener::bind((Ipv4Addr::LOCALHOST, first[0])).unwrap();
        let more = free_ports(20).unwrap();
        let different: HashSet<_> = first.iter().chain(&more).collect();
        assert_eq!(different.len(), 23);
    }

    #[test]
    fn a_port_can_be_bound_at_once_while_another_thread_starts_programs() {
        let starts = std::thread::spawn(|| {
            for _ in 0..200 {
                std::process::Command::new("true").status().unwrap();
            }
        });

        let mut blocks = Blocks::new();
        for _ in 0..1000 {
            TcpListener::bind((Ipv4Addr::LOCALHOST, blocks.free_port().unwrap())).unwrap();
        }
        starts.join().unwrap();
    }

    #[test]
    fn processes_that_begin_at_the_same_block_get_different_ports() {
        let mut processes = [Blocks::new(), Blocks::new()];

        let mut ports = HashSet::new();
        for _ in 0..2 * BLOCK_PORTS {
            for process in &mut processes {
                let port = process.free_port().unwrap();
                assert!(ports.insert(port), "{port} was returned twice");
            }
        }
    }
}
