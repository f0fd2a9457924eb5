//! Lookups in stored protobuf without decoding it. The scan skips all fields that are not on the path.
//!
//! A decoder merges the fields that have one number. No API server writes a field twice, so the scan does not imitate
//! that: such a message is [`Unreadable`], like an invalid one.

use super::Unreadable;
pub(super) use pintle_schema::protobuf::MAGIC;
pub(super) use pintle_schema::protobuf::wire::find;
use pintle_schema::protobuf::wire::{FieldContent, Fields};

/// Field number of the message in an envelope.
const RAW: u32 = 2;

/// Field number of ObjectMeta in every built-in kind.
pub(super) const METADATA: u32 = 1;

/// The content of the length-delimited field at `path` in a stored object. It is empty if the field is not set.
pub(super) fn content_at<'a>(stored: &'a [u8], path: &[u32]) -> Result<&'a [u8], Unreadable> {
    let envelope = stored.strip_prefix(MAGIC).filter(|envelope| !envelope.is_empty()).ok_or(Unreadable)?;
    let mut content = only(envelope, RAW)?;
    for number in path {
        content = only(content, *number)?;
    }
    Ok(content)
}

fn only(message: &[u8], wanted: u32) -> Result<&[u8], Unreadable> {
    let mut found = None;
    for field in Fields::new(message) {
        match field {
            Ok((number, _)) if number != wanted => {}
            Ok((_, FieldContent::Bytes(content))) if found.is_none() => found = Some(content),
            _ => return Err(Unreadable),
        }
    }
    Ok(found.unwrap_or_default())
}

/// The metadata of a stored object that is known to have it only once. The rest of the object is not touched.
pub(super) fn metadata(stored: &[u8]) -> Option<&[u8]> {
    let message = first(stored.strip_prefix(MAGIC)?, RAW)?;
    first(message, METADATA)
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
