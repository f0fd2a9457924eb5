//! Connections to storage members, used by clients and between members: endpoints, TLS with reloaded files, and HTTP/2.
//! For each failed request they report whether the other side may have seen it.

mod connect;
mod counted;
mod endpoint;
mod error;
mod transport;

pub(crate) use self::connect::http2_handshake;
pub use self::connect::{Driver, dial};
pub use self::endpoint::{Endpoint, EndpointTarget};
pub use self::error::{ConfigError, DialError};
pub use self::transport::{Transport, TransportError};
pub use connect::{Connector, MemberTls, Socket};
pub use error::{CONNECTION_HELP, error_chain};
pub use pintle_tls::ClientFiles as TlsFiles;
