//! `pintle init` and `pintle install`, which set up a control plane under systemd.
//!
//! ```text
//! init      flags > cluster (what is remembered) > certificates, settings > one bundle for each host
//! install   bundle > checks > files below /etc > services
//! ```
//!
//! Both first collect all `changes` in memory, so bad input changes nothing, and a dry run is the same code. Both change only
//! what they have written themselves, and never a CA or a key for data.

mod bundle;
mod changes;
mod cluster;
mod host;
pub mod init;
pub mod install;
mod layout;
mod merge;
mod settings;
#[cfg(test)]
mod tests;
