//! TCP for the whole program. API servers, members and tools all resolve names, connect, listen and accept here.
//!
//! The crate knows neither TLS nor HTTP.

mod accept;
mod connect;
mod keepalive;
mod lookup;
mod port;

pub use accept::{Callers, Counted, OpenConnections, accept, accept_unix};
pub use connect::connect;
pub use keepalive::enable_keepalive;
pub use lookup::lookup_host;
pub use port::{BACKLOG, Port, PortOptions};
