//! Kubernetes API server: stateless, any number of them on one storage cluster.
//!
//! `request/` handles a request, stage by stage; `served/` holds the served resources; `background/` the loops that run
//! beside requests; `kubelet/` and `spdy/` the connections to kubelets,
//! `webhook_client/` those to webhooks; `metrics/` the metrics; `config/` the settings. Nothing here depends on
//! consensus or disks, and a kind is named only where the server acts on its objects or on what they represent.

pub mod admission;
pub mod aggregation;
pub mod audit;
pub mod authentication;
pub mod authorization;
pub mod background;
pub mod cached_resource;
pub mod cluster_services;
pub mod config;
pub mod context;
mod conversion;
pub mod crds;
pub mod identity;
pub mod kubelet;
pub mod metrics;
pub mod outage;
pub mod request;
mod run;
pub mod served;
pub mod server;
mod shared_leases;
mod shutdown;
pub mod sources;
pub mod spdy;
pub mod start_hooks;
mod storage_errors;
mod test_server;
pub mod transport;
pub mod watch_termination;
pub mod webhook_client;

pub use crate::shutdown::ShutdownSignals;
pub use config::Config;
pub use run::{StartError, run};
pub use server::Server;
