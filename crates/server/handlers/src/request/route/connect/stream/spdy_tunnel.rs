//! Port-forward with SPDY tunneled through a WebSocket of the client.

use super::super::Connect;
use super::super::backend_response::rejected;
use super::STREAM_PROTOCOL;
use super::copy::{self, BUFFER, IdleTimer};
use bytes::BytesMut;
use futures_util::SinkExt;
use http::header::{self, HeaderName};
use http::{StatusCode, Uri};
use hyper::upgrade::OnUpgrade;
use pintle_meta::Status;
use pintle_transport::websocket::{FromClient, Takeover, ToClient};
use pintle_transport::{Response, websocket};
use tokio::io::{AsyncReadExt, split};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;

/// Headers of the WebSocket handshake.
pub(super) const HEADERS: [HeaderName; 4] = [
    header::SEC_WEBSOCKET_KEY,
    header::SEC_WEBSOCKET_VERSION,
    header::SEC_WEBSOCKET_PROTOCOL,
    header::SEC_WEBSOCKET_EXTENSIONS,
];
/// A tunnel subprotocol is this prefix, and the stream protocol inside the tunnel.
const TUNNEL_PREFIX: &str = "SPDY/3.1+";

/// Returns whether a subprotocol tunnels SPDY.
pub(super) fn is_tunnel(protocol: &str) -> bool {
    protocol.starts_with(TUNNEL_PREFIX) && protocol.ends_with("k8s.io")
}

impl Connect {
    /// Connects the tunnel of the client to the kubelet, which receives plain SPDY.
    pub(super) async fn unpack_tunnel(&self, url: Uri, offered: &[String]) -> Result<Response, Status> {
        let client = websocket::takeover(&self.head)?;
        let inner: Vec<&str> = offered
            .iter()
            .filter(|protocol| is_tunnel(protocol))
            .filter_map(|protocol| protocol.strip_prefix(TUNNEL_PREFIX))
            .collect();

        let response = self.spdy_upgrade(url, &inner).send(&self.server).await;
        let mut response =
            response.map_err(|error| Status::unclassified(format!("error dialing backend: {error}")))?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            return rejected(response);
        }

        let chosen = response.headers().get(&STREAM_PROTOCOL).and_then(|chosen| chosen.to_str().ok());
        let protocol = format!("{TUNNEL_PREFIX}{}", chosen.unwrap_or_default());
        let accepted = websocket::accept(&self.head.headers, &protocol)?;

        let backend = hyper::upgrade::on(&mut response);
        Ok(self.server.network.upgraded_connections.serve(accepted, run(client, backend)))
    }
}

async fn run(client: Takeover, backend: OnUpgrade) {
    let Some((mut to_client, mut from_client)) = websocket::open(&client).await else { return };
    let code = client.until_stop(copy_tunnel(&mut to_client, &mut from_client, backend)).await;
    websocket::end(to_client, from_client, code).await;
}

/// Copies the payload of client messages to the kubelet, and its data back as messages, until one side ends.
async fn copy_tunnel(
    to_client: &mut ToClient,
    from_client: &mut FromClient,
    backend: OnUpgrade,
) -> CloseCode {
    let Some(backend) = copy::upgraded(backend).await else { return CloseCode::Error };
    let (mut from_backend, mut to_backend) = split(backend);
    let idle = IdleTimer::new();

    let up = async {
        loop {
            let message = match websocket::receive(from_client).await {
                Ok(message) => message,
                Err(code) => return code,
            };
            idle.reset();

            let Message::Binary(bytes) = message else { continue };
            if copy::write_and_flush(&mut to_backend, &bytes).await.is_err() {
                return CloseCode::Error;
            }
        }
    };

    let down = async {
        let mut buffer = BytesMut::new();
        loop {
            buffer.reserve(BUFFER);
            match from_backend.read_buf(&mut buffer).await {
                Ok(0) => return CloseCode::Normal,
                Ok(_) => idle.reset(),
                Err(_) => return CloseCode::Error,
            }

            if to_client.send(Message::Binary(buffer.split().freeze())).await.is_err() {
                return CloseCode::Error;
            }
        }
    };

    tokio::select! {
        code = up => code,
        code = down => code,
        () = idle.expired() => CloseCode::Away,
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
