//! The commands that set up a control plane, and do its chores.
//!
//! ```text
//! init        flags > cluster (what is remembered) > certificates, shared settings > one bundle for each host
//! install     bundle > checks > files below /etc > services of systemd, or static Pods of kubeadm
//! kubeconfig  the directory of `init` > a certificate for a person
//! restore     a snapshot or history > checks > the data directory of an installed machine
//! ```
//!
//! The directory of `init` is the only source of what all machines share. `init` and `install` first collect all `changes`
//! in memory, so bad input changes nothing, and a dry run is the same code. Neither replaces a private key for data.

mod bundle;
mod changes;
mod cluster;
mod flags;
mod host;
pub mod init;
pub mod install;
mod issued;
mod keys;
pub mod kubeconfig;
mod layout;
mod merge;
pub mod restore;
mod settings;
#[cfg(test)]
mod tests;
