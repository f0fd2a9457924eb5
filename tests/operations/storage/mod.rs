//! `pintle storage` in place of etcd: flags, environment and data.
#![allow(clippy::disallowed_types, reason = "tests read responses of any shape")]

mod compaction;
mod configuration;
mod crash_points;
mod health;
mod memory;
mod metrics;
mod migration;
mod profiles;
mod tls;
mod upgrade;

use pintle_tests::pintle;
use pintle_tests::program::{self, Ended};
use std::time::Duration;

/// Runs `pintle` with these arguments to its end.
async fn run(words: &[&str]) -> Ended {
    let mut command = tokio::process::Command::new(pintle());
    command.args(words);
    program::run(command, "", Duration::from_secs(60)).await
}
