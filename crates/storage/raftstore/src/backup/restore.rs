//! Restores a member of a new cluster from a backup.
//!
//! Clients of the old cluster must notice that changes were undone. So the revision is increased beyond all that
//! clients can have seen, and everything below it is marked as compacted (etcdutl's `--bump-revision` and
//! `--mark-compacted`): keys keep their revisions, but nobody can read or watch from an earlier one. The IDs are new,
//! so that members of the old and the new cluster reject each other.

use super::backup_file::{BackupFile, damaged};
use super::{AuthSummary, BackupError, Progress, Stage};
use crate::files::permissions;
use crate::key_index::{ChangeId, LeaseRecord, Record};
use crate::log::{self, Log, LogError};
use crate::node::directory::etcd_guard::GUARD_DIRECTORY;
use crate::node::directory::local_data_dir::LocalDataDir;
use crate::node::directory::member_file::{MEMBER_COPY, MEMBER_FILE, MEMBER_UNFINISHED, MemberFile};
use crate::node::directory::restore_guard::{self, PARTS, UNFINISHED};
use crate::node::recovery::{CONSENT_FILE, State};
use crate::node::requests::first_revision;
use crate::node::{DataDir, Identity, member_id, restored_cluster_id};
use crate::raft::{InitialRaftState, Member, members};
use crate::records::StateMetadata;
use crate::snapshots::{self, SnapshotError, SnapshotHeader};
use bytes::Bytes;
use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::mpsc::sync_channel;

/// Options of a restore. All except the data directory and the name must be the same for every member.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    /// Path of the backup.
    pub backup: PathBuf,
    /// Data directory to create. If it exists, it must be empty except for `lost+found`.
    pub directory: PathBuf,
    /// Name of this member.
    pub name: String,
    /// Peer URLs of the new cluster's members by name.
    pub members: BTreeMap<String, Vec<String>>,
    /// Cluster token. By default it is derived from the backup's hash.
    pub token: Option<String>,
    /// How the revision is increased.
    pub bump: Bump,
    /// Number of revisions after the backup that clients are known to have seen. A bump begins above them.
    pub undone_revisions: u64,
    /// Whether the users, roles and tenants are left out, so that every client may do everything.
    pub discard_auth: bool,
    /// Whether the cluster ID depends on the content of the backup. Needed if different backups get the same new
    /// revision.
    pub id_from_content: bool,
}

/// How a restore increases the revision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Bump {
    /// To the time at which the new cluster gets its first leader, so that no revision is ever used again.
    #[default]
    ToClock,
    /// By this number. With 0, revisions are used again, and the history is kept.
    By(u64),
}

impl Bump {
    fn keeps_history(self) -> bool {
        self == Bump::By(0)
    }
}

/// Summary of a restored member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// Identity of the member.
    pub identity: Identity,
    /// First revision of the new cluster. With [`Bump::ToClock`], the first leader chooses a higher one.
    pub revision: u64,
    /// Compact revision. With [`Bump::ToClock`] it is above `revision`.
    pub compacted: u64,
    /// Revision of the last write in the backup.
    pub backed_up: u64,
    /// Number of restored records. If the history is compacted, there is one for each key.
    pub records: u64,
    /// Number of restored leases. Each is renewed when a leader is elected.
    pub leases: u64,
    /// Users, roles and tenants of the backup, also if they were discarded.
    pub auth: AuthSummary,
    /// Whether the backup ends with a hash of its contents, which was verified.
    pub hashed: bool,
}

/// Creates the data directory of one member. Blocks while the backup is read three times and written once. A
/// member does not start with the directory before the last step is done.
///
/// # Errors
/// [`BackupError`]; the directory is unchanged then.
pub fn restore(options: &RestoreOptions, progress: Progress<'_>) -> Result<Restored, BackupError> {
    // Reading takes long. If it is interrupted, no member may start on the directory as a new one.
    let data_dir = NewDataDir::begin(&options.directory)?;
    let member = NewMember::read(options, progress)?;
    let restored = member.write(&data_dir.directory, progress)?;
    data_dir.finish(restored.identity.cluster)?;
    Ok(restored)
}

/// Restores into this empty data directory. The one in `options` is ignored.
///
/// # Errors
/// [`BackupError`]; what was written is not removed.
pub fn restore_at(
    data_dir: &dyn DataDir,
    options: &RestoreOptions,
    progress: Progress<'_>,
) -> Result<Restored, BackupError> {
    NewMember::read(options, progress)?.write(data_dir, progress)
}

/// What is written to the data directory.
struct NewMember {
    content: BackupFile,
    kept: RecordFilter,
    header: SnapshotHeader,
    log: log::HardState,
    restored: Restored,
}

impl NewMember {
    /// Checks the options and the backup.
    fn read(options: &RestoreOptions, progress: Progress<'_>) -> Result<NewMember, BackupError> {
        let content = BackupFile::open(&options.backup, progress)?;
        let (mut header, kept) = select_records(&content, !options.bump.keeps_history(), progress)?;

        let auth = AuthSummary::from(header.metadata.rights.state());
        let is_discarded = options.discard_auth && header.metadata.has_rights();
        if is_discarded {
            header.metadata.rights = Default::default();
        }

        let InitialMembers { member, token, members } =
            InitialMembers::of(options, &content, &header.metadata)?;
        let mut ids: Vec<u64> = members.keys().copied().collect();
        if options.id_from_content {
            ids.push(u64::from_be_bytes(content.digest.as_chunks::<8>().0[0]));
        }
        // Members with and without the users must reject each other.
        if is_discarded {
            ids.push(0);
        }

        let raft_state =
            InitialRaftState::of(members).map_err(|error| damaged(&options.backup, &error.to_string()))?;

        let metadata = metadata(&header.metadata, options, &raft_state)?;
        let cluster = restored_cluster_id(&ids, metadata.revision, metadata.compacted);

        let restored = Restored {
            identity: Identity { cluster, member, token },
            revision: metadata.revision,
            compacted: metadata.compacted,
            backed_up: header.metadata.revision,
            records: kept.count,
            leases: header.leases.len() as u64,
            auth,
            hashed: content.hashed,
        };

        // The time since the backup is unknown, so each lease gets its whole TTL again.
        let leases = header.leases.iter().map(|lease| LeaseRecord::new(lease.id, lease.ttl)).collect();
        let header = SnapshotHeader { metadata, leases };
        Ok(NewMember { content, kept, header, log: raft_state.log, restored })
    }

    /// Writes the snapshot last. The log begins after it, so a member whose restore was interrupted does not start
    /// with an empty state.
    fn write(self, data_dir: &dyn DataDir, progress: Progress<'_>) -> Result<Restored, BackupError> {
        self.write_log(data_dir)?;
        let member_file = MemberFile::open(data_dir)?;
        member_file.write_identity(&self.restored.identity, State::Member)?;
        data_dir.guard_against_etcd();

        self.write_snapshot(data_dir, progress)?;
        Ok(self.restored)
    }

    /// Creates a log without entries that begins after the state.
    fn write_log(&self, data_dir: &dyn DataDir) -> Result<(), BackupError> {
        let options = log::Options { segment_bytes: SEGMENT_BYTES, ..log::Options::default() };
        let mut log = Log::open(data_dir.log_files()?, options)?;
        let (sender, receiver) = sync_channel::<Result<(), LogError>>(2);
        let callback = || {
            let sender = sender.clone();
            // The channel has space for both results, so the writer never waits.
            Box::new(move |outcome| drop(sender.send(outcome)))
        };

        // First, because it is written only with the next command.
        if let Some(committed) = self.log.committed.clone() {
            log.save_committed(committed);
        }
        if let Some(vote) = self.log.vote.clone() {
            log.save_vote(vote, callback());
        }
        if let Some(purged) = self.log.purged.clone() {
            log.purge(purged, callback());
        }

        // Closing the log writes what is queued.
        drop(log);
        drop(sender);
        receiver.into_iter().try_for_each(|outcome| Ok(outcome?))
    }

    fn write_snapshot(&self, data_dir: &dyn DataDir, progress: Progress<'_>) -> Result<(), BackupError> {
        let size = self.content.size;
        let mut written = 0;
        let files = data_dir.snapshot_files()?;

        snapshots::write::<SnapshotError>(&*files, &self.header, &AtomicU64::new(0), |add| {
            let visited = self.content.visit::<SnapshotError>(&mut |record| {
                written += record.encoded_len() as u64;
                progress(Stage::Writing, self.content.progress(written), size);
                if self.kept.has(&record) { add(&record) } else { Ok(()) }
            });
            visited.map(drop)
        })?;
        Ok(())
    }
}

/// Metadata of the restored state.
fn metadata(
    old: &StateMetadata,
    options: &RestoreOptions,
    raft_state: &InitialRaftState,
) -> Result<StateMetadata, BackupError> {
    let seen = old.revision.saturating_add(options.undone_revisions);
    let (revision, compacted) = match options.bump {
        Bump::By(0) => (old.revision, old.compacted),
        Bump::By(bump) => (seen.saturating_add(bump), seen.saturating_add(bump)),
        Bump::ToClock => {
            // This is the mark of a state that awaits its first revision.
            let revision = first_revision::lower_bound(seen);
            (revision, revision.saturating_add(1))
        }
    };
    if revision >= REVISION_MAX {
        return Err(BackupError::RevisionTooHigh { revision: old.revision, bump: revision - old.revision });
    }

    Ok(StateMetadata {
        applied: Some(raft_state.entry_id),
        revision,
        compacted,
        cluster_version: old.cluster_version,
        membership: Some((raft_state.entry_id, raft_state.membership.clone())),
        rights: old.rights.clone(),
    })
}

/// Maximum revision. etcd's API has signed revisions, and there must be enough left for new writes.
const REVISION_MAX: u64 = 1 << 62;

/// Size of the first log segment in bytes. It is nearly empty, and the member continues with a segment of normal size.
const SEGMENT_BYTES: u64 = 64 << 10;

/// Selects the records of the restored state.
pub(super) struct RecordFilter {
    /// The last change of each existing key. `None` if all records are kept.
    pub(super) last: Option<HashMap<Bytes, ChangeId>>,
    pub(super) count: u64,
}

impl RecordFilter {
    pub(super) fn has(&self, record: &Record) -> bool {
        self.last.as_ref().is_none_or(|last| last.get(&record.key) == Some(&record.version.at))
    }
}

/// Reads all records once and selects those that are left if everything below the last revision is compacted.
pub(super) fn select_records(
    content: &BackupFile,
    only_last: bool,
    progress: Progress<'_>,
) -> Result<(SnapshotHeader, RecordFilter), SnapshotError> {
    let mut last = HashMap::new();
    let mut count = 0;
    let mut read = 0;
    let header = content.visit::<SnapshotError>(&mut |record| {
        count += 1;
        read += record.encoded_len() as u64;
        progress(Stage::Reading, content.progress(read), content.size);

        if !only_last {
            return Ok(());
        }

        if record.version.is_deletion() {
            last.remove(&record.key);
        } else if let Some(at) = last.get_mut(&record.key) {
            *at = record.version.at;
        } else {
            last.insert(Bytes::copy_from_slice(&record.key), record.version.at);
        }
        Ok(())
    })?;

    let filter = if only_last {
        RecordFilter { count: last.len() as u64, last: Some(last) }
    } else {
        RecordFilter { count, last: None }
    };
    Ok((header, filter))
}

/// Members of the new cluster.
struct InitialMembers {
    /// ID of the restored member.
    member: u64,
    token: String,
    members: BTreeMap<u64, Member>,
}

impl InitialMembers {
    fn of(
        options: &RestoreOptions,
        content: &BackupFile,
        old: &StateMetadata,
    ) -> Result<InitialMembers, BackupError> {
        let token = options.token.clone().unwrap_or_else(|| token(&content.digest));
        let old_members = match &old.membership {
            Some((_, bytes)) => {
                members(bytes.clone()).map_err(|error| damaged(&options.backup, &error.to_string()))?
            }
            None => BTreeMap::new(),
        };

        let mut initial_members: BTreeMap<u64, Member> = BTreeMap::new();
        let mut own_id = None;
        for (name, urls) in &options.members {
            let id = member_id(urls, &token, None);
            if old_members.contains_key(&id) {
                return Err(BackupError::SameIds { name: name.clone(), id });
            }

            let member = Member { name: name.clone(), peer_urls: urls.clone(), ..Member::default() };
            if let Some(other) = initial_members.insert(id, member) {
                return Err(BackupError::SameUrls(other.name, name.clone()));
            }
            if *name == options.name {
                own_id = Some(id);
            }
        }

        let member = own_id.ok_or_else(|| BackupError::NotAMember(options.name.clone()))?;
        Ok(InitialMembers { member, token, members: initial_members })
    }
}

/// Returns a token that is the same for every member restored from the same backup, and unique otherwise.
fn token(digest: &[u8]) -> String {
    let hex: String = digest.iter().take(8).map(|byte| format!("{byte:02x}")).collect();
    format!("restored-{hex}")
}

/// A data directory that is being created. If it is dropped before it is complete, its content is removed.
struct NewDataDir {
    path: PathBuf,
    directory: LocalDataDir,
    existed: bool,
    finished: bool,
}

impl NewDataDir {
    fn begin(path: &Path) -> Result<NewDataDir, BackupError> {
        let io_error = |source| BackupError::Io { path: path.to_owned(), source };
        let existed = path.try_exists().map_err(io_error)?;
        if !is_empty(path).map_err(io_error)? {
            return Err(BackupError::NotEmpty(path.to_owned()));
        }

        if path.join(UNFINISHED).exists() {
            let _no_other_restore_runs = LocalDataDir::lock_existing(path)?;
            fs::remove_file(path.join(UNFINISHED)).map_err(io_error)?;
        }

        let directory = LocalDataDir::lock(path)?;
        let data_dir = NewDataDir { path: path.to_owned(), directory, existed, finished: false };
        restore_guard::mark_unfinished(path).map_err(io_error)?;

        // The name of a new directory is durable only when its parent is synced.
        let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let synced = fs::File::open(parent).and_then(|parent| parent.sync_all());
        synced.map_err(|source| BackupError::Io { path: parent.to_owned(), source })?;

        Ok(data_dir)
    }

    fn finish(mut self, cluster: u64) -> Result<(), BackupError> {
        let marked = restore_guard::mark_restored(&self.path, cluster);
        marked.map_err(|source| BackupError::Io { path: self.path.clone(), source })?;
        let handed = permissions::hand_to_owner(&self.path);
        handed.map_err(|source| BackupError::Io { path: self.path.clone(), source })?;
        self.finished = true;
        Ok(())
    }
}

/// Whether a directory has at most what a restore leaves if it is interrupted before it writes data.
fn is_empty(path: &Path) -> io::Result<bool> {
    for name in restore_guard::names(path)? {
        let has_data = match name.as_str() {
            "lock" | CONSENT_FILE | UNFINISHED => false,
            part if PARTS.contains(&part) => !restore_guard::names(&path.join(part))?.is_empty(),
            _ => true,
        };
        if has_data {
            return Ok(false);
        }
    }
    Ok(true)
}

impl Drop for NewDataDir {
    fn drop(&mut self) {
        if self.finished {
            return;
        }

        // All files were created here, because the directory was empty and is locked. Ignore errors: a member
        // does not start with what is left.
        let _ = restore_guard::unmark_restored(&self.path);
        for directory in ["log", "snapshots", GUARD_DIRECTORY] {
            // The directory may be a volume with its `lost+found`, or a link to one.
            let directory = self.path.join(directory);
            for name in restore_guard::names(&directory).unwrap_or_default() {
                let _ = fs::remove_file(directory.join(name));
            }
            let _ = fs::remove_dir(directory);
        }
        for file in [MEMBER_FILE, MEMBER_COPY, MEMBER_UNFINISHED, "lock", UNFINISHED] {
            let _ = fs::remove_file(self.path.join(file));
        }

        if !self.existed {
            let _ = fs::remove_dir(&self.path);
        }
    }
}
