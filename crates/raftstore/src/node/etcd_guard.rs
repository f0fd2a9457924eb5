//! A file that keeps etcd from starting on a data directory, as after `kubeadm upgrade` without the patches.
//! etcd would serve an empty store beside the data, and kubelets would stop all Pods.
//!
//! The file has the name of a directory that etcd needs.

use crate::files::permissions;
use std::fs;
use std::io::{self, Write};
use std::path::Path;

/// Name of the file in the data directory.
pub(crate) const GUARD_FILE: &str = "member";

const TEXT: &str = "This directory has the data of Pintle. This file keeps etcd from starting on it.\n";

/// Creates the file in a locked data directory, unless it exists. The caller syncs the directory.
pub(super) fn create(directory: &Path) -> io::Result<()> {
    let mut path = directory.join(GUARD_FILE);
    if path.join("snap").is_dir() {
        set_aside(&path)?;
    } else if path.is_dir() {
        // A mount point, or a directory that a supervisor of etcd expects.
        path.push("snap");
    }

    match permissions::file_options().write(true).create_new(true).open(path) {
        Ok(mut file) => file.write_all(TEXT.as_bytes()),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error),
    }
}

/// Keeps the data of an etcd that has run on a directory without the file. Fails instead of replacing data.
fn set_aside(etcd_data: &Path) -> io::Result<()> {
    let kept = etcd_data.with_extension("etcd");
    fs::rename(etcd_data, &kept)?;
    tracing::warn!(moved_to = %kept.display(), "etcd has run on this data directory; its data is not served");
    Ok(())
}
