//! Backups: reading and verifying them, restoring a cluster from one, and checking the files of a stopped member.
//!
//! ```text
//! backup    snapshot file | zeros up to a whole block | SHA-256 of both       (streamed by Maintenance.Snapshot)
//!           or a snapshot of etcd (a bbolt file)
//! status    verifies a backup and describes its content
//! keys      backup > its current keys and values
//! builder   keys in any order > backup
//! restore   backup > data directory of one member of a new cluster
//! export    backup > snapshot of etcd
//! check     data directory of a stopped member > damaged files, and what a start would do
//! ```
//!
//! These operations work only on files that no running member uses.

mod backup_file;
mod builder;
mod check;
mod error;
mod export;
mod keys;
mod read_only;
mod restore;
mod status;

pub use crate::etcd_snapshot::EtcdAuth;
pub use builder::BackupBuilder;
pub use check::{CheckReport, CheckedFile, ExpectedStart, FileCondition, check};
pub use error::BackupError;
pub use export::{Exported, export};
pub use keys::BackupKeys;
pub use restore::{RestoreOptions, Restored, restore, restore_at};
pub use status::{Status, status};

/// Progress of an operation, for display.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Hashing the file.
    Hashing,
    /// Reading all records.
    Reading,
    /// Writing and verifying the new snapshot.
    Writing,
    /// Copying the state database.
    Copying,
}

/// Called repeatedly with the finished and the total number of bytes.
pub type Progress<'a> = &'a mut dyn FnMut(Stage, u64, u64);
