//! Backups: reading and verifying them, restoring a cluster from one, and checking the files of a stopped member.
//!
//! ```text
//! backup    snapshot file | zeros up to a whole block | SHA-256 of both       (streamed by Maintenance.Snapshot)
//!           or a snapshot of etcd (a bbolt file)
//! status    verifies a backup and describes its content
//! keys      backup > its current keys and values
//! builder   keys in any order > backup
//! restore   backup > data directory of one member of a new cluster
//! export    backup > snapshot for `etcdutl snapshot restore`, to migrate back to etcd
//! check     data directory of a stopped member > damaged files, and whether it is whole
//! remains   data directory of a stopped member > backup of what is intact
//! accept_loss   the same, restored in its place
//! ```
//!
//! These operations work only on files that no running member uses.

mod accept_loss;
mod backup_file;
mod builder;
mod check;
mod read_only;
mod remains;
mod restore;
mod stopped_dir;

use crate::node::{DataDirError, StartError};
use crate::snapshots::SnapshotError;
use crate::{etcd_snapshot, log};
pub use accept_loss::{Accepted, accept_loss};
use aws_lc_rs::digest::{Context, SHA256};
use backup_file::BackupFile;
pub use backup_file::{BackupKeys, Status, status};
pub use builder::BackupBuilder;
pub(crate) use builder::initial_metadata;
pub use check::{CheckReport, CheckedFile, FileCondition, check};
use pintle_wire::pintle::tenants::AuthState;
pub use remains::{Remains, Summary};
use restore::select_records;
pub use restore::{Bump, RestoreOptions, Restored, restore, restore_at};
use std::fs::File;
use std::io;
use std::io::{BufWriter, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

/// Bytes hashed at once.
const AT_ONCE: usize = 1 << 20;

/// Summary of the users, roles and tenants in a backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct AuthSummary {
    /// Whether permissions are checked.
    pub enabled: bool,
    /// Number of users.
    pub users: usize,
    /// Number of roles.
    pub roles: usize,
    /// Number of tenants.
    pub tenants: usize,
}

impl From<&AuthState> for AuthSummary {
    fn from(AuthState { enabled, users, roles, tenants, .. }: &AuthState) -> AuthSummary {
        AuthSummary { enabled: *enabled, users: users.len(), roles: roles.len(), tenants: tenants.len() }
    }
}

impl std::fmt::Display for AuthSummary {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let AuthSummary { enabled, users, roles, tenants } = self;
        let state = if *enabled { "enabled" } else { "disabled" };
        write!(f, "authentication {state} (users: {users}, roles: {roles}, tenants: {tenants})")
    }
}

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

/// Error of reading, restoring or exporting a backup. Each message says what to do next.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// I/O error.
    #[error("{path}: {source}", path = path.display())]
    Io {
        /// Path of the file or directory.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The file is not a backup.
    #[error(
        "{} is not a backup of Pintle or etcd",
        .0.display()
    )]
    NotABackup(PathBuf),
    /// The file may be a backup that is packed.
    #[error("{path} is a {format} file\nhelp: unpack it with `{command}`, and name the file that it contains", path = path.display())]
    Packed {
        /// Path of the file.
        path: PathBuf,
        /// Name of its format.
        format: &'static str,
        /// Command that unpacks it.
        command: &'static str,
    },
    /// The file is damaged.
    #[error("{path} is damaged: {reason}; nothing was restored, take another backup", path = path.display())]
    Damaged {
        /// Path of the file.
        path: PathBuf,
        /// Reason.
        reason: String,
    },
    /// A snapshot can't be read or written.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The data directory can't be used.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// The data directory is not empty.
    #[error("{} is not empty; use a new data directory to restore a member", .0.display())]
    NotEmpty(PathBuf),
    /// The directory is not a data directory.
    #[error("{} is not a data directory: it has no member.json", .0.display())]
    NotADataDir(PathBuf),
    /// The files of a stopped member can't be read.
    #[error(transparent)]
    Unreadable(#[from] StartError),
    /// Nothing of a directory can be saved.
    #[error("{} has no intact keys; nothing was changed\nhelp: mount its volumes, or restore a backup", .0.display())]
    NoKeys(PathBuf),
    /// The directory needs no repair.
    #[error("{} is whole; nothing was changed\nhelp: start its member", .0.display())]
    Whole(PathBuf),
    /// Other directories may have newer data.
    #[error(
        "{} belongs to a cluster of several members; nothing was changed\nhelp: start the others, so that this member \
         rejoins. If no majority can return, stop all members, and run this command with --save FILE",
        .0.display()
    )]
    HasPeers(PathBuf),
    /// The log can't be written.
    #[error("can't write the new log: {0}")]
    Log(#[from] log::LogError),
    /// The log can't be created.
    #[error("can't create the new log: {0}")]
    OpenLog(#[from] log::OpenError),
    /// The member is not in `--initial-cluster`.
    #[error("--initial-cluster does not name this member, --name={0}")]
    NotAMember(String),
    /// Two members have the same peer URLs.
    #[error("members {0} and {1} of --initial-cluster have the same peer URLs")]
    SameUrls(String, String),
    /// The member ID is in use in the backed-up cluster.
    #[error(
        "member {name} would get the ID {id:x} of a member of the backed-up cluster; set --initial-cluster-token to \
         another value, the same for every member"
    )]
    SameIds {
        /// Name of the member.
        name: String,
        /// Member ID.
        id: u64,
    },
    /// The new revision would be out of range.
    #[error("can't increase revision {revision} by {bump}; use a smaller --bump-revision")]
    RevisionTooHigh {
        /// Revision of the backup.
        revision: u64,
        /// Requested increase.
        bump: u64,
    },
}

/// Summary of an exported snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exported {
    /// Revision from which etcd continues.
    pub revision: u64,
    /// Number of keys.
    pub keys: u64,
    /// Number of leases.
    pub leases: u64,
    /// Users, roles and tenants of the backup. The tenants are not exported.
    pub auth: AuthSummary,
}

/// Writes the keys, leases, users and roles of `backup` to `file`, an empty file at `path`, in the format of etcd's snapshots: a
/// bbolt file followed by its SHA-256. Revisions are kept, and all revisions below the last one are compacted. Blocks.
///
/// # Errors
/// [`BackupError`]; the file is incomplete then.
pub fn export(
    backup: &Path,
    path: &Path,
    file: File,
    progress: Progress<'_>,
) -> Result<Exported, BackupError> {
    let unwritable = |source| BackupError::Io { path: path.to_owned(), source };
    let content = BackupFile::open(backup, progress)?;
    let (header, kept) = select_records(&content, true, progress)?;

    let mut written = 0;
    let file = etcd_snapshot::write::<_, ExportError>(BufWriter::new(file), &header, |add| {
        let outcome = content.visit::<ExportError>(&mut |record| {
            written += record.encoded_len() as u64;
            progress(Stage::Writing, content.progress(written), content.size);
            if kept.has(&record) { add(&record) } else { Ok(()) }
        });
        outcome.map(drop)
    });
    let file = file.map_err(|error| match error {
        ExportError::Io(source) => unwritable(source),
        ExportError::Snapshot(error) => error.into(),
    })?;

    let file = file.into_inner().map_err(|error| unwritable(error.into_error()))?;
    add_hash(file).map_err(unwritable)?;

    let auth = header.metadata.rights.state().into();
    Ok(Exported {
        revision: header.metadata.revision,
        keys: kept.count,
        leases: header.leases.len() as u64,
        auth,
    })
}

/// Error of an export, from the backup or the new file.
#[derive(Debug, thiserror::Error)]
enum ExportError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

/// Appends the hash of a file and syncs it.
fn add_hash(mut file: File) -> io::Result<()> {
    let mut context = Context::new(&SHA256);
    let mut buffer = vec![0; AT_ONCE];
    file.seek(SeekFrom::Start(0))?;
    loop {
        match file.read(&mut buffer)? {
            0 => break,
            length => context.update(&buffer[..length]),
        }
    }

    file.write_all(context.finish().as_ref())?;
    file.sync_all()
}
