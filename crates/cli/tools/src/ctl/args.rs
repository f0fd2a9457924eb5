//! Commands and flags of `pintle ctl`, with the names and meanings of etcdctl and etcdutl.

use super::archive::ArchiveArgs;
use super::archive::restore::FromArchiveArgs;
use super::auth_args::{AuthCommand, RoleCommand, UserCommand};
use super::key_args::{Consistency, DelArgs, GetArgs, LeaseCommand, PutArgs, WatchArgs};
use super::move_resources::MoveResourcesArgs;
use super::print::Format;
use super::revoke::RevokeArgs;
use super::rotate::SnapshotRotateArgs;
use super::tenant::TenantCommand;
use crate::api_client::KubeconfigArgs;
use clap::builder::BoolishValueParser;
use clap::{Args, Subcommand};
use pintle_command::failure::{Failure, failed};
use pintle_command::go_syntax::duration;
use pintle_raftstore::backup::Bump;
use std::path::PathBuf;
use std::time::Duration;

const DIAL_TIMEOUT: &str = "2s";
const COMMAND_TIMEOUT: &str = "5s";

/// Flags and commands of `pintle ctl`.
#[derive(Clone, Debug, Args)]
pub struct CtlArgs {
    #[command(flatten)]
    pub(super) connection: ConnectionArgs,
    /// Output format
    #[arg(short, long, visible_short_alias = 'o', visible_alias = "output", global = true, value_enum, value_name = "FORMAT", default_value = "simple", help_heading = GLOBAL)]
    pub(super) write_out: Format,
    /// Print keys, values and the IDs of `member list` in hexadecimal
    #[arg(long, global = true, help_heading = GLOBAL, hide_short_help = true)]
    pub(super) hex: bool,
    #[command(subcommand)]
    pub(super) command: CtlCommand,
}

const GLOBAL: &str = "Global options";

/// Connection flags.
#[derive(Clone, Debug, Args)]
pub(super) struct ConnectionArgs {
    /// List of gRPC endpoints: client URLs of members (http://, https://, unix:// or unixs://)
    #[arg(long, global = true, env = "ETCDCTL_ENDPOINTS", value_name = "URLS", value_delimiter = ',', default_value = "127.0.0.1:2379", help_heading = GLOBAL)]
    pub(super) endpoints: Vec<String>,
    /// CA bundle that verifies certificates of TLS-enabled servers
    #[arg(long, global = true, env = "ETCDCTL_CACERT", value_name = "FILE", help_heading = GLOBAL)]
    pub(super) cacert: Option<PathBuf>,
    /// TLS client certificate
    #[arg(long, global = true, env = "ETCDCTL_CERT", value_name = "FILE", help_heading = GLOBAL)]
    pub(super) cert: Option<PathBuf>,
    /// TLS private key of --cert
    #[arg(long, global = true, env = "ETCDCTL_KEY", value_name = "FILE", help_heading = GLOBAL)]
    pub(super) key: Option<PathBuf>,
    /// User to log in as; asks for the password if none is given
    #[arg(long, global = true, env = "ETCDCTL_USER", hide_env_values = true, value_name = "NAME[:PASSWORD]", help_heading = GLOBAL)]
    pub(super) user: Option<String>,
    /// Password of --user, whose name may then contain a colon
    #[arg(long, global = true, env = "ETCDCTL_PASSWORD", hide_env_values = true, help_heading = GLOBAL, hide_short_help = true)]
    pub(super) password: Option<String>,
    /// If false, endpoints without a scheme use TLS even without --cacert and --cert
    #[arg(long, global = true, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true", value_parser = BoolishValueParser::new(), action = clap::ArgAction::Set, help_heading = GLOBAL, hide_short_help = true)]
    pub(super) insecure_transport: bool,
    /// Dial timeout for client connections
    #[arg(long, global = true, env = "ETCDCTL_DIAL_TIMEOUT", value_name = "DURATION", default_value = DIAL_TIMEOUT, value_parser = duration_or(DIAL_TIMEOUT), help_heading = GLOBAL, hide_short_help = true)]
    pub(super) dial_timeout: Duration,
    /// Timeout for short-running commands, excluding the dial timeout
    #[arg(long, global = true, env = "ETCDCTL_COMMAND_TIMEOUT", value_name = "DURATION", default_value = COMMAND_TIMEOUT, value_parser = duration_or(COMMAND_TIMEOUT), help_heading = GLOBAL, hide_short_help = true)]
    pub(super) command_timeout: Duration,
}

/// Commands.
#[derive(Clone, Debug, Subcommand)]
pub(super) enum CtlCommand {
    /// Show health, status and hashes of members
    #[command(
        subcommand,
        after_help = "\
Examples:
  pintle ctl endpoint status -w table
  pintle ctl endpoint health --cluster"
    )]
    Endpoint(EndpointCommand),
    /// List and change the members of the cluster
    #[command(
        subcommand,
        after_help = "\
Examples:
  pintle ctl member list -w table
  pintle ctl member add d --peer-urls http://10.0.0.4:2380 --learner
  pintle ctl member promote 8e9e05c52164694d
  pintle ctl member remove 8e9e05c52164694d"
    )]
    Member(MemberCommand),
    /// Transfer leadership to another member of the cluster
    #[command(after_help = "Example:\n  pintle ctl move-leader 8e9e05c52164694d")]
    MoveLeader {
        /// ID of the new leader
        #[arg(value_name = "MEMBER ID", value_parser = id)]
        id: u64,
    },
    /// Print keys and their values
    #[command(after_help = "\
Examples:
  pintle ctl get /registry/namespaces/default
  pintle ctl get /registry/pods/ --prefix --keys-only")]
    Get(GetArgs),
    /// Write a key
    Put(PutArgs),
    /// Delete keys
    Del(DelArgs),
    /// Print changes of keys until interrupted
    #[command(after_help = "Example:\n  pintle ctl watch /registry/pods/ --prefix")]
    Watch(WatchArgs),
    /// Create, renew, list and revoke leases
    #[command(subcommand, after_help = "Example:\n  pintle ctl lease list")]
    Lease(LeaseCommand),
    /// Enable and disable authentication
    #[command(subcommand, after_help = "Example:\n  pintle ctl auth status")]
    Auth(AuthCommand),
    /// List and change users
    #[command(subcommand, after_help = "Example:\n  pintle ctl user add root --no-password")]
    User(UserCommand),
    /// List and change roles and their permissions
    #[command(
        subcommand,
        after_help = "Example:\n  pintle ctl role grant-permission reader read /registry/ --prefix"
    )]
    Role(RoleCommand),
    /// Add, list, restore and remove the Kubernetes clusters that share this storage
    #[command(subcommand, after_help = "Example:\n  pintle ctl tenant add blue --limit 500Mi")]
    Tenant(TenantCommand),
    /// Compact the event history below a revision
    #[command(
        name = "compaction",
        visible_alias = "compact",
        after_help = "Example:\n  pintle ctl compaction 123456 --physical"
    )]
    Compact(CompactionArgs),
    /// Defragment the storage of members, which returns disk space that compactions have freed
    Defrag(DefragArgs),
    /// List and disarm alarms
    #[command(subcommand, after_help = "Example:\n  pintle ctl alarm list")]
    Alarm(AlarmCommand),
    /// Print the KV history hash of each member (same as `endpoint hashkv`)
    Hashkv(HashkvArgs),
    /// Save, verify, restore and convert backups
    #[command(
        subcommand,
        after_help = "\
Examples:
  pintle ctl snapshot save backup.db
  pintle ctl snapshot status backup.db -w table
  pintle ctl snapshot restore backup.db --data-dir /var/lib/pintle"
    )]
    Snapshot(SnapshotCommand),
    /// Keep a continuous archive, from which any moment can be restored
    #[command(after_help = "\
Examples:
  pintle ctl archive run s3://backups/prod --archive-key-file archive.key
  pintle ctl archive status /var/backups/prod --archive-key-file archive.key
  pintle ctl archive verify .pintle/storage-archive \\
      --archive-key-file .pintle/pki/archive.key

`openssl rand -base64 32` prints a key. Keep a copy: without it, nothing can be restored.")]
    Archive(ArchiveArgs),
    /// Move the objects of Kubernetes resources to another storage cluster, for --etcd-servers-overrides
    #[command(after_help = "\
Example:
  pintle ctl --endpoints http://10.0.0.1:2379 move-resources \\
      --to http://10.0.0.4:2379 /events coordination.k8s.io/leases

Stop all API servers first. Nothing is deleted before everything is copied, and an interrupted move can be repeated.")]
    MoveResources(MoveResourcesArgs),
    /// Verify all files of a stopped member, and show whether its directory is whole; read-only
    #[command(after_help = "Example:\n  pintle ctl check /var/lib/pintle")]
    Check(CheckArgs),
    /// Save what is intact in the directories of stopped members, after a majority has lost data
    #[command(after_help = "\
Examples:
  pintle ctl accept-loss /var/lib/pintle
  pintle ctl accept-loss /mnt/a /mnt/b /mnt/c --save newest.db

The first form restores a cluster's only member in its place, and keeps the old files. The second changes no directory.
Acknowledged writes may be lost. Use it only if no majority of the members can return.")]
    AcceptLoss(AcceptLossArgs),
    /// Print the version of etcdctl that these commands are compatible with
    Version,
    /// Show when certificates expire, and renew those that `pintle dev` has made
    #[command(after_help = "\
Examples:
  pintle ctl certs
  pintle ctl certs --data-dir /srv/dev -o json
  pintle ctl certs /etc/kubernetes/pki/*.crt
  pintle ctl certs --cluster --kubeconfig admin.conf
  pintle ctl certs --renew

`pintle dev` also renews certificates itself, at each start, if they expire within 30 days.")]
    Certs(CertsArgs),
    /// Add client certificates to a revocation list
    #[command(after_help = "\
Examples:
  pintle ctl revoke --crl crl.pem --issuer ca.crt --create
  pintle ctl revoke --crl crl.pem --issuer ca.crt alice.crt
  pintle ctl revoke --crl crl.pem --issuer ca.crt --serial 5C1F0A77E2D4B903

Servers load the changed file within seconds, and close the connections of these certificates.")]
    Revoke(RevokeArgs),
}

/// Subcommands of `alarm`.
#[derive(Clone, Copy, Debug, Subcommand)]
pub(super) enum AlarmCommand {
    /// List all active alarms
    List,
    /// Disarm all alarms
    Disarm,
    /// Raise the alarm CORRUPT, so that etcd rejects all reads and writes, and all its members save equal snapshots
    Freeze,
}

/// Subcommands of `endpoint`.
#[derive(Clone, Debug, Subcommand)]
pub(super) enum EndpointCommand {
    /// Print the status of each member: version, size, leader, Raft term and index
    Status(MembersArgs),
    /// Check the health of each member with a linearizable read
    Health(MembersArgs),
    /// Print the KV history hash of each member, and fail if they differ
    Hashkv(HashkvArgs),
}

/// Selection of members.
#[derive(Clone, Copy, Debug, Args)]
pub(super) struct MembersArgs {
    /// Use all endpoints of the cluster's member list
    #[arg(long)]
    pub(super) cluster: bool,
}

/// Flags of `defrag`.
#[derive(Clone, Copy, Debug, Args)]
pub(super) struct DefragArgs {
    #[command(flatten)]
    pub(super) all: MembersArgs,
    /// Also replace the Raft log and the snapshots, which keep compacted values
    #[arg(long)]
    pub(super) purge_log: bool,
    /// Also delete the member's history, so that earlier changes can't be shown or undone
    #[arg(long)]
    pub(super) purge_history: bool,
}

/// Flags of `endpoint hashkv`.
#[derive(Clone, Copy, Debug, Args)]
pub(super) struct HashkvArgs {
    #[command(flatten)]
    pub(super) all: MembersArgs,
    /// Maximum revision to hash; 0 for the latest revision that all members have
    #[arg(long, value_name = "REVISION", default_value_t = 0, value_parser = clap::value_parser!(i64).range(0..))]
    pub(super) rev: i64,
}

/// Subcommands of `member`.
#[derive(Clone, Debug, Subcommand)]
pub(super) enum MemberCommand {
    /// List all members
    List {
        /// Linearizable (l), or serializable (s), which needs no quorum
        #[arg(long, value_enum, default_value = "l")]
        consistency: Consistency,
    },
    /// Add a member to the cluster, before it is started
    Add(MemberAddArgs),
    /// Remove a member from the cluster
    Remove {
        /// ID of the member
        #[arg(value_name = "MEMBER ID", value_parser = id)]
        id: u64,
    },
    /// Update the peer URLs of a member
    Update(MemberUpdateArgs),
    /// Promote a learner to a voting member
    Promote {
        /// ID of the learner
        #[arg(value_name = "MEMBER ID", value_parser = id)]
        id: u64,
    },
}

/// Flags of `member add`.
#[derive(Clone, Debug, Args)]
pub(super) struct MemberAddArgs {
    /// Name of the new member
    pub(super) name: String,
    /// List of peer URLs of the new member
    #[arg(long, value_name = "URLS", value_delimiter = ',', required = true)]
    pub(super) peer_urls: Vec<String>,
    /// Add the member as a non-voting learner
    #[arg(long)]
    pub(super) learner: bool,
}

/// Flags of `member update`.
#[derive(Clone, Debug, Args)]
pub(super) struct MemberUpdateArgs {
    /// ID of the member
    #[arg(value_name = "MEMBER ID", value_parser = id)]
    pub(super) id: u64,
    /// New list of peer URLs
    #[arg(long, value_name = "URLS", value_delimiter = ',', required = true)]
    pub(super) peer_urls: Vec<String>,
}

/// Flags of `compaction`.
#[derive(Clone, Copy, Debug, Args)]
pub(super) struct CompactionArgs {
    /// Revision to compact: older revisions can not be read afterwards
    #[arg(value_parser = clap::value_parser!(i64).range(1..))]
    pub(super) revision: i64,
    /// Wait until old revisions are physically removed
    #[arg(long)]
    pub(super) physical: bool,
}

/// Subcommands of `snapshot`.
#[derive(Clone, Debug, Subcommand)]
pub(super) enum SnapshotCommand {
    /// Save a snapshot of a running member to a file
    Save {
        /// Path of the new file
        #[arg(value_name = "FILE", value_parser = pintle_command::output_path::parse)]
        file: PathBuf,
    },
    /// Save a snapshot under the current time in a directory, and delete the oldest ones there
    #[command(after_help = "Example:\n  pintle ctl snapshot rotate /var/backups/pintle --keep 28")]
    Rotate(SnapshotRotateArgs),
    /// Verify a backup, and print its status
    Status(SnapshotStatusArgs),
    /// Restore a backup, an etcd snapshot or a moment of an archive to the data directory of a new member
    #[command(after_help = "\
Run it once for each member of the new cluster, with the same file, --initial-cluster and --initial-cluster-token.
The revision is raised so that resourceVersions never decrease; clients have to list all objects again.

Examples:
  pintle ctl snapshot restore backup.db --data-dir /var/lib/pintle
  pintle ctl snapshot restore backup.db --data-dir /var/lib/pintle --name a \\
      --initial-advertise-peer-urls http://10.0.0.1:2380 --initial-cluster \\
      a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380
  pintle ctl snapshot restore --from s3://backups/prod --to-time 03:00 \\
      --archive-key-file archive.key --data-dir /var/lib/pintle")]
    Restore(Box<SnapshotRestoreArgs>),
    /// Convert a backup to an etcd snapshot for `etcdutl snapshot restore`
    #[command(after_help = "Example:\n  pintle ctl snapshot export backup.db etcd.db")]
    Export(SnapshotExportArgs),
}

/// Flags of `snapshot export`.
#[derive(Clone, Debug, Args)]
pub(super) struct SnapshotExportArgs {
    /// Path of the backup
    pub(super) file: PathBuf,
    /// Path of the new etcd snapshot
    #[arg(value_name = "ETCD FILE", value_parser = pintle_command::output_path::parse)]
    pub(super) etcd_file: PathBuf,
}

/// Flags of `snapshot status`.
#[derive(Clone, Debug, Args)]
pub(super) struct SnapshotStatusArgs {
    /// Path of the backup
    pub(super) file: PathBuf,
}

/// Flags of `snapshot restore`.
#[derive(Clone, Debug, Args)]
pub(super) struct SnapshotRestoreArgs {
    /// Path of the backup or etcd snapshot
    #[arg(required_unless_present = "from")]
    pub(super) file: Option<PathBuf>,
    /// Path to the new data directory; must be empty if it exists; NAME.etcd if not set
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Human-readable name of this member
    #[arg(long, default_value = "default")]
    pub(super) name: String,
    /// Initial members of the new cluster: name=url,name=url; only this member if not set
    #[arg(long, value_name = "MEMBERS")]
    pub(super) initial_cluster: Option<String>,
    /// List of this member's peer URLs to advertise to the rest of the cluster
    #[arg(long, value_name = "URLS", value_delimiter = ',', default_value = "http://localhost:2380")]
    pub(super) initial_advertise_peer_urls: Vec<String>,
    /// Initial cluster token; derived from the backup if not set
    #[arg(long, value_name = "TOKEN")]
    pub(super) initial_cluster_token: Option<String>,
    /// Number by which the latest revision is increased; if not set, the new cluster continues from its clock, above all revisions that clients have seen
    #[arg(long, value_name = "COUNT")]
    bump_revision: Option<u64>,
    /// Mark all revisions up to the new one as compacted; must be false with --bump-revision=0
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    mark_compacted: bool,
    /// Restore without users, roles and tenants, so that every client may read and write all keys
    #[arg(long)]
    pub(super) discard_auth: bool,
    #[command(flatten)]
    pub(super) archive: FromArchiveArgs,
}

impl SnapshotRestoreArgs {
    pub(super) fn data_dir(&self) -> PathBuf {
        self.data_dir.clone().unwrap_or_else(|| format!("{}.etcd", self.name).into())
    }

    pub(super) fn bump(&self) -> Result<Bump, Failure> {
        let bump = self.bump_revision.map_or(Bump::ToClock, Bump::By);
        // Otherwise clients would read the skipped revisions as if nothing had changed in them.
        if self.mark_compacted == (bump == Bump::By(0)) {
            return Err(failed(
                "--bump-revision and --mark-compacted must be used together, with a bump above 0",
            ));
        }
        Ok(bump)
    }
}

/// Flags of `check`.
#[derive(Clone, Debug, Args)]
pub(super) struct CheckArgs {
    /// Path to the data directory of the stopped member
    #[arg(value_name = "DIR")]
    pub(super) directory: PathBuf,
    /// Directory for a temporary copy of the state, which can't be opened read-only; needs as much free space
    #[arg(long, value_name = "DIR")]
    pub(super) scratch: Option<PathBuf>,
}

/// Flags of `accept-loss`.
#[derive(Clone, Debug, Args)]
pub(super) struct AcceptLossArgs {
    /// Paths to the data directories of stopped members
    #[arg(value_name = "DIR", required = true)]
    pub(super) directories: Vec<PathBuf>,
    /// Save the newest directory as a backup in this new file, from which all members are then restored
    #[arg(long, value_name = "FILE", value_parser = pintle_command::output_path::parse)]
    pub(super) save: Option<PathBuf>,
    /// Directory for temporary copies of the state, which can't be opened read-only; needs space for two
    #[arg(long, value_name = "DIR")]
    pub(super) scratch: Option<PathBuf>,
}

/// Flags of `certs`.
#[derive(Clone, Debug, Args)]
pub(super) struct CertsArgs {
    /// PEM files with certificates; those of --data-dir if not set
    #[arg(value_name = "FILE")]
    pub(super) files: Vec<PathBuf>,
    /// Data directory of `pintle dev`
    #[arg(long, value_name = "DIR", default_value = ".pintle", conflicts_with = "files")]
    pub(super) data_dir: PathBuf,
    /// Issue all certificates of the data directory again, for a year; stop `pintle dev` before
    #[arg(long, conflicts_with = "files")]
    pub(super) renew: bool,
    /// Show the certificates that all members and all API servers have loaded
    #[arg(long, conflicts_with_all = ["files", "data_dir", "renew"])]
    pub(super) cluster: bool,
    #[command(flatten)]
    pub(super) kubeconfig: KubeconfigArgs,
}

/// As in etcdctl, an empty variable counts as not set.
fn duration_or(default: &'static str) -> impl Fn(&str) -> Result<Duration, String> + Clone {
    move |text| duration(if text.is_empty() { default } else { text })
}

/// Parses a hexadecimal member ID.
fn id(text: &str) -> Result<u64, &'static str> {
    u64::from_str_radix(text.trim_start_matches("0x"), 16)
        .map_err(|_| "a member ID is a hexadecimal number; `pintle ctl member list` shows them")
}
