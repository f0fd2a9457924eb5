//! Reserved disk space: an allocated file that is shrunk when other programs have filled the disk.

use super::permissions;
use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;
use std::fs;
use std::io;
use std::path::Path;

/// Name of the file in the data directory.
pub(crate) const FILE: &str = "reserve";
/// Smallest number of bytes to try again with when the disk has less than requested.
const STEP: u64 = 1 << 20;

/// Sets the size of the file at `path`, or the largest size that the disk allows. Returns the size.
pub(crate) fn set_reserve(path: &Path, bytes: u64) -> io::Result<u64> {
    let reserved = match fs::metadata(path) {
        Ok(metadata) => metadata.len(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
        Err(error) => return Err(error),
    };
    if bytes == reserved {
        return Ok(reserved);
    }

    let file = permissions::file_options().write(true).create(true).truncate(false).open(path)?;
    if bytes < reserved {
        file.set_len(bytes)?;
        return Ok(bytes);
    }

    let mut size = bytes;
    loop {
        match fallocate(&file, FallocateFlags::empty(), 0, size) {
            Ok(()) => return Ok(size),
            // The failed call has allocated the remaining space.
            Err(Errno::NOSPC | Errno::DQUOT) => file.set_len(reserved)?,
            // This file system can't allocate space in advance.
            Err(Errno::OPNOTSUPP) => return Ok(0),
            Err(error) => return Err(error.into()),
        }

        size = reserved + (size - reserved) / 2;
        if size < reserved + STEP {
            return Ok(reserved);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::MetadataExt;

    #[test]
    fn the_reserve_allocates_and_releases_disk_space() {
        let path = std::env::temp_dir().join(format!("pintle-reserve-{}", std::process::id()));
        assert_eq!(set_reserve(&path, 0).unwrap(), 0);
        assert!(!path.exists());

        assert_eq!(set_reserve(&path, 8 << 20).unwrap(), 8 << 20);
        assert!(fs::metadata(&path).unwrap().blocks() * 512 >= 8 << 20, "it is sparse");

        assert_eq!(set_reserve(&path, 2 << 20).unwrap(), 2 << 20);
        assert!(fs::metadata(&path).unwrap().blocks() * 512 < 3 << 20);

        assert_eq!(set_reserve(&path, 0).unwrap(), 0);
        fs::remove_file(&path).unwrap();
    }
}
