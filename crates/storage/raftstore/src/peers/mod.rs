//! gRPC between members. Every request identifies the sender, the recipient and their cluster.
//!
//! ```text
//! client         implements raft::Peers with gRPC requests
//! server         serves them with a Node
//! credentials    identifies and checks sender and recipient
//! status         errors as gRPC status
//! reachability   logs members that become unreachable
//! connection     connects to one member, and adds the responsible flags to TLS errors
//! traffic        counts the bytes sent and received
//! in_process     direct calls between members in one process
//! ```
//!
//! Heartbeats share a connection with log entries, as separate HTTP/2 streams. They may wait for data that is
//! already in the send buffer, but not for a whole large message.

mod client;
mod connection;
mod credentials;
mod in_process;
mod reachability;
mod server;
mod status;
mod traffic;

pub use client::GrpcTransport;
pub use in_process::InProcessTransport;
pub use pintle_storage::dial::{ConfigError, TlsFiles as PeerTls};
pub use server::routes;

use std::time::Duration;

/// Maximum size of a message between members in bytes: a batch of log entries, or a larger single entry.
const MESSAGE_MAX: usize = 32 << 20;
/// Timeout for requesting the members of a cluster.
const INTRODUCE_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for requests that are processed quickly.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
/// Maximum size of the response to a proposal in bytes. It may contain everything that a transaction has read.
const RESPONSE_MAX: usize = i32::MAX as usize;
/// Timeout for requests that take longer to process.
const SLOW_REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for hashing a state, which needs to read all of it.
const HASH_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// Timeout of a read of history. While a member hangs, each request for history waits this long.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(3);
