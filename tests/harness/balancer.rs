//! TCP load balancer for several servers, without knowledge of the protocol above TCP.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::RwLock;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// Forwards connections from one address to several servers. Stops, with all connections, on drop.
#[derive(Debug)]
pub struct Balancer {
    address: SocketAddr,
    servers: Arc<Servers>,
    _work: JoinSet<()>,
}

#[derive(Debug, Default)]
struct Servers {
    listed: RwLock<Vec<SocketAddr>>,
    next: AtomicUsize,
}

impl Balancer {
    /// Starts on a free loopback port, without servers. Closes connections that no server accepts.
    pub async fn start() -> Balancer {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let servers = Arc::new(Servers::default());

        let mut work = JoinSet::new();
        work.spawn(accept(listener, Arc::clone(&servers)));
        Balancer { address, servers, _work: work }
    }

    /// Address for clients.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Adds a server for new connections.
    pub fn add(&self, server: SocketAddr) {
        self.servers.listed.write().push(server);
    }

    /// Removes a server for new connections; open ones stay.
    pub fn remove(&self, server: SocketAddr) {
        self.servers.listed.write().retain(|listed| *listed != server);
    }
}

impl Servers {
    /// Connects to the next server, in round-robin order, that accepts.
    async fn connect(&self) -> Option<TcpStream> {
        let listed = self.listed.read().clone();
        let first = self.next.fetch_add(1, Ordering::Relaxed);
        for offset in 0..listed.len() {
            if let Ok(stream) = TcpStream::connect(listed[(first + offset) % listed.len()]).await {
                return Some(stream);
            }
        }
        None
    }
}

async fn accept(listener: TcpListener, servers: Arc<Servers>) {
    let mut connections = JoinSet::new();
    while let Ok((mut client, _)) = listener.accept().await {
        let servers = Arc::clone(&servers);
        connections.spawn(async move {
            if let Some(mut server) = servers.connect().await {
                let _ = client.set_nodelay(true);
                let _ = server.set_nodelay(true);
                // Either side may reset its connection; the other one is then closed.
                let _ = copy_bidirectional(&mut client, &mut server).await;
            }
        });
        while connections.try_join_next().is_some() {}
    }
}
