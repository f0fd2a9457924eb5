//! Detection of etcd data directories: a member that started on one would serve an empty store beside the
//! data.

use pintle_command::failure::Failure;
use pintle_raftstore::node::{MEMBER_COPY, MEMBER_FILE};
use std::path::Path;

/// Paths that etcd creates in its data directory. The slash excludes the file `member/snap`, which is Pintle's guard.
const ETCD_PATHS: [&str; 4] = ["member/wal", "member/snap/", "wal", "snap/db"];

/// Rejects the data directory of an etcd, unless a member of `pintle storage` has run on it before.
///
/// # Errors
/// [`Failure::Permanent`] with instructions for a migration.
pub(crate) fn reject(directory: &Path) -> Result<(), Failure> {
    let Some(found) = ETCD_PATHS.iter().find(|path| directory.join(path).exists()) else { return Ok(()) };
    if [MEMBER_FILE, MEMBER_COPY].iter().any(|name| directory.join(name).exists()) {
        return Ok(());
    }

    Err(Failure::Permanent(format!(
        "{directory} is the data directory of an etcd (it contains {found}); it was not changed\n\
         help: to migrate, save a snapshot of the running etcd (`etcdctl snapshot save etcd.db`) and restore it into another \
         directory: `pintle ctl snapshot restore etcd.db --data-dir NEW_DIRECTORY`. If that etcd no longer runs, restore its file \
         member/snap/db",
        directory = directory.display()
    )))
}
