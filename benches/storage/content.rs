//! Keys and values like those of Kubernetes.

use bytes::Bytes;
use rand::RngCore;

/// Size of a value, in bytes: a small object.
pub(crate) const VALUE_BYTES: usize = 1024;

/// Common prefix of all keys.
pub(crate) const PREFIX: &str = "/registry/pods/namespace-1/";

/// Key of an object.
pub(crate) fn key(number: u64) -> Bytes {
    format!("{PREFIX}workload-6d4cf56db6-{number:08}").into()
}

/// End of the range of all keys with [`PREFIX`].
pub(crate) fn prefix_end() -> Bytes {
    // `0` is the byte after `/`.
    format!("{}0", PREFIX.trim_end_matches('/')).into()
}

/// Random value, which can't be compressed.
pub(crate) fn value() -> Bytes {
    let mut value = vec![0; VALUE_BYTES];
    rand::rng().fill_bytes(&mut value);
    value.into()
}
