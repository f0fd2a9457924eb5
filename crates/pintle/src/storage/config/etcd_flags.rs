//! Support of all flags of etcd 3.4 to 3.6: implemented by an option of `pintle storage`, accepted without effect, or
//! rejected because ignoring the flag would be less secure.
//!
//! The implemented flags are read from clap; when a flag is implemented, only its line here is removed. Names are those
//! of etcd 3.6; the prefix `experimental-` of etcd 3.5 is accepted too.

use crate::flags::flag_type::FlagType;
use crate::storage::StorageArgs;
use clap::{Args, Command};

const EXPERIMENTAL: &str = "experimental-";

/// What a flag does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Implemented by an option.
    Implemented,
    /// Accepted without effect, for this reason.
    Ignored(&'static str),
    /// Rejected, except for values that request the default behaviour.
    Rejected {
        /// Accepted values.
        except: &'static [&'static str],
        /// Reason, and an alternative.
        why: &'static str,
    },
}

/// Definition of a flag.
#[derive(Clone, Debug)]
pub(crate) struct Flag {
    /// Name without dashes.
    pub(crate) name: String,
    /// What it does.
    pub(crate) effect: Effect,
    /// Whether repeated flags are appended; otherwise the last value wins.
    pub(super) is_list: bool,
    kind: FlagType,
}

/// Table of all flags.
#[derive(Debug)]
pub(super) struct EtcdFlags(Vec<Flag>);

/// Flags without effect: reason, type, names.
const NO_EFFECT: &[(&str, FlagType, &[&str])] = &[
    (
        "a snapshot is written when the Raft log has grown by --snapshot-log-bytes, and up to two are retained",
        FlagType::Int,
        &["snapshot-count", "snapshot-catchup-entries", "max-snapshots", "max-wals"],
    ),
    ("a snapshot is sent whenever a member needs one", FlagType::Text, &["snapshot-catch-up-entries"]),
    ("the backend is not bbolt", FlagType::Text, &["backend-bbolt-freelist-type"]),
    ("the backend is not bbolt", FlagType::Duration, &["backend-batch-interval"]),
    (
        "the backend is not bbolt",
        FlagType::Int,
        &["backend-batch-limit", "bootstrap-defrag-threshold-megabytes"],
    ),
    ("the backend is not bbolt", FlagType::Bool, &["txn-mode-write-with-shared-buffer"]),
    ("a member continues to serve during defragmentation", FlagType::Bool, &["stop-grpc-service-on-defrag"]),
    ("memory is not locked; --state-cache-bytes limits the cache", FlagType::Bool, &["memory-mlock"]),
    ("compaction runs concurrently with requests", FlagType::Int, &["compaction-batch-limit"]),
    ("compaction runs concurrently with requests", FlagType::Duration, &["compaction-sleep-interval"]),
    (
        "a starting member waits for a leader before it starts an election",
        FlagType::Bool,
        &["initial-election-tick-advance"],
    ),
    ("a rejoining member does not disrupt the leader", FlagType::Bool, &["pre-vote"]),
    (
        "keepalive pings are sent every 20 seconds",
        FlagType::Duration,
        &[
            "grpc-keepalive-min-time",
            "grpc-keepalive-interval",
            "grpc-keepalive-timeout",
            "raft-read-timeout",
            "raft-write-timeout",
        ],
    ),
    ("the limit is 10000 streams per connection", FlagType::Int, &["max-concurrent-streams"]),
    (
        "SO_REUSEADDR is always set, SO_REUSEPORT never",
        FlagType::Bool,
        &["socket-reuse-address", "socket-reuse-port"],
    ),
    ("the system selects the local address", FlagType::Bool, &["set-member-localaddr"]),
    ("only the gRPC API is served", FlagType::Bool, &["enable-grpc-gateway", "enable-v2"]),
    ("only the gRPC API is served", FlagType::Text, &["enable-v2v3", "v2-deprecation", "cors"]),
    ("a corruption check always runs after a start", FlagType::Bool, &["initial-corrupt-check"]),
    ("corruption checks run every --corrupt-check-time", FlagType::Bool, &["compact-hash-check-enabled"]),
    ("corruption checks run every --corrupt-check-time", FlagType::Duration, &["compact-hash-check-time"]),
    (
        "remaining TTLs of leases are always committed",
        FlagType::Bool,
        &["enable-lease-checkpoint", "enable-lease-checkpoint-persist"],
    ),
    (
        "the cluster version is never lowered; --max-cluster-version holds it back",
        FlagType::Duration,
        &["downgrade-check-time"],
    ),
    (
        "the cluster version is never lowered; --max-cluster-version holds it back",
        FlagType::Bool,
        &["next-cluster-version-compatible"],
    ),
    ("a cluster has at most one learner", FlagType::Int, &["max-learners"]),
    ("tokens are always of the type simple", FlagType::Text, &["auth-token"]),
    (
        "the metrics contain request latencies",
        FlagType::Duration,
        &["warning-apply-duration", "warning-unary-request-duration"],
    ),
    ("the level of detail of metrics is fixed", FlagType::Text, &["metrics"]),
    (
        "the log goes to standard error",
        FlagType::Text,
        &["logger", "log-output", "log-outputs", "log-rotation-config-json"],
    ),
    ("the log goes to standard error", FlagType::Bool, &["enable-log-rotation"]),
    ("--log-level sets the log level", FlagType::Text, &["log-package-levels"]),
    ("--log-level sets the log level", FlagType::Bool, &["debug"]),
    ("certificates are not generated", FlagType::Int, &["self-signed-cert-validity"]),
    (
        "the server does not connect to its own client URLs",
        FlagType::Text,
        &["client-cert-file", "client-key-file"],
    ),
    (
        "--peer-cert-allowed-cn and --peer-cert-allowed-hostname restrict the certificates of peers",
        FlagType::Bool,
        &["peer-skip-client-san-verification"],
    ),
    ("a member waits for the cluster without a timeout", FlagType::Duration, &["wait-cluster-ready-timeout"]),
    ("it is only read from the command line or the environment", FlagType::Text, &["config-file"]),
    ("no feature gate of etcd is supported", FlagType::Text, &["feature-gates"]),
    (
        "discovery is not supported",
        FlagType::Text,
        &[
            "discovery-fallback",
            "discovery-token",
            "discovery-cert",
            "discovery-key",
            "discovery-cacert",
            "discovery-user",
            "discovery-password",
            "discovery-proxy",
            "discovery-srv-name",
        ],
    ),
    (
        "discovery is not supported",
        FlagType::Bool,
        &["discovery-insecure-transport", "discovery-insecure-skip-tls-verify"],
    ),
    (
        "discovery is not supported",
        FlagType::Duration,
        &[
            "discovery-dial-timeout",
            "discovery-request-timeout",
            "discovery-keepalive-time",
            "discovery-keepalive-timeout",
        ],
    ),
    (
        "the proxy mode is not supported",
        FlagType::Int,
        &[
            "proxy-dial-timeout",
            "proxy-failure-wait",
            "proxy-read-timeout",
            "proxy-refresh-interval",
            "proxy-write-timeout",
        ],
    ),
];

const NO_DISCOVERY: &str = "discovery is not implemented, and the member would bootstrap a separate cluster; list the members \
                            in --initial-cluster";
const NO_AUTO_TLS: &str =
    "certificates are not generated, and connections would not be encrypted; set a certificate and a key";

/// Rejected flags: name, type, accepted values, reason.
const REJECTED: &[(&str, FlagType, &[&str], &str)] = &[
    ("discovery", FlagType::Text, &[], NO_DISCOVERY),
    ("discovery-endpoints", FlagType::Text, &[], NO_DISCOVERY),
    ("discovery-srv", FlagType::Text, &[], NO_DISCOVERY),
    ("proxy", FlagType::Text, &["off"], "the proxy mode is not implemented"),
    ("auto-tls", FlagType::Bool, &[], NO_AUTO_TLS),
    ("peer-auto-tls", FlagType::Bool, &[], NO_AUTO_TLS),
    (
        "wal-dir",
        FlagType::Text,
        &[],
        "the Raft log is in the directory `log` of --data-dir; to use another disk, mount it there",
    ),
    (
        "force-new-cluster",
        FlagType::Bool,
        &[],
        "to recover from quorum loss, restore a backup: `pintle ctl snapshot restore`",
    ),
];

impl EtcdFlags {
    /// Builds the table from the options of `pintle storage` and the other flags of etcd.
    pub(super) fn load() -> EtcdFlags {
        let command = StorageArgs::augment_args(Command::new("storage"));
        let options = command.get_arguments().filter_map(|option| {
            let takes_none = option.get_num_args().is_some_and(|count| count.min_values() == 0);
            let is_duration = option.get_value_names().is_some_and(|names| names == ["DURATION"]);
            let with_value = match option.get_long()? {
                // etcd has no such flag.
                "history-retention" => FlagType::OwnDuration,
                _ if is_duration => FlagType::Duration,
                _ => FlagType::Text,
            };
            let kind = if takes_none { FlagType::Bool } else { with_value };
            let is_list = option.get_value_delimiter().is_some();
            Some(Flag { name: option.get_long()?.to_owned(), effect: Effect::Implemented, is_list, kind })
        });
        let mut flags: Vec<Flag> = options.collect();

        let mut add = |name: &str, effect, kind| {
            flags.push(Flag { name: name.to_owned(), effect, is_list: false, kind })
        };
        for &(why, kind, names) in NO_EFFECT {
            for &name in names {
                add(name, Effect::Ignored(why), kind);
            }
        }
        for &(name, kind, except, why) in REJECTED {
            add(name, Effect::Rejected { except, why }, kind);
        }
        EtcdFlags(flags)
    }

    /// Finds a flag by its name in etcd 3.6 or 3.5.
    pub(super) fn find(&self, name: &str) -> Option<&Flag> {
        let name = name.strip_prefix(EXPERIMENTAL).unwrap_or(name);
        self.0.iter().find(|flag| flag.name == name)
    }

    /// Names of all flags.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|flag| flag.name.as_str())
    }

    /// Whether both names mean the same flag.
    pub(super) fn is_same(&self, first: &str, other: &str) -> bool {
        match (self.find(first), self.find(other)) {
            (Some(first), Some(other)) => first.name == other.name,
            _ => false,
        }
    }
}

impl Flag {
    /// Whether the flag may have no value.
    pub(super) fn is_switch(&self) -> bool {
        self.kind.alone().is_some()
    }

    /// Whether the value is a duration in Go's syntax.
    pub(super) fn is_duration(&self) -> bool {
        self.kind == FlagType::Duration
    }

    /// Whether the value can be parsed, as far as clap does not check it later.
    pub(super) fn accepts(&self, value: &str) -> bool {
        value.is_empty() || self.kind.accepts(value)
    }

    /// Description of valid values.
    pub(super) fn expected(&self) -> &'static str {
        self.kind.expected()
    }
}

/// Flags that are ignored or rejected, for the flag reference.
#[cfg(test)]
pub(crate) fn unimplemented_flags() -> Vec<Flag> {
    let EtcdFlags(mut flags) = EtcdFlags::load();
    flags.retain(|flag| flag.effect != Effect::Implemented);
    flags
}

/// List of flags without effect, for `--help`.
pub(crate) fn without_effect() -> String {
    let names = NO_EFFECT.iter().flat_map(|(_, _, names)| names.iter().map(|name| format!("--{name}")));
    let mut names: Vec<String> = names.collect();
    names.sort();
    format!(
        "Flags of etcd that are accepted without effect (the log gives the reasons):\n  {}\n",
        names.join(", ")
    )
}
