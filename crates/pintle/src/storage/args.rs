//! Flags of `pintle storage`, with etcd's names and meanings.

use super::auto_compaction::Retention;
use super::config::LogLine;
use super::permanent;
use super::tracing_args::TracingArgs;
use crate::flags::value;
use crate::logging;
use clap::{ArgAction, Args, Command, FromArgMatches};
use pintle_command::clock;
use pintle_command::failure::Failure;
use pintle_command::go_syntax::{self, duration};
use pintle_command::initial_cluster::{initial_members, listed_members};
use pintle_meta::time::Time;
use pintle_raftstore::etcd_api;
use pintle_raftstore::log;
use pintle_raftstore::node::MEMBER_FILE;
use pintle_raftstore::node::cluster_version_limit;
use pintle_raftstore::node::{Options, ResourceLimits, parse_peer_url};
use pintle_raftstore::raft::RaftTimeouts;
use pintle_storage::Limits;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;
use tracing::Level;

/// Upper limit of --max-request-bytes.
const REQUEST_MAX: usize = 16 << 20;

/// Flags of `pintle storage`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct StorageArgs {
    /// Human-readable name of this member
    #[arg(long, default_value = "default")]
    pub(super) name: String,
    /// Path to the data directory; created if missing
    #[arg(long, value_name = "DIR", default_value = "default.etcd")]
    pub(super) data_dir: PathBuf,
    /// Data directories whose place the restored --data-dir has taken; they get a mark, and no member starts on them again
    #[arg(long, value_name = "DIRS", value_delimiter = ',')]
    pub(super) superseded_data_dirs: Vec<PathBuf>,
    /// Start on --data-dir although this restored directory has superseded it; all writes since the restore are lost
    #[arg(long, value_name = "DIR")]
    pub(super) cancel_restore: Option<PathBuf>,
    /// List of URLs to listen on for client traffic
    #[arg(long, value_name = "URLS", value_delimiter = ',', default_value = "http://localhost:2379")]
    pub(super) listen_client_urls: Vec<String>,
    /// List of additional URLs that serve the HTTP pages of the client URLs, with their TLS settings, but no gRPC
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    pub(super) listen_client_http_urls: Vec<String>,
    /// List of this member's client URLs to advertise to clients and members
    #[arg(long, value_name = "URLS", value_delimiter = ',', default_value = "http://localhost:2379")]
    pub(super) advertise_client_urls: Vec<String>,
    /// List of URLs to listen on for peer traffic
    #[arg(long, value_name = "URLS", value_delimiter = ',', default_value = "http://localhost:2380")]
    pub(super) listen_peer_urls: Vec<String>,
    /// List of additional URLs that serve /metrics, /health, /livez and /readyz; https:// has the TLS settings of the
    /// client URLs
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    pub(super) listen_metrics_urls: Vec<String>,
    /// List of this member's peer URLs to advertise to the rest of the cluster
    #[arg(long, value_name = "URLS", value_delimiter = ',', default_value = "http://localhost:2380")]
    pub(super) initial_advertise_peer_urls: Vec<String>,
    /// Initial members of the cluster for bootstrapping: name=url,name=url
    #[arg(long, value_name = "MEMBERS", default_value = "")]
    pub(super) initial_cluster: String,
    /// Initial cluster state: `new`, or `existing` for a member that was added with `member add`
    #[arg(long, value_name = "STATE", default_value = "new", value_parser = ["new", "existing"])]
    pub(super) initial_cluster_state: String,
    /// Time from which --initial-cluster-state counts as `existing`, so that members that lose their data later found no empty
    /// cluster: 2026-12-28T03:00:00Z
    #[arg(long, value_name = "TIME", value_parser = Time::parse)]
    new_cluster_until: Option<Time>,
    /// Initial cluster token, part of the cluster and member IDs; prevents interaction between clusters
    #[arg(long, value_name = "TOKEN", default_value = "etcd-cluster")]
    pub(super) initial_cluster_token: String,
    /// Peer URLs to connect to in place of stored ones, after a majority of the members has moved: OLD=NEW,OLD=NEW
    #[arg(long, value_name = "PAIRS", value_delimiter = ',')]
    pub(super) moved_peer_urls: Vec<String>,
    /// Reject reconfiguration requests that would cause quorum loss
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value = "true",
          default_missing_value = "true", action = ArgAction::Set, value_parser = switch)]
    pub(super) strict_reconfig_check: bool,
    /// Rejoin the cluster with a new member ID if the data directory or its log/ is empty. Set it only where an empty
    /// directory can't be a volume that is not mounted. The file replace-lost-member in the data directory does this once
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value = "false",
          default_missing_value = "true", action = ArgAction::Set, value_parser = switch)]
    replace_lost_member: bool,
    /// Declare the data disposable, as tests do: a new single member then starts without a delay. Writes are still synced
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value = "false",
          default_missing_value = "true", action = ArgAction::Set, value_parser = switch)]
    unsafe_no_fsync: bool,
    /// Heartbeat interval of the leader, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 100)]
    pub(super) heartbeat_interval: u64,
    /// Election timeout, in milliseconds; at least five heartbeat intervals
    #[arg(long, value_name = "MS", default_value_t = 1000)]
    pub(super) election_timeout: u64,
    /// Maximum size of a client request, in bytes; at most 16 MiB
    #[arg(long, value_name = "BYTES", default_value_t = 1536 * 1024)]
    pub(super) max_request_bytes: usize,
    /// Maximum number of operations in a transaction
    #[arg(long, value_name = "COUNT", default_value_t = 128)]
    pub(super) max_txn_ops: usize,
    /// Interval of progress notifications for watches without events
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = duration)]
    pub(super) watch_progress_notify_interval: Duration,
    /// Size of the disk cache, in bytes; it may be exceeded by this size or by 32 MiB, whichever is more
    #[arg(long, value_name = "BYTES", default_value_t = ResourceLimits::default().cache_bytes)]
    pub(super) state_cache_bytes: u64,
    /// Memory limit of the process, below which requests get their budget; 0 means the limit of its cgroup, or else the
    /// memory of the machine
    #[arg(long, value_name = "BYTES", default_value_t = 0)]
    pub(super) memory_limit_bytes: usize,
    /// Minimum free disk space besides that for a copy of the data, in bytes; below it, writes that need space are
    /// rejected with a NOSPACE alarm
    #[arg(long, value_name = "BYTES", default_value_t = 192 << 20)]
    pub(super) disk_reserve_bytes: u64,
    /// Quota of the data size, in bytes; above it, writes that need space are rejected with a NOSPACE alarm; 0 disables
    /// it
    #[arg(long, value_name = "BYTES", default_value = "0", value_parser = unsigned)]
    pub(super) quota_backend_bytes: u64,
    /// Time for which this member keeps all changes for `pintle history`, `undelete` and `revert`, such as 24h; 0 deletes
    /// its history; if not set, it records nothing, and an existing history expires
    #[arg(long, value_name = "DURATION", value_parser = pintle_input::duration::parse)]
    pub(super) history_retention: Option<Duration>,
    /// Size at which the oldest history is dropped early, in bytes; 0 means that only the free disk space limits it
    #[arg(long, value_name = "BYTES", default_value_t = 8 << 30)]
    pub(super) history_max_bytes: u64,
    /// Size of a segment of the Raft log, which is preallocated, in bytes
    #[arg(long, value_name = "BYTES", default_value_t = ResourceLimits::default().log.segment_bytes,
          value_parser = clap::value_parser!(u64).range(64 << 10..=1 << 30))]
    pub(super) log_segment_bytes: u64,
    /// Growth of the Raft log between two snapshots, in bytes; a larger state raises it
    #[arg(long, value_name = "BYTES", default_value_t = ResourceLimits::default().log_bytes)]
    pub(super) snapshot_log_bytes: u64,
    /// Limit of the cluster version, which keeps a downgrade possible; 0 means no limit
    #[arg(long, value_name = "VERSION", default_value_t = 0, value_parser = max_cluster_version)]
    pub(super) max_cluster_version: u32,
    /// Serve client and peer URLs beyond loopback without client certificates, so that anybody who reaches them can read and
    /// change all data [env: PINTLE_ALLOW_OPEN_STORAGE]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value = "false",
          default_missing_value = "true", action = ArgAction::Set, value_parser = switch)]
    pub(super) allow_open_storage: bool,
    /// TLS certificate of the client URLs
    #[arg(long, value_name = "FILE")]
    pub(super) cert_file: Option<PathBuf>,
    /// TLS private key of --cert-file
    #[arg(long, value_name = "FILE")]
    pub(super) key_file: Option<PathBuf>,
    /// CA bundle that verifies client certificates; clients without one are rejected
    #[arg(long, value_name = "FILE")]
    pub(super) trusted_ca_file: Option<PathBuf>,
    /// Revocation lists for client certificates (PEM or DER); see `pintle ctl revoke`
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    pub(super) client_crl_file: Option<PathBuf>,
    /// Enable client certificate authentication; the Common Name of a certificate is then its user
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value = "false",
          default_missing_value = "true", action = ArgAction::Set, value_parser = switch)]
    pub(super) client_cert_auth: bool,
    /// Time after which the unused token of a user with a password expires, in seconds; 0 means the default
    #[arg(long, value_name = "SECONDS", default_value = "300", value_parser = unsigned)]
    auth_token_ttl: u64,
    /// Cost of the bcrypt hashes of new passwords, from 4 to 31; any other number means the default
    #[arg(long, value_name = "COST", default_value = "10", value_parser = unsigned)]
    bcrypt_cost: u64,
    /// Allowed TLS hostnames in client certificates
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    pub(super) client_cert_allowed_hostname: Vec<String>,
    /// Allowed common names (CN) in client certificates
    #[arg(
        long,
        value_name = "NAMES",
        value_delimiter = ',',
        conflicts_with = "client_cert_allowed_hostname"
    )]
    pub(super) client_cert_allowed_cn: Vec<String>,
    /// Acceptable hostnames in HTTP requests of clients if the URL is not secure, against DNS rebinding; * for all
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', default_value = "*")]
    pub(super) host_whitelist: Vec<String>,
    /// TLS certificate of the peer URLs, also used as client certificate for other members
    #[arg(long, value_name = "FILE")]
    pub(super) peer_cert_file: Option<PathBuf>,
    /// TLS private key of --peer-cert-file
    #[arg(long, value_name = "FILE")]
    pub(super) peer_key_file: Option<PathBuf>,
    /// CA bundle that verifies certificates of peers; peers without one are rejected
    #[arg(long, value_name = "FILE")]
    pub(super) peer_trusted_ca_file: Option<PathBuf>,
    /// Revocation lists for the client and server certificates of peers (PEM or DER)
    #[arg(long, value_name = "FILE", requires = "peer_cert_file")]
    pub(super) peer_crl_file: Option<PathBuf>,
    /// Enable client certificate authentication of peers
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value = "false",
          default_missing_value = "true", action = ArgAction::Set, value_parser = switch)]
    pub(super) peer_client_cert_auth: bool,
    /// Client certificate for connections to peers, if it differs from --peer-cert-file
    #[arg(long, value_name = "FILE", requires = "peer_client_key_file")]
    pub(super) peer_client_cert_file: Option<PathBuf>,
    /// TLS private key of --peer-client-cert-file
    #[arg(long, value_name = "FILE", requires = "peer_client_cert_file")]
    pub(super) peer_client_key_file: Option<PathBuf>,
    /// Allowed common names (CN) in certificates of peers
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub(super) peer_cert_allowed_cn: Vec<String>,
    /// Allowed TLS hostnames in certificates of peers
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', conflicts_with = "peer_cert_allowed_cn")]
    pub(super) peer_cert_allowed_hostname: Vec<String>,
    /// Interval of cluster corruption checks, which read all data; 0 for a single check after each start
    #[arg(long, value_name = "DURATION", default_value = "12h", value_parser = duration)]
    pub(super) corrupt_check_time: Duration,
    /// Unit of --auto-compaction-retention: `periodic` for time, `revision` for a number of revisions
    #[arg(long, value_name = "MODE", default_value = "periodic", value_parser = ["periodic", "revision"])]
    pub(super) auto_compaction_mode: String,
    /// Auto compaction retention: hours, a duration such as 5m, or revisions; 0 disables it, but means 5m
    /// once authentication is enabled and a user lacks the role root
    #[arg(long, value_name = "RETENTION", default_value = "0")]
    pub(super) auto_compaction_retention: String,
    /// List of cipher suites for TLS 1.2, by Go's names; all secure ones if not set
    #[arg(long, value_name = "SUITES", value_delimiter = ',')]
    pub(super) cipher_suites: Vec<String>,
    /// Minimum TLS version
    #[arg(long, value_name = "VERSION", default_value = "TLS1.2", value_parser = ["TLS1.2", "TLS1.3"])]
    pub(super) tls_min_version: String,
    /// Maximum TLS version
    #[arg(long, value_name = "VERSION", default_value = "TLS1.3", value_parser = ["TLS1.2", "TLS1.3"])]
    pub(super) tls_max_version: String,
    /// Serve CPU and heap profiles at /debug/pprof/ on the client URLs
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value = "false",
          default_missing_value = "true", action = ArgAction::Set, value_parser = switch)]
    pub(super) enable_pprof: bool,
    /// Minimum log level; overrides -v
    #[arg(long, value_name = "LEVEL", value_parser = ["debug", "info", "warn", "error", "panic", "fatal"])]
    pub(super) log_level: Option<String>,
    /// Log format
    #[arg(long, value_name = "FORMAT", default_value = "console", value_parser = ["console", "json"])]
    pub(super) log_format: String,
    /// Log level verbosity: up to 2 for operators, 3 to 5 for debugging, 6 and more for traces
    #[arg(short, long, value_name = "LEVEL", default_value_t = 2)]
    pub(super) v: u8,
    /// Distributed tracing
    #[command(flatten)]
    pub(super) tracing: TracingArgs,
    /// Log lines about the sources of the configuration
    #[arg(skip)]
    pub(crate) log_lines: Vec<LogLine>,
}

impl StorageArgs {
    /// Parses the words of a [`Configuration`](super::config::Configuration).
    ///
    /// # Errors
    /// [`Failure::Usage`] for the first invalid one.
    pub(crate) fn of_words(words: &[String]) -> Result<StorageArgs, Failure> {
        let command = StorageArgs::augment_args(Command::new("storage")).no_binary_name(true);
        let args =
            command.try_get_matches_from(words).and_then(|matches| StorageArgs::from_arg_matches(&matches));
        args.map_err(|error| {
            // The other lines explain `--help`.
            let text = error.render().to_string();
            Failure::Usage(text.lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned())
        })
    }

    #[cfg(test)]
    pub(super) fn of_line(line: &str) -> StorageArgs {
        StorageArgs::of_words(&Vec::from_iter(line.split(' ').map(str::to_owned)))
            .expect("the flags are valid")
    }

    /// Options of the storage member.
    pub(super) fn options(&self) -> Result<Options, Failure> {
        if self.max_request_bytes > REQUEST_MAX {
            let bytes = self.max_request_bytes;
            return Err(permanent(format!("--max-request-bytes={bytes} is above {REQUEST_MAX}")));
        }
        if self.election_timeout < 5 * self.heartbeat_interval {
            return Err(permanent(format!(
                "--election-timeout={} must be at least five times --heartbeat-interval={}",
                self.election_timeout, self.heartbeat_interval
            )));
        }

        Ok(Options {
            directory: self.data_dir.clone(),
            name: self.name.clone(),
            members: self.members()?,
            existing: self.initial_cluster_state == "existing" || self.is_too_late_to_found(),
            token: self.initial_cluster_token.clone(),
            is_disposable: self.unsafe_no_fsync,
            replaces_lost_member: self.replace_lost_member,
            is_restarted: crate::restart::is_restarted(),
            timeouts: RaftTimeouts {
                heartbeat: Duration::from_millis(self.heartbeat_interval),
                election: Duration::from_millis(self.election_timeout),
            },
            limits: Limits { request_bytes: self.max_request_bytes, txn_ops: self.max_txn_ops },
            resource_limits: ResourceLimits {
                cache_bytes: self.state_cache_bytes,
                reserve_bytes: self.disk_reserve_bytes,
                quota_bytes: self.quota_backend_bytes,
                log: log::Options { segment_bytes: self.log_segment_bytes, ..log::Options::default() },
                log_bytes: self.snapshot_log_bytes,
                corrupt_check_interval: Some(self.corrupt_check_time).filter(|time| !time.is_zero()),
                max_cluster_version: NonZeroU32::new(self.max_cluster_version),
                ..ResourceLimits::default()
            },
            since_epoch: clock::since_epoch,
        })
    }

    /// Whether `--new-cluster-until` has passed.
    pub(super) fn is_too_late_to_found(&self) -> bool {
        self.new_cluster_until.is_some_and(|until| until.unix() <= clock::now().unix_timestamp())
    }

    /// Initial members. As in etcd, an outdated `--initial-cluster` does not stop a member that has run before: the
    /// cluster stores its members.
    fn members(&self) -> Result<BTreeMap<String, Vec<String>>, Failure> {
        let own = &self.initial_advertise_peer_urls;
        let error = match initial_members(&self.name, own, &self.initial_cluster) {
            Err(error) if self.data_dir.join(MEMBER_FILE).exists() => error,
            checked => return checked,
        };

        // The other members stay, so that one whose cluster is not initialized yet does not found its own.
        let mut members = listed_members(&self.initial_cluster)?;
        members.entry(self.name.clone()).or_insert_with(|| own.clone());
        tracing::warn!(%error, "ignoring --initial-cluster, because the data directory has the members");
        Ok(members)
    }

    /// The new URLs of `--moved-peer-urls`, by the old ones.
    pub(super) fn moved_urls(&self) -> Result<HashMap<String, String>, Failure> {
        let invalid = |reason: String| permanent(format!("--moved-peer-urls: {reason}"));
        let mut moved = HashMap::new();
        let mut seen = HashSet::new();
        for pair in self.moved_peer_urls.iter().filter(|pair| !pair.is_empty()) {
            let (old, new) = pair
                .split_once('=')
                .ok_or_else(|| invalid(format!("{pair:?} is not of the form OLD=NEW")))?;
            for url in [old, new] {
                parse_peer_url(url).map_err(|error| invalid(error.to_string()))?;
                // Otherwise a new URL would be taken for an old one, once it is stored.
                if !seen.insert(url) {
                    return Err(invalid(format!(
                        "{url} is named twice; give each member a URL that no other one had"
                    )));
                }
            }
            moved.insert(old.to_owned(), new.to_owned());
        }
        Ok(moved)
    }

    /// Minimum log level.
    pub(super) fn level(&self) -> Level {
        match self.log_level.as_deref() {
            None => logging::level(self.v),
            Some("debug") => Level::DEBUG,
            Some("info") => Level::INFO,
            Some("warn") => Level::WARN,
            Some(_) => Level::ERROR,
        }
    }

    /// History that auto compaction keeps.
    pub(super) fn retention(&self) -> Result<Retention, Failure> {
        let retention = &self.auto_compaction_retention;
        Retention::parse(&self.auto_compaction_mode, retention)
            .map_err(|error| permanent(format!("--auto-compaction-retention={retention}: {error}")))
    }

    pub(super) fn service_options(&self) -> etcd_api::Options {
        let defaults = etcd_api::Options::default();
        let token_ttl = Some(Duration::from_secs(self.auth_token_ttl)).filter(|ttl| !ttl.is_zero());
        let bcrypt_cost = u32::try_from(self.bcrypt_cost).ok().filter(|cost| (4..=31).contains(cost));
        etcd_api::Options {
            progress_interval: self.watch_progress_notify_interval,
            has_certificate_users: self.client_cert_auth,
            token_ttl: token_ttl.unwrap_or(defaults.token_ttl),
            bcrypt_cost: bcrypt_cost.unwrap_or(defaults.bcrypt_cost),
            peer_names: self.peer_cert_allowed_cn.clone().into(),
            ..defaults
        }
    }
}

/// Boolean in Go's syntax.
pub(super) fn switch(text: &str) -> Result<bool, &'static str> {
    go_syntax::bool(text).ok_or("expected true or false")
}

/// Integer in Go's syntax. A negative one counts as 0: in etcd, that disables the quota.
fn unsigned(text: &str) -> Result<u64, &'static str> {
    let number = value::int(text).ok_or("expected a number")?;
    Ok(u64::try_from(number).unwrap_or(0))
}

/// Parses `--max-cluster-version`.
fn max_cluster_version(text: &str) -> Result<u32, Box<dyn std::error::Error + Send + Sync>> {
    let limit = text.parse()?;
    cluster_version_limit(limit)?;
    Ok(limit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consent_to_found_a_cluster_ends() {
        for (line, is_existing) in [
            ("--new-cluster-until=2999-01-01T00:00:00Z", false),
            ("--new-cluster-until=2001-01-01T00:00:00+01:00", true),
            ("--new-cluster-until=2999-01-01T00:00:00Z --initial-cluster-state=existing", true),
        ] {
            assert_eq!(StorageArgs::of_line(line).options().unwrap().existing, is_existing, "{line}");
        }
    }
}
