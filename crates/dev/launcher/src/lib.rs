//! Starts, kills, pauses and cuts off servers on this machine, for tests, benchmarks, chaos tests and developer commands.
//!
//! `cluster` describes and starts members and API servers. Its parts are also of use alone: ports from [`free_ports`],
//! certificates from `pki`, flags from [`Member`], [`etcd`] and [`apiserver`], a [`Process`] with its log, and a
//! `Relay` in front of it.
//!
//! The crate uses no crate of the server, so it starts any release, and the upstream programs too.

pub mod apiserver;
#[cfg(feature = "cluster")]
pub mod cluster;
pub mod etcd;
#[cfg(feature = "cluster")]
mod interrupts;
mod member;
#[cfg(feature = "cluster")]
pub mod pki;
mod ports;
mod process;
#[cfg(feature = "cluster")]
mod relay;
mod signals;
mod wake_ups;

#[cfg(feature = "cluster")]
pub use interrupts::Interrupts;
pub use member::Member;
pub use ports::{free_address, free_ports};
pub use process::{Log, Process};
#[cfg(feature = "cluster")]
pub use relay::Relay;
pub use rustix::process::Signal;
pub use signals::{pause, signal};
pub use wake_ups::WakeUps;
