//! The soak test: a workload that keeps the live data constant, and the verdict on what a server uses meanwhile.
//!
//! ```text
//! workload --> Connection to an API server
//! samples of the caller --> Series --> trend: level, rises or unknown --> Report
//! ```
//!
//! `pintle-load soak` runs it on real servers, and `cargo simulate --soak` with virtual time. So it takes time
//! only from tokio, has no random numbers, and knows neither sockets nor processes.
#![expect(clippy::disallowed_types, reason = "the clients must not depend on Pintle's own document type")]
#![expect(clippy::disallowed_methods, reason = "`json!` calls `serde_json::to_value`")]

mod call;
pub mod manifests;
pub mod media_type;
mod quantity;
mod report;
mod trend;
mod workload;

pub use call::Call;
pub use pintle_guarantees::{Body, Connection, SendError};
pub use quantity::{Quantity, count_series};
pub use report::{Report, Row};
pub use trend::{Part, Series, Trend, Unknown, Verdict};
pub use workload::{ADMISSION_COLLECTIONS, Connect, Error, Options, WebhookServer, Workload};
