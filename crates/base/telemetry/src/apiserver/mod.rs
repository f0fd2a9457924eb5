//! Names, labels and buckets of the API server's metrics. They are kube-apiserver's, so that its dashboards and
//! alerts work unchanged. A metric is recorded beside what it measures.
//!
//! Labels have values from the server, never from a client, so that the number of series is bounded. Handles
//! of metrics that each request records are looked up once.

mod config_reload;
mod descriptors;
#[cfg(test)]
mod tests;

pub use config_reload::ConfigReloads;
pub use descriptors::{describe_metrics, histogram_buckets, metric_labels, revise_watch_metrics};
