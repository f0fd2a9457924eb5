//! Conversion of messages between members from and to openraft's types.

use super::codec::{decode_entry, encode_entry, invalid, read_log_id, read_vote, wire_log_id, wire_vote};
use super::types::{Config, Vote};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use pintle_wire::pintle::peer as wire;
use pintle_wire::pintle::peer::append_response::Outcome;
use std::io;

/// Maximum accepted term. Every election increments the term by one, so a member with a term near the maximum of `u64`
/// could not continue.
pub(super) const TERM_MAX: u64 = u64::MAX >> 16;

pub(super) fn wire_append(request: &AppendEntriesRequest<Config>, acknowledged: u64) -> wire::AppendRequest {
    // A leader announces only a commit of its own term. Until it has one, openraft repeats what an earlier leader has said,
    // even in a request that it has rejected. After a majority has lost data, that entry may be in no log.
    let term = request.vote.leader_id.term;
    let committed = request.leader_commit.filter(|committed| committed.leader_id.term == term);

    wire::AppendRequest {
        vote: Some(wire_vote(&request.vote)),
        previous: request.prev_log_id.as_ref().map(wire_log_id),
        entries: request.entries.iter().map(encode_entry).collect(),
        committed: committed.as_ref().map(wire_log_id),
        acknowledged,
        term_nonces: Vec::new(),
    }
}

pub(super) fn read_append(request: wire::AppendRequest) -> io::Result<AppendEntriesRequest<Config>> {
    let request = AppendEntriesRequest {
        vote: vote(request.vote)?,
        prev_log_id: request.previous.map(read_log_id),
        entries: request.entries.into_iter().map(decode_entry).collect::<io::Result<_>>()?,
        leader_commit: request.committed.map(read_log_id),
    };
    check_append(&request)?;
    Ok(request)
}

/// Rejects invalid entries. openraft trusts that entries are contiguous, and the log would have a gap.
fn check_append(request: &AppendEntriesRequest<Config>) -> io::Result<()> {
    if !request.vote.committed {
        return Err(invalid("entries from a member that is not a leader"));
    }

    let mut last = request.prev_log_id;
    for entry in &request.entries {
        let id = entry.log_id;
        // Within a log, indexes are consecutive and terms never decrease. No entry is newer than its leader's term.
        let follows = match last {
            None => id.index == 0,
            Some(last) => {
                Some(id.index) == last.index.checked_add(1) && id.leader_id.term >= last.leader_id.term
            }
        };
        if !follows || id.leader_id.term > request.vote.leader_id.term {
            return Err(invalid(format!("entry {id} does not follow the previous one")));
        }
        last = Some(id);
    }
    Ok(())
}

pub(super) fn wire_appended(result: &AppendResult<Config>) -> wire::AppendResponse {
    let outcome = match result {
        Ok(through) => Outcome::Matched(wire::Matched { through: through.as_ref().map(wire_log_id) }),
        Err(AppendError::Conflict { log_id, .. }) => Outcome::Conflict(wire_log_id(log_id)),
        Err(AppendError::HigherVote(vote)) => Outcome::HigherVote(wire_vote(vote)),
    };
    wire::AppendResponse { outcome: Some(outcome), ..wire::AppendResponse::default() }
}

/// Converts the response to an append request. `None` if the member has no disk space.
pub(super) fn read_appended(response: wire::AppendResponse) -> io::Result<Option<AppendResult<Config>>> {
    match response.outcome {
        Some(Outcome::Matched(matched)) => Ok(Some(Ok(matched.through.map(read_log_id)))),
        Some(Outcome::Conflict(id)) => {
            Ok(Some(Err(AppendError::Conflict { log_id: read_log_id(id), hint: None })))
        }
        Some(Outcome::HigherVote(vote)) => Ok(Some(Err(AppendError::HigherVote(read_vote(vote))))),
        Some(Outcome::NoSpace(_)) => Ok(None),
        None => Err(invalid("the response has no result")),
    }
}

pub(super) fn wire_vote_request(request: &VoteRequest<Config>, pre_vote: bool) -> wire::VoteRequest {
    wire::VoteRequest {
        vote: Some(wire_vote(&request.vote)),
        last: request.last_log_id.as_ref().map(wire_log_id),
        leadership_transfer: request.leadership_transfer_from.is_some(),
        pre_vote,
        term_nonces: Vec::new(),
    }
}

/// Converts a vote request for a member whose vote is `own`.
pub(super) fn read_vote_request(request: wire::VoteRequest, own: Vote) -> io::Result<VoteRequest<Config>> {
    let vote = vote(request.vote)?;
    if vote.committed {
        return Err(invalid("a leader requests votes"));
    }

    // The message does not name the leader that has begun a transfer. Its successor campaigns in the next term, and a
    // term has one leader. So a late request of an earlier transfer does not disturb a later leader.
    let follows_that_leader = own.committed && own.leader_id.term + 1 == vote.leader_id.term;
    let leadership_transfer_from = (request.leadership_transfer && follows_that_leader).then_some(own);
    Ok(VoteRequest { vote, last_log_id: request.last.map(read_log_id), leadership_transfer_from })
}

pub(super) fn wire_voted(response: &VoteResponse<Config>) -> wire::VoteResponse {
    wire::VoteResponse {
        vote: Some(wire_vote(&response.vote)),
        granted: response.vote_granted,
        last: response.last_log_id.as_ref().map(wire_log_id),
    }
}

pub(super) fn read_voted(response: wire::VoteResponse) -> io::Result<VoteResponse<Config>> {
    Ok(VoteResponse::new(vote(response.vote)?, response.last.map(read_log_id), response.granted))
}

pub(super) fn wire_transfer(request: &TransferLeaderRequest<Config>) -> wire::TransferLeaderRequest {
    wire::TransferLeaderRequest {
        from: Some(wire_vote(request.from_leader())),
        to: *request.to_node_id(),
        last: request.last_log_id().map(wire_log_id),
    }
}

pub(super) fn read_transfer(
    request: wire::TransferLeaderRequest,
) -> io::Result<TransferLeaderRequest<Config>> {
    Ok(TransferLeaderRequest::new(vote(request.from)?, request.to, request.last.map(read_log_id)))
}

pub(super) fn vote(vote: Option<pintle_wire::pintle::raft::Vote>) -> io::Result<Vote> {
    let vote = vote.ok_or_else(|| invalid("the message has no vote"))?;
    if vote.term > TERM_MAX {
        return Err(invalid(format!("term {} is too high", vote.term)));
    }
    Ok(read_vote(vote))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::codec::encode_entry;
    use crate::raft::types::Entry;
    use openraft::EntryPayload;
    use openraft::vote::leader_id_std::CommittedLeaderId;
    use pintle_wire::pintle::raft as raft_wire;

    fn append(term: u64, previous: Option<(u64, u64)>, entries: &[(u64, u64)]) -> wire::AppendRequest {
        let entry = |(term, index): &(u64, u64)| {
            let log_id = openraft::LogId::new(CommittedLeaderId::new(*term), *index);
            encode_entry(&Entry { log_id, payload: EntryPayload::Blank })
        };
        wire::AppendRequest {
            vote: Some(raft_wire::Vote { term, node: 1, committed: true }),
            previous: previous.map(|(term, index)| raft_wire::LogId { term, index }),
            entries: entries.iter().map(entry).collect(),
            ..wire::AppendRequest::default()
        }
    }

    #[test]
    fn a_transfer_overrides_only_the_leader_that_has_begun_it() {
        let vote = |term, node, committed| read_vote(raft_wire::Vote { term, node, committed });
        let leader = vote(3, 1, true);
        let ordinary = VoteRequest::new(vote(4, 2, false), None);
        let transfer = VoteRequest { leadership_transfer_from: Some(leader), ..ordinary.clone() };
        let received = |request, own| read_vote_request(wire_vote_request(request, false), own).unwrap();

        assert_eq!(received(&transfer, leader), transfer);
        assert_eq!(received(&ordinary, leader), ordinary);
        for other in [vote(2, 3, true), vote(3, 3, false), vote(4, 3, true), vote(5, 1, true)] {
            assert_eq!(received(&transfer, other), ordinary, "{other}");
        }
    }

    #[test]
    fn a_leader_announces_only_a_commit_of_its_own_term() {
        let announced = |term| {
            let committed = Some(raft_wire::LogId { term, index: 9 });
            let request = read_append(wire::AppendRequest { committed, ..append(3, Some((2, 7)), &[]) });
            wire_append(&request.unwrap(), 0).committed.map(|committed| committed.index)
        };
        assert_eq!(announced(2), None);
        assert_eq!(announced(3), Some(9));
    }

    #[test]
    fn passes_only_valid_messages_to_consensus() {
        for valid in [
            append(3, None, &[(0, 0), (1, 1)]),
            append(3, Some((2, 7)), &[(2, 8), (3, 9)]),
            append(3, Some((2, 7)), &[]),
        ] {
            assert!(read_append(valid).is_ok());
        }

        let no_leader = raft_wire::Vote { term: 3, node: 1, committed: false };
        for malformed in [
            append(3, None, &[(1, 1)]),
            append(3, Some((2, 7)), &[(2, 9)]),
            append(3, Some((2, 7)), &[(2, 8), (1, 9)]),
            append(3, Some((2, 7)), &[(4, 8)]),
            append(3, Some((2, u64::MAX)), &[(2, 0)]),
            append(u64::MAX, None, &[]),
            wire::AppendRequest { vote: Some(no_leader), ..append(3, None, &[]) },
            wire::AppendRequest { vote: None, ..append(3, None, &[]) },
        ] {
            assert!(read_append(malformed.clone()).is_err(), "{malformed:?}");
        }
    }
}
