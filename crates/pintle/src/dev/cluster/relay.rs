//! The network between the processes. Each reaches each member through a relay of its own in this process, so that
//! a link can be cut without root.
//!
//! A relay must not hide a crash, because members and API servers act at once on a refused connection. So it refuses
//! connections whenever its target does.

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::pin;
use std::time::Duration;
use tokio::io::{BufReader, copy_buf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::time::sleep;

/// Interval at which a target that is down is tried.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// Most bytes that are forwarded at once.
const BUFFER_BYTES: usize = 64 << 10;
/// Attempts to bind a port that was just closed.
const BIND_ATTEMPTS: usize = 500;
const BACKLOG: u32 = 1024;

/// A port that leads to another one.
#[derive(Debug)]
pub(super) struct Relay {
    /// Its own loopback address.
    pub(super) address: SocketAddr,
    target: SocketAddr,
    /// Bound, so that the port stays ours while it refuses connections.
    socket: TcpSocket,
}

impl Relay {
    /// Takes any free port for a loopback `port`.
    ///
    /// # Errors
    /// If the system has none.
    pub(super) fn to(port: u16) -> io::Result<Relay> {
        let socket = bind((Ipv4Addr::LOCALHOST, 0).into())?;
        Ok(Relay { address: socket.local_addr()?, target: (Ipv4Addr::LOCALHOST, port).into(), socket })
    }

    /// Forwards connections, except while `is_cut` holds for the `state`. Then nothing moves, and nothing is closed, as
    /// in a network that drops all packets.
    ///
    /// # Errors
    /// If it loses its port.
    pub(super) async fn run<S>(
        self,
        mut state: watch::Receiver<S>,
        is_cut: impl Fn(&S) -> bool,
    ) -> io::Result<()> {
        let mut forwarding = pin!(self.forward());
        loop {
            let is_connected = !is_cut(&state.borrow_and_update());
            tokio::select! {
                biased;
                changed = state.changed() => if changed.is_err() { return Ok(()) },
                Err(error) = &mut forwarding, if is_connected => return Err(error),
            }
        }
    }

    async fn forward(self) -> io::Result<Infallible> {
        let Relay { address, target, mut socket } = self;
        let mut connections = FuturesUnordered::new();
        loop {
            // Open connections go on, because a target that shuts down closes its port first.
            let mut is_up = pin!(until_up(target));
            loop {
                tokio::select! {
                    () = &mut is_up => break,
                    Some(_closed) = connections.next() => {}
                }
            }

            let listener = socket.listen(BACKLOG)?;
            let last = loop {
                tokio::select! {
                    client = accept(&listener) => connections.push(connect(client, target)),
                    Some(closed) = connections.next() => if let Closed::TargetIsDown(client) = closed { break client },
                }
            };

            // The port closes before the connection, so that the client's next attempt is refused.
            drop(listener);
            socket = bind_again(address).await?;
            drop(last);
        }
    }
}

/// Why a connection has ended.
enum Closed {
    ByEitherSide,
    /// With the connection of the client, which is still open.
    TargetIsDown(TcpStream),
}

async fn connect(mut client: TcpStream, target: SocketAddr) -> Closed {
    if let Ok(mut server) = TcpStream::connect(target).await {
        // An error ends the connection as its end does, and both sides notice that.
        let _broken = exchange(&mut client, &mut server).await;
    }
    if is_down(target).await { Closed::TargetIsDown(client) } else { Closed::ByEitherSide }
}

/// Returns when either side has closed. HTTP/2 has no use for half of a connection.
async fn exchange(client: &mut TcpStream, server: &mut TcpStream) -> io::Result<u64> {
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;

    let (from_client, mut to_client) = client.split();
    let (from_server, mut to_server) = server.split();
    let mut from_client = BufReader::with_capacity(BUFFER_BYTES, from_client);
    let mut from_server = BufReader::with_capacity(BUFFER_BYTES, from_server);
    tokio::select! {
        copied = copy_buf(&mut from_client, &mut to_server) => copied,
        copied = copy_buf(&mut from_server, &mut to_client) => copied,
    }
}

async fn is_down(target: SocketAddr) -> bool {
    TcpStream::connect(target).await.is_err()
}

async fn until_up(target: SocketAddr) {
    while is_down(target).await {
        sleep(RETRY_INTERVAL).await;
    }
}

async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((client, _)) => return client,
            Err(error) => tracing::warn!(%error, "a relay can't accept a connection; retrying"),
        }
        sleep(RETRY_INTERVAL).await;
    }
}

/// A child that is just being started has a copy of the closed listener, until it executes its program.
async fn bind_again(address: SocketAddr) -> io::Result<TcpSocket> {
    for _ in 1..BIND_ATTEMPTS {
        match bind(address) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => sleep(RETRY_INTERVAL).await,
            bound => return bound,
        }
    }
    bind(address)
}

fn bind(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    // Earlier connections of the port may still exist.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::eventually;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::task::JoinSet;
    use tokio::time::timeout;

    /// A connection through the relay, and its other end. The relay's own probes send nothing.
    async fn connection(relay: SocketAddr, target: &TcpListener) -> (TcpStream, TcpStream) {
        let mut client = eventually!(TcpStream::connect(relay).await, "the relay does not listen").await;
        client.write_u8(1).await.unwrap();
        loop {
            let mut server = accept(target).await;
            if server.read_u8().await.is_ok() {
                return (client, server);
            }
        }
    }

    #[tokio::test]
    async fn cut_holds_data_back_and_a_dead_target_is_refused_at_once() {
        let target = bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap().listen(BACKLOG).unwrap();
        let target_address = target.local_addr().unwrap();
        let relay = Relay::to(target_address.port()).unwrap();
        let address = relay.address;
        let (cut, state) = watch::channel(false);
        let _running = JoinSet::from_iter([relay.run(state, |is_cut| *is_cut)]);
        let (mut client, mut server) = connection(address, &target).await;

        cut.send_replace(true);
        client.write_u8(2).await.unwrap();
        assert!(timeout(Duration::from_millis(200), server.read_u8()).await.is_err());
        cut.send_replace(false);
        assert_eq!(server.read_u8().await.unwrap(), 2);

        drop((target, server));
        let target = bind_again(target_address).await.unwrap();
        assert!(client.read_u8().await.is_err());
        assert_eq!(TcpStream::connect(address).await.unwrap_err().kind(), io::ErrorKind::ConnectionRefused);

        connection(address, &target.listen(BACKLOG).unwrap()).await;
    }
}
