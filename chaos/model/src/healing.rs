//! What the cluster does from any state on, if nothing fails any more and all members reach each other.

use crate::world::{
    ALL, Files, MACHINES, Machine, Process, Step, World, groups, is_quorum, membership, others,
};
use pintle_raftstore::node::recovery::State;

/// A cluster that needs more rounds than this goes in circles.
const ROUNDS_MAX: usize = 20;

impl World {
    /// Whether intact members are a majority of the voters, however the open changes of the members end.
    pub(crate) fn has_healthy_majority(&self) -> bool {
        let open =
            (0..MACHINES).flat_map(|machine| &self.machines[machine].dir.log[self.committed_on(machine)..]);
        open.chain(self.committed.last()).all(|entry| {
            is_quorum(entry.membership, |voter| {
                self.is_intact(voter) && self.machines[voter].is_member(entry.membership[voter])
            })
        })
    }

    /// Whether each machine that an operator has not removed gets a voter with every committed entry. The only help is
    /// an operator who stops a frozen member, and tells a member that has exited to replace its lost directory.
    pub(crate) fn heals(&self) -> bool {
        let mut world = self.clone();
        for _ in 0..ROUNDS_MAX {
            if world.broken.is_some() || world.is_healed() {
                return world.broken.is_none();
            }
            for machine in 0..MACHINES {
                world.take_turn(machine);
            }
        }
        false
    }

    fn take_turn(&mut self, machine: usize) {
        // The advice of a frozen member is to stop it only while the others are healthy.
        let others_have_all = self.confirmed_leader().is_some();
        if self.machines[machine].process == Process::Frozen && others_have_all {
            self.end_process(machine, Process::Starting);
        }
        self.take(Step::Tell(machine));
        self.take(Step::Recover { member: machine, reached: ALL });

        if self.confirmed_leader().is_none() {
            let elections = groups()
                .filter(|voters| voters[machine])
                .map(|voters| Step::Elect { candidate: machine, voters });
            if let Some(elected) = elections.filter_map(|election| self.after(election)).last() {
                *self = elected;
            }
        }
        if matches!(self.machines[machine].process, Process::Leading { .. }) {
            for other in others(machine) {
                self.take(Step::Replicate { leader: machine, follower: other });
                self.take(Step::Promote { leader: machine, learner: other });
            }
        }
    }

    fn take(&mut self, step: Step) {
        if let Some(next) = self.after(step) {
            *self = next;
        }
    }

    fn is_healed(&self) -> bool {
        membership(&self.committed).into_iter().enumerate().all(|(machine, member)| {
            let has_all = self.is_intact(machine) && self.committed_on(machine) == self.committed.len();
            member.is_none_or(|member| {
                member.is_voter && has_all && self.machines[machine].is_member(Some(member))
            })
        })
    }

    fn is_intact(&self, machine: usize) -> bool {
        let Machine { dir, files, .. } = &self.machines[machine];
        dir.state == State::Member && !dir.is_damaged && *files == Files::InPlace
    }
}
