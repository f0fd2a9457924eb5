//! Temporary files, which both the sampler and jemalloc need.

use crate::ProfileError;
use std::path::Path;
use tempfile::NamedTempFile;

/// Writable in containers, also in those with a read-only root.
const SHARED_MEMORY: &str = "/dev/shm";

/// Creates a temporary file. If the usual directory is not writable, [`SHARED_MEMORY`] replaces it for the whole
/// process, because the sampler has no other way to choose a directory.
pub(crate) fn create() -> Result<NamedTempFile, ProfileError> {
    let error = match NamedTempFile::new() {
        Ok(file) => return Ok(file),
        Err(error) => error,
    };

    let file = NamedTempFile::new_in(SHARED_MEMORY).map_err(|_| ProfileError::TempFile(error))?;
    // Fails only if the directory has been replaced already.
    let _ = tempfile::env::override_temp_dir(Path::new(SHARED_MEMORY));
    Ok(file)
}
