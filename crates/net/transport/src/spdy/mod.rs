//! SPDY/3.1, limited to what kubelets use: streams in both directions over one connection, without flow control,
//! priorities or settings (github.com/moby/spdystream does not implement them either).
//!
//! ```text
//! Writer --> frame header of 8 bytes, payload --> Reader
//!            control: SYN_STREAM, SYN_REPLY, RST_STREAM, PING, GOAWAY; header blocks are compressed
//!            data: stream ID and bytes, which the reader returns in pieces
//! ```
//! The client of the connection uses the odd stream IDs 1, 3, 5...

mod headers;
mod read;
mod write;

pub use read::{SpdyFrame, SpdyReader};
pub use write::SpdyWriter;

/// Protocol name in `Upgrade` headers.
pub const SPDY_PROTOCOL: &str = "SPDY/3.1";

/// Protocol version in control frames.
const VERSION: u16 = 3;
/// Control bit, which distinguishes control frames from data frames.
const CONTROL: u32 = 1 << 31;
/// Marks the last frame that the sender sends on a stream.
const FLAG_FIN: u8 = 1;
/// Maximum payload length, in bytes: the length field has 24 bits.
const LENGTH_MAX: usize = (1 << 24) - 1;

const SYN_STREAM: u16 = 1;
const SYN_REPLY: u16 = 2;
const RST_STREAM: u16 = 3;
const PING: u16 = 6;
const GOAWAY: u16 = 7;
const HEADERS: u16 = 8;
