//! Starts servers as processes on this machine, for tests, benchmarks, chaos tests and developer commands.
//!
//! A caller chooses ports with [`free_ports`], issues certificates with `pki`, builds a command line with [`Member`],
//! [`etcd`] or [`apiserver`], and runs it as a [`Process`].
//!
//! The crate uses no crate of the server, and has no client: each caller probes a server with the client that it has.

pub mod apiserver;
pub mod etcd;
mod member;
#[cfg(feature = "pki")]
pub mod pki;
mod ports;
mod process;

pub use member::Member;
pub use ports::{free_address, free_ports};
pub use process::{Log, Process};
pub use rustix::process::Signal;
