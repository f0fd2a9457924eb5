//! Keeps `-h` short for the servers, which have the many flags of the programs that they replace.

use clap::Command;

/// Flags that most API servers need.
pub(super) const APISERVER: &[&str] = &[
    "advertise-address",
    "authorization-mode",
    "bind-address",
    "client-ca-file",
    "embedded-storage",
    "etcd-cafile",
    "etcd-certfile",
    "etcd-keyfile",
    "etcd-servers",
    "secure-port",
    "tls-cert-file",
    "tls-private-key-file",
];

/// Flags that most storage members need.
pub(super) const STORAGE: &[&str] = &[
    "advertise-client-urls",
    "cert-file",
    "client-cert-auth",
    "data-dir",
    "initial-advertise-peer-urls",
    "initial-cluster",
    "initial-cluster-state",
    "key-file",
    "listen-client-urls",
    "listen-metrics-urls",
    "listen-peer-urls",
    "name",
    "peer-cert-file",
    "peer-key-file",
    "peer-trusted-ca-file",
    "trusted-ca-file",
];

/// Leaves only the `common` flags in `-h`, and adds a line that points to `--help`.
pub(super) fn with_only(common: &[&str], command: Command) -> Command {
    let name = command.get_name();
    let examples = command.get_after_help().expect("the servers have examples");
    let ending = format!("{examples}\n\nThese are the most common flags. `pintle {name} --help` lists all.");

    command.after_help(ending).mut_args(|flag| {
        let is_common = flag.get_long().is_some_and(|name| common.contains(&name));
        flag.hide_short_help(!is_common)
    })
}
