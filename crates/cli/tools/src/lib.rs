//! The commands that are clients of a cluster: `ctl` of its storage; `encryption`, `history`, `revert`, `top`,
//! `trace`, `undelete` and the `load` of `pintle dev` of its API servers. Each command has its arguments, its examples and
//! `run`; `pintle` parses the command line, and calls it.
//!
//! `init` and `install` set up the machines of a cluster, and `kubeconfig` and `restore` do chores there. No command runs a server in its own process.
#![deny(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "they panic on a closed pipe: use `pintle_command::terminal`"
)]

pub mod apiservers;
pub mod ctl;
pub mod encryption;
pub mod history;
pub mod load;
pub mod manifests;
pub mod top;
pub mod trace;
pub mod unquoted_time;

pub use setup::{init, install, kubeconfig, restore};
pub use undo::{revert, undelete};

mod api_client;
mod archive_key;
mod discovery;
mod history_client;
mod page_client;
mod setup;
mod undo;
