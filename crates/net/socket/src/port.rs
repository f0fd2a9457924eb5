//! Binds ports. As in Go, `0.0.0.0` and `::` both stand for all addresses of both IP families.

use socket2::SockRef;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use tokio::net::{TcpListener, TcpSocket};

/// Connections that may wait to be accepted. The kernel lowers it to its maximum, `net.core.somaxconn`.
pub const BACKLOG: u32 = i32::MAX as u32;

/// Who else may use a port.
#[derive(Clone, Copy, Debug, Default)]
pub struct PortOptions {
    /// Whether other processes of the same user may bind it too.
    pub is_shared: bool,
    /// Whether `0.0.0.0` leaves IPv6 to another listener of this process.
    pub leaves_ipv6: bool,
}

/// A port that is reserved. Until it listens, connections are refused, and don't wait for a server that is still starting.
#[derive(Debug)]
pub struct Port {
    socket: TcpSocket,
    /// The address that was asked for, with the assigned port in place of 0.
    pub address: SocketAddr,
}

impl Port {
    /// Reserves the port.
    ///
    /// # Errors
    /// Those of the operating system.
    pub fn bind(mut address: SocketAddr, options: PortOptions) -> io::Result<Port> {
        let socket = bind_families(address, options)?;
        address.set_port(socket.local_addr()?.port());
        Ok(Port { socket, address })
    }

    /// Starts listening.
    ///
    /// # Errors
    /// Those of the operating system.
    pub fn listen(self) -> io::Result<TcpListener> {
        // Connections inherit this option, so that their TIME_WAIT does not block the port for the next process. It must be
        // set first, because a waiting client may connect as soon as the socket listens.
        self.socket.set_reuseaddr(true)?;
        self.socket.listen(BACKLOG)
    }
}

/// Upstream: net.favoriteAddrFamily
fn bind_families(address: SocketAddr, options: PortOptions) -> io::Result<TcpSocket> {
    if !address.ip().is_unspecified() || options.leaves_ipv6 {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        return bind(socket, address, options);
    }

    let port = address.port();
    let only_ipv4 = || bind(TcpSocket::new_v4()?, (Ipv4Addr::UNSPECIFIED, port).into(), options);
    let Some(socket) = dual_stack_socket() else { return only_ipv4() };

    match bind(socket, (Ipv6Addr::UNSPECIFIED, port).into(), options) {
        // Another process may have the port on an IPv6 address, which was not asked for.
        Err(error) if address.is_ipv4() => {
            let socket = only_ipv4()?;
            tracing::warn!(port, %error, "listening on IPv6 failed; accepting only IPv4 connections");
            Ok(socket)
        }
        bound => bound,
    }
}

/// Socket for both IP families; `None` if the system has no IPv6.
fn dual_stack_socket() -> Option<TcpSocket> {
    let socket = TcpSocket::new_v6().ok()?;
    SockRef::from(&socket).set_only_v6(false).ok()?;
    Some(socket)
}

fn bind(socket: TcpSocket, address: SocketAddr, options: PortOptions) -> io::Result<TcpSocket> {
    if options.is_shared {
        socket.set_reuseport(true)?;
    }

    // Without SO_REUSEADDR no other process can bind the port before it listens. With it, a process can be restarted while
    // closed connections of the previous one are in TIME_WAIT.
    match socket.bind(address) {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
            socket.set_reuseaddr(true)?;
            socket.bind(address)?;
        }
        bound => bound?,
    }
    Ok(socket)
}
