//! Servers for development and tests: `pintle dev` with its users, flags and web page, a cluster of processes
//! (`--nodes 3 --apiservers 2`) while some are killed, envtest, and `pintle-testing`.
#![allow(clippy::print_stdout, reason = "failed tests print the log of the cluster")]
#![cfg(unix)]

mod browser;
mod cluster;
mod envtest;
mod failures;
mod faults;
mod flags;
pub(crate) mod load;
mod starts;
mod users;
mod web_page;
