//! Apply configuration of the Pod: about 2 KB, and 4 KB with defaults and managed fields.

/// JSON, as sent by clients.
pub(crate) const CONFIG: &str = include_str!("../../src/pod.json").trim_ascii_end();
