//! Keys and values of the history. Each value is a number that is written only once.

use crate::history::KeyRequest;
use bytes::Bytes;
use pintle_storage::{Compare, KeyValue, Op, Payload, Relation, Target, Txn};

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
    let hash = value.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let padding = (hash % PADDING_MAX) as usize;
    format!("{value} {:.<padding$}", "").into()
}

/// Number of a stored value; `None` if the value is not part of the history.
pub fn value_of(kv: &KeyValue) -> Option<u64> {
    let Payload::Bytes(bytes) = &kv.payload else { return None };
    let text = std::str::from_utf8(bytes).ok()?;
    let (number, padding) = text.split_once(' ').unwrap_or((text, ""));
    let number = number.parse().ok()?;

    // The simulation writes numbers without padding.
    let is_intact = padding.is_empty() || self::text(number) == *bytes;
    if is_intact { Some(number) } else { None }
}

/// Transaction of a request that is not a read. `encode` returns the stored value of a number.
pub fn write_txn(key: u32, request: KeyRequest, encode: fn(u64) -> Bytes) -> Txn {
    let put = |value| Op::put(name(key), encode(value));

    match request {
        KeyRequest::Put(value) => Txn::new().then(put(value)),
        KeyRequest::Swap { from, to } => {
            let expected = from.map_or(Target::Version(0), |value| Target::Value(encode(value)));
            Txn::new().when(Compare::new(name(key), Relation::Equal, expected)).then(put(to))
        }
        KeyRequest::Delete | KeyRequest::Get => Txn::new().then(Op::delete(name(key))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_storage::Revision;

    fn read(payload: Bytes) -> Option<u64> {
        value_of(&KeyValue {
            key: name(1),
            payload: Payload::Bytes(payload),
            create_revision: Revision::FIRST,
            mod_revision: Revision::FIRST,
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
