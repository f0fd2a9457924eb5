//! Flags of `pintle-load flood-bench`.

use crate::args::value_name;
use crate::control_plane::{Deployment, Program};
use clap::{Args, ValueEnum};
use std::fmt;
use std::num::NonZeroUsize;
use std::path::PathBuf;

#[derive(Args, Debug)]
#[command(after_help = "Each server starts on empty storage in $TMPDIR. \
The first row of its table is without a flood.

Examples:
  cargo build --release -p pintle && cargo flood-bench
  pintle-load flood-bench --pintle /usr/bin/pintle --servers pintle --floods lists,applies
  cargo flood-bench --servers pintle --scale 10 --settle-seconds 30 \\
      --wrapper 'systemd-run --user --scope --quiet -p MemoryMax=1G -p MemorySwapMax=0'")]
pub(crate) struct FloodArgs {
    /// Servers to measure, one after the other
    #[arg(long, value_delimiter = ',', default_value = "pintle,kube-apiserver")]
    pub(super) servers: Vec<Server>,
    /// Floods to run, one after the other
    #[arg(long, value_delimiter = ',', default_value = "lists,applies,watches,unread,connections,webhook")]
    pub(super) floods: Vec<Flood>,
    /// Number of concurrent requests of a flood
    #[arg(long, value_name = "COUNT", default_value = "300")]
    clients: NonZeroUsize,
    /// Multiplier of --clients
    #[arg(long, value_name = "FACTOR", default_value = "1")]
    scale: NonZeroUsize,
    /// Number of Pods that a flood lists or watches, each of about 4 KB
    #[arg(long, value_name = "COUNT", default_value = "1000")]
    pub(super) pods: NonZeroUsize,
    /// Duration of each flood
    #[arg(long, default_value_t = 10)]
    pub(super) seconds: u16,
    /// Pause after each flood, before memory is measured again
    #[arg(long, value_name = "SECONDS", default_value_t = 5)]
    pub(super) settle_seconds: u16,
    /// Path of pintle
    #[arg(long, value_name = "PATH", default_value = "target/release/pintle")]
    pub(super) pintle: PathBuf,
    /// Additional flag of `pintle apiserver`; can be repeated
    #[arg(long = "pintle-flag", value_name = "FLAG", allow_hyphen_values = true)]
    pub(super) pintle_flags: Vec<String>,
    /// Path of kube-apiserver
    #[arg(long, value_name = "PATH", default_value = "kube-apiserver")]
    pub(super) kube_apiserver: PathBuf,
    /// Path of etcd
    #[arg(long, value_name = "PATH", default_value = "etcd")]
    pub(super) etcd: PathBuf,
    /// Command that sets limits and then executes the API server in the same process, such as `taskset -c 0`
    #[arg(long, value_name = "COMMAND")]
    pub(super) wrapper: Option<String>,
}

impl FloodArgs {
    /// Number of concurrent requests of a flood.
    pub(super) fn flood_clients(&self) -> usize {
        self.clients.saturating_mul(self.scale).get()
    }

    pub(super) fn deployment(&self, server: Server) -> Deployment {
        let pintle = Program::Pintle(self.pintle.clone());
        let embedded = Deployment {
            apiserver: pintle.clone(),
            storage: None,
            shape: None,
            wrapper: self.wrapper.clone().unwrap_or_default(),
            flags: self.pintle_flags.clone(),
        };

        match server {
            Server::PintleEmbedded => embedded,
            Server::Pintle => Deployment { storage: Some(pintle), ..embedded },
            Server::KubeApiserver => Deployment {
                apiserver: Program::Upstream(self.kube_apiserver.clone()),
                storage: Some(Program::Upstream(self.etcd.clone())),
                shape: None,
                wrapper: embedded.wrapper,
                flags: Vec::new(),
            },
        }
    }
}

/// API server and its storage.
#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Server {
    /// `pintle apiserver` and `pintle storage`
    Pintle,
    /// `pintle apiserver` with embedded storage
    PintleEmbedded,
    /// kube-apiserver and etcd
    KubeApiserver,
}

/// Request that each client of a flood repeats.
#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Flood {
    /// List all Pods as JSON
    Lists,
    /// Change a Pod with server-side apply
    Applies,
    /// Watch all Pods until the last initial event
    Watches,
    /// List all Pods, and leave the response unread for 5 seconds
    Unread,
    /// Open a TLS connection, and get one Pod
    Connections,
    /// Create a ConfigMap, for which a webhook takes one second
    Webhook,
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&value_name(self))
    }
}

impl fmt::Display for Flood {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&value_name(self))
    }
}
