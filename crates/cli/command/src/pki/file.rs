//! Atomic writes of certificates and keys: to a temporary file that is then renamed. Only the owner can read keys.

use super::authority::CertificateAndKey;
use crate::failure::Failure;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

/// Mode of files with private keys.
const SECRET: u32 = 0o600;
/// Mode of certificates and public keys.
pub(super) const PUBLIC: u32 = 0o644;
const HELP: &str = "check the permissions and the free disk space";

/// Reads a file; `None` if it does not exist.
pub(super) fn read(path: &Path) -> Result<Option<String>, Failure> {
    match pintle_input::file::read_text_or_bytes(path) {
        // Invalid UTF-8 is replaced: the certificate or key is then invalid and generated again.
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Failure::file(
            path,
            &error,
            "check its permissions, or remove it: it will be generated again",
        )),
    }
}

/// Writes a certificate and its private key; the key first, so that a certificate is never without its key.
pub(super) fn write_pair(certificate: &Path, key: &Path, pair: &CertificateAndKey) -> Result<(), Failure> {
    write_key(key, &pair.key)?;
    write_public(certificate, &pair.certificate)
}

/// Writes a private key.
pub(super) fn write_key(path: &Path, pem: &str) -> Result<(), Failure> {
    write_atomically(path, pem.as_bytes())
}

/// Writes a file that everybody can read.
pub(super) fn write_public(path: &Path, pem: &str) -> Result<(), Failure> {
    write(path, pem.as_bytes(), PUBLIC)
}

/// Writes a file atomically, accessible to its owner only.
///
/// # Errors
/// If it can't be written.
pub fn write_atomically(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    write(path, bytes, SECRET)
}

/// Creates a file, accessible to its owner only. Replaces an existing one.
///
/// # Errors
/// Error of the system.
pub fn create_private(path: &Path) -> io::Result<File> {
    create(path, SECRET)
}

/// Creates a directory and its parents, accessible to their owner only. An existing one is not changed.
///
/// # Errors
/// If it can't be created; `help` is the hint of the error.
pub fn make_directory(path: &Path, help: &str) -> Result<(), Failure> {
    let mut builder = fs::DirBuilder::new();
    builder.recursive(true);
    builder.mode(0o700);
    builder.create(path).map_err(|error| Failure::file(path, &error, help))
}

/// Writes a file atomically, with this mode.
pub(super) fn write(path: &Path, bytes: &[u8], mode: u32) -> Result<(), Failure> {
    write_as(path, bytes, mode, None, None)
}

/// Writes a file atomically, with this mode, owner and group. `None` stands for those of this process.
///
/// # Errors
/// If it can't be written.
pub fn write_as(
    path: &Path,
    bytes: &[u8],
    mode: u32,
    owner: Option<u32>,
    group: Option<u32>,
) -> Result<(), Failure> {
    check_replaceable(path)?;

    let temporary = temporary(path);
    let written = create(&temporary, mode).and_then(|mut file| {
        if owner.is_some() || group.is_some() {
            fchown(&file, owner, group)?;
        }
        file.write_all(bytes)?;
        file.sync_all()
    });

    let renamed = written.and_then(|()| fs::rename(&temporary, path));
    renamed.map_err(|error| {
        // Best effort: the write error is the one to report.
        let _ = fs::remove_file(&temporary);
        Failure::file(path, &error, HELP)
    })
}

/// Checks that a new file may be renamed to `path`. That would remove a pipe or a device instead of writing into it.
///
/// # Errors
/// If `path` exists and is no regular file.
pub fn check_replaceable(path: &Path) -> Result<(), Failure> {
    // `/dev/stdout` is such a link, and looks like a regular file if the output is redirected to one.
    let is_descriptor =
        fs::read_link(path).is_ok_and(|target| target.starts_with("/proc") || target.starts_with("/dev/fd"));
    // If the path can't be examined, the write fails and says why.
    let is_special = fs::metadata(path).is_ok_and(|metadata| !metadata.is_file());

    if is_descriptor || is_special {
        return Err(Failure::with_help(
            format!("{} is not a regular file; nothing was written", path.display()),
            "name a regular file, which appears only when it is complete, and pass that on",
        ));
    }
    Ok(())
}

/// Temporary path, unique to this process.
fn temporary(path: &Path) -> PathBuf {
    // A kubelet starts each file in its directory of manifests, unless the name begins with a dot.
    let mut name = std::ffi::OsString::from(".");
    name.push(path.file_name().unwrap_or_default());
    name.push(format!(".{}.new", std::process::id()));
    path.with_file_name(name)
}

fn create(path: &Path, mode: u32) -> io::Result<File> {
    // A file that an earlier process with this PID left behind may have another mode.
    if let Err(error) = fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        return Err(error);
    }

    let file = OpenOptions::new().read(true).write(true).create_new(true).mode(mode).open(path)?;
    // The umask does not apply to `set_permissions`.
    file.set_permissions(fs::Permissions::from_mode(mode))?;
    Ok(file)
}
