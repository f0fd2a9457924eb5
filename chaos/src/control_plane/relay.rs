//! TCP relay between one API server and the members, which can lose responses. Dropped packets only delay a
//! response, because TCP sends them again.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::task::JoinSet;

const BUFFER_BYTES: usize = 16 << 10;

/// Running relay. Dropping it closes its ports.
#[derive(Debug)]
pub(super) struct Relay {
    /// Its address for each member.
    pub(super) addresses: Vec<SocketAddr>,
    switch: Arc<Switch>,
    _listeners: JoinSet<()>,
}

#[derive(Debug, Default)]
struct Switch {
    is_losing: AtomicBool,
    closed: Notify,
}

impl Relay {
    /// Listens on one port of `address` for each member.
    pub(super) async fn start(address: IpAddr, members: Vec<SocketAddr>) -> io::Result<Relay> {
        let switch = Arc::new(Switch::default());
        let mut listeners = JoinSet::new();
        let mut addresses = Vec::new();

        for member in members {
            let listener = TcpListener::bind((address, 0)).await?;
            addresses.push(listener.local_addr()?);
            listeners.spawn(accept(listener, member, Arc::clone(&switch)));
        }
        Ok(Relay { addresses, switch, _listeners: listeners })
    }

    /// Passes requests on, and discards all that the members send, until [`reset`](Self::reset).
    pub(super) fn lose_responses(&self) {
        self.switch.is_losing.store(true, Ordering::SeqCst);
    }

    /// Closes all connections. New ones work.
    pub(super) fn reset(&self) {
        self.switch.is_losing.store(false, Ordering::SeqCst);
        self.switch.closed.notify_waiters();
    }
}

async fn accept(listener: TcpListener, member: SocketAddr, switch: Arc<Switch>) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        while connections.try_join_next().is_some() {}

        // An error closes the connection, which is how the API server learns of it.
        connections.spawn(forward(client, member, Arc::clone(&switch)));
    }
}

async fn forward(mut client: TcpStream, member: SocketAddr, switch: Arc<Switch>) -> io::Result<()> {
    // Created before the first await, so that a reset during the connect closes this connection too.
    let closed = switch.closed.notified();
    let mut member = TcpStream::connect(member).await?;
    member.set_nodelay(true)?;
    client.set_nodelay(true)?;

    let (mut from_member, mut to_member) = member.split();
    let (mut from_client, mut to_client) = client.split();

    let responses = async {
        let mut buffer = vec![0; BUFFER_BYTES];
        // After a gap, the client could not decrypt anything.
        let mut has_gap = false;
        loop {
            let length = from_member.read(&mut buffer).await?;
            if length == 0 {
                return Ok(());
            }

            has_gap |= switch.is_losing.load(Ordering::SeqCst);
            if !has_gap {
                to_client.write_all(&buffer[..length]).await?;
            }
        }
    };

    tokio::select! {
        ended = tokio::io::copy(&mut from_client, &mut to_member) => ended.map(drop),
        ended = responses => ended,
        () = closed => Ok(()),
    }
}
