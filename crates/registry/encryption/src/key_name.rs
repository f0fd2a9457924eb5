//! Names of keys, for messages, counts and metrics.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Beginning of every encrypted value.
pub(crate) const ENCRYPTED: &str = "k8s:enc:";

/// Most bytes of a stored value in which its provider and key are looked for.
const HEADER_MAX: usize = 256;

/// Provider and name of a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeyName {
    /// `identity`, `aescbc`, `aesgcm`, `secretbox` or `kms`.
    pub provider: String,
    /// Name of the key, or of the KMS provider. Empty for `identity`.
    pub name: String,
}

impl KeyName {
    pub(crate) fn new(provider: &str, name: &str) -> KeyName {
        KeyName { provider: provider.to_owned(), name: name.to_owned() }
    }

    pub(crate) fn identity() -> KeyName {
        KeyName::new("identity", "")
    }

    /// The key that a stored value names; `None` if it is not encrypted.
    pub fn of_encrypted(stored: &[u8]) -> Option<KeyName> {
        if stored.starts_with(ENCRYPTED.as_bytes()) { Some(KeyName::of_stored(stored)) } else { None }
    }

    /// The key that a stored value names, for one that no configured key matches.
    pub(crate) fn of_stored(stored: &[u8]) -> KeyName {
        let Some(rest) = stored.strip_prefix(ENCRYPTED.as_bytes()) else { return KeyName::identity() };
        let is_text = |byte: &&u8| byte.is_ascii_graphic() || **byte == b' ';
        let text: String =
            rest.iter().take(HEADER_MAX).take_while(is_text).map(|byte| char::from(*byte)).collect();
        let header = text.rsplit_once(':').map_or("", |(header, _)| header);

        let mut segments = header.split(':');
        let provider = match (segments.next(), segments.next()) {
            (Some("kms"), Some("v1")) => "kms v1",
            (Some(provider), Some(_)) => provider,
            _ => "unknown",
        };

        // Nothing but a colon ends a name, and random bytes follow it. Only names that end with a time of day,
        // as those of k3s, are known to contain colons.
        let mut name: Vec<&str> = segments.next().into_iter().collect();
        name.extend(segments.take_while(|segment| begins_with_two_digits(segment)));
        KeyName::new(provider, &name.join(":"))
    }
}

fn begins_with_two_digits(text: &str) -> bool {
    text.as_bytes().first_chunk::<2>().is_some_and(|start| start.iter().all(u8::is_ascii_digit))
}

impl fmt::Display for KeyName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.provider.as_str() {
            "identity" => f.write_str("the provider identity"),
            "kms" | "kms v1" => write!(f, "the {} provider {:?}", self.provider, self.name),
            provider => write!(f, "the {provider} key {:?}", self.name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_read_without_the_encrypted_bytes() {
        let cases: [(&[u8], &str); 7] = [
            (b"k8s\0plain", "the provider identity"),
            (b"k8s:enc:aescbc:v1:key1:\x01\xff", r#"the aescbc key "key1""#),
            (b"k8s:enc:aesgcm:v1:key1:a:b\xff:", r#"the aesgcm key "key1""#),
            (b"k8s:enc:aescbc:v1:k-2026-01-02T03:04:05Z:12\0", r#"the aescbc key "k-2026-01-02T03:04:05Z""#),
            (b"k8s:enc:kms:v2:vault:\n\x20", r#"the kms provider "vault""#),
            (b"k8s:enc:kms:v1:vault:\0", r#"the kms v1 provider "vault""#),
            (b"k8s:enc:\xff", r#"the unknown key """#),
        ];
        for (stored, name) in cases {
            assert_eq!(KeyName::of_stored(stored).to_string(), name);
        }
    }
}
