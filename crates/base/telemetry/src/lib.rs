//! Exporter of metrics in Prometheus' text format, and the descriptors of the API server's metrics. All crates
//! record through the facade `metrics`; only the program installs the exporter, and only the `/metrics` handlers
//! read it.
//!
//! ```text
//! metrics::counter!(..)  -->  Exporter  -->  Registry of metrics-util  -->  metrics-exporter-prometheus
//! ```
//! [`Scrape`] reads that format again. The crate does not know HTTP, or the code that it measures.
//!
//! It uses the text format of metrics-exporter-prometheus, but not its recorder, which keeps each sample in memory until
//! a periodic task sorts it into a bucket. Bucket bounds must also be printed as by Go (`1e+06`), or the dashboards for
//! kube-apiserver don't find them.

mod apiserver;
mod expiry;
mod exporter;
mod scrape;
mod storage;
mod text;

pub use apiserver::{
    ConfigReloads, describe_metrics, histogram_buckets, metric_labels, revise_watch_metrics,
};
pub use exporter::{Exporter, MetricSelection, ScrapeHook};
pub use scrape::{InvalidScrape, Sample, Scrape};
pub use storage::Buckets;
