//! Connections of the API server: from clients (`server/`), and to kubelets and webhooks.
//!
//! Nothing here knows of resources, or decides who a user is.

mod http_client;
mod kubelet;
mod server;
mod spdy;
mod webhook_client;

pub use http_client::{HttpClient, HttpOptions};
pub use kubelet::{Backend, KubeletAddress, Kubelets, Unreachable};
pub use server::{
    AllowedAddresses, Body, BodyError, BodyObserver, ClientConnection, DISCARDED_MAX, Dialer, Handler,
    Incoming, Listener, LongRunning, LongTarget, ProxiedResponse, Resolver, Response, ServeOptions,
    ShutdownPhases, UpgradedConnection, UpgradedConnections, authority, innermost_error, is_proxyable,
    observed, serve, serve_connection, server_tls, watch_files,
};
pub use spdy::{SPDY_PROTOCOL, SpdyFrame, SpdyReader, SpdyWriter};
pub use webhook_client::{
    Kubeconfig, KubeconfigError, KubeconfigUsers, WebhookClient, WebhookError, WebhookRetry, clean_path,
};

/// Constructors of responses.
pub mod response {
    pub use crate::server::response::{bytes, empty, text, whole, without_body};
}

/// WebSocket handshake and messages.
pub mod websocket {
    pub use crate::server::websocket::{
        WebSocket, accept, asks_upgrade, end, is_wanted, open, protocols, send, takeover,
    };
}
