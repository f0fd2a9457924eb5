//! Raft, with atomic elections and one change of the members at a time.

use crate::world::{
    Entry, Group, MACHINES, Member, Membership, Process, Rule, World, is_quorum, membership, require,
};
use pintle_raftstore::node::recovery::State;

impl World {
    pub(crate) fn elect(&mut self, candidate: usize, voters: Group) -> Option<()> {
        let own = &self.machines[candidate];
        let members = membership(&own.dir.log);
        require(own.dir.state == State::Member && is_quorum(members, |machine| voters[machine]))?;

        let voters = || (0..MACHINES).filter(|machine| voters[*machine]);
        let mut term = 0;
        for voter in voters() {
            let machine = &self.machines[voter];
            require(machine.is_member(members[voter]) && members[voter]?.is_voter)?;
            require(own.dir.last() >= machine.dir.last())?;
            term = term.max(machine.dir.term + 1);
        }

        if self.committed_on(candidate) < self.committed.len() {
            self.broken = Some(Rule::KeepCommittedEntries);
        }
        for voter in voters() {
            self.machines[voter].dir.term = term;
            self.machines[voter].process = Process::Following;
        }
        self.machines[candidate].process = Process::Leading { matched: [0; MACHINES] };
        self.append(candidate, members)
    }

    pub(crate) fn write(&mut self, leader: usize) -> Option<()> {
        self.writes_left = self.writes_left.checked_sub(1)?;
        self.append(leader, membership(&self.machines[leader].dir.log))
    }

    /// Sends the first `count` entries of the leader. The acknowledgement outlasts a later loss of the follower.
    pub(crate) fn replicate(&mut self, leader: usize, follower: usize, count: usize) -> Option<()> {
        let [from, to] = self.machines.get_disjoint_mut([leader, follower]).ok()?;
        let Process::Leading { matched } = &mut from.process else { return None };
        require(to.is_member(membership(&from.dir.log)[follower]))?;
        if to.dir.term > from.dir.term {
            from.dir.term = to.dir.term;
            from.process = Process::Following;
            return Some(());
        }

        let entries = &from.dir.log[..count.min(from.dir.log.len())];
        require(count > to.dir.log.len())?;
        to.dir.log = entries.to_vec();
        to.dir.term = from.dir.term;
        to.process = Process::Following;
        matched[follower] = entries.len();

        self.commit(leader)
    }

    pub(crate) fn promote(&mut self, leader: usize, learner: usize) -> Option<()> {
        let member = membership(&self.committed)[learner]?;
        // The real leader, too, promotes a learner that is still behind.
        require(!member.is_voter && self.machines[learner].is_member(Some(member)))?;
        self.change(leader, learner, Some(Member { is_voter: true, claimant: None, ..member }))
    }

    pub(crate) fn remove(&mut self, leader: usize, member: usize) -> Option<()> {
        self.removals_left = self.removals_left.checked_sub(1)?;
        self.change(leader, member, None)
    }

    /// Changes the member on one machine, if the voters after the change have a quorum.
    pub(crate) fn change(&mut self, leader: usize, machine: usize, member: Option<Member>) -> Option<()> {
        let log = &self.machines[leader].dir.log;
        let mut members = membership(log);
        let has_no_open_change = log
            .iter()
            .skip(self.committed.len())
            .all(|entry| entry.membership == membership(&self.committed));
        require(self.confirmed_leader() == Some(leader) && has_no_open_change)?;

        members[machine] = member;
        require(is_quorum(members, |voter| self.machines[voter].is_member(members[voter])))?;
        self.append(leader, members)
    }

    /// The leader that has committed an entry, and that a quorum still follows.
    pub(crate) fn confirmed_leader(&self) -> Option<usize> {
        let term = self.committed.last()?.term;
        self.machines.iter().position(|leader| {
            let members = membership(&leader.dir.log);
            let follows = |voter: usize| {
                self.machines[voter].is_member(members[voter]) && self.machines[voter].dir.term == term
            };
            matches!(leader.process, Process::Leading { .. })
                && leader.dir.term == term
                && is_quorum(members, follows)
        })
    }

    fn append(&mut self, leader: usize, membership: Membership) -> Option<()> {
        let dir = &mut self.machines[leader].dir;
        dir.log.push(Entry { term: dir.term, membership });
        self.commit(leader)
    }

    /// Returns `None` if the machine does not lead.
    fn commit(&mut self, leader: usize) -> Option<()> {
        let machine = &mut self.machines[leader];
        let Process::Leading { matched } = &mut machine.process else { return None };
        let log = &machine.dir.log;
        let is_committed = |count: &usize| {
            log[count - 1].term == machine.dir.term
                && is_quorum(membership(log), |voter| voter == leader || matched[voter] >= *count)
        };

        if let Some(count) = (1..=log.len()).rfind(is_committed) {
            if log[..count].starts_with(&self.committed) {
                self.committed = log[..count].to_vec();
            } else if !self.committed.starts_with(&log[..count]) {
                self.broken = Some(Rule::KeepCommittedEntries);
            }
        }
        // Acknowledgements of committed entries no longer matter, and would only multiply the states.
        *matched = matched.map(|count| if count > self.committed.len() { count } else { 0 });
        Some(())
    }
}
