//! The random ID of a member's log. It is stored with the vote, so each segment has it, and so has the witness in the
//! data directory. A log on a disk of its own therefore can't be continued with the state of another directory.

use super::codec::invalid;
use super::types::Runtime;
use bytes::Bytes;
use openraft::AsyncRuntime;
use prost::Message;
use rand_of_openraft::RngExt;
use std::io;

/// Follows the encoded vote. Releases before 0.4.0 skip it as an unknown field, and store their votes without it.
#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct LogIdentity {
    #[prost(fixed64, optional, tag = "16")]
    id: Option<u64>,
}

impl LogIdentity {
    /// The ID that was stored with `vote`, or a new one.
    pub(super) fn of(vote: Option<Bytes>) -> io::Result<LogIdentity> {
        let stored = LogIdentity::decode(vote.unwrap_or_default()).map_err(invalid)?;
        Ok(LogIdentity { id: stored.id.or_else(|| Some(Runtime::thread_rng().random())) })
    }

    pub(super) fn append_to(self, vote: &[u8]) -> Bytes {
        [vote, &self.encode_to_vec()].concat().into()
    }
}

/// Whether the last two of these stored votes have the same ID, if both have one. Those are the newest vote in the
/// segments, and that of the witness. Earlier ones may be from before a downgrade.
pub(crate) fn are_of_one_log(mut votes: Vec<Bytes>) -> io::Result<bool> {
    let last = LogIdentity::decode(votes.pop().unwrap_or_default()).map_err(invalid)?;
    let before = LogIdentity::decode(votes.pop().unwrap_or_default()).map_err(invalid)?;
    Ok(last.id.zip(before.id).is_none_or(|(last, before)| last == before))
}
