//! Pod logs as WebSocket messages, for clients that request a WebSocket.

use super::super::Connect;
use super::super::backend_response::streamed;
use bytes::Bytes;
use hyper::body::Incoming;
use pintle_meta::{Status, base64};
use pintle_transport::{Response, websocket};
use tokio_tungstenite::tungstenite::Message;

/// Subprotocol with binary messages.
const BINARY: &str = "binary.k8s.io";
/// Subprotocol with base64 text messages.
const BASE64: &str = "base64.binary.k8s.io";

impl Connect {
    /// Sends a log as WebSocket messages, in the first supported subprotocol that the client offers. A client
    /// may offer none.
    pub(super) fn log_over_websocket(&self, log: Incoming) -> Result<Response, Status> {
        let offered = websocket::protocols(&self.head.headers);
        let known = offered.iter().find(|protocol| [BINARY, BASE64].contains(&protocol.as_str()));
        let protocol = known.map_or("", String::as_str);
        if protocol.is_empty() && !offered.is_empty() {
            return Err(Status::bad_request(format!("supported subprotocols for logs: {BINARY}, {BASE64}")));
        }

        let client = websocket::takeover(&self.head)?;
        let accepted = websocket::accept(&self.head.headers, protocol)?;

        let message = if protocol == BASE64 { text } else { Message::Binary };
        // An empty first message signals that the log is open.
        let first = Some(message(Bytes::new()));
        let messages = websocket::send(client, first, streamed(log), message);
        Ok(self.server.network.upgraded_connections.serve(accepted, messages))
    }
}

fn text(bytes: Bytes) -> Message {
    Message::Text(base64::encode(&bytes).into())
}
