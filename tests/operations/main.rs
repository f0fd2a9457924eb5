//! Running Pintle: storage clusters, their tools, installation and monitoring.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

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
mod tools;
