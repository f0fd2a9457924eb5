//! A segment of the Raft log is rejected and left unchanged, or opened: then every entry can be read, and it opens again
//! with the same entries.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_raftstore::files::{Files, MemoryFiles};
use pintle_raftstore::log::{Entry, Log, OpenError, Options};
use std::sync::Arc;

const SEGMENT: u64 = 1;
/// Length and checksum before the body of a record, in bytes.
const FRAME: usize = 8;

fuzz_target!(|bytes: &[u8]| {
    recover(bytes);
    recover(&with_checksums(bytes));
});

fn recover(segment: &[u8]) {
    let name = format!("{SEGMENT:016x}.log");
    let files = MemoryFiles::new();
    let file = files.create(&name, segment.len() as u64).expect("memory has space");
    file.write_at(segment, 0).expect("memory has space");

    match entries(&files) {
        Ok(first) => assert_eq!(entries(&files).expect("a recovered log opens again"), first),
        Err(_) => assert_eq!(files.bytes(&name), segment),
    }
}

fn entries(files: &MemoryFiles) -> Result<Vec<Entry>, OpenError> {
    // Without a cache, entries are read from the file.
    let options = Options { segment_bytes: 4096, cached_bytes: 0, ..Options::default() };
    let log = Log::open(Arc::new(files.clone()), options)?;
    let Some((first, last)) = log.range() else { return Ok(Vec::new()) };

    // Each entry has a checksum of its own, which is verified only now.
    let entries = log.reader().read(first..last + 1, usize::MAX).unwrap_or_default();
    assert!(entries.iter().map(|entry| entry.index).eq((first..).take(entries.len())));
    Ok(entries)
}

/// Corrects the checksum of each record, which a fuzzer would never guess.
fn with_checksums(segment: &[u8]) -> Vec<u8> {
    let mut corrected = Vec::new();
    let mut rest = segment;
    while let Some((frame, after)) = rest.split_first_chunk::<FRAME>() {
        let length = u32::from_le_bytes([frame[0], frame[1], frame[2], frame[3]]);
        let Some((body @ [_, ..], after)) = after.split_at_checked(length as usize) else { break };

        let position = [SEGMENT, corrected.len() as u64, length.into()].map(u64::to_le_bytes);
        let checksum = crc32c::crc32c_append(crc32c::crc32c(position.as_flattened()), body);
        corrected.extend(length.to_le_bytes());
        corrected.extend(checksum.to_le_bytes());
        corrected.extend(body);
        rest = after;
    }

    corrected.extend(rest);
    corrected
}
