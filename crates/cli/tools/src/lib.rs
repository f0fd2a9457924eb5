//! The commands that are clients of a cluster: `ctl` of its storage; `encryption`, `history`, `revert`, `top`,
//! `trace`, `undelete` and the `load` of `pintle dev` of its API servers. Each command has its arguments, its examples and
//! `run`; `pintle` parses the command line, and calls it.
//!
//! It starts no server, and does not know their flags.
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

pub use undo::{revert, undelete};

mod api_client;
mod archive_key;
mod discovery;
mod history_client;
mod undo;
