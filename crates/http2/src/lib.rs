//! Header blocks of HTTP/2.

pub mod huffman;

/// Invalid frames or header fields.
#[derive(Debug, PartialEq)]
pub struct Malformed;
