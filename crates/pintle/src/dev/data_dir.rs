//! Data directory of `pintle dev`, locked while it runs.

use super::cluster::PLAN_FILE;
use super::users::{USERS, User};
use pintle_command::failure::Failure;
use pintle_command::pki::{make_directory, write_atomically};
use pintle_raftstore::node::MEMBER_FILE;
use std::fs::{File, OpenOptions, TryLockError};
use std::path::{Path, PathBuf};

/// Excludes the directory, which contains private keys, from version control.
const GITIGNORE: &[u8] = b"*\n";
const HELP: &str = "choose a writable directory with --data-dir";

const LOCK_FILE: &str = "lock";
const GITIGNORE_FILE: &str = ".gitignore";
const STORAGE_DIRECTORY: &str = "storage";
/// Not `archive`, which a user may have there: `--reset` deletes it.
const ARCHIVE_DIRECTORY: &str = "storage-archive";
pub(super) const CLUSTER_DIRECTORY: &str = "cluster";
const COPY_DIRECTORY: &str = "copied-cluster";
const UNFINISHED_COPY_DIRECTORY: &str = "copied-cluster.unfinished";
const REMOVED_DIRECTORY: &str = "being-removed";

/// Locked data directory.
#[derive(Debug)]
pub(super) struct DataDir {
    path: PathBuf,
    /// The lock is released when the file is closed, also when the process is killed.
    _lock: File,
}

impl DataDir {
    /// Creates the directory if it is missing, and locks it.
    ///
    /// # Errors
    /// If the directory is not writable, locked by another process, or has files that would be destroyed.
    pub(super) fn lock(path: &Path) -> Result<DataDir, Failure> {
        make_directory(path, HELP)?;
        let path = path.canonicalize().map_err(|error| Failure::file(path, &error, HELP))?;
        if let Some(foreign) = foreign_entry(&path) {
            return Err(Failure::File {
                path: foreign,
                reason: "it was not written by `pintle dev`, which would replace or delete it".to_owned(),
                help: "choose a new directory with --data-dir".to_owned(),
            });
        }

        let lock = path.join(LOCK_FILE);
        let file = OpenOptions::new().create(true).truncate(false).write(true).open(&lock);
        let file = file.map_err(|error| Failure::file(&lock, &error, HELP))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(in_use_failure(&path)),
            Err(TryLockError::Error(error)) => return Err(Failure::file(&lock, &error, HELP)),
        }

        let directory = DataDir { path, _lock: file };
        make_directory(&directory.pki(), HELP)?;
        write_atomically(&directory.path.join(GITIGNORE_FILE), GITIGNORE)?;
        Ok(directory)
    }

    /// Deletes the objects of the cluster of processes, or those of the single server.
    ///
    /// # Errors
    /// If a file can't be removed.
    pub(super) fn reset(&self, is_cluster: bool) -> Result<(), Failure> {
        self.remove(&self.archive(is_cluster))?;
        self.remove(&if is_cluster { self.cluster() } else { self.storage() })
    }

    /// Lets `fill` write the copy of a cluster. The copy appears only when it is complete.
    ///
    /// # Errors
    /// That of `fill`, or of the file system.
    pub(super) fn create_copy(&self, fill: impl FnOnce(&Path) -> Result<(), Failure>) -> Result<(), Failure> {
        let unfinished = self.unfinished_copy();
        self.remove(&unfinished)?;
        make_directory(&unfinished, HELP)?;

        if let Err(failure) = fill(&unfinished) {
            self.remove(&unfinished)?;
            return Err(failure);
        }
        let renamed =
            std::fs::rename(&unfinished, self.copy()).and_then(|()| File::open(&self.path)?.sync_all());
        renamed.map_err(|error| Failure::file(&self.copy(), &error, HELP))
    }

    /// Directory of the copy of a cluster.
    pub(super) fn copy(&self) -> PathBuf {
        self.path.join(COPY_DIRECTORY)
    }

    /// Directory of a copy that is being made, or whose making was interrupted.
    pub(super) fn unfinished_copy(&self) -> PathBuf {
        self.path.join(UNFINISHED_COPY_DIRECTORY)
    }

    /// Deletes a directory below this one, if it exists.
    pub(super) fn remove(&self, path: &Path) -> Result<(), Failure> {
        let removed = self.path.join(REMOVED_DIRECTORY);
        let ignore_not_found = |result: std::io::Result<()>| match result {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                Err(Failure::file(path, &error, "remove the directory by hand"))
            }
            Ok(()) | Err(_) => Ok(()),
        };

        // The rename is atomic, so an interruption never leaves half of a storage for the next start.
        ignore_not_found(std::fs::remove_dir_all(&removed))?;
        ignore_not_found(std::fs::rename(path, &removed))?;
        ignore_not_found(std::fs::remove_dir_all(&removed))
    }

    /// Directory of certificates and keys.
    pub(super) fn pki(&self) -> PathBuf {
        self.path.join("pki")
    }

    /// Data directory of the embedded storage.
    pub(super) fn storage(&self) -> PathBuf {
        self.path.join(STORAGE_DIRECTORY)
    }

    /// Directory of a cluster of processes.
    pub(super) fn cluster(&self) -> PathBuf {
        self.path.join(CLUSTER_DIRECTORY)
    }

    /// Archive of the cluster of processes, or of the single server.
    pub(super) fn archive(&self, is_cluster: bool) -> PathBuf {
        if is_cluster { self.cluster().join(ARCHIVE_DIRECTORY) } else { self.path.join(ARCHIVE_DIRECTORY) }
    }

    /// Key of both archives.
    pub(super) fn archive_key(&self) -> PathBuf {
        self.pki().join("archive.key")
    }

    /// Policy of `--audit`.
    pub(super) fn audit_policy(&self) -> PathBuf {
        self.path.join("audit-policy.yaml")
    }

    /// Audit log of the single server.
    pub(super) fn audit_log(&self) -> PathBuf {
        self.path.join("audit.log")
    }

    /// File that opens `/ui` in a browser.
    pub(super) fn web_page(&self) -> PathBuf {
        self.path.join("ui.html")
    }

    /// Path of a user's kubeconfig.
    pub(super) fn kubeconfig(&self, user: &User) -> PathBuf {
        self.path.join(user.kubeconfig)
    }
}

/// Error for a directory that another process has locked.
pub(super) fn in_use_failure(directory: &Path) -> Failure {
    let help = "stop that one, or choose another directory with --data-dir and another port with --port";
    Failure::with_help(format!("{} is in use by another `pintle dev`", directory.display()), help)
}

/// An entry with content, other than what a new volume has, or what a failed `--from` leaves behind.
///
/// # Errors
/// If the directory exists, and can't be listed.
pub(super) fn first_entry_in_use(directory: &Path) -> std::io::Result<Option<PathBuf>> {
    if !directory.exists() {
        return Ok(None);
    }
    for entry in directory.read_dir()? {
        let entry = entry?;
        let is_expected = [GITIGNORE_FILE, UNFINISHED_COPY_DIRECTORY, REMOVED_DIRECTORY, "lost+found"]
            .iter()
            .any(|name| entry.file_name() == *name);
        if !is_expected && has_content(&entry.path()) {
            return Ok(Some(entry.path()));
        }
    }
    Ok(None)
}

/// An entry that a start or `--reset` would destroy, in a directory that `pintle dev` has never used.
fn foreign_entry(directory: &Path) -> Option<PathBuf> {
    let gitignore = directory.join(GITIGNORE_FILE);
    let has_own_gitignore = std::fs::read(&gitignore).is_ok_and(|text| text == GITIGNORE);
    if has_own_gitignore || directory.join(LOCK_FILE).exists() {
        return None;
    }

    let mut replaced = vec![gitignore];
    replaced.extend(USERS.map(|user| directory.join(user.kubeconfig)));
    if let Some(file) = replaced.into_iter().find(|file| has_content(file)) {
        return Some(file);
    }

    // A restored or copied storage is welcome.
    for (name, marker) in [(STORAGE_DIRECTORY, MEMBER_FILE), (CLUSTER_DIRECTORY, PLAN_FILE)] {
        let deleted = directory.join(name);
        if has_content(&deleted) && !deleted.join(marker).exists() {
            return Some(deleted);
        }
    }
    None
}

/// An empty file or directory, such as a new volume that is mounted there, has nothing to lose.
fn has_content(path: &Path) -> bool {
    let Ok(entries) = path.read_dir() else {
        return path.metadata().is_ok_and(|metadata| metadata.len() > 0);
    };
    entries.flatten().any(|entry| entry.file_name() != "lost+found" || has_visible_entries(&entry.path()))
}

/// A user who can't list a directory can't delete its files either.
fn has_visible_entries(directory: &Path) -> bool {
    directory.read_dir().is_ok_and(|mut entries| entries.next().is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_with_files_that_would_be_destroyed_is_rejected_and_unchanged() {
        for (name, is_rejected) in [
            (".gitignore", true),
            ("kubeconfig", true),
            ("storage/main.go", true),
            ("storage/lost+found/#123", true),
            ("cluster/up.sh", true),
            ("storage/member.json", false),
            ("notes.txt", false),
        ] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path();
            let file = path.join(name);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(&file, "mine").unwrap();

            let locked = DataDir::lock(path);

            assert_eq!(locked.is_err(), is_rejected, "{name}: {locked:?}");
            assert_eq!(path.join(LOCK_FILE).exists(), !is_rejected, "{name}");
            assert_eq!(std::fs::read_to_string(&file).unwrap(), "mine");
        }
    }

    #[test]
    fn empty_files_and_directories_are_accepted() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        std::fs::create_dir_all(path.join("storage/lost+found")).unwrap();
        std::fs::create_dir_all(path.join("cluster")).unwrap();
        std::fs::write(path.join("kubeconfig"), "").unwrap();

        let locked = DataDir::lock(path);

        assert!(locked.is_ok(), "{locked:?}");
    }

    #[test]
    fn directory_is_locked_exclusively() {
        let directory = tempfile::tempdir().unwrap();
        let _first = DataDir::lock(directory.path()).unwrap();

        let second = DataDir::lock(directory.path()).unwrap_err().to_string();
        assert!(second.contains("is in use by another `pintle dev`"), "{second}");
        assert!(second.contains("--data-dir"), "{second}");
    }

    #[test]
    fn unusable_directory_suggests_another_one() {
        let failure = DataDir::lock(Path::new("/dev/null/pintle")).unwrap_err().to_string();
        assert!(failure.starts_with("/dev/null/pintle: ") && failure.contains("--data-dir"), "{failure}");
    }
}
