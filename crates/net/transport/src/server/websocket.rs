//! WebSocket connections of clients (RFC 6455): the handshake, and bodies sent as messages.
//!
//! ```text
//! is_wanted > takeover, accept (101) > open > messages > end
//! ```
//! Subprotocols are implemented by the callers. Every WebSocket that is opened has to reach [`end`]. Its code is 1000 only
//! if nothing was cut short, because clients take that for success.

use super::{BodyError, Response, response};
use aws_lc_rs::digest;
use bytes::Bytes;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use http::header::{self, HeaderMap, HeaderValue};
use http::request::Parts;
use http_body::Body;
use http_body_util::BodyExt;
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use pintle_meta::{Status, base64};
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message, Utf8Bytes};
use tokio_util::sync::CancellationToken;

type WebSocket = WebSocketStream<TokioIo<Upgraded>>;
/// Sending half of a WebSocket.
pub type ToClient = SplitSink<WebSocket, Message>;
/// Receiving half of a WebSocket.
pub type FromClient = SplitStream<WebSocket>;

/// GUID that the server appends to the key of the client (RFC 6455, section 4.2.2).
const KEY_SUFFIX: &str = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/// Maximum length of a message, in bytes; as in kube-apiserver.
const MESSAGE_MAX: usize = 32 * 1024 * 1024;
/// In bytes.
const READ_BUFFER_SIZE: usize = 16 * 1024;
/// Maximum duration of the closing handshake.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Connection of a request that asks for an upgrade.
#[derive(Clone, Debug)]
pub struct Takeover {
    /// Resolves after the 101 response.
    pub upgrade: OnUpgrade,
    /// Cancelled when the server stops. The connection then has a moment to end cleanly.
    pub stop: CancellationToken,
}

impl Takeover {
    /// Runs an exchange of messages until it ends or the server stops. Returns the code for [`end`].
    pub async fn until_stop(&self, exchange: impl Future<Output = CloseCode>) -> CloseCode {
        tokio::select! {
            biased;
            code = exchange => code,
            () = self.stop.cancelled() => CloseCode::Away,
        }
    }
}

/// Returns whether the client requests a protocol upgrade.
pub fn asks_upgrade(headers: &HeaderMap) -> bool {
    let mut values = headers.get_all(header::CONNECTION).iter().filter_map(|value| value.to_str().ok());
    values.any(|text| text.to_ascii_lowercase().contains("upgrade"))
}

/// Returns whether the client requests a WebSocket.
pub fn is_wanted(headers: &HeaderMap) -> bool {
    let upgrade = headers.get(header::UPGRADE).and_then(|value| value.to_str().ok());
    upgrade.is_some_and(|upgrade| upgrade.eq_ignore_ascii_case("websocket")) && asks_upgrade(headers)
}

/// Returns the subprotocols that the client offers; none if it does not request a WebSocket.
pub fn protocols(headers: &HeaderMap) -> Vec<String> {
    if !is_wanted(headers) {
        return Vec::new();
    }

    let offered = headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).iter();
    let offered = offered.filter_map(|value| value.to_str().ok()).flat_map(|text| text.split(','));
    offered.map(|protocol| protocol.trim().to_owned()).collect()
}

/// Returns the connection of a request, for its upgrade.
///
/// # Errors
/// 500 over HTTP/2, where all requests share the connection.
pub fn takeover(head: &Parts) -> Result<Takeover, Status> {
    let takeover = head.extensions.get::<Takeover>().cloned();
    takeover.ok_or_else(|| Status::unclassified("the connection can't be upgraded to another protocol"))
}

/// Returns the 101 response to a WebSocket handshake. `protocol` is the selected subprotocol, or "" for none.
///
/// # Errors
/// 400 if the version is not 13 or the key is missing.
pub fn accept(headers: &HeaderMap, protocol: &str) -> Result<Response, Status> {
    let key = headers.get(header::SEC_WEBSOCKET_KEY).and_then(|key| key.to_str().ok());
    let has_version = headers.get(header::SEC_WEBSOCKET_VERSION).is_some_and(|version| version == "13");
    let key = match key {
        Some(key) if has_version => key,
        _ => return Err(Status::bad_request("a WebSocket handshake needs Sec-WebSocket-Key and version 13")),
    };

    let proof = digest::digest(&digest::SHA1_FOR_LEGACY_USE_ONLY, format!("{key}{KEY_SUFFIX}").as_bytes());

    let mut response = response::empty(101);
    let fields = [
        (header::CONNECTION, "Upgrade"),
        (header::UPGRADE, "websocket"),
        (header::SEC_WEBSOCKET_ACCEPT, &base64::encode(proof.as_ref())),
        (header::SEC_WEBSOCKET_PROTOCOL, protocol),
    ];
    for (name, value) in fields.into_iter().filter(|(_, value)| !value.is_empty()) {
        let value = HeaderValue::from_str(value).map_err(|error| Status::internal(error.to_string()))?;
        response.headers_mut().insert(name, value);
    }
    Ok(response)
}

/// Waits for the upgrade and returns the WebSocket; `None` if the upgrade fails.
pub async fn open(client: &Takeover) -> Option<(ToClient, FromClient)> {
    let upgraded = match client.upgrade.clone().await {
        Ok(upgraded) => upgraded,
        Err(error) => {
            tracing::debug!(%error, "WebSocket upgrade failed; closing the connection");
            return None;
        }
    };

    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER_SIZE)
        .write_buffer_size(0)
        .max_message_size(Some(MESSAGE_MAX))
        .max_frame_size(Some(MESSAGE_MAX));
    Some(WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Server, Some(config)).await.split())
}

/// Waits for the next message, which may be a ping or a pong. Safe to cancel.
///
/// # Errors
/// The code for [`end`], once the client has closed, disconnected, or broken the protocol.
pub async fn receive(from_client: &mut FromClient) -> Result<Message, CloseCode> {
    match from_client.next().await {
        Some(Ok(Message::Close(_))) | None => Err(CloseCode::Normal),
        Some(Ok(message)) => Ok(message),
        Some(Err(Error::Capacity(_))) => Err(CloseCode::Size),
        Some(Err(Error::Utf8(_))) => Err(CloseCode::Invalid),
        Some(Err(Error::Protocol(_))) => Err(CloseCode::Protocol),
        Some(Err(_)) => Err(CloseCode::Error),
    }
}

/// Sends each frame of a body as one message, until the body ends, the client closes, or the server stops.
pub async fn send(
    client: Takeover,
    first: Option<Message>,
    body: impl Body<Data = Bytes, Error = BodyError> + Unpin,
    message: impl Fn(Bytes) -> Message,
) {
    let Some((mut to_client, mut from_client)) = open(&client).await else { return };

    // It owns the body, which is thus dropped before the closing handshake.
    let sending = async {
        let mut body = body;
        if let Some(first) = first {
            to_client.send(first).await?;
        }
        while let Some(frame) = body.frame().await {
            let Ok(frame) = frame else { return Ok(CloseCode::Error) };
            if let Ok(bytes) = frame.into_data() {
                to_client.send(message(bytes)).await?;
            }
        }
        Ok::<_, Error>(CloseCode::Normal)
    };

    // Messages of the client are ignored.
    let listening = async {
        loop {
            if let Err(code) = receive(&mut from_client).await {
                return code;
            }
        }
    };

    let exchange = async {
        tokio::select! {
            sent = sending => sent.unwrap_or_else(|error| {
                tracing::debug!(%error, "WebSocket send failed; closing the connection");
                CloseCode::Error
            }),
            code = listening => code,
        }
    };
    let code = client.until_stop(exchange).await;
    end(to_client, from_client, code).await;
}

/// Sends a Close frame with `code`, or answers that of the client. Then waits for the client's: unread data would be lost
/// otherwise.
///
/// # Panics
/// If the halves belong to different WebSockets.
pub async fn end(to_client: ToClient, from_client: FromClient, code: CloseCode) {
    let mut client = to_client.reunite(from_client).expect("the halves are those of one WebSocket");
    let closing = async {
        // After the client's Close frame, the answer is queued already, and no other frame may be sent.
        if client.close(Some(CloseFrame { code, reason: Utf8Bytes::default() })).await.is_err() {
            client.flush().await?;
        }
        while let Some(Ok(_)) = client.next().await {}
        // This also sends what TLS has buffered. The WebSocket does not flush that after its answer.
        client.get_mut().shutdown().await?;
        Ok::<_, Error>(())
    };

    let closed = timeout(CLOSE_TIMEOUT, closing).await;
    if !matches!(closed, Ok(Ok(()))) {
        tracing::debug!("WebSocket closing handshake failed; closing the connection");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subprotocols_are_read_only_from_websocket_requests() {
        let mut headers = HeaderMap::new();
        headers.insert(
            "sec-websocket-protocol",
            HeaderValue::from_static("v5.channel.k8s.io, v4.channel.k8s.io"),
        );
        assert!(protocols(&headers).is_empty());

        headers.insert("upgrade", HeaderValue::from_static("WebSocket"));
        headers.insert("connection", HeaderValue::from_static("keep-alive, Upgrade"));
        assert_eq!(protocols(&headers), ["v5.channel.k8s.io", "v4.channel.k8s.io"]);
    }
}
