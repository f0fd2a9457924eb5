//! Makes the directory of a cluster's only member whole again: saves what is intact as a backup, moves the old files
//! aside, and restores the backup in their place.
//!
//! ```text
//! accept-loss.db              the backup, until the restore has finished
//! restore.unfinished          keeps a member from starting meanwhile; with both files, the command continues
//! before-accept-loss-N/       the old files; log/, snapshots/ and state/ each get one too, because each may be a volume
//! ```

use super::remains::{Remains, Summary};
use super::stopped_dir::{self, StoppedDataDir};
use super::{BackupError, Bump, Progress, RestoreOptions, Restored, restore_at, status};
use crate::files::permissions;
use crate::log::WITNESS_FILE;
use crate::node::directory::etcd_guard::GUARD_DIRECTORY;
use crate::node::directory::restore_guard::{self, PARTS, PROCEDURE_BACKUP};
use crate::node::{MEMBER_COPY, MEMBER_FILE};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const KEPT: &str = "before-accept-loss-";

/// What [`accept_loss`] has done.
#[derive(Clone, Debug)]
pub struct Accepted {
    /// The new member.
    pub restored: Restored,
    /// The directories with the old files.
    pub kept: Vec<PathBuf>,
}

/// Restores the stopped, only member of a cluster from what is intact in its own directory. `on_read` gets what the
/// directory has, before anything changes. `scratch` needs space for a copy of the state database. Blocks.
///
/// # Errors
/// If the directory is whole, has no keys, or is that of one member among several, nothing has changed. After other
/// errors, a member does not start until a further call has succeeded.
pub fn accept_loss(
    path: &Path,
    scratch: &Path,
    on_read: &mut dyn FnMut(&Summary),
    progress: Progress<'_>,
) -> Result<Accepted, BackupError> {
    let failed = |source| BackupError::Io { path: path.to_owned(), source };
    let directory = stopped_dir::lock(path)?;
    let backup = path.join(PROCEDURE_BACKUP);

    if !restore_guard::is_procedure_interrupted(path) {
        let remains =
            Remains::read_at(Arc::new(StoppedDataDir::open(Arc::clone(&directory), scratch, progress)?))?;
        on_read(&remains.summary);
        check_is_needed(&remains.summary)?;
        remains.save(&backup)?;
        restore_guard::mark_unfinished(path).map_err(failed)?;
    }

    let members = status(&backup, progress)?.members;
    let options = RestoreOptions {
        backup: backup.clone(),
        directory: path.to_owned(),
        name: members.values().map(|member| member.name.clone()).next().unwrap_or_default(),
        members: members.into_values().map(|member| (member.name, member.peer_urls)).collect(),
        token: None,
        bump: Bump::default(),
        undone_revisions: 0,
        discard_auth: false,
        id_from_content: false,
    };

    let kept = move_aside(path).map_err(failed)?;
    let restored = restore_at(&*directory, &options, progress)?;
    restore_guard::mark_restored(path, restored.identity.cluster).map_err(failed)?;
    permissions::hand_to_owner(path).map_err(failed)?;
    fs::remove_file(&backup).map_err(failed)?;
    Ok(Accepted { restored, kept })
}

fn check_is_needed(summary: &Summary) -> Result<(), BackupError> {
    if summary.knows_peers || summary.members.len() > 1 {
        Err(BackupError::HasPeers(summary.path.clone()))
    } else if summary.flaw.is_none() {
        Err(BackupError::Whole(summary.path.clone()))
    } else {
        Ok(())
    }
}

/// Moves the files of the member into new directories, and returns those. History and foreign files stay.
fn move_aside(data_dir: &Path) -> io::Result<Vec<PathBuf>> {
    restore_guard::unmark_restored(data_dir)?;

    let mut own_names = restore_guard::names(data_dir)?;
    own_names
        .retain(|name| [MEMBER_FILE, MEMBER_COPY, WITNESS_FILE, GUARD_DIRECTORY].contains(&name.as_str()));
    let mut moves = vec![(data_dir.to_owned(), own_names)];
    for directory in PARTS.map(|part| data_dir.join(part)) {
        let mut names = restore_guard::names(&directory)?;
        names.retain(|name| !name.starts_with(KEPT));
        moves.push((directory, names));
    }

    let mut number = 1;
    while moves.iter().any(|(directory, _)| directory.join(format!("{KEPT}{number}")).exists()) {
        number += 1;
    }

    let mut kept = Vec::new();
    for (directory, names) in moves.iter().filter(|(_, names)| !names.is_empty()) {
        let aside = directory.join(format!("{KEPT}{number}"));
        permissions::create_directory(&aside)?;
        for name in names {
            fs::rename(directory.join(name), aside.join(name))?;
        }
        File::open(&aside)?.sync_all()?;
        File::open(directory)?.sync_all()?;
        kept.push(aside);
    }
    Ok(kept)
}
