//! Metrics of the API server: a scrape of a running server is compared with kube-apiserver's metrics and with
//! `docs/reference/metrics.md`, and requests are counted by what they do.

mod coverage;
mod dashboards;
mod deleted_objects;
mod requests;
