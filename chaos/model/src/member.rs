//! A member as its recovery code sees the world. This file stands in for the code around `decide`, and decides nothing.

use crate::world::{
    DataDir, Files, Group, MACHINES, Machine, Member, Process, Rule, World, membership, others,
};
use pintle_raftstore::node::recovery::{
    Action, Address, Directory, Event, Facts, Listing, Report, State, Survey, decide,
};

impl World {
    pub(crate) fn recover(&mut self, member: usize, reached: Group) -> Option<()> {
        let survey = self.survey(member, reached);
        let machine = &self.machines[member];
        match machine.process {
            Process::Exited | Process::Frozen => return None,
            Process::Starting => self.start(member, &survey),
            _ if machine.files == Files::Deleted => {
                self.handle(member, Event::LeftRaft { has_deleted_files: true, is_whole: false });
            }
            // Such a member has a leader, or learns nothing from a survey.
            _ if machine.is_member(membership(&self.committed)[member]) => return None,
            _ => {
                self.handle(member, Event::Surveyed(&survey));
            }
        }
        Some(())
    }

    fn start(&mut self, member: usize, survey: &Survey) {
        if self.handle(member, Event::Starting(survey)) != Action::Continue {
            return;
        }

        let Machine { dir, files, .. } = &self.machines[member];
        let directory = match files {
            _ if dir.state == State::Rejoining => Directory::Damaged,
            Files::LogMissing => Directory::NoLog,
            Files::Unreadable => Directory::Damaged,
            _ if dir.is_damaged => Directory::Damaged,
            _ if dir.claimant.is_none() && dir.state == State::New => Directory::Empty,
            Files::InPlace | Files::Deleted => Directory::Whole,
        };
        if self.handle(member, Event::Inspected(directory, survey)) == Action::Continue {
            self.machines[member].process = Process::Following;
        }
    }

    /// Lets the real code decide, and carries out its decision.
    fn handle(&mut self, member: usize, event: Event<'_>) -> Action {
        let before = self.machines[member].dir.state;
        let (state, action) = decide(before, &self.facts(member), event);
        if !matches!(event, Event::Starting(_)) || state != before {
            self.store_state(member, state, action);
        }

        let claimant = self.machines[member].dir.claimant;
        match action {
            Action::Continue | Action::Wait(_) | Action::Found => {}
            Action::Adopt(key) => {
                self.move_files_aside(member);
                let machine = &mut self.machines[member];
                machine.dir = DataDir { state, id: key.member as u8, ..DataDir::new(member) };
                machine.process = Process::Following;
                machine.is_told = false;
            }
            Action::Claim(_) => self.request_change(member, |listed| {
                (!listed.is_used).then_some(Member { is_used: true, claimant, ..listed })
            }),
            Action::Replace(_) => self.request_change(member, |old| {
                Some(Member { id: old.id + MACHINES as u8, is_used: false, is_voter: false, claimant: None })
            }),
            Action::Freeze => self.machines[member].process = Process::Frozen,
            Action::Restart => self.end_process(member, Process::Starting),
            Action::Refuse(_) => self.end_process(member, Process::Exited),
        }

        if state.is_in_raft() && !before.is_in_raft() {
            let id = self.machines[member].dir.id;
            if id <= self.adopted[member] {
                self.broken = Some(Rule::OneDirectoryForEachId);
            }
            self.adopted[member] = id;
        }
        action
    }

    /// A directory draws a number when it is first written, and when it begins to rejoin.
    fn store_state(&mut self, member: usize, state: State, action: Action) {
        let machine = &mut self.machines[member];
        let begins_to_rejoin = state == State::Rejoining && machine.dir.state != state;
        let is_empty = machine.dir.state == State::New || machine.files == Files::LogMissing;
        let was_replaced =
            membership(&self.committed)[member].is_none_or(|listed| listed.id != machine.dir.id);
        let has_lost_id = machine.dir.state == State::Member && was_replaced;
        if begins_to_rejoin && is_empty && !machine.is_told && !has_lost_id {
            self.broken = Some(Rule::ReplaceOnlyWhenTold);
        }

        let is_written = !matches!(action, Action::Refuse(_));
        if begins_to_rejoin || (is_written && state == State::New && machine.dir.claimant.is_none()) {
            machine.numbers_drawn += 1;
            machine.dir.claimant = Some(machine.numbers_drawn);
        }
        machine.dir.state = state;
    }

    /// The leader may reject the request. The member then asks again in a later step.
    fn request_change(&mut self, member: usize, change: impl Fn(Member) -> Option<Member>) {
        let changed = membership(&self.committed)[member].and_then(change);
        if let Some(leader) = self.confirmed_leader().filter(|_| changed.is_some()) {
            self.change(leader, member, changed);
        }
    }

    pub(crate) fn end_process(&mut self, member: usize, next: Process) {
        self.machines[member].process = next;
        if self.machines[member].files == Files::Deleted {
            self.move_files_aside(member);
            self.machines[member].dir = DataDir::new(member);
        }
    }

    /// Files that are set aside count as destroyed, because they go when the disk is full.
    fn move_files_aside(&mut self, member: usize) {
        let committed = self.committed_on(member);
        if others(member).all(|other| self.committed_on(other) < committed) {
            self.broken = Some(Rule::DestroyNoLastCopy);
        }
        self.machines[member].files = Files::InPlace;
    }

    fn facts(&self, member: usize) -> Facts {
        let Machine { dir, is_told, .. } = &self.machines[member];
        Facts {
            member: dir.id.into(),
            address: Address(member as u64),
            initial_members: MACHINES,
            may_replace: *is_told,
            has_data: !dir.log.is_empty() || usize::from(dir.id) >= MACHINES,
            claimant: dir.claimant.map(u64::from),
            ..Facts::default()
        }
    }

    fn survey(&self, member: usize, reached: Group) -> Survey {
        let responds = |other: &usize| {
            let machine = &self.machines[*other];
            reached[*other] && (machine.is_running() || machine.process == Process::Frozen)
        };
        let reports = others(member).filter(responds).map(|other| self.report(other));
        Survey { reports: reports.collect(), ..Survey::default() }
    }

    fn report(&self, member: usize) -> Report {
        let machine = &self.machines[member];
        let is_confirmed = self.confirmed_leader().is_some()
            && machine.is_member(membership(&self.committed)[member])
            && self.committed_on(member) == self.committed.len();
        let listed = membership(if is_confirmed { &self.committed } else { &machine.dir.log });
        let listings = listed.into_iter().zip(0..).filter_map(|(member, address)| {
            let Member { id, is_used, claimant, .. } = member?;
            let claimant = claimant.map(u64::from);
            Some(Listing { id: id.into(), address: Address(address), is_used, was_added: !is_used, claimant })
        });

        Report {
            address: Address(member as u64),
            member: machine.dir.id.into(),
            has_same_token: true,
            is_fresh: machine.dir.state == State::New,
            is_in_raft: machine.dir.state.is_in_raft() && machine.is_running(),
            members: listings.collect(),
            is_confirmed,
            ..Report::default()
        }
    }
}
