//! Exporter of metrics in Prometheus' text format, and the descriptors of the API server's metrics. All crates
//! record through the facade `metrics`; only the program installs the exporter, and only the `/metrics` handlers
//! read it.
//!
//! ```text
//! metrics::counter!(..)  -->  Exporter  -->  Registry of metrics-util  -->  metrics-exporter-prometheus
//! ```
//! The crate does not know HTTP, or the code that it measures.

mod apiserver;
mod expiry;
mod exporter;
mod storage;
mod text;

pub use apiserver::{
    ConfigReloads, describe_metrics, histogram_buckets, metric_labels, revise_watch_metrics,
};
pub use exporter::{Exporter, MetricSelection, ScrapeHook};
pub use storage::Buckets;
