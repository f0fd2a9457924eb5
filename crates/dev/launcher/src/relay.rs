//! TCP relay, which cuts links and loses responses without root. With several servers it is a load balancer.

use parking_lot::Mutex;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;

/// Most bytes of a response that are forwarded at once.
const BUFFER_BYTES: usize = 16 << 10;

/// A port that leads to servers. Dropping it closes the port and all connections.
#[derive(Debug)]
pub struct Relay {
    address: SocketAddr,
    shared: Arc<Shared>,
    _accepting: JoinSet<()>,
}

#[derive(Debug, Default)]
struct Shared {
    servers: Mutex<Vec<SocketAddr>>,
    /// Number of connections so far, by which the servers take turns.
    connections: AtomicUsize,
    link: watch::Sender<Link>,
    reset: Notify,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Link {
    #[default]
    Open,
    Cut,
    LosesResponses,
}

impl Relay {
    /// Listens on a free port of `ip`. It closes each connection that none of its servers accepts.
    ///
    /// # Errors
    /// If no port is free.
    pub async fn start(ip: impl Into<IpAddr>, servers: &[SocketAddr]) -> io::Result<Relay> {
        let listener = TcpListener::bind((ip.into(), 0)).await?;
        let address = listener.local_addr()?;
        let shared = Arc::new(Shared { servers: Mutex::new(servers.to_vec()), ..Shared::default() });

        let _accepting = JoinSet::from_iter([accept(listener, Arc::clone(&shared))]);
        Ok(Relay { address, shared, _accepting })
    }

    /// Address for clients.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Adds a server for new connections.
    pub fn add(&self, server: SocketAddr) {
        self.shared.servers.lock().push(server);
    }

    /// Removes a server for new connections; open ones stay.
    pub fn remove(&self, server: SocketAddr) {
        self.shared.servers.lock().retain(|listed| *listed != server);
    }

    /// Forwards nothing and closes nothing until [`reset`](Self::reset), like a network that drops all packets.
    pub fn cut(&self) {
        self.shared.link.send_replace(Link::Cut);
    }

    /// Passes requests on, and discards all that the servers send, until [`reset`](Self::reset). Dropped packets
    /// would only delay a response, because TCP sends them again.
    pub fn lose_responses(&self) {
        self.shared.link.send_replace(Link::LosesResponses);
    }

    /// Closes all connections. New ones work.
    pub fn reset(&self) {
        self.shared.reset.notify_waiters();
        self.shared.link.send_replace(Link::Open);
    }
}

async fn accept(listener: TcpListener, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        while connections.try_join_next().is_some() {}

        // An error closes the connection, which is how both sides learn of it.
        connections.spawn(Arc::clone(&shared).serve(client));
    }
}

impl Shared {
    async fn serve(self: Arc<Self>, client: TcpStream) -> io::Result<()> {
        // Created before the first await, so that a reset during the connect closes this connection too.
        let mut reset = pin!(self.reset.notified());
        let mut link = self.link.subscribe();
        let mut forwarding = pin!(self.forward(client));

        loop {
            let is_cut = *link.borrow_and_update() == Link::Cut;
            tokio::select! {
                biased;
                () = &mut reset => return Ok(()),
                _ = link.changed() => {}
                ended = &mut forwarding, if !is_cut => return ended,
            }
        }
    }

    /// Returns when both sides have closed, or one has failed.
    async fn forward(&self, mut client: TcpStream) -> io::Result<()> {
        let mut server = self.connect().await?;
        server.set_nodelay(true)?;
        client.set_nodelay(true)?;

        let (mut from_server, mut to_server) = server.split();
        let (mut from_client, mut to_client) = client.split();

        let requests = async {
            tokio::io::copy(&mut from_client, &mut to_server).await?;
            to_server.shutdown().await
        };
        let responses = async {
            let mut buffer = vec![0; BUFFER_BYTES];
            // After a gap, the client could not decrypt anything.
            let mut has_gap = false;
            loop {
                let length = from_server.read(&mut buffer).await?;
                if length == 0 {
                    return to_client.shutdown().await;
                }

                has_gap |= *self.link.borrow() == Link::LosesResponses;
                if !has_gap {
                    to_client.write_all(&buffer[..length]).await?;
                }
            }
        };
        tokio::try_join!(requests, responses).map(drop)
    }

    /// Connects to the next server, in round-robin order, that accepts.
    async fn connect(&self) -> io::Result<TcpStream> {
        let mut servers = self.servers.lock().clone();
        let first = self.connections.fetch_add(1, Ordering::Relaxed) % servers.len().max(1);
        servers.rotate_left(first);
        TcpStream::connect(servers.as_slice()).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;
    use std::time::Duration;
    use tokio::time::timeout;

    /// Time for which nothing may arrive. A busy machine can't make that fail.
    const SILENCE: Duration = Duration::from_millis(50);

    /// Both ends of a new connection, which has carried a byte in each direction.
    async fn connection(relay: &Relay, listener: &TcpListener) -> (TcpStream, TcpStream) {
        let mut client = TcpStream::connect(relay.address()).await.unwrap();
        let (mut server, _) = listener.accept().await.unwrap();
        client.write_u8(1).await.unwrap();
        server.write_u8(2).await.unwrap();
        assert_eq!((server.read_u8().await.unwrap(), client.read_u8().await.unwrap()), (1, 2));
        (client, server)
    }

    #[tokio::test]
    async fn faults_last_until_a_reset_closes_the_connections() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let relay = Relay::start(Ipv4Addr::LOCALHOST, &[listener.local_addr().unwrap()]).await.unwrap();

        let (mut client, mut server) = connection(&relay, &listener).await;
        relay.lose_responses();
        server.write_u8(3).await.unwrap();
        client.write_u8(4).await.unwrap();
        assert_eq!(server.read_u8().await.unwrap(), 4);
        relay.reset();
        assert!(client.read_u8().await.is_err());

        let (mut client, mut server) = connection(&relay, &listener).await;
        relay.cut();
        client.write_u8(5).await.unwrap();
        assert!(timeout(SILENCE, server.read_u8()).await.is_err());
        relay.reset();
        assert!(server.read_u8().await.is_err());

        connection(&relay, &listener).await;
    }
}
