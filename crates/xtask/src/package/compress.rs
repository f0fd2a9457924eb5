//! Compression.

use flate2::{Compression, GzBuilder};
use std::io::Write;

/// Size in bytes above which the best compression takes too long: for the program it saves 1 %.
const LARGE: usize = 1 << 20;

/// Compresses with gzip. The result contains neither a time nor a file name.
pub(super) fn gzip(content: &[u8]) -> Vec<u8> {
    let level = if content.len() > LARGE { Compression::default() } else { Compression::best() };
    let mut encoder = GzBuilder::new().write(Vec::new(), level);
    let written = encoder.write_all(content).and_then(|()| encoder.finish());
    written.expect("writing to memory does not fail")
}
