//! Client of etcd's v3 API, for etcd and for our own storage members.
//!
//! ```text
//!   Etcd -- Pool          one connection per member, shared by all calls
//!     |-- WatchStreams    gRPC streams for watches: few streams, many watches, one event queue each
//!     |-- KeepAlive       the gRPC stream for lease keep-alives
//!     '-- Tasks           background tasks, which end with the client
//! ```
//!
//! **Retries.** A request that had no effect ([`NotApplied`](crate::Error::NotApplied)) is sent to the next connected
//! member. If no member has a leader or can be reached, all are tried again until the timeout, so that callers do not
//! notice an election or a restart. This includes reads whose connection failed, and the opening of watches. A write
//! that may have been applied is never repeated, and fails with [`Unknown`](crate::Error::Unknown). That includes etcd's
//! "database space exceeded", because etcd applies the write that exceeds the quota. A read that gets this
//! error goes to each other member once.
//!
//! **Restores.** With [`Options::verify_continuity`], a member is only used if it has the history that this
//! client has seen. See [`Storage::replaced`](crate::Storage::replaced).
//!
//! **Limits.** See [`Options`].
//!
//! **Compaction.** etcd returns the compacted revision only for watches. Other requests return the lowest revision that
//! may be readable in [`Compacted`](crate::Error::Compacted).
//!
//! **Progress notifications** are not requested from versions with [unreliable ones](progress_is_trusted).

mod auth;
mod call;
mod call_error;
mod client;
mod connection;
mod features;
mod kv;
mod leases;
mod maintenance;
pub mod messages;
mod request_queue;
mod watch;

pub use self::client::Etcd;
pub use self::features::{Features, progress_is_trusted};
pub use crate::dial::{ConfigError, TlsFiles};
pub use client::Options;
