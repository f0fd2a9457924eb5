//! Lookups in stored protobuf without decoding it. The scan skips all fields that are not on the path.

pub(super) use pintle_schema::protobuf::wire::find;
use pintle_schema::protobuf::wire::{FieldContent, Fields};
pub(super) use pintle_schema::protobuf::{Envelope, MAGIC};

/// Length-delimited fields of a message, in order. Stops at truncated bytes.
pub(super) fn contents(message: &[u8]) -> impl Iterator<Item = (u32, &[u8])> {
    Fields::new(message).map_while(Result::ok).filter_map(|(number, field)| match field {
        FieldContent::Bytes(content) => Some((number, content)),
        _ => None,
    })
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
        assert_eq!(contents(&[0xff; 20]).next(), None);
    }
}
