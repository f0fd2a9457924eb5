//! A snapshot file of a member, as `snapshot status` and `snapshot export` read it.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_fuzz::backup;

/// Magic and format before the first chunk, in bytes.
const PREAMBLE: usize = 12;
/// Kind, length and checksum before the body of a chunk, in bytes.
const CHUNK_HEAD: usize = 9;

fuzz_target!(|bytes: &[u8]| {
    backup::check(&with_checksums(bytes));
});

/// Corrects the checksum of each chunk, which a fuzzer would never guess.
fn with_checksums(snapshot: &[u8]) -> Vec<u8> {
    let (preamble, mut rest) = snapshot.split_at(snapshot.len().min(PREAMBLE));
    let mut corrected = preamble.to_vec();
    while let Some((head, after)) = rest.split_first_chunk::<CHUNK_HEAD>() {
        let length = u32::from_le_bytes([head[1], head[2], head[3], head[4]]);
        let Some((body, after)) = after.split_at_checked(length as usize) else { break };

        let offset = (corrected.len() as u64).to_le_bytes();
        let checksum = crc32c::crc32c(&[&offset, &head[..1], body].concat());
        corrected.extend(&head[..5]);
        corrected.extend(checksum.to_le_bytes());
        corrected.extend(body);
        rest = after;
    }

    corrected.extend(rest);
    corrected
}
