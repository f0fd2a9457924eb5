//! Kubernetes API server: stateless, any number of them on the same storage.
//!
//! [`run`] puts the stages together and serves them; `background/` has the loops that run beside requests.
//! Nothing here depends on consensus or disks.

// The proof that the future of a controller is `Send` passes through all stages of a write.
#![recursion_limit = "256"]
#![cfg_attr(test, allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests use `json!`"))]

mod background;
mod inspect;
mod run;
#[cfg(test)]
mod test_log;

pub use run::{GatesOfVersion, OidcError, ServeConnections, StartError, VersionError, run, run_without_port};

pub use inspect::{InspectedValue, OriginalSettings, ValueInspector, ValueRemark, VersionChange};

pub use pintle_handlers::ShutdownSignals;
