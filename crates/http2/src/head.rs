//! Frame headers, with the types and flags of frames (RFC 9113, sections 4 and 6).

/// First bytes of a client.
pub const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// Maximum frame payload, in bytes: the default of SETTINGS_MAX_FRAME_SIZE.
pub const PAYLOAD_MAX: usize = 16 * 1024;
/// Maximum number of frames of one header block.
pub const FRAMES_MAX: usize = 1024;
/// Length of a frame header, in bytes.
pub(crate) const HEAD: usize = 9;
/// Length of the priority fields, in bytes.
pub(crate) const PRIORITY_LENGTH: usize = 5;

/// Type of a frame with a part of a body.
pub const DATA: u8 = 0;
/// Type of the first frame of a header block.
pub const HEADERS: u8 = 1;
pub(crate) const PRIORITY: u8 = 2;
/// Type of the frame that aborts a stream.
pub const RST_STREAM: u8 = 3;
/// Type of a frame with the parameters of its sender.
pub const SETTINGS: u8 = 4;
pub(crate) const PUSH_PROMISE: u8 = 5;
/// Type of a frame that the peer sends back.
pub const PING: u8 = 6;
/// Type of the frame that announces the end of a connection.
pub const GOAWAY: u8 = 7;
/// Type of a frame that permits more DATA.
pub const WINDOW_UPDATE: u8 = 8;
/// Type of the other frames of a header block.
pub const CONTINUATION: u8 = 9;

/// Flag of the last DATA or HEADERS frame of a stream.
pub const END_STREAM: u8 = 0x1;
/// Flag of the response to SETTINGS or PING.
pub const ACK: u8 = 0x1;
/// Flag of the last frame of a header block.
pub const END_HEADERS: u8 = 0x4;
pub(crate) const PADDED: u8 = 0x8;
pub(crate) const HAS_PRIORITY: u8 = 0x20;

/// Frame header.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Head {
    pub(crate) length: usize,
    pub(crate) kind: u8,
    pub(crate) flags: u8,
    /// With its reserved bit.
    pub(crate) stream: u32,
}

impl Head {
    /// Reads the start of `frame`; `None` if it is shorter than a header.
    pub(crate) fn of(frame: &[u8]) -> Option<Head> {
        let [a, b, c, kind, flags, stream @ ..] = *frame.first_chunk::<HEAD>()?;
        let length = u32::from_be_bytes([0, a, b, c]) as usize;
        Some(Head { length, kind, flags, stream: u32::from_be_bytes(stream) })
    }

    pub(crate) fn bytes(&self) -> [u8; HEAD] {
        let [_, a, b, c] = (self.length as u32).to_be_bytes();
        let [d, e, f, g] = self.stream.to_be_bytes();
        [a, b, c, self.kind, self.flags, d, e, f, g]
    }

    pub(crate) fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    /// Returns the payload of a DATA or HEADERS frame without its padding; `None` if that is too long.
    pub(crate) fn unpadded<'a>(&self, payload: &'a [u8]) -> Option<&'a [u8]> {
        if !self.has(PADDED) {
            return Some(payload);
        }

        let (padding, rest) = payload.split_first()?;
        let length = rest.len().checked_sub(usize::from(*padding))?;
        Some(&rest[..length])
    }
}

/// Encodes one frame.
pub fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&Head { length: payload.len(), kind, flags, stream }.bytes(), payload].concat()
}

/// Removes at most `length` bytes from the start of `bytes`, and returns them.
pub(crate) fn take<'a>(bytes: &mut &'a [u8], length: usize) -> &'a [u8] {
    let (taken, rest) = bytes.split_at(length.min(bytes.len()));
    *bytes = rest;
    taken
}
