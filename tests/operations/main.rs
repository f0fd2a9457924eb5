//! Running Pintle: storage clusters, their tools, installation and monitoring.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]
#![allow(clippy::disallowed_methods, reason = "`json!` calls `serde_json::to_value`")]
#![allow(clippy::disallowed_types, reason = "tests read and write documents of any shape")]

mod archive;
mod ctl;
#[cfg(target_os = "linux")]
mod deployment;
mod durable;
mod encryption;
mod etcdctl;
mod helm;
mod monitoring;
mod peers;
mod preflight;
mod releases;
mod storage;
mod support;
mod tools;
mod undo;
