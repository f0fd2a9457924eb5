//! Client connections: sockets, TLS, HTTP/1.1 and HTTP/2, timeouts, and the types of bodies and responses.
//!
//! ```text
//! listener > plain_http > TLS > tls_records > connection > http1 (hyper) or http2 > Handler
//! ```
//! This module does not depend on users or resources.

mod body;
mod connection;
mod connection_drain;
mod handover;
mod handshakes;
mod http1;
mod http2;
mod listener;
mod plain_http;
mod request_body;
mod request_target;
pub(crate) mod response;
mod shutdown_phases;
mod socket_memory;
#[cfg(test)]
mod tests;
mod timeouts;
mod tls_records;
mod unsent_changes;
mod upgraded_connections;
pub(crate) mod websocket;

pub use body::{Body, BodyError};
pub use connection::{ClientConnection, Handler, serve_connection};
pub use handover::{Handover, MovableConnections};
pub use listener::{Listener, ServeOptions, serve};
pub use request_body::{DISCARDED_MAX, Incoming};
pub use request_target::LongTarget;
pub use response::{LongRunning, ProxiedResponse, Response};
pub use shutdown_phases::ShutdownPhases;
pub use unsent_changes::{ChangeOrigin, UnsentChanges};
pub use upgraded_connections::{UpgradedConnection, UpgradedConnections};
