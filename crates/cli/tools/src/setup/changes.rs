//! The files that a command is going to write, in that order.

use super::merge::{merge, name};
use pintle_command::failure::Failure;
use pintle_command::pki::write_as;
use pintle_command::{errln, terminal};
use rustix::fs::{FlockOperation, flock};
use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

const HELP: &str = "check the path, its permissions and the free disk space";

/// Who may read a new file. An existing one keeps its owner and mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Readers {
    Owner,
    /// Also the group as which the servers run.
    Servers,
    Everybody,
    /// Everybody, and the user as which the servers run owns it.
    ServiceUser,
}

/// The IDs with which the servers run.
#[derive(Clone, Copy, Debug)]
pub(super) struct ServiceUser {
    pub(super) user: u32,
    pub(super) group: u32,
}

#[derive(Default)]
pub(super) struct Changes {
    writes: Vec<Write>,
    /// They follow all writes.
    removals: Vec<PathBuf>,
    pub(super) warnings: Vec<String>,
}

struct Write {
    path: PathBuf,
    text: String,
    readers: Readers,
}

impl Changes {
    /// Makes this the text of a file.
    pub(super) fn set(&mut self, path: PathBuf, text: &str, readers: Readers) -> Result<(), Failure> {
        self.writes.retain(|earlier| earlier.path != path);
        // The servers publish digests of the bytes, so the same text in another encoding is written again.
        let is_present =
            read(&path)?.is_some() && fs::read(&path).is_ok_and(|bytes| bytes == text.as_bytes());
        if !is_present {
            self.writes.push(Write { path, text: text.to_owned(), readers });
        }
        Ok(())
    }

    pub(super) fn remove(&mut self, path: PathBuf) {
        if path.exists() {
            self.removals.push(path);
        }
    }

    /// Creates a file unless it exists. Returns the text that it will have.
    pub(super) fn create(&mut self, path: PathBuf, text: &str, readers: Readers) -> Result<String, Failure> {
        if let Some(existing) = read(&path)? {
            return Ok(existing);
        }
        self.set(path, text, readers)?;
        Ok(text.to_owned())
    }

    /// Changes a file of settings from `before` to `after`, except for the lines that an operator has edited.
    pub(super) fn update(
        &mut self,
        path: PathBuf,
        before: &str,
        after: &str,
        readers: Readers,
    ) -> Result<(), Failure> {
        let Some(current) = read(&path)? else { return self.set(path, after, readers) };

        let merged = merge(before, after, &current);
        for line in merged.left_out {
            // Such a line of a kubeconfig may have a private key.
            let advice = if name(line).ends_with("-data") {
                format!("for a new {}, delete the file and repeat this command", name(line))
            } else {
                format!("it would otherwise have got {line}")
            };
            self.warnings.push(format!("{} keeps your edit; {advice}", path.display()));
        }
        self.set(path, &merged.text, readers)
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &Path> {
        self.writes.iter().map(|write| write.path.as_path())
    }

    /// Prints the warnings, and each file of a dry run.
    pub(super) fn report(&self, is_dry_run: bool) -> Result<(), Failure> {
        for warning in &self.warnings {
            errln!("warning: {warning}");
        }
        for path in &self.removals {
            say(format!("{} {}", if is_dry_run { "would remove" } else { "Removed" }, path.display()))?;
        }
        if self.writes.is_empty() {
            return say("No file needs a change.");
        }
        if !is_dry_run {
            return say(format!("Files written: {}.", self.writes.len()));
        }

        for path in self.paths() {
            let verb = if path.exists() { "change" } else { "create" };
            say(format!("would {verb} {}", path.display()))?;
        }
        Ok(())
    }

    /// Writes each file atomically and durably. New directories get `directory_mode`.
    pub(super) fn apply(&self, directory_mode: u32, servers: Option<ServiceUser>) -> Result<(), Failure> {
        let (user_of_servers, group_of_servers) = servers.map(|ids| (ids.user, ids.group)).unzip();
        for Write { path, text, readers } in &self.writes {
            // A symbolic link stays one.
            let path = &path.canonicalize().unwrap_or_else(|_| path.clone());
            let directory = path.parent().expect("a file is in a directory");
            let failure = |error| Failure::file(directory, &error, HELP);
            create_directory(directory, directory_mode).map_err(failure)?;

            let (mode, owner, group) = match (fs::metadata(path), readers) {
                (Ok(existing), _) => (existing.mode() & 0o777, Some(existing.uid()), Some(existing.gid())),
                (Err(_), Readers::Owner) => (0o600, None, None),
                (Err(_), Readers::Servers) => (0o640, None, group_of_servers),
                (Err(_), Readers::Everybody) => (0o644, None, None),
                (Err(_), Readers::ServiceUser) => (0o644, user_of_servers, group_of_servers),
            };
            write_as(path, text.as_bytes(), mode, owner, group)?;
            File::open(directory).and_then(|directory| directory.sync_all()).map_err(failure)?;
        }
        for path in &self.removals {
            fs::remove_file(path).map_err(|error| Failure::file(path, &error, HELP))?;
        }
        Ok(())
    }
}

/// Unlike with `DirBuilder`, the mode does not depend on the umask.
pub(super) fn create_directory(path: &Path, mode: u32) -> io::Result<()> {
    let missing: Vec<&Path> =
        path.ancestors().take_while(|path| !path.exists() && !path.as_os_str().is_empty()).collect();
    for directory in missing.into_iter().rev() {
        fs::create_dir(directory)?;
        fs::set_permissions(directory, Permissions::from_mode(mode))?;
    }
    Ok(())
}

/// The text of a file; `None` if it does not exist.
pub(super) fn read(path: &Path) -> Result<Option<String>, Failure> {
    match pintle_input::file::read(path) {
        Ok(text) => Ok(Some(text)),
        // The target of a link may be on a volume that is not mounted.
        Err(error) if error.kind() == ErrorKind::NotFound && !path.is_symlink() => Ok(None),
        Err(error) => {
            Err(Failure::file(path, &error, "check the path, the permissions and the content of the file"))
        }
    }
}

/// Keeps a second run out of a directory, until the result is dropped.
pub(super) fn lock(directory: &Path) -> Result<File, Failure> {
    let file = File::open(directory).map_err(|error| Failure::file(directory, &error, HELP))?;
    flock(&file, FlockOperation::NonBlockingLockExclusive).map_err(|error| {
        Failure::with_help(
            format!("{} can't be locked: {error}", directory.display()),
            "wait for the other run of this command",
        )
    })?;
    Ok(file)
}

/// Prints a line.
pub(super) fn say(line: impl std::fmt::Display) -> Result<(), Failure> {
    terminal::print(&format!("{line}\n"))
}
