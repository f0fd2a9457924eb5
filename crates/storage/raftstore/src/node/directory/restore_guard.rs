//! Rejects a data directory in which a restore has gone wrong. Recipes for etcd move or replace `member/`, which has all
//! data of etcd and none of Pintle, so the member would look healthy with no data or with its old data.
//!
//! ```text
//! restore.unfinished   exists while a restore runs
//! member/cluster-ID    names the restored cluster
//! member/restored-N    N is random; both files exist from the end of a restore until the first start
//! restored-N           has the content that the restore gave member.json, and a list of the other files that it wrote
//! ```

use crate::files::{SystemFiles, permissions};
use crate::log::WITNESS_FILE;
use crate::node::directory::data_dir::DataDirError;
use crate::node::directory::etcd_guard::GUARD_DIRECTORY;
use crate::node::directory::member_file::{MEMBER_COPY, MEMBER_FILE, MemberFile};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::Path;
use std::sync::Arc;

/// Name of the file that exists while a restore runs.
pub(crate) const UNFINISHED: &str = "restore.unfinished";
/// Name of the backup from which the offline procedure restores a directory in its place.
pub(crate) const PROCEDURE_BACKUP: &str = "accept-loss.db";
/// The directories that hold the data. Each can be on a volume of its own.
pub(crate) const PARTS: [&str; 3] = ["log", "snapshots", "state"];
const CHECKED_BYTES: u64 = 64 << 10;
const CLUSTER: &str = "cluster-";
const RESTORED: &str = "restored-";

/// What has gone wrong with a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreFault {
    /// The restore still runs, or was interrupted.
    #[error("a restore into it has not finished")]
    Unfinished,
    /// Only `member/` was moved into an empty directory.
    #[error("it has only `member/`, in which Pintle keeps no data. To start without data, remove `member/`")]
    OnlyMemberDirectory,
    /// `member/` was replaced beside the old data.
    #[error(
        "its `member/` comes from another data directory, and that restores nothing, because Pintle keeps no data there. \
         To start with the old data, remove `member/`"
    )]
    ForeignMemberDirectory,
    /// `member/` has what etcd would start from.
    #[error(
        "its `member/` has a backup or data of etcd, which Pintle does not read. To start with the old data, move \
         `member/` away"
    )]
    EtcdData,
    /// A restored directory was copied over a used one, or one of its parts is on another volume.
    #[error(
        "the files of a restore are incomplete, or mixed with those of an earlier member. If `log/` is on a disk of its \
         own, mount that disk, and move its files away, before you restore"
    )]
    Mixed,
}

/// Checks a data directory, which need not exist. Changes nothing.
pub(crate) fn check(data_dir: &Path) -> Result<(), DataDirError> {
    let path = data_dir.to_owned();
    match find_fault(data_dir) {
        Ok(None) => Ok(()),
        Ok(Some(_)) if is_procedure_interrupted(data_dir) => Err(DataDirError::ProcedureInterrupted(path)),
        Ok(Some(fault)) => Err(DataDirError::NotRestored { path, fault }),
        Err(source) => Err(DataDirError::Io { path, source }),
    }
}

/// Whether the offline procedure has saved its backup, and has not finished the restore of it.
pub(crate) fn is_procedure_interrupted(data_dir: &Path) -> bool {
    [PROCEDURE_BACKUP, UNFINISHED].iter().all(|name| data_dir.join(name).exists())
}

fn find_fault(data_dir: &Path) -> io::Result<Option<RestoreFault>> {
    let member_dir = data_dir.join(GUARD_DIRECTORY);
    let own_names = names(data_dir)?;
    let member_names = names(&member_dir)?;
    let has = |name: &str| own_names.iter().any(|own| own == name);

    if has(UNFINISHED) {
        return Ok(Some(RestoreFault::Unfinished));
    }
    // Each release that writes the copy also guards against etcd, so etcd can't have run here by accident.
    if has(MEMBER_COPY) && has_etcd_data(&member_dir)? {
        return Ok(Some(RestoreFault::EtcdData));
    }
    if !member_names.is_empty() && ![MEMBER_FILE, MEMBER_COPY, "log"].into_iter().any(has) {
        return Ok(Some(RestoreFault::OnlyMemberDirectory));
    }

    for marker in own_names.iter().filter(|name| is_restored_marker(name)) {
        if is_mixed(data_dir, marker)? {
            return Ok(Some(RestoreFault::Mixed));
        }
    }

    for name in &member_names {
        if is_restored_marker(name) && !has(name) {
            return Ok(Some(RestoreFault::ForeignMemberDirectory));
        }
        if name.starts_with(CLUSTER) && cluster_marker_of(data_dir)?.is_some_and(|own| own != *name) {
            return Ok(Some(RestoreFault::ForeignMemberDirectory));
        }
    }
    Ok(None)
}

/// Whether `member/` has the directories of etcd, or a backup in place of the guard.
fn has_etcd_data(member_dir: &Path) -> io::Result<bool> {
    let snap = member_dir.join("snap");
    if !snap.is_file() {
        return Ok(!names(&snap)?.is_empty() || !names(&member_dir.join("wal"))?.is_empty());
    }

    let mut head = [0; 20];
    // A guard that is damaged or can't be read is no backup, and must not stop the member.
    let is_read = File::open(snap).and_then(|mut file| file.read_exact(&mut head)).is_ok();
    Ok(is_read
        && (head.starts_with(crate::snapshots::MAGIC)
            || head.ends_with(&crate::etcd_snapshot::MAGIC.to_le_bytes())))
}

/// Whether a restored directory that has never been started has other files than its restore wrote.
fn is_mixed(data_dir: &Path, marker: &str) -> io::Result<bool> {
    let member_file = data_dir.join(MEMBER_FILE);
    if !member_file.exists() {
        return Ok(false);
    }

    let recorded = fs::read(data_dir.join(marker))?;
    match recorded.strip_prefix(fs::read(member_file)?.as_slice()) {
        Some(files) => Ok(files != list_files(data_dir)?.as_bytes()),
        // An earlier release leaves the marker at its start, but it changes member.json.
        None => Ok(false),
    }
}

/// Lists the files that hold data, each with a checksum of its beginning. That covers all of a restored log.
fn list_files(data_dir: &Path) -> io::Result<String> {
    let mut paths = vec![WITNESS_FILE.to_owned()];
    for part in PARTS {
        paths.extend(names(&data_dir.join(part))?.iter().map(|name| format!("{part}/{name}")));
    }
    paths.retain(|path| data_dir.join(path).exists());
    paths.sort();

    let mut list = String::new();
    for path in paths {
        let mut beginning = Vec::new();
        if data_dir.join(&path).is_file() {
            File::open(data_dir.join(&path))?.take(CHECKED_BYTES).read_to_end(&mut beginning)?;
        }
        list += &format!("\n{path} {:08x}", crc32c::crc32c(&beginning));
    }
    Ok(list)
}

/// The marker for the cluster in `member.json`, unless the identity is lost.
fn cluster_marker_of(data_dir: &Path) -> io::Result<Option<String>> {
    let files = Arc::new(SystemFiles::existing(data_dir));
    let member_file = MemberFile::read(files, data_dir).map_err(io::Error::other)?;
    Ok(member_file.identity().map(|identity| cluster_marker(identity.cluster)))
}

fn cluster_marker(cluster: u64) -> String {
    format!("{CLUSTER}{cluster:x}")
}

/// Marks a locked, empty directory as that of a running restore.
pub(crate) fn mark_unfinished(data_dir: &Path) -> io::Result<()> {
    create(data_dir, UNFINISHED, b"")
}

/// Marks a directory as completely restored.
pub(crate) fn mark_restored(data_dir: &Path, cluster: u64) -> io::Result<()> {
    // Two restores of one backup have the same cluster ID.
    let mut random = [0; 8];
    aws_lc_rs::rand::fill(&mut random).map_err(|_| io::Error::other("the system has no random numbers"))?;
    let marker = format!("{RESTORED}{:016x}", u64::from_le_bytes(random));

    let member_dir = data_dir.join(GUARD_DIRECTORY);
    create(&member_dir, &cluster_marker(cluster), b"")?;
    create(&member_dir, &marker, b"")?;
    let mut content = fs::read(data_dir.join(MEMBER_FILE))?;
    content.extend(list_files(data_dir)?.bytes());
    create(data_dir, &marker, &content)?;
    remove(data_dir, UNFINISHED)
}

/// Removes the markers that last until the first start.
pub(crate) fn unmark_restored(data_dir: &Path) -> io::Result<()> {
    // The one in `member/` goes first, because it would be taken for a foreign one if it were left alone.
    for directory in [&data_dir.join(GUARD_DIRECTORY), data_dir] {
        for marker in names(directory)?.iter().filter(|name| is_restored_marker(name)) {
            remove(directory, marker)?;
        }
    }
    Ok(())
}

/// An operator may keep a file such as `restored-backup.db` in the directory.
fn is_restored_marker(name: &str) -> bool {
    name.strip_prefix(RESTORED)
        .is_some_and(|number| number.len() == 16 && u64::from_str_radix(number, 16).is_ok())
}

/// The names in a directory, if there is one, without those that can't hold data.
pub(crate) fn names(directory: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries.collect::<io::Result<Vec<_>>>()?,
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Vec::new(),
        Err(error) => return Err(error),
    };
    let names = entries.iter().map(|entry| entry.file_name().to_string_lossy().into_owned());
    Ok(names.filter(|name| is_data(name)).collect())
}

/// The root of a new file system has `lost+found`, and release 0.4.0 has left empty hidden files.
fn is_data(name: &str) -> bool {
    name != "lost+found" && !name.starts_with(".stamp-")
}

fn create(directory: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    let mut file = permissions::file_options().write(true).create_new(true).open(directory.join(name))?;
    file.write_all(content)?;
    file.sync_all()?;
    File::open(directory)?.sync_all()
}

fn remove(directory: &Path, name: &str) -> io::Result<()> {
    fs::remove_file(directory.join(name))?;
    File::open(directory)?.sync_all()
}
