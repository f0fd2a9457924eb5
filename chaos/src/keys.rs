//! Keys and values of the clients. Each value is a number that is written only once.

use crate::history::KeyRequest;
use bytes::Bytes;
use pintle_storage::{Compare, Op, Relation, Target, Txn};

/// Prefix of all keys, also of those that faults write.
pub const ALL: &str = "/";
/// Prefix of keys that are written one at a time.
pub const SINGLE: &str = "/chaos/";
/// Prefix of keys that are written in one transaction.
pub const TOGETHER: &str = "/together/";
/// Prefix of keys with leases.
pub const LEASED: &str = "/leased/";
/// Prefix without any keys.
pub const QUIET: &str = "/quiet/";
/// Maximum padding of a value, in bytes.
const PADDING_MAX: u64 = 3000;

/// The single keys of a run, and the size of its values.
#[derive(Clone, Copy, Debug)]
pub struct KeySpace {
    /// Number of single keys; few keys mean many conflicts.
    pub keys: u32,
    /// Whether values have many sizes, up to 3 kB.
    pub has_padding: bool,
}

impl KeySpace {
    /// Stored value of a number.
    pub(crate) fn value(self, number: u64) -> Bytes {
        if self.has_padding { padded(number) } else { number.to_string() }.into()
    }

    /// Transaction of a request that is not a read.
    pub(crate) fn txn(self, key: u32, request: KeyRequest) -> Txn {
        let put = |number| Op::put(name(key), self.value(number));

        match request {
            KeyRequest::Put(number) => Txn::new().then(put(number)),
            KeyRequest::Swap { from, to } => {
                let expected = from.map_or(Target::Version(0), |number| Target::Value(self.value(number)));
                Txn::new().when(Compare::new(name(key), Relation::Equal, expected)).then(put(to))
            }
            KeyRequest::Delete | KeyRequest::Get => Txn::new().then(Op::delete(name(key))),
        }
    }
}

/// Storage key of a single key.
pub(crate) fn name(key: u32) -> Bytes {
    format!("{SINGLE}{key:04}").into()
}

/// The number, followed by padding whose length depends on it.
fn padded(number: u64) -> String {
    let hash = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let padding = (hash % PADDING_MAX) as usize;
    format!("{number} {:.<padding$}", "")
}

/// A stored value as it is recorded: without its padding, if that is intact. A long run could not keep all of it.
pub(crate) fn without_padding(stored: &[u8]) -> Bytes {
    let digits = stored.split(|byte| *byte == b' ').next().unwrap_or_default();
    let is_intact = digits.len() < stored.len() && padded(number(digits)).as_bytes() == stored;
    Bytes::copy_from_slice(if is_intact { digits } else { stored })
}

/// Number of a recorded value. A damaged value has `u64::MAX`, which no client writes.
pub(crate) fn number(recorded: &[u8]) -> u64 {
    std::str::from_utf8(recorded).ok().and_then(|text| text.parse().ok()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_contains_its_number_and_truncation_is_detected() {
        let read = |stored: &str| number(&without_padding(stored.as_bytes()));
        for value in [0, 1, 77, u64::MAX - 1] {
            assert_eq!(read(&padded(value)), value);
        }
        assert_eq!(read("77"), 77);

        let whole = padded(7);
        assert_eq!(read(&whole[..whole.len() - 1]), u64::MAX);
        assert_eq!(read(""), u64::MAX);
    }
}
