//! Free ports of the loopback interface.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};

/// These ports are below the ephemeral range, from which the system chooses ports for outgoing connections and for
/// listeners on port 0. So a port remains free until its server binds it.
const PORTS: Range<u16> = 10_000..32_000;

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
    static PORTS_TRIED: AtomicU32 = AtomicU32::new(0);
    // Processes that run at the same time start at different ports.
    let first = std::process::id().wrapping_mul(64);

    for _ in PORTS {
        let offset = first.wrapping_add(PORTS_TRIED.fetch_add(1, Ordering::Relaxed)) % PORTS.len() as u32;
        let port = PORTS.start + offset as u16;
        match TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            Ok(_) => return Ok(port),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::new(io::ErrorKind::AddrNotAvailable, "no port between 10000 and 31999 is free"))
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
}
