//! Port-forward with SPDY tunneled through a WebSocket of the client.

use super::super::Connect;
use super::super::backend_response::rejected;
use super::copy::{self, BUFFER, Clock};
use super::upgrade::STREAM_PROTOCOL;
use bytes::BytesMut;
use futures_util::{SinkExt, StreamExt};
use http::header::{self, HeaderName};
use http::{StatusCode, Uri};
use hyper::upgrade::OnUpgrade;
use pintle_meta::Status;
use pintle_transport::{Response, websocket};
use tokio::io::{AsyncReadExt, AsyncWriteExt, split};
use tokio_tungstenite::tungstenite::Message;

/// Headers of the WebSocket handshake.
pub(super) const HEADERS: [HeaderName; 4] = [
    header::SEC_WEBSOCKET_KEY,
    header::SEC_WEBSOCKET_VERSION,
    header::SEC_WEBSOCKET_PROTOCOL,
    header::SEC_WEBSOCKET_EXTENSIONS,
];
/// Prefix and suffix of tunnel subprotocols.
const TUNNEL: (&str, &str) = ("SPDY/3.1+", "k8s.io");

/// Returns whether a subprotocol tunnels SPDY.
pub(super) fn is_tunnel(protocol: &str) -> bool {
    protocol.starts_with(TUNNEL.0) && protocol.ends_with(TUNNEL.1)
}

impl Connect {
    /// Connects the tunnel of the client to the kubelet, which receives plain SPDY.
    pub(super) async fn unpack_tunnel(&self, url: Uri, offered: &[String]) -> Result<Response, Status> {
        let client = websocket::takeover(&self.head)?;
        let inner: Vec<&str> = offered
            .iter()
            .filter(|protocol| is_tunnel(protocol))
            .filter_map(|protocol| protocol.strip_prefix(TUNNEL.0))
            .collect();
        let response = self.spdy_upgrade(url, &inner).send(&self.server).await;
        let mut response =
            response.map_err(|error| Status::unclassified(format!("error dialing backend: {error}")))?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            return rejected(response);
        }
        let chosen = response.headers().get(&STREAM_PROTOCOL).and_then(|chosen| chosen.to_str().ok());
        let protocol = format!("{}{}", TUNNEL.0, chosen.unwrap_or_default());
        let accepted = websocket::accept(&self.head.headers, &protocol)?;
        let other = hyper::upgrade::on(&mut response);
        Ok(self.server.upgraded_connections.serve(accepted, carry(client, other)))
    }
}

/// Copies the payload of client messages to the kubelet, and its data back as messages, until one side ends.
async fn carry(client: OnUpgrade, other: OnUpgrade) {
    let (client, other) = tokio::join!(websocket::open(client), copy::taken(other));
    let (Some(client), Some(other)) = (client, other) else { return };
    let ((mut to_client, mut from_client), (mut from_other, mut to_other)) = (client.split(), split(other));
    let clock = Clock::new();
    let up = async {
        while let Some(Ok(message)) = from_client.next().await {
            clock.tick();
            let Message::Binary(bytes) = message else { continue };
            if to_other.write_all(&bytes).await.is_err() || to_other.flush().await.is_err() {
                return;
            }
        }
    };
    let down = async {
        let mut buffer = BytesMut::new();
        loop {
            buffer.reserve(BUFFER);
            match from_other.read_buf(&mut buffer).await {
                Ok(0) | Err(_) => return,
                Ok(_) => clock.tick(),
            }
            if to_client.send(Message::Binary(buffer.split().freeze())).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        () = up => {}
        () = down => {}
        () = clock.runs_out() => {}
    }
    if let Ok(client) = to_client.reunite(from_client) {
        websocket::end(client).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tunnel_subprotocols_are_recognized() {
        assert!(is_tunnel("SPDY/3.1+portforward.k8s.io") && !is_tunnel("v5.channel.k8s.io"));
    }
}
