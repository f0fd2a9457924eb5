//! Behavior of the API, tested with requests to running servers.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]
#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "`json!` uses another JSON library than the server"
)]

mod access;
mod admission;
mod aggregation;
mod audit;
mod bad_input;
mod controllers;
mod custom_resources;
mod damaged_objects;
mod debugging;
mod deletes;
mod distributions;
mod egress;
mod faults;
mod feature_gates;
mod fixtures;
mod flow_control;
mod headers;
mod kinds;
mod kubelet;
mod kubernetes_versions;
mod lifecycle;
mod lists;
mod membership;
mod memory;
mod metrics;
mod older_versions;
mod ownership;
mod protobuf;
mod runtime_config;
mod services;
mod serving;
mod storage_migration;
mod top;
mod tracing;
mod ungated_changes;
mod watches;
