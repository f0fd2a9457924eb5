//! Finds the boundaries of WebSocket frames (RFC 6455, section 5.2) in bytes that are copied unchanged. A proxy can add a
//! Close frame only between two frames.

use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;

const FINAL: u8 = 0x80;
const OPCODE: u8 = 0x0f;
const CLOSE: u8 = 0x08;
const MASKED: u8 = 0x80;
const MASK_BYTES: usize = 4;

/// Position in the frames of one direction.
#[derive(Debug, Default)]
pub(super) struct FramePosition {
    /// Start of an incomplete frame header.
    header: Vec<u8>,
    /// Bytes of the current payload that have not passed yet.
    payload: u64,
    /// Whether the header of a Close frame has passed.
    is_closing: bool,
}

impl FramePosition {
    /// Moves past `bytes`.
    pub(super) fn advance(&mut self, mut bytes: &[u8]) {
        while let [first, rest @ ..] = bytes {
            if self.payload == 0 {
                self.add_to_header(*first);
                bytes = rest;
            } else {
                let length = self.rest_of_frame().min(bytes.len());
                self.payload -= length as u64;
                bytes = &bytes[length..];
            }
        }
    }

    /// Number of bytes that certainly belong to the current frame; 0 between two frames.
    pub(super) fn rest_of_frame(&self) -> usize {
        if self.header.is_empty() { usize::try_from(self.payload).unwrap_or(usize::MAX) } else { 1 }
    }

    /// Whether a whole Close frame has passed.
    pub(super) fn is_closed(&self) -> bool {
        self.is_closing && self.rest_of_frame() == 0
    }

    fn add_to_header(&mut self, byte: u8) {
        self.header.push(byte);
        let [first, second, rest @ ..] = self.header.as_slice() else { return };

        let short_length = second & !MASKED;
        let length_bytes = match short_length {
            126 => 2,
            127 => 8,
            _ => 0,
        };
        let mask_bytes = if second & MASKED == 0 { 0 } else { MASK_BYTES };
        if rest.len() < length_bytes + mask_bytes {
            return;
        }

        let long_length =
            rest[..length_bytes].iter().fold(0, |length, byte| (length << 8) | u64::from(*byte));
        self.payload = if length_bytes == 0 { u64::from(short_length) } else { long_length };
        self.is_closing |= first & OPCODE == CLOSE;
        self.header.clear();
    }
}

/// A server's Close frame.
pub(super) fn close_frame(code: CloseCode) -> [u8; 4] {
    let [high, low] = u16::from(code).to_be_bytes();
    [FINAL | CLOSE, 2, high, low]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boundaries_are_found_for_each_form_of_length() {
        let mut position = FramePosition::default();
        for (header, length) in [
            (&[0x89, 0][..], 0),
            (&[0x82, 0x83, 1, 2, 3, 4][..], 3),
            (&[0x02, 126, 1, 0][..], 256),
            (&[0x80, 0xff, 0, 0, 0, 0, 0, 1, 0, 0, 1, 2, 3, 4][..], 65_536),
        ] {
            let frame = [header.to_vec(), vec![FINAL | CLOSE; length]].concat();
            for (at, byte) in frame.iter().enumerate() {
                assert_eq!(position.rest_of_frame() == 0, at == 0);
                assert!(position.rest_of_frame() <= frame.len() - at);
                position.advance(&[*byte]);
            }
            position.advance(&frame.repeat(2));
            assert!(position.rest_of_frame() == 0 && !position.is_closed());
        }

        position.advance(&close_frame(CloseCode::Normal));
        assert!(position.is_closed());
    }
}
