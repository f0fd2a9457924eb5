//! A member as its recovery code sees the world. This file stands in for the code around `decide`, and decides nothing.

use crate::world::{
    DataDir, FOLLOWING, Files, Group, MACHINES, Machine, Member, Process, Rule, World, membership, others,
};
use pintle_raftstore::log::EntryId;
use pintle_raftstore::node::recovery::{
    Action, Address, Directory, Event, Facts, Listing, Loss, Report, State, Survey, decide,
};
use pintle_raftstore::raft::Doubt;

impl World {
    pub(crate) fn recover(&mut self, member: usize, reached: Group) -> Option<()> {
        let Machine { dir, files, process, .. } = &self.machines[member];
        match (process, dir.state) {
            (Process::Exited, _) => return None,
            (Process::Starting, _) => self.start(member, self.survey(member, reached)),
            (_, State::Frozen) => {
                self.handle(member, Event::DirectoryChecked(Directory::Gone, &self.survey(member, reached)));
            }
            _ if *files == Files::Deleted => {
                self.machines[member].process = FOLLOWING;
                self.handle(member, Event::DamageFound);
            }
            (_, State::InDoubt(_)) => self.resolve_doubt(member, reached),
            // Such a member has a leader, or learns nothing from a survey.
            (_, State::Member) if self.machines[member].is_member(membership(&self.committed)[member]) => {
                return None;
            }
            _ => {
                self.handle(member, Event::Surveyed(&self.survey(member, reached)));
            }
        }
        Some(())
    }

    fn start(&mut self, member: usize, mut survey: Survey) {
        if self.handle(member, Event::Starting(&survey)) != Action::Continue {
            return;
        }

        let Machine { dir, files, .. } = &self.machines[member];
        let mut loss = Loss { last: dir.last(), entries: dir.missing, ..Loss::default() };
        if let Files::Unreadable { applied } = *files {
            let report = self.report_without_log(member, applied);
            let entries = report.damaged_through.map(|through| Doubt { through, is_damage: true });
            loss = Loss { last: report.last, entries, may_return: true, ..Loss::default() };
            survey.reports.push(report);
        }
        if self.handle(member, Event::LogRead(loss, &survey)) != Action::Continue {
            return;
        }

        if loss.may_return {
            self.destroy_log(member, loss.last.index as usize);
        }
        self.machines[member].dir.missing = None;
        self.machines[member].process = FOLLOWING;
    }

    fn resolve_doubt(&mut self, member: usize, reached: Group) {
        let last = self.machines[member].dir.last();
        // The leader would commit a new entry of this member only together with all others that it has.
        let leader = self.confirmed_leader().filter(|leader| reached[*leader]);
        if leader.is_some_and(|leader| self.machines[leader].dir.last() == last) && self.is_confirmed(member)
        {
            self.handle(member, Event::Committed(last));
        } else {
            let mut survey = self.survey(member, reached);
            survey.reports.push(Report { is_confirmed: false, ..self.report(member) });
            self.handle(member, Event::Surveyed(&survey));
        }
        self.handle(member, Event::Durable(last));
    }

    /// Lets the real code decide, and carries out its decision.
    pub(crate) fn handle(&mut self, member: usize, event: Event<'_>) -> Action {
        let (state, action) = decide(self.machines[member].dir.state, &self.facts(member), event);
        let dir = &mut self.machines[member].dir;
        let had_id = dir.state.is_in_raft();
        dir.state = state;
        dir.is_loss_accepted &= state.doubt().is_some();

        match action {
            Action::Continue | Action::Wait(_) | Action::Found => {}
            Action::Adopt(key) => {
                dir.id = key.member as u8;
                dir.recorded = 0;
                self.machines[member].process = FOLLOWING;
            }
            Action::Claim(key) => {
                let id = key.member as u8;
                self.machines[member].process = Process::Following { claimed: Some(id) };
                self.request_change(member, |listed| Member { is_used: true, ..listed });
            }
            Action::Replace(_) => {
                self.request_change(member, |old| Member {
                    id: old.id + MACHINES as u8,
                    is_used: false,
                    is_voter: false,
                });
            }
            Action::Restart => self.end_process(member, Process::Starting),
            Action::Refuse(_) => self.end_process(member, Process::Exited),
        }

        if state.is_in_raft() && !had_id {
            let id = self.machines[member].dir.id;
            if id <= self.adopted[member] {
                self.broken = Some(Rule::OneDirectoryForEachId);
            }
            self.adopted[member] = id;
        }
        action
    }

    /// The leader may reject the request. The member then asks again in a later step.
    fn request_change(&mut self, member: usize, change: fn(Member) -> Member) {
        if let (Some(leader), Some(listed)) = (self.confirmed_leader(), membership(&self.committed)[member]) {
            self.change(leader, member, Some(change(listed)));
        }
    }

    fn end_process(&mut self, member: usize, next: Process) {
        self.machines[member].process = next;
        if self.machines[member].files != Files::Deleted {
            return;
        }

        self.destroy_log(member, 0);
        let dir = &mut self.machines[member].dir;
        *dir = match dir.state {
            State::Rejoining => {
                DataDir { state: dir.state, id: dir.id, recorded: dir.recorded, ..DataDir::new(member) }
            }
            _ => DataDir::new(member),
        };
    }

    /// Only the first `applied` entries are left, because the state has them.
    fn destroy_log(&mut self, member: usize, applied: usize) {
        let committed = self.committed_on(member);
        if applied < committed && others(member).all(|other| self.committed_on(other) < committed) {
            self.broken = Some(Rule::DestroyNoLastCopy);
        }
        self.machines[member].dir.log.truncate(applied);
        self.machines[member].files = Files::InPlace;
    }

    fn facts(&self, member: usize) -> Facts {
        let Machine { dir, process, .. } = &self.machines[member];
        let recorded = membership(&self.committed[..dir.recorded]);
        Facts {
            member: dir.id.into(),
            address: Address(member as u64),
            initial_members: MACHINES,
            may_replace: true,
            has_data: dir.recorded > 0 || usize::from(dir.id) >= MACHINES,
            claimed: if let Process::Following { claimed } = process { claimed.map(u64::from) } else { None },
            recorded_peers: others(member)
                .filter_map(|other| recorded[other])
                .map(|peer| peer.id.into())
                .collect(),
            recorded_index: dir.recorded as u64,
            accepted_after: dir.is_loss_accepted.then(EntryId::default),
            ..Facts::default()
        }
    }

    fn survey(&self, member: usize, reached: Group) -> Survey {
        let mut survey = Survey::default();
        for other in others(member) {
            match self.machines[other].files {
                _ if reached[other] && self.machines[other].is_running() => {
                    survey.reports.push(self.report(other));
                }
                Files::Unreadable { applied: applied @ 1.. }
                    if reached[other] && self.machines[other].process == Process::Starting =>
                {
                    survey.reports.push(self.report_without_log(other, applied));
                }
                _ => {
                    survey.silent.insert(Address(other as u64), String::new());
                }
            }
        }
        survey
    }

    /// The report of a member that waits for its log. It is the one that the member would give without that log.
    fn report_without_log(&self, member: usize, applied: usize) -> Report {
        let mut without_log = self.clone();
        let dir = &mut without_log.machines[member].dir;
        dir.log.truncate(applied);

        let through = EntryId { term: dir.term.into(), index: u64::MAX };
        Report { awaits_log: true, damaged_through: Some(through), ..without_log.report(member) }
    }

    fn report(&self, member: usize) -> Report {
        let dir = &self.machines[member].dir;
        let is_confirmed = self.is_confirmed(member);
        let listed = membership(if is_confirmed { &self.committed } else { &dir.log });
        let listings = listed.into_iter().zip(0..).filter_map(|(member, machine)| {
            let Member { id, is_used, .. } = member?;
            Some(Listing { id: id.into(), address: Address(machine), is_used, was_added: !is_used })
        });
        // A real change of the voters names the old ones, too, until it is committed.
        let in_force = &dir.log[self.committed_on(member).saturating_sub(1)..];
        let voter_sets = in_force.iter().map(|entry| {
            let voters = entry.membership.into_iter().flatten().filter(|member| member.is_voter);
            voters.map(|voter| voter.id.into()).collect()
        });

        Report {
            address: Address(member as u64),
            member: dir.id.into(),
            has_same_token: true,
            is_fresh: dir.state == State::New,
            is_in_raft: dir.state.is_in_raft(),
            last: dir.last(),
            damaged_through: dir.state.doubt().filter(|doubt| doubt.is_damage).map(|doubt| doubt.through),
            members: listings.collect(),
            voter_sets: voter_sets.collect(),
            is_confirmed,
            ..Report::default()
        }
    }

    fn is_confirmed(&self, member: usize) -> bool {
        let machine = &self.machines[member];
        self.confirmed_leader().is_some()
            && machine.is_member(membership(&self.committed)[member])
            && machine.files == Files::InPlace
            && self.committed_on(member) == self.committed.len()
    }
}
