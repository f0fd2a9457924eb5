//! HTTP/2 without I/O: the server side of a connection, for the API server, and the header blocks of a
//! client, for the filter of `:authority` in a storage member. It also has the limits of all clients.
//!
//! ```text
//! server (streams, flow control, requests) --> frames (frame headers; finds header blocks)
//!                                            '-> hpack (fields) > huffman
//! ```
//! The crate knows no tasks, clocks or sockets.

mod client_limits;
mod frames;
mod hpack;
mod huffman;
mod server;

pub use client_limits::ClientLimits;
pub use frames::{
    ACK, Block, CONTINUATION, DATA, END_HEADERS, END_STREAM, FRAMES_MAX, Frames, GOAWAY, HEADERS,
    PAYLOAD_MAX, PING, PREFACE, RST_STREAM, SETTINGS, WINDOW_UPDATE, frame,
};
pub use hpack::{Field, Indexing, Name, Text};
pub use server::{
    ConnectionError, ForbiddenHeader, HeadTooLarge, RequestHead, ResponseHead, Sender, ServerConnection,
    Settings, StreamHandler,
};

/// Invalid frames or header fields.
#[derive(Debug, PartialEq)]
pub struct Malformed;
