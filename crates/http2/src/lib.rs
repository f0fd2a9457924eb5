//! Header blocks of HTTP/2, for filters that correct a field before the h2 crate rejects it: `:path` in the API server,
//! `:authority` in a storage node. h2 keeps its own HPACK private.
//!
//! ```text
//! bytes > frames (finds header blocks) > hpack (fields), huffman > table (resolves indexes)
//! ```
//! The crate does no I/O, and knows nothing of streams or flow control.

mod frames;
mod hpack;
mod huffman;
mod table;

pub use frames::{
    Block, CONTINUATION, END_HEADERS, FRAMES_MAX, Frames, HEADERS, PAYLOAD_MAX, PREFACE, frame,
};
pub use hpack::{Field, Indexing, Name, Text};
pub use table::Table;

/// Invalid frames or header fields.
#[derive(Debug, PartialEq)]
pub struct Malformed;
