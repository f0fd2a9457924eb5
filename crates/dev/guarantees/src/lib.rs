//! A workload for the Kubernetes API, and the checks of its guarantees.
//!
//! ```text
//! scenarios --> client --> Connection to each API server
//!                 '------> history --> check --> violations, with the requests that prove them
//! ```
//!
//! This library knows neither the server nor the faults, and shares no code with Pintle. It takes time only
//! from tokio and randomness only from its seed, so that a simulation can replay it.
#![expect(clippy::disallowed_types, reason = "the checks must not depend on Pintle's own document type")]
#![expect(clippy::disallowed_methods, reason = "`json!` calls `serde_json::to_value`")]

mod client;
mod connection;
mod error;
mod history;
mod metadata;
mod options;
mod probes;
mod report;
mod scenarios;
mod violation;
mod workload;

pub use connection::{Body, Connection, SendError};
pub use error::Error;
pub use history::{
    Call, CallId, Event, History, Moment, Outcome, Recording, StorageHistory, StoredChange, Watch, WatchEnd,
};
pub use metadata::{name_of, version_of};
pub use options::{Options, Scenario};
pub use probes::{Gap, Operation, Probes, Series};
pub use report::{Outcomes, Second, Summary};
pub use scenarios::is_resting;
pub use violation::{Evidence, Guarantee, Violation};
pub use workload::{Workload, check, check_against_storage};
