//! Keys with their values, as printed by etcdctl.

use super::{Fields, is_zero};
use pintle_meta::base64;
use pintle_meta::field::go_quote;
use pintle_wire::mvccpb::KeyValue;
use serde::Serialize;
use std::fmt::Write as _;

/// Key with its value, in JSON. Zero and empty fields are omitted.
#[derive(Debug, Serialize)]
pub(in crate::ctl) struct KeyValueBody {
    #[serde(skip_serializing_if = "String::is_empty")]
    key: String,
    #[serde(skip_serializing_if = "is_zero")]
    create_revision: i64,
    #[serde(skip_serializing_if = "is_zero")]
    mod_revision: i64,
    #[serde(skip_serializing_if = "is_zero")]
    version: i64,
    #[serde(skip_serializing_if = "String::is_empty")]
    value: String,
    #[serde(skip_serializing_if = "is_zero")]
    lease: i64,
}

impl KeyValueBody {
    /// Encodes key and value in base64.
    pub(in crate::ctl) fn of(kv: &KeyValue) -> KeyValueBody {
        KeyValueBody {
            key: base64::encode(&kv.key),
            create_revision: kv.create_revision,
            mod_revision: kv.mod_revision,
            version: kv.version,
            value: base64::encode(&kv.value),
            lease: kv.lease,
        }
    }
}

/// How keys and values are printed with `-w simple`.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::ctl) struct SimpleFormat {
    /// All bytes as `\x61`.
    pub(in crate::ctl) hex: bool,
    /// Without keys.
    pub(in crate::ctl) values_only: bool,
}

impl SimpleFormat {
    /// Appends the key and the value, a line each.
    pub(in crate::ctl) fn append(self, kv: &KeyValue, out: &mut Vec<u8>) {
        let texts = if self.values_only { vec![&kv.value] } else { vec![&kv.key, &kv.value] };
        for text in texts {
            if self.hex {
                text.iter().for_each(|byte| out.extend(format!("\\x{byte:02x}").bytes()));
            } else {
                out.extend_from_slice(text);
            }
            out.push(b'\n');
        }
    }
}

impl Fields {
    /// Appends the fields of a key. `prefix` is `Prev` for previous values.
    pub(in crate::ctl) fn key_value(self, prefix: &str, kv: &KeyValue) -> Fields {
        self.bytes(&format!("{prefix}Key"), &kv.key)
            .value(&format!("{prefix}CreateRevision"), kv.create_revision)
            .value(&format!("{prefix}ModRevision"), kv.mod_revision)
            .value(&format!("{prefix}Version"), kv.version)
            .bytes(&format!("{prefix}Value"), &kv.value)
            .value(&format!("{prefix}Lease"), kv.lease)
    }

    /// Appends bytes, quoted as in Go.
    pub(in crate::ctl) fn bytes(self, name: &str, bytes: &[u8]) -> Fields {
        self.value(name, quoted(bytes))
    }
}

/// Upstream: fmt's verb %q
pub(in crate::ctl) fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from("\"");
    for chunk in bytes.utf8_chunks() {
        let valid = go_quote(chunk.valid());
        text.push_str(&valid[1..valid.len() - 1]);
        for byte in chunk.invalid() {
            // Writing to a string can't fail.
            let _ = write!(text, "\\x{byte:02x}");
        }
    }
    text.push('"');
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_quoted_as_in_go() {
        assert_eq!(quoted(b"k8s\0\n\x0a\xff\"\xc3\xa9"), r#""k8s\x00\n\n\xff\"é""#);
    }

    #[test]
    fn keys_and_values_are_lines() {
        let kv = KeyValue { key: "a".into(), value: "b\0".into(), ..KeyValue::default() };
        let text = |format: SimpleFormat| {
            let mut out = Vec::new();
            format.append(&kv, &mut out);
            String::from_utf8(out).unwrap()
        };

        assert_eq!(text(SimpleFormat::default()), "a\nb\0\n");
        assert_eq!(text(SimpleFormat { hex: true, values_only: true }), "\\x62\\x00\n");
    }
}
