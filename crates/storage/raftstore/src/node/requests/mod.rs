//! Reads and writes of keys. A request is checked here, and then proposed or read on the leader, or forwarded to it.

pub(super) mod check;
pub(super) mod cut_off;
pub(crate) mod first_revision;
pub(super) mod kv;
pub(super) mod propose;
pub(super) mod range_stream;
pub(super) mod read;
pub(super) mod spans;
