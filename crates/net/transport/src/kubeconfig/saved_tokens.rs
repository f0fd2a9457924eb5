//! The OIDC tokens in a user's kubeconfig file. A refresh token may be valid only once, so the file is how
//! processes share the newest one. All other bytes of the file, its owner and its mode are kept.

use super::file::File;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_schema::yaml;
use std::fs::{self, Metadata, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Longest wait for the refresh of another process.
const LOCK_TIMEOUT: Duration = Duration::from_secs(120);
const LOCK_INTERVAL: Duration = Duration::from_millis(50);

/// An ID token, and the token that renews it. Either may be empty.
#[derive(Clone)]
pub(super) struct Tokens {
    pub(super) id: String,
    pub(super) refresh: String,
}

/// The entry of a user in a kubeconfig file.
pub(super) struct SavedTokens {
    pub(super) kubeconfig: PathBuf,
    pub(super) user: String,
}

impl Tokens {
    /// Those in the `config` of an `auth-provider`.
    pub(super) fn of(config: &Value) -> Tokens {
        Tokens {
            id: config.text_at(&["id-token"]).to_owned(),
            refresh: config.text_at(&["refresh-token"]).to_owned(),
        }
    }
}

impl SavedTokens {
    /// Keeps other processes of the tools from refreshing until the result is dropped, if the system allows
    /// it. The lock is on the directory, because the file gets replaced.
    pub(super) async fn lock(&self) -> Option<fs::File> {
        let directory = fs::File::open(self.path().ok()?.parent()?).ok()?;
        let deadline = Instant::now() + LOCK_TIMEOUT;

        while matches!(directory.try_lock(), Err(TryLockError::WouldBlock)) && Instant::now() < deadline {
            sleep(LOCK_INTERVAL).await;
        }
        Some(directory)
    }

    /// The `config` of the user's `auth-provider`, as the file has it now.
    pub(super) fn config(&self) -> Option<Value> {
        let text = fs::read(self.path().ok()?).ok()?;
        let mut file = File::parse(&text, &mut Vec::new()).ok()?;

        let provider = file.users.remove(&self.user)?.auth_provider?;
        Some(provider["config"].clone())
    }

    /// Replaces the tokens, also in other entries that have the same ones.
    pub(super) fn replace(&self, old: &Tokens, new: &Tokens) -> io::Result<()> {
        let path = self.path()?;
        let text = replaced(&pintle_input::file::read(&path)?, &old.refresh, &new.refresh);
        let text = text.ok_or_else(|| io::Error::other("the token can't be replaced in the kubeconfig"))?;

        // A missing ID token only costs the next process a refresh.
        let text = replaced(&text, &old.id, &new.id).unwrap_or(text);
        write(&path, &text)
    }

    /// The path without symbolic links. A pipe can't be read twice.
    fn path(&self) -> io::Result<PathBuf> {
        let path = self.kubeconfig.canonicalize()?;
        if path.is_file() { Ok(path) } else { Err(io::Error::other("the kubeconfig is no regular file")) }
    }
}

/// The YAML text with `new` in place of each value `old`, unless that would change its meaning in another way.
fn replaced(text: &str, old: &str, new: &str) -> Option<String> {
    let json = |value: &Value| String::from_utf8_lossy(&to_json(value)).into_owned();
    let meaning = |text: &str| Some(json(&yaml::first_document(text.as_bytes()).ok()?.parsed.value));
    if old.is_empty() || new.is_empty() {
        return None;
    }

    let quoted = json(&Value::from(new));
    let before = meaning(text)?;
    let expected = before.replace(&json(&Value::from(old)), &quoted);
    if expected == before {
        return None;
    }

    let candidates = [text.replace(old, new), text.replace(old, &quoted)];
    candidates.into_iter().find(|candidate| meaning(candidate).as_ref() == Some(&expected))
}

/// Writes atomically where that is possible, and else in place, as kubectl always does.
fn write(path: &Path, text: &str) -> io::Result<()> {
    // Fails for a file that its owner has made read-only.
    let mut file = fs::File::options().write(true).open(path)?;
    let metadata = file.metadata()?;

    if metadata.nlink() == 1 {
        match write_atomically(path, text, &metadata) {
            Err(error) if forbids_replacing(&error) => {}
            result => return result,
        }
    }

    file.write_all(text.as_bytes())?;
    file.set_len(text.len() as u64)?;
    file.sync_all()
}

/// Whether the directory or the owner is somebody else's, or the file is mounted into a container.
fn forbids_replacing(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::ResourceBusy
    )
}

fn write_atomically(path: &Path, text: &str, old: &Metadata) -> io::Result<()> {
    let temporary = path.with_extension(format!("{}.tmp", std::process::id()));
    let mut file = fs::File::options().write(true).create_new(true).mode(0o600).open(&temporary)?;

    let renamed = fill(&mut file, text, old).and_then(|()| fs::rename(&temporary, path));
    if renamed.is_err() {
        // It has the credentials.
        fs::remove_file(&temporary)?;
        return renamed;
    }
    fs::File::open(path.parent().unwrap_or(path))?.sync_all()
}

fn fill(file: &mut fs::File, text: &str, old: &Metadata) -> io::Result<()> {
    fchown(&*file, Some(old.uid()), Some(old.gid()))?;
    file.set_permissions(old.permissions())?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}
