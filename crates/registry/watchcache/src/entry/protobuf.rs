//! Lookups in stored protobuf without decoding it. The scan skips all fields that are not on the path.

pub(super) use pintle_schema::protobuf::wire::find;
use pintle_schema::protobuf::wire::{FieldContent, Fields};
pub(super) use pintle_schema::protobuf::{Envelope, MAGIC};

/// Field number of the message in an envelope.
const RAW: u32 = 2;

/// Field number of ObjectMeta in every built-in kind.
pub(super) const METADATA: u32 = 1;

/// The metadata of a stored object. It comes first, so the rest of the object is not touched.
pub(super) fn metadata(stored: &[u8]) -> Option<&[u8]> {
    let message = first(stored.strip_prefix(MAGIC)?, RAW)?;
    first(message, METADATA)
}

/// Whether a stored object is protobuf, and its envelope or a message on the way to the string at `path` is invalid. Such
/// an object can't be decoded.
pub(super) fn is_damaged_along(stored: &[u8], path: &[u32]) -> bool {
    if !stored.starts_with(MAGIC) {
        return false;
    }
    match Envelope::read(stored) {
        Ok(envelope) => is_invalid_along(envelope.raw, path),
        Err(_) => true,
    }
}

fn is_invalid_along(message: &[u8], path: &[u32]) -> bool {
    let Some((wanted, rest)) = path.split_first() else { return false };
    for field in Fields::new(message) {
        let is_invalid = match field {
            Ok((number, _)) if number != *wanted => false,
            Ok((_, FieldContent::Bytes(inner))) => is_invalid_along(inner, rest),
            Ok(_) | Err(_) => true,
        };
        if is_invalid {
            return true;
        }
    }
    false
}

/// The content of the first length-delimited field with this number. The search ends at truncated bytes.
fn first(message: &[u8], wanted: u32) -> Option<&[u8]> {
    let mut fields = Fields::new(message);
    while let Some(Ok((number, content))) = fields.next() {
        if number == wanted
            && let FieldContent::Bytes(bytes) = content
        {
            return Some(bytes);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn find_skips_other_wire_types_and_returns_last() {
        let message = [
            &[0x08, 0x96, 0x01][..],         // 1: varint
            &[0x11, 0, 0, 0, 0, 0, 0, 0, 0], // 2: fixed64
            &[0x1a, 2, b'a', b'b'],          // 3: bytes
            &[0x25, 0, 0, 0, 0],             // 4: fixed32
            &[0x1a, 1, b'c'],                // 3 again
        ]
        .concat();

        assert_eq!(find(&message, &[3]), Some(&b"c"[..]));
        assert_eq!(find(&message, &[2]), None);

        for end in 0..message.len() {
            let _ = find(&message[..end], &[3]);
        }
    }

    #[test]
    fn invalid_varint_ends_the_scan() {
        assert_eq!(first(&[0xff; 20], 1), None);
    }
}
