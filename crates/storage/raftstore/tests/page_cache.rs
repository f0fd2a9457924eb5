//! The scrub must read from the disk, and not from the page cache.

use pintle_raftstore::files::{File, Files, SystemFiles};
use std::fs;
use tempfile::TempDir;

const FILE_BYTES: usize = 8 << 20;

/// The kernel's count of the bytes that this thread has read from disks, if it keeps one.
fn disk_reads() -> Option<String> {
    let counters = fs::read_to_string("/proc/thread-self/io").ok()?;
    counters.lines().find(|line| line.starts_with("read_bytes")).map(str::to_owned)
}

fn reaches_disk(file: &dyn File, offset: u64, length: usize) -> bool {
    let before = disk_reads();
    file.read_uncached_at(&mut vec![0; length], offset).unwrap();
    disk_reads() != before
}

#[test]
fn a_small_uncached_read_within_a_large_folio_reaches_the_disk() {
    let directory = TempDir::new().unwrap();
    // One large write gets large folios.
    fs::write(directory.path().join("file"), vec![7; FILE_BYTES]).unwrap();
    let file = SystemFiles::open(directory.path()).unwrap().open("file").unwrap();
    file.sync().unwrap();

    let small_reads = [100_000, 3_000_000, 5_000_000].map(|offset| reaches_disk(&*file, offset, 100));
    if !reaches_disk(&*file, 0, FILE_BYTES) {
        return pintle_skip::skip_optional(
            "reads of the temporary directory are not counted as reads of a disk",
        );
    }
    assert_eq!(small_reads, [true; 3]);
}
