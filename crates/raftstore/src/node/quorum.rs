//! Checks whether a cluster keeps its quorum after a membership change: etcd's `--strict-reconfig-check`
//! (server/etcdserver/server.go: mayAddMember, mayRemoveMember, mayPromoteMember). Runs before a change enters the log,
//! without communication.

use super::{NodeError, Result};

/// A member as the leader knows it when a change is requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MemberHealth {
    pub(super) id: u64,
    pub(super) role: Role,
    /// Whether it has started at least once.
    pub(super) is_started: bool,
    /// Whether it responds to the leader now.
    pub(super) is_reachable: bool,
}

/// Role of a member in the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Voter,
    /// Added as a voter. It votes after it has started and caught up.
    JoiningVoter,
    Learner,
}

/// Rejects a new member if the existing members would not have a quorum without it. For a new voter, only started
/// members count. A second member can always be added to a single one.
pub(super) fn check_add(members: &[MemberHealth], role: Role) -> Result<()> {
    let members = voters_and_joining(members);
    if members.len() == 1 {
        return Ok(());
    }

    let size = members.len() + 1;
    let quorum = size / 2 + 1;
    if role != Role::Learner {
        check_started(&members, quorum)?;
    }
    check_reachable(&members, quorum)
}

/// Rejects the removal of a member if no majority of started and reachable members would be left.
pub(super) fn check_remove(members: &[MemberHealth], id: u64) -> Result<()> {
    // Only voters count for the quorum.
    if members.iter().any(|member| member.id == id && member.role != Role::Voter) {
        return Ok(());
    }

    let mut remaining = voters_and_joining(members);
    remaining.retain(|member| member.id != id);
    check_majority(&remaining)
}

/// Rejects a set of voters that has no quorum and so could not even commit its own change. This is checked even without
/// the strict check, because the cluster could never recover.
pub(super) fn check_voters(members: &[MemberHealth], voters: impl Fn(&MemberHealth) -> bool) -> Result<()> {
    let voters: Vec<MemberHealth> = members.iter().copied().filter(voters).collect();
    check_majority(&voters)
}

fn voters_and_joining(members: &[MemberHealth]) -> Vec<MemberHealth> {
    members.iter().copied().filter(|member| member.role != Role::Learner).collect()
}

fn check_majority(members: &[MemberHealth]) -> Result<()> {
    let quorum = members.len() / 2 + 1;
    check_started(members, quorum)?;
    check_reachable(members, quorum)
}

fn check_started(members: &[MemberHealth], quorum: usize) -> Result<()> {
    let started = members.iter().filter(|member| member.is_started).count();
    if started < quorum { Err(NodeError::NotEnoughMembers) } else { Ok(()) }
}

fn check_reachable(members: &[MemberHealth], quorum: usize) -> Result<()> {
    let reachable = members.iter().filter(|member| member.is_reachable).count();
    if reachable < quorum { Err(NodeError::Unhealthy) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates members 1, 2, ...: `+` reachable, `-` unreachable, `n` joining and never started, `l` learner.
    fn members(text: &str) -> Vec<MemberHealth> {
        let member = |(id, state): (u64, char)| MemberHealth {
            id,
            role: match state {
                'n' => Role::JoiningVoter,
                'l' => Role::Learner,
                _ => Role::Voter,
            },
            is_started: state != 'n',
            is_reachable: matches!(state, '+' | 'l'),
        };
        (1..).zip(text.chars()).map(member).collect()
    }

    #[test]
    fn a_voter_is_added_only_if_the_others_have_a_quorum_without_it() {
        for accepted in ["+", "+l", "++", "+++", "+++-", "++++-", "+++n"] {
            assert_eq!(check_add(&members(accepted), Role::Voter), Ok(()), "{accepted}");
        }
        for rejected in ["++-", "+++--"] {
            assert_eq!(check_add(&members(rejected), Role::Voter), Err(NodeError::Unhealthy), "{rejected}");
        }
        for rejected in ["+n", "++n", "+++nn"] {
            assert_eq!(
                check_add(&members(rejected), Role::Voter),
                Err(NodeError::NotEnoughMembers),
                "{rejected}"
            );
        }

        assert_eq!(check_add(&members("+++l"), Role::Learner), Ok(()));
        assert_eq!(check_add(&members("++-"), Role::Learner), Err(NodeError::Unhealthy), "as etcd");
    }

    #[test]
    fn a_voter_is_removed_only_if_the_others_have_a_quorum_without_it() {
        for (accepted, id) in
            [("+++", 1), ("++-", 3), ("++", 2), ("++++-", 1), ("+++-", 2), ("++n", 3), ("+l", 2)]
        {
            assert_eq!(check_remove(&members(accepted), id), Ok(()), "{accepted} {id}");
        }

        assert_eq!(check_remove(&members("++-"), 2), Err(NodeError::Unhealthy));
        assert_eq!(check_remove(&members("+++--"), 1), Err(NodeError::Unhealthy));
        assert_eq!(check_remove(&members("++n"), 2), Err(NodeError::NotEnoughMembers));
        assert_eq!(check_remove(&members("+"), 1), Err(NodeError::NotEnoughMembers));
        assert_eq!(check_remove(&members("+l"), 1), Err(NodeError::NotEnoughMembers));
    }

    #[test]
    fn rejects_voters_without_a_quorum() {
        let voters = |text: &str| check_voters(&members(text), |member| member.role == Role::Voter);
        assert_eq!(voters("++-n"), Ok(()));
        assert_eq!(voters("+-"), Err(NodeError::Unhealthy));
        assert_eq!(voters("l"), Err(NodeError::NotEnoughMembers));
    }
}
