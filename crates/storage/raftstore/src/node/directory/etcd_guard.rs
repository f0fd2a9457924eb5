//! A file that keeps etcd from starting on a data directory, as after `kubeadm upgrade` without the patches.
//! etcd would serve an empty store beside the data, and kubelets would stop all Pods.
//!
//! The file is `member/snap`, where etcd needs a directory. It is not `member` itself: RKE2 looks for
//! `member/wal` at each start, and exits on any error but "not found".

use crate::files::permissions;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

/// Directory of the file, in the data directory.
pub(crate) const GUARD_DIRECTORY: &str = "member";

const TEXT: &str = "This directory has the data of Pintle. This file keeps etcd from starting on it.\n";

/// Creates the file durably in a locked data directory, unless it exists.
pub(in crate::node) fn create(data_dir: &Path) -> io::Result<()> {
    let directory = data_dir.join(GUARD_DIRECTORY);
    let path = directory.join("snap");

    // Earlier releases of kubeadm's migration script wrote `member` as a file, which stops etcd, too.
    if path.is_file() || directory.is_file() {
        return Ok(());
    }

    if path.is_dir() {
        set_aside(&directory)?;
    }

    permissions::create_directory(&directory)?;
    let mut file = permissions::file_options().write(true).create_new(true).open(path)?;
    file.write_all(TEXT.as_bytes())?;

    File::open(directory)?.sync_all()?;
    File::open(data_dir)?.sync_all()
}

/// Keeps the data of an etcd that has run on a directory without the file. Fails instead of replacing data.
fn set_aside(etcd_data: &Path) -> io::Result<()> {
    let moved_to = etcd_data.with_extension("etcd");
    fs::rename(etcd_data, &moved_to)?;
    tracing::warn!(moved_to = %moved_to.display(), "etcd has run on this data directory; its data is not served");
    Ok(())
}
