//! The archive of `pintle dev`: a day of history, in bounded space.

use super::Prepared;
use pintle_archive::{Archive, Error, Keys, Settings};
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::write_atomically;
use pintle_storage::Storage;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const SETTINGS: Settings = Settings {
    interval: Duration::from_secs(2),
    snapshot_interval: Duration::from_secs(3600),
    retention: Duration::from_secs(24 * 3600),
    max_bytes: Some(128 << 20),
};

impl Prepared<'_> {
    /// Opens the archive in `directory`, and generates its key if that is missing. `None` if there is to be none.
    /// `--no-archive` also deletes an earlier archive, unless this run does not use the storage that it belongs to.
    pub(super) fn archive(&self, directory: &Path) -> Result<Option<Archive>, Failure> {
        if !self.args.has_archive() {
            let uses_stored_objects = !self.args.in_memory && !self.user_flags.has("etcd-servers");
            if uses_stored_objects && directory.exists() {
                match self.directory.remove(directory) {
                    Ok(()) => tracing::warn!("--no-archive is set; the archive of earlier starts is deleted"),
                    Err(failure) => {
                        tracing::error!(%failure, "deleting the archive of earlier starts failed")
                    }
                }
            }
            return Ok(None);
        }

        let key_file = self.directory.archive_key();
        if !key_file.exists() {
            write_atomically(&key_file, Keys::generate().as_bytes())?;
        }
        let keys = Keys::read(&key_file).map_err(failed)?;

        let url = directory.to_str().ok_or_else(|| Failure::NotText(directory.as_os_str().to_owned()))?;
        Archive::open_or_create(url, keys).map(Some).map_err(failed)
    }
}

/// Archives until `stop`. A failure is only logged, because the server works without its archive.
pub(super) async fn run(archive: Option<Archive>, storage: Arc<dyn Storage>, stop: CancellationToken) {
    let Some(archive) = archive else { return };
    match pintle_archive::run(archive, storage, SETTINGS, stop).await {
        Ok(()) => {}
        Err(error @ Error::Refused(_)) => tracing::error!(%error, "the archive is off until the next start"),
        Err(error) => {
            tracing::error!(%error, "the archive can't be continued; --reset deletes it with all objects")
        }
    }
}
