//! Exporter of metrics in Prometheus' text format. All crates record through the facade `metrics`; only the
//! program installs the exporter, and only the `/metrics` handlers read it.
//!
//! ```text
//! metrics::counter!(..)  -->  Exporter  -->  Registry of metrics-util  -->  metrics-exporter-prometheus
//! ```
//! The crate does not know what is measured, or HTTP.

mod expiry;
mod exporter;
mod number;
mod selection;
mod storage;
mod text;

pub use exporter::{Exporter, ScrapeHook};
pub use selection::MetricSelection;
pub use storage::Buckets;
