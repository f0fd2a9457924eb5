//! Tunnels through a Konnectivity server: one gRPC stream for each connection.
//!
//! ```text
//! DialRequest > DialResponse > Data in both directions > CloseRequest > CloseResponse
//! ```
//! A dial that is dropped ends its stream, and the server forgets it then.
//!
//! Upstream: client.grpcTunnel

use super::packet::{CloseRequest, Data, DialRequest, PROXY, Packet, Payload};
use crate::grpc::GrpcClient;
use bytes::Bytes;
use futures_util::stream;
use pintle_sources::Sources;
use std::io;
use std::pin::pin;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex, split};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tonic::{Status, Streaming};

/// Maximum data of a packet to the server, in bytes.
const PACKET_BYTES: usize = 16 * 1024;
/// Maximum number of packets that wait to be sent.
const QUEUED_PACKETS: usize = 4;
/// Data that waits for its reader, in bytes for each direction.
const BUFFER_BYTES: usize = 256 * 1024;
/// Time after which a connection is closed whose data is not read. All connections through an agent share one
/// stream from it to the server, so they would wait, too.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for the server to confirm the end of a connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Connection that an agent has opened.
struct Connection {
    id: i64,
    requests: mpsc::Sender<Packet>,
    responses: Streaming<Packet>,
    _client: GrpcClient,
}

/// Asks the server to connect to `address`. The connection ends when the result is shut down or dropped.
pub(super) async fn open(client: GrpcClient, address: &str) -> io::Result<DuplexStream> {
    let dial_id = i64::try_from(Sources.below(1 << 63)).unwrap_or_default();
    let dial = DialRequest { protocol: "tcp".to_owned(), address: address.to_owned(), dial_id };

    let (requests, mut queue) = mpsc::channel(QUEUED_PACKETS);
    // Queued first, because the server sends its headers with its response to it.
    requests.try_send(Packet::from(Payload::DialRequest(dial))).expect("a new queue has room");
    let queue = stream::poll_fn(move |cx| queue.poll_recv(cx));
    let mut responses = client.stream(PROXY, queue).await.map_err(tunnel_closed)?;
    let id = connection_id(&mut responses, dial_id).await?;

    let (stream, other_end) = duplex(BUFFER_BYTES);
    let connection = Connection { id, requests, responses, _client: client };
    #[expect(clippy::disallowed_methods, reason = "the task ends after the stream that is returned")]
    tokio::spawn(connection.relay(other_end));
    Ok(stream)
}

/// Waits for the response to the dial.
async fn connection_id(responses: &mut Streaming<Packet>, dial_id: i64) -> io::Result<i64> {
    while let Some(packet) = responses.message().await.map_err(tunnel_closed)? {
        match packet.payload {
            Some(Payload::DialResponse(response)) if response.dial_id != dial_id => break,
            Some(Payload::DialResponse(response)) if response.error.is_empty() => {
                return Ok(response.connection_id);
            }
            Some(Payload::DialResponse(response)) => return Err(io::Error::other(response.error)),
            Some(Payload::DialClosed(())) => return Err(io::Error::other("dial closed")),
            _ => {}
        }
    }
    Err(io::Error::other("tunnel closed"))
}

fn tunnel_closed(status: Status) -> io::Error {
    io::Error::other(format!("tunnel closed: {}", status.message()))
}

impl Connection {
    /// Copies data in both directions until either side ends.
    async fn relay(mut self, local: DuplexStream) {
        let (reader, writer) = split(local);
        let mut receiving = pin!(receive(self.id, &mut self.responses, writer));
        let close = Packet::from(Payload::CloseRequest(CloseRequest { connection_id: self.id }));

        let is_receiving = tokio::select! {
            () = &mut receiving => false,
            () = send(self.id, reader, &self.requests) => true,
        };

        // The end of the stream would discard data that is not sent yet.
        let closing = async {
            let is_sent = self.requests.send(close).await.is_ok();
            if is_sent && is_receiving {
                receiving.await;
            }
        };
        if timeout(CLOSE_TIMEOUT, closing).await.is_err() {
            tracing::debug!(
                "Konnectivity server does not confirm the end of a connection; ending its stream"
            );
        }
    }
}

/// Sends all data of `reader`. Returns at its end, or at that of the stream.
async fn send(connection_id: i64, mut reader: impl AsyncRead + Unpin, requests: &mpsc::Sender<Packet>) {
    let mut buffer = vec![0; PACKET_BYTES];
    while let Ok(length @ 1..) = reader.read(&mut buffer).await {
        let data = Data { connection_id, bytes: Bytes::copy_from_slice(&buffer[..length]) };
        if requests.send(Payload::Data(data).into()).await.is_err() {
            return;
        }
    }
}

/// Writes the data that arrives, until the server closes the connection or `writer` takes no more for too long.
async fn receive(connection_id: i64, responses: &mut Streaming<Packet>, mut writer: impl AsyncWrite + Unpin) {
    loop {
        let payload = match responses.message().await {
            Ok(Some(packet)) => packet.payload,
            Ok(None) => return,
            Err(error) => {
                tracing::debug!(%error, "Konnectivity stream failed; closing its connection");
                return;
            }
        };

        match payload {
            Some(Payload::Data(data)) if data.connection_id == connection_id => {
                // If the write fails, the other end is dropped, and the connection is being closed.
                let written = timeout(READ_TIMEOUT, writer.write_all(&data.bytes)).await;
                if written.is_err() {
                    tracing::warn!("data from Konnectivity is not read in time; closing its connection");
                    return;
                }
            }
            Some(Payload::CloseResponse(()) | Payload::DialClosed(())) => return,
            _ => {}
        }
    }
}
