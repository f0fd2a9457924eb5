//! Connections of the API server: from clients (`server/`), and to kubelets and webhooks. The command-line
//! tools reach API servers in the same way (`ApiEndpoint`).
//!
//! Nothing here knows of resources, or decides who a user is.

mod grpc;
mod http_client;
mod kubeconfig;
mod kubelet;
mod server;
mod settings;
mod spdy;
mod webhook_client;

pub use grpc::{GrpcClient, code_name, with_client_limits};
pub use http_client::{
    AllowedAddresses, AllowedHost, Dialer, FetchOptions, HttpClient, HttpOptions, Redirects, Resolver,
    SendError, UnreadableBody, authority, clean_path, innermost_error, is_proxyable,
};
pub use kubeconfig::{
    ApiEndpoint, EndpointError, EndpointFlags, Kubeconfig, KubeconfigChoice, KubeconfigError, KubeconfigUsers,
};
pub use kubelet::{Backend, KubeletAddress, Kubelets, Unreachable};
pub use server::{
    Body, BodyError, ChangeOrigin, ClientConnection, DISCARDED_MAX, Handler, Handover, Incoming, Listener,
    LongRunning, LongTarget, MovableConnections, ProxiedResponse, Response, ServeOptions, ShutdownPhases,
    UnsentChanges, UpgradedConnection, UpgradedConnections, serve, serve_connection,
};
pub use settings::{Connecting, Connections, Egress, EgressSelector, KubeletClient, Network, TcpProxy};
pub use spdy::{SPDY_PROTOCOL, SpdyFrame, SpdyReader, SpdyWriter};
pub use webhook_client::{WebhookClient, WebhookError, WebhookRetry};

/// Constructors of responses.
pub mod response {
    pub use crate::server::response::{bytes, empty, text, whole, without_body};
}

/// WebSocket handshake and messages.
pub mod websocket {
    pub use crate::server::websocket::{
        FromClient, Takeover, ToClient, accept, asks_upgrade, end, is_wanted, open, protocols, receive, send,
        takeover,
    };
}
