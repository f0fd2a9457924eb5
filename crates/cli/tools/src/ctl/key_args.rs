//! Flags of the commands for keys and leases, with the names and meanings of etcdctl.

use clap::{Args, Subcommand, ValueEnum};
use pintle_storage::KeyRange;

/// Keys of a command.
#[derive(Clone, Debug, Args)]
pub(super) struct RangeArgs {
    /// Key, or first key of a range
    #[arg(value_name = "KEY")]
    first: String,
    /// End of the range, which does not belong to it
    #[arg(value_name = "RANGE END", conflicts_with_all = ["prefix", "from_key"])]
    range_end: Option<String>,
    /// All keys that begin with KEY
    #[arg(long, conflicts_with = "from_key")]
    prefix: bool,
    /// All keys from KEY on, in the order of their bytes
    #[arg(long)]
    from_key: bool,
}

/// Flags of `get`.
#[derive(Clone, Debug, Args)]
pub(super) struct GetArgs {
    #[command(flatten)]
    pub(super) keys: RangeArgs,
    /// Maximum number of keys; 0 for all
    #[arg(long, value_name = "COUNT", default_value_t = 0, value_parser = clap::value_parser!(i64).range(0..))]
    pub(super) limit: i64,
    /// Revision to read; 0 for the latest one
    #[arg(long, value_name = "REVISION", default_value_t = 0, value_parser = clap::value_parser!(i64).range(0..))]
    pub(super) rev: i64,
    /// Linearizable (l), or serializable (s): fast, but possibly outdated
    #[arg(long, value_enum, default_value = "l")]
    pub(super) consistency: Consistency,
    /// Order of the keys
    #[arg(long, value_enum, ignore_case = true)]
    pub(super) order: Option<SortDirection>,
    /// Field to sort by
    #[arg(long, value_enum, ignore_case = true, value_name = "FIELD", default_value = "KEY")]
    pub(super) sort_by: SortField,
    /// Read only keys, without values
    #[arg(long)]
    pub(super) keys_only: bool,
    /// Read only the number of keys; needs --write-out=fields or json
    #[arg(long)]
    pub(super) count_only: bool,
    /// Print only values; needs --write-out=simple
    #[arg(long)]
    pub(super) print_value_only: bool,
    /// Only keys that were created at this revision or later; 0 for all
    #[arg(long, value_name = "REVISION", default_value_t = 0, hide_short_help = true)]
    pub(super) min_create_rev: i64,
    /// Only keys that were created at this revision or earlier; 0 for all
    #[arg(long, value_name = "REVISION", default_value_t = 0, hide_short_help = true)]
    pub(super) max_create_rev: i64,
    /// Only keys that were last changed at this revision or later; 0 for all
    #[arg(long, value_name = "REVISION", default_value_t = 0, hide_short_help = true)]
    pub(super) min_mod_rev: i64,
    /// Only keys that were last changed at this revision or earlier; 0 for all
    #[arg(long, value_name = "REVISION", default_value_t = 0, hide_short_help = true)]
    pub(super) max_mod_rev: i64,
}

/// Consistency of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Consistency {
    /// At or after all acknowledged writes
    #[value(name = "l")]
    Linearizable,
    /// The state of one member
    #[value(name = "s")]
    Serializable,
}

/// Order of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "UPPER")]
pub(super) enum SortDirection {
    Ascend,
    Descend,
}

/// Field to sort by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "UPPER")]
pub(super) enum SortField {
    Create,
    Key,
    Modify,
    Value,
    Version,
}

/// Flags of `put`.
#[derive(Clone, Debug, Args)]
pub(super) struct PutArgs {
    /// Key
    #[arg(value_name = "KEY")]
    pub(super) name: String,
    /// Value; read from standard input if not set
    #[arg(conflicts_with = "ignore_value")]
    pub(super) value: Option<String>,
    /// Lease that the key is attached to
    #[arg(long, value_name = "LEASE ID", default_value = "0", value_parser = lease_id, conflicts_with = "ignore_lease")]
    pub(super) lease: i64,
    /// Print the previous value
    #[arg(long)]
    pub(super) prev_kv: bool,
    /// Keep the value of the key
    #[arg(long)]
    pub(super) ignore_value: bool,
    /// Keep the lease of the key
    #[arg(long)]
    pub(super) ignore_lease: bool,
}

/// Flags of `del`.
#[derive(Clone, Debug, Args)]
pub(super) struct DelArgs {
    #[command(flatten)]
    pub(super) keys: RangeArgs,
    /// Print the deleted keys and values
    #[arg(long)]
    pub(super) prev_kv: bool,
}

/// Flags of `watch`.
#[derive(Clone, Debug, Args)]
pub(super) struct WatchArgs {
    #[command(flatten)]
    pub(super) keys: RangeArgs,
    /// First revision to print; 0 for the next one
    #[arg(long, value_name = "REVISION", default_value_t = 0, value_parser = clap::value_parser!(i64).range(0..))]
    pub(super) rev: i64,
    /// Also print the previous values
    #[arg(long)]
    pub(super) prev_kv: bool,
}

/// Subcommands of `lease`.
#[derive(Clone, Copy, Debug, Subcommand)]
pub(super) enum LeaseCommand {
    /// Create a lease
    Grant {
        /// Time to live in seconds
        #[arg(value_parser = clap::value_parser!(i64).range(1..))]
        ttl: i64,
    },
    /// Revoke a lease, and delete its keys
    Revoke {
        /// ID of the lease
        #[arg(value_name = "LEASE ID", value_parser = lease_id)]
        id: i64,
    },
    /// Print the remaining time of a lease
    Timetolive {
        /// ID of the lease
        #[arg(value_name = "LEASE ID", value_parser = lease_id)]
        id: i64,
        /// Also print the keys that are attached to it
        #[arg(long)]
        keys: bool,
    },
    /// List all leases
    List,
    /// Renew a lease until the command is interrupted
    KeepAlive {
        /// ID of the lease
        #[arg(value_name = "LEASE ID", value_parser = lease_id)]
        id: i64,
        /// Renew it only once
        #[arg(long)]
        once: bool,
    },
}

impl RangeArgs {
    /// The named keys.
    pub(super) fn range(&self) -> KeyRange {
        let key = self.first.clone();
        match &self.range_end {
            Some(end) => KeyRange::between(key, end.clone()),
            None if self.prefix => KeyRange::prefix(key),
            None if self.from_key && key.is_empty() => KeyRange::all(),
            None if self.from_key => KeyRange::starting_at(key),
            None => KeyRange::key(key),
        }
    }
}

/// Parses a hexadecimal lease ID.
fn lease_id(text: &str) -> Result<i64, &'static str> {
    i64::from_str_radix(text, 16)
        .map_err(|_| "a lease ID is a hexadecimal number; `pintle ctl lease list` shows them")
}
