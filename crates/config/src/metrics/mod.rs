//! Metrics of the API server, with kube-apiserver's names, labels and buckets. Dashboards and alerts for
//! kube-apiserver work unchanged.
//!
//! ```text
//! config_reload   reloads of configuration files
//! descriptors     name, type, labels, buckets and help text of every metric
//! endpoint        requests of one resource and verb
//! in_flight       requests that are executed now
//! access          authentication and authorization
//! admission       admission plugins
//! commits         when this server committed a revision
//! health          results of health checks
//! unsent_changes  latency of watches
//! work_queue      loops that run beside requests
//! ```
//! Labels have values from the server, never from a client, so that the number of series is bounded. Handles
//! of metrics that each request records are looked up once. `run/scrape.rs` has the metrics that are read
//! when Prometheus asks.

mod access;
mod admission;
mod commits;
mod config_reload;
mod descriptors;
pub(crate) mod dynamic_admission;
mod endpoint;
mod health;
mod in_flight;
pub(crate) mod match_conditions;
pub(crate) mod pod_security;
mod server_metrics;
#[cfg(test)]
mod tests;
mod unsent_changes;
mod work_queue;

pub use access::{
    AuthenticationResult, AuthorizationResult, client_certificate_expires, record_authentication,
    record_authorization,
};
pub use admission::{ADMISSION_OPERATIONS, AdmissionDurations, AdmissionPhase};
pub use commits::{ChangeOrigin, CommitTimes};
pub use config_reload::ConfigReloads;
pub use descriptors::{describe_metrics, histogram_buckets, metric_labels};
pub use endpoint::{DryRun, EndpointLabels, EndpointMetrics, RequestMetrics, Scope, SystemClient, VerbLabel};
pub use health::record_health_check;
pub(crate) use in_flight::InFlight;
pub use in_flight::InFlightGuard;
pub use server_metrics::ServerMetrics;
pub use unsent_changes::UnsentChanges;
pub use work_queue::{WaitingItem, WorkQueue, observe_work_queues};
