//! The data directory during a restore. It may be a mount point, so the new and the old data both stay within it.

use crate::ctl::show_stages;
use crate::setup::bundle::Bundle;
use crate::setup::changes::read;
use crate::setup::host::PEER_PORT;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::backup::{self, Bump, RestoreOptions};
use pintle_raftstore::node::MEMBER_FILE;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

/// Has the new data until the member has stopped. It is gone only when the swap is complete.
const STAGED: &str = "restoring";
const REPLACED: &str = "replaced-";
const HELP: &str = "check the disk and its free space, and repeat this command";

/// The `--initial-cluster-token` of all members of one restore. Their IDs follow from it, so members with different snapshots
/// reject each other.
pub(super) fn token(id: u64, snapshot: &Path) -> Result<String, Failure> {
    let status = backup::status(snapshot, &mut show_stages()).map_err(failed)?;
    Ok(format!("restore-{id}-{}-{:08x}", status.revision, status.hash))
}

/// Whether an earlier run has got this far. A second swap would take back what the member has acknowledged since.
pub(super) fn is_restored(data: &Path, token: &str) -> Result<bool, Failure> {
    let identity = read(&data.join(MEMBER_FILE))?.unwrap_or_default();
    Ok(identity.contains(&format!("{token:?}")) && !data.join(STAGED).exists())
}

/// Writes the new data, while the member may still run.
pub(super) fn stage(snapshot: &Path, data: &Path, record: &Bundle, token: &str) -> Result<(), Failure> {
    let staged = data.join(STAGED);
    empty_directory(data, &staged).map_err(|error| Failure::file(&staged, &error, HELP))?;

    let options = RestoreOptions {
        backup: snapshot.to_owned(),
        directory: staged,
        name: record.host.label(),
        members: record.machines.iter().map(|host| (host.label(), vec![host.url(PEER_PORT)])).collect(),
        token: Some(token.to_owned()),
        bump: Bump::ToClock,
        undone_revisions: 0,
        discard_auth: false,
        id_from_content: false,
    };
    backup::restore(&options, &mut show_stages()).map(drop).map_err(failed)
}

/// The restored files get the owner of their directory.
fn empty_directory(data: &Path, staged: &Path) -> io::Result<()> {
    if staged.exists() {
        fs::remove_dir_all(staged)?;
    }
    fs::create_dir_all(staged)?;
    let owner = data.metadata()?;
    chown(staged, Some(owner.uid()), Some(owner.gid()))
}

/// Moves the data of the stopped member aside, and the new data into its place. Returns where the old data is.
pub(super) fn swap(data: &Path, id: u64) -> Result<PathBuf, Failure> {
    // An interrupted swap has left a part of the files in the first of these.
    let mut names = (1..).map(|attempt| data.join(format!("{REPLACED}{id}-{attempt}")));
    let old = names.find(|path| !path.exists()).expect("the directory is finite");

    let swapped = || {
        fs::create_dir(&old)?;
        move_entries(data, &old)?;
        move_entries(&data.join(STAGED), data)?;
        fs::remove_dir(data.join(STAGED))?;
        File::open(data)?.sync_all()
    };
    swapped().map_err(|error| Failure::file(data, &error, HELP))?;
    Ok(old)
}

fn move_entries(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)?.collect::<io::Result<Vec<_>>>()? {
        let name = entry.file_name();
        let stays = name == STAGED || name == "lost+found" || name.to_string_lossy().starts_with(REPLACED);
        if !stays {
            fs::rename(entry.path(), to.join(name))?;
        }
    }
    File::open(to)?.sync_all()
}
