//! Permissions of a member's files: only the owner can read them, because they contain Secrets.

use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags, Stat, fchmod, fchown, fstat, openat, statat};
use rustix::process::{Gid, Uid, geteuid};
use std::ffi::CStr;
use std::fs::{DirBuilder, OpenOptions};
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

/// The directories in a data directory that can be on volumes of their own.
const PARTS: [&CStr; 3] = [c"log", c"snapshots", c"state"];

const DIRECTORY: Mode = Mode::RWXU;
const FILE: Mode = Mode::RUSR.union(Mode::WUSR);

/// Creates a directory and its missing parents with mode 0700. Does not change existing ones.
pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Options that create a file with mode 0600.
pub(crate) fn file_options() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(0o600);
    options
}

/// Removes all permissions but the owner's from `directory`, and from its entries in `names` recursively.
/// Symbolic links are not followed, except for `directory` itself. A shared directory such as /tmp keeps its
/// mode.
///
/// # Errors
/// The first I/O error. All other entries are still changed.
pub(crate) fn restrict(directory: &Path, names: &[&CStr]) -> io::Result<()> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let directory = openat(rustix::fs::CWD, directory, flags, Mode::empty())?;
    let is_shared = Mode::from_raw_mode(fstat(&directory)?.st_mode).contains(Mode::SVTX);

    let mut outcome = if is_shared { Ok(()) } else { set_mode(directory.as_fd(), DIRECTORY) };
    for name in names {
        outcome = outcome.and(restrict_entry(directory.as_fd(), name));
    }
    Ok(outcome?)
}

fn restrict_entry(parent: BorrowedFd<'_>, name: &CStr) -> rustix::io::Result<()> {
    let file_type = match statat(parent, name, AtFlags::SYMLINK_NOFOLLOW) {
        Err(rustix::io::Errno::NOENT) => return Ok(()),
        stat => FileType::from_raw_mode(stat?.st_mode),
    };

    match file_type {
        FileType::Directory => restrict_directory(open_entry(parent, name, OFlags::DIRECTORY)?),
        // `NONBLOCK`, because the file may have been replaced by a pipe.
        FileType::RegularFile => set_mode(open_entry(parent, name, OFlags::NONBLOCK)?.as_fd(), FILE),
        _ => Ok(()),
    }
}

fn restrict_directory(directory: OwnedFd) -> rustix::io::Result<()> {
    let mut outcome = set_mode(directory.as_fd(), DIRECTORY);
    for entry in Dir::read_from(&directory)? {
        let entry = entry?;
        let name = entry.file_name();
        if name != c"." && name != c".." {
            outcome = outcome.and(restrict_entry(directory.as_fd(), name));
        }
    }
    outcome
}

/// Gives all that root has created in a data directory to the owner of that directory, as whom the member runs. Every
/// offline tool calls it after it has written there. It does nothing for other users, who can't give files away.
///
/// # Errors
/// The first I/O error.
pub(crate) fn hand_to_owner(directory: &Path) -> io::Result<()> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let directory = openat(rustix::fs::CWD, directory, flags, Mode::empty())?;
    let owner = fstat(&directory)?;
    if !geteuid().is_root() || owner.st_uid == Uid::ROOT.as_raw() {
        return Ok(());
    }

    hand_entries(&directory, &owner)?;
    // A part may be a link to another volume. The owner can point a link anywhere, so it must lead to its own directory.
    for part in PARTS {
        match openat(&directory, part, flags, Mode::empty()) {
            Ok(part) if fstat(&part)?.st_uid == owner.st_uid => hand_entries(&part, &owner)?,
            Ok(_) | Err(rustix::io::Errno::NOENT) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Changes the owner of root's files and directories below `directory`. Links are not followed.
fn hand_entries(directory: &OwnedFd, owner: &Stat) -> rustix::io::Result<()> {
    for entry in Dir::read_from(directory)? {
        let entry = entry?;
        let name = entry.file_name();
        if [c".", c"..", c"lost+found"].contains(&name) {
            continue;
        }

        let file_type = FileType::from_raw_mode(statat(directory, name, AtFlags::SYMLINK_NOFOLLOW)?.st_mode);
        if !matches!(file_type, FileType::Directory | FileType::RegularFile) {
            continue;
        }

        let opened = open_entry(directory.as_fd(), name, OFlags::NONBLOCK)?;
        let found = fstat(&opened)?;
        let is_directory = FileType::from_raw_mode(found.st_mode) == FileType::Directory;
        if is_directory {
            hand_entries(&opened, owner)?;
        }
        // A file with several names may be any file of the system.
        if found.st_uid == Uid::ROOT.as_raw() && (is_directory || found.st_nlink == 1) {
            fchown(&opened, Some(Uid::from_raw(owner.st_uid)), Some(Gid::from_raw(owner.st_gid)))?;
        }
    }
    Ok(())
}

fn open_entry(parent: BorrowedFd<'_>, name: &CStr, kind: OFlags) -> rustix::io::Result<OwnedFd> {
    openat(parent, name, kind | OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())
}

fn set_mode(file: BorrowedFd<'_>, mode: Mode) -> rustix::io::Result<()> {
    if Mode::from_raw_mode(fstat(file)?.st_mode) == mode { Ok(()) } else { fchmod(file, mode) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{self, Permissions};
    use std::os::unix::fs::{PermissionsExt, symlink};

    #[test]
    fn only_the_owner_keeps_permissions_and_links_are_not_followed() {
        let root = std::env::temp_dir().join(format!("pintle-permissions-{}", std::process::id()));
        let directory = root.join("member");
        let outside = root.join("outside");
        fs::create_dir_all(directory.join("state/1")).unwrap();
        fs::create_dir_all(&outside).unwrap();
        for file in ["member/state/1/db", "member/other", "outside/file"] {
            fs::write(root.join(file), b"").unwrap();
        }
        symlink(outside.join("file"), directory.join("state/link")).unwrap();
        symlink(&outside, directory.join("log")).unwrap();

        let paths = [
            "member",
            "member/state",
            "member/state/1",
            "member/state/1/db",
            "member/other",
            "outside",
            "outside/file",
        ];
        for path in paths {
            fs::set_permissions(root.join(path), Permissions::from_mode(0o777)).unwrap();
        }

        restrict(&directory, &[c"state", c"log", c"missing"]).unwrap();
        let modes = paths.map(|path| fs::metadata(root.join(path)).unwrap().permissions().mode() & 0o7777);
        assert_eq!(modes, [0o700, 0o700, 0o700, 0o600, 0o777, 0o777, 0o777]);

        fs::set_permissions(&outside, Permissions::from_mode(0o1777)).unwrap();
        restrict(&outside, &[c"file"]).unwrap();
        let modes = paths.map(|path| fs::metadata(root.join(path)).unwrap().permissions().mode() & 0o7777);
        assert_eq!(modes[5..], [0o1777, 0o600]);
        fs::remove_dir_all(&root).unwrap();
    }
}
