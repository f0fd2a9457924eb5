//! Simulation of a control plane: API servers on the simulated storage cluster, under the workload of
//! `pintle-guarantees`.
//!
//! ```text
//! connection  the HTTP/2 clients of the workload, of probes and of an administrator
//!    |        simulated sockets
//! api_server  the production server, with the `settings` of the seed
//!    |        simulated sockets
//! members     etcd's gRPC API of the members of the storage simulation
//! ```
//! `control_plane` steps all of them, `faults` disturbs them, and `run` has the phases and checks of a seed.
//! `installation` saves the time of the first start. `process` and `machine` make a run repeatable.
//! `soak` runs these parts for days, without faults. `tests` scripts outages of storage.
//!
//! Not simulated: TLS, HTTP/1.1, audit, service account tokens, kubelets, extension API servers, webhooks
//! that respond, and parallel threads. Races between threads need `cargo chaos control-plane`.
#![expect(clippy::disallowed_types, reason = "the clients must not depend on Pintle's own document type")]
#![expect(clippy::disallowed_methods, reason = "`json!` calls `serde_json::to_value`")]

mod api_server;
mod connection;
mod control_plane;
mod faults;
mod installation;
mod machine;
mod members;
mod probes;
mod process;
mod run;
mod settings;
mod soak;
#[cfg(test)]
mod tests;
mod valve;
mod webhook;

pub use process::{is_api_repeatable, run_in_this_process, simulate_api};
pub use settings::ApiSeed;
pub use soak::{Soak, SoakOutcome, soak};
