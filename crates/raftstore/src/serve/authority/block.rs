//! Corrects `:authority` in a header block.
//!
//! The dynamic table is not tracked. A value is replaced by one of the same length, so the tables of both sides keep
//! the same entries and sizes, and later references of the client remain valid.

use http::uri::Authority;
use pintle_http2::{Field, Malformed, Text};

/// Returns the fields, with invalid values of `:authority` replaced.
pub(super) fn rewrite_authority(mut fields: &[u8]) -> Result<Vec<u8>, Malformed> {
    let mut written = Vec::with_capacity(fields.len());
    while !fields.is_empty() {
        let (field, sent) = Field::read(&mut fields)?;
        if !field.has_name(":authority") {
            written.extend_from_slice(sent);
            continue;
        }

        // The entry in the static table has an empty value. A request without the field is valid.
        let Field::Literal(name, value, indexing) = field else { continue };
        let value = value.decode()?;
        if Authority::try_from(&*value).is_ok() {
            written.extend_from_slice(sent);
        } else {
            let value: Vec<u8> = value.iter().copied().map(to_unreserved).collect();
            Field::Literal(name, Text::plain(&value), indexing).write(&mut written);
        }
    }
    Ok(written)
}

/// Replaces a byte that is not allowed in a host (RFC 3986, unreserved).
fn to_unreserved(byte: u8) -> u8 {
    if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) { byte } else { b'-' }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn raw(prefix: &[u8], value: &[u8]) -> Vec<u8> {
        let mut field = Vec::new();
        Field::new("", value).write(&mut field);
        // The first two bytes are the empty name.
        [prefix, &field[2..]].concat()
    }

    #[test]
    fn finds_every_form_of_a_literal() {
        let named = raw(&[0x40], b":authority");
        for head in [&[0x41][..], &[0x01], &[0x11], &named] {
            let valid = raw(head, b"127.0.0.1:2379");
            assert_eq!(rewrite_authority(&valid), Ok(valid));
            let rewritten = raw(head, b"http---127.0.0.1-2379");
            assert_eq!(rewrite_authority(&raw(head, b"http://127.0.0.1:2379")), Ok(rewritten));
        }
    }

    #[test]
    fn decodes_huffman_values() {
        // The request in RFC 7541, C.4.1, and the same with `http://a` instead of `www.example.com`.
        let valid = [
            0x82, 0x86, 0x84, 0x41, 0x8c, 0xf1, 0xe3, 0xc2, 0xe5, 0xf2, 0x3a, 0x6b, 0xa0, 0xab, 0x90, 0xf4,
            0xff,
        ];
        assert_eq!(rewrite_authority(&valid), Ok(valid.to_vec()));

        let invalid = [&valid[..4], &[0x86, 0x9d, 0x29, 0xae, 0xe3, 0x0c, 0x0f], &[0x90]].concat();
        let rewritten = [&valid[..3], &raw(&[0x41], b"http---a"), &[0x90]].concat();
        assert_eq!(rewrite_authority(&invalid), Ok(rewritten));
    }

    #[test]
    fn keeps_other_fields() {
        let others = [vec![0x3f, 0xe1, 0x1f, 0x82, 0xbe], raw(&[0x00, 1, b'a'], &[b'/'; 300])].concat();
        let block = [&others[..], &raw(&[0x41], &[b'/'; 300]), &others].concat();
        let expected = [&others[..], &raw(&[0x41], &[b'-'; 300]), &others].concat();
        assert_eq!(rewrite_authority(&block), Ok(expected));
        assert_eq!(rewrite_authority(&others), Ok(others));
    }

    #[test]
    fn omits_an_empty_authority() {
        assert_eq!(rewrite_authority(&[0x82, 0x81, 0x84]), Ok(vec![0x82, 0x84]));
    }

    #[test]
    fn rejects_malformed_blocks() {
        for block in
            [&[0x41][..], &[0x41, 0x05, b'a'], &[0x7f, 0x80, 0x80, 0x80, 0x80, 0x80], &[0x41, 0x81, 0]]
        {
            assert_eq!(rewrite_authority(block), Err(Malformed), "{block:x?}");
        }
    }
}
