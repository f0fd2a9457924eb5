//! Keys and values of the history. Each value is a number that is written only once.

use bytes::Bytes;
use pintle_storage::{KeyValue, Payload};

/// Prefix of all keys.
pub const PREFIX: &str = "/chaos/";
/// Maximum padding of a value, in bytes.
const PADDING_MAX: u64 = 3000;

/// Storage key of a key number.
pub fn name(key: u32) -> Bytes {
    format!("{PREFIX}{key:04}").into()
}

/// Stored value of a number: the number, followed by padding whose length depends on it, so that values have many
/// sizes.
pub fn text(value: u64) -> Bytes {
    let padding =
        usize::try_from(value.wrapping_mul(0x9e37_79b9_7f4a_7c15) % PADDING_MAX).unwrap_or_default();
    format!("{value} {:.<padding$}", "").into()
}

/// Number of a stored value; `None` if the value is not part of the history.
pub fn value_of(kv: &KeyValue) -> Option<u64> {
    let Payload::Bytes(bytes) = &kv.payload else { return None };
    let text = std::str::from_utf8(bytes).ok()?;
    let (number, padding) = text.split_once(' ').unwrap_or((text, ""));
    let number = number.parse().ok()?;
    (padding.is_empty() || self::text(number) == *bytes).then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_storage::Revision;

    fn read(payload: Bytes) -> Option<u64> {
        let create_revision = Revision::FIRST;
        let mod_revision = Revision::FIRST;
        value_of(&KeyValue {
            key: name(1),
            payload: Payload::Bytes(payload),
            create_revision,
            mod_revision,
            version: 1,
            lease: None,
            stale: false,
        })
    }

    #[test]
    fn value_contains_its_number_and_truncation_is_detected() {
        for value in [0, 1, 77, u64::MAX] {
            assert_eq!(read(text(value)), Some(value));
        }
        assert_eq!(read("77".into()), Some(77));
        let whole = text(7);
        assert_eq!(read(whole.slice(..whole.len() - 1)), None);
        assert_eq!(read("".into()), None);
    }
}
