//! Connections to a member on which only a few hundred bytes per second arrive.

use crate::environment::Certificates;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket};
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint};

/// Number of bytes that the proxy forwards at a time.
const CHUNK_BYTES: usize = 128;
/// Delay after each of them.
const PAUSE: Duration = Duration::from_millis(250);
/// Receive buffer of the proxy, in bytes; small, so that the member notices the backpressure.
const RECEIVE_BUFFER_BYTES: u32 = 4096;

/// Opens throttled connections to one member.
#[derive(Clone)]
pub(super) struct Throttle {
    member: SocketAddr,
    tls: TlsConnector,
}

impl Throttle {
    pub(super) fn new(member: SocketAddr, certificates: &Certificates) -> Throttle {
        Throttle { member, tls: TlsConnector::from(Arc::clone(&certificates.client)) }
    }

    /// A channel, and the task of the proxy behind it. That ends when either side closes the connection.
    pub(super) async fn connect(self) -> io::Result<(Channel, JoinSet<io::Result<()>>)> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let url = format!("http://{}", listener.local_addr()?);
        let proxy = JoinSet::from_iter([self.forward(listener)]);

        let endpoint = Endpoint::from_shared(url).map_err(io::Error::other)?;
        Ok((endpoint.connect().await.map_err(io::Error::other)?, proxy))
    }

    /// Forwards one connection. TLS begins here, because a whole record would take half a minute.
    async fn forward(self, listener: TcpListener) -> io::Result<()> {
        let (client, _) = listener.accept().await?;
        drop(listener);

        let socket = if self.member.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_recv_buffer_size(RECEIVE_BUFFER_BYTES)?;
        let member = self.tls.connect(self.member.ip().into(), socket.connect(self.member).await?).await?;

        let (mut from_member, mut to_member) = tokio::io::split(member);
        let (mut from_client, mut to_client) = client.into_split();
        let upstream = tokio::io::copy(&mut from_client, &mut to_member);
        let responses = async {
            let mut buffer = [0; CHUNK_BYTES];
            loop {
                let length = from_member.read(&mut buffer).await?;
                if length == 0 {
                    return Ok(());
                }
                to_client.write_all(&buffer[..length]).await?;
                tokio::time::sleep(PAUSE).await;
            }
        };

        tokio::select! {
            done = upstream => done.map(drop),
            done = responses => done,
        }
    }
}
