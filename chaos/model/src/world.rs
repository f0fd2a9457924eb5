//! The state of the model: three machines with their directories, and the entries that are committed.

use crate::Bounds;
use crate::mishaps::Mishap;
use pintle_raftstore::log::EntryId;
use pintle_raftstore::node::recovery::State;

pub(crate) const MACHINES: usize = 3;
/// The cluster has grown from one member, so its first membership has only the founder.
const INITIAL_ENTRIES: usize = 2;

/// Whether each machine is in a group.
pub(crate) type Group = [bool; MACHINES];
pub(crate) const ALL: Group = [true; MACHINES];

/// The member on each machine.
pub(crate) type Membership = [Option<Member>; MACHINES];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Member {
    pub(crate) id: u8,
    pub(crate) is_used: bool,
    pub(crate) is_voter: bool,
    /// The number of the directory that has claimed the ID, until the member becomes a voter.
    pub(crate) claimant: Option<u8>,
}

/// A log entry, with the membership that holds from it on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Entry {
    pub(crate) term: u8,
    pub(crate) membership: Membership,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct DataDir {
    pub(crate) state: State,
    pub(crate) id: u8,
    pub(crate) term: u8,
    /// The first entry has the index 1.
    pub(crate) log: Vec<Entry>,
    /// Its number, while it has no ID.
    pub(crate) claimant: Option<u8>,
    pub(crate) is_damaged: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Files {
    InPlace,
    /// Only the running process has them.
    Deleted,
    /// They are intact, but reads of one file fail.
    Unreadable,
    /// They are intact, but the disk of the log is not mounted.
    LogMissing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Process {
    Starting,
    Following,
    /// With the number of entries that each machine has acknowledged.
    Leading {
        matched: [usize; MACHINES],
    },
    Frozen,
    Exited,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Machine {
    pub(crate) dir: DataDir,
    /// The directory on a volume that is not mounted.
    pub(crate) unmounted: Option<DataDir>,
    pub(crate) files: Files,
    pub(crate) process: Process,
    /// Whether an operator has told its member to replace a lost directory.
    pub(crate) is_told: bool,
    /// How many numbers its directories have drawn. Each is new, as a random one would be.
    pub(crate) numbers_drawn: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Rule {
    KeepCommittedEntries,
    DestroyNoLastCopy,
    OneDirectoryForEachId,
    ReplaceOnlyWhenTold,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct World {
    pub(crate) machines: [Machine; MACHINES],
    pub(crate) committed: Vec<Entry>,
    /// The highest ID that a directory on each machine has had.
    pub(crate) adopted: [u8; MACHINES],
    pub(crate) mishaps_left: u8,
    pub(crate) writes_left: u8,
    pub(crate) removals_left: u8,
    pub(crate) broken: Option<Rule>,
}

/// One atomic step. A machine that is down or cut off is one that is in no step for a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Elect {
        candidate: usize,
        voters: Group,
    },
    Write {
        leader: usize,
    },
    Replicate {
        leader: usize,
        follower: usize,
    },
    /// An empty follower gets only the membership of long ago.
    ReplicateFirstEntry {
        leader: usize,
        follower: usize,
    },
    Promote {
        leader: usize,
        learner: usize,
    },
    Remove {
        leader: usize,
        member: usize,
    },
    /// A member takes its next step of recovery, and reaches these machines.
    Recover {
        member: usize,
        reached: Group,
    },
    Mishap(Mishap),
    Tell(usize),
    MountVolume(usize),
    ReturnFiles(usize),
}

impl Step {
    pub(crate) fn all() -> Vec<Step> {
        let mut steps: Vec<Step> = Mishap::all().map(Step::Mishap).collect();
        for one in 0..MACHINES {
            steps.extend([Step::Tell, Step::MountVolume, Step::ReturnFiles].map(|step| step(one)));
            steps.push(Step::Write { leader: one });
            for group in groups().filter(|group| group[one]) {
                steps.push(Step::Elect { candidate: one, voters: group });
                steps.push(Step::Recover { member: one, reached: group });
            }
            for other in others(one) {
                steps.push(Step::Replicate { leader: one, follower: other });
                steps.push(Step::ReplicateFirstEntry { leader: one, follower: other });
                steps.push(Step::Promote { leader: one, learner: other });
                steps.push(Step::Remove { leader: one, member: other });
            }
        }
        steps
    }
}

impl World {
    pub(crate) fn new(leader: usize, bounds: &Bounds) -> World {
        let all: Membership =
            [0, 1, 2].map(|id| Some(Member { id, is_used: true, is_voter: true, claimant: None }));
        let log = [[all[0], None, None], all].map(|membership| Entry { term: 1, membership }).to_vec();
        let machines = std::array::from_fn(|machine| Machine {
            dir: DataDir { state: State::Member, term: 1, log: log.clone(), ..DataDir::new(machine) },
            unmounted: None,
            files: Files::InPlace,
            process: if machine == leader {
                Process::Leading { matched: [0; MACHINES] }
            } else {
                Process::Following
            },
            is_told: false,
            numbers_drawn: 0,
        });

        World {
            machines,
            committed: log,
            adopted: [0, 1, 2],
            mishaps_left: bounds.mishaps,
            writes_left: bounds.writes,
            removals_left: bounds.removals,
            broken: None,
        }
    }

    /// Returns `None` if the step is impossible, or changes nothing.
    pub(crate) fn after(&self, step: Step) -> Option<World> {
        let mut world = self.clone();
        match step {
            Step::Elect { candidate, voters } => world.elect(candidate, voters),
            Step::Write { leader } => world.write(leader),
            Step::Replicate { leader, follower } => world.replicate(leader, follower, usize::MAX),
            Step::ReplicateFirstEntry { leader, follower } => world.replicate(leader, follower, 1),
            Step::Promote { leader, learner } => world.promote(leader, learner),
            Step::Remove { leader, member } => world.remove(leader, member),
            Step::Recover { member, reached } => world.recover(member, reached),
            Step::Tell(machine) => world.tell(machine),
            Step::Mishap(mishap) => world.inflict(mishap),
            Step::MountVolume(machine) => world.mount_volume(machine),
            Step::ReturnFiles(machine) => world.return_files(machine),
        }?;
        (world != *self).then_some(world)
    }

    pub(crate) fn is_within(&self, bounds: &Bounds) -> bool {
        let is_small =
            |dir: &DataDir| dir.term <= bounds.terms && dir.log.len() <= INITIAL_ENTRIES + bounds.entries;
        self.broken.is_some() || self.machines.iter().all(|machine| is_small(&machine.dir))
    }

    pub(crate) fn has_replaced_voter(&self) -> bool {
        membership(&self.committed)
            .iter()
            .flatten()
            .any(|member| member.is_voter && usize::from(member.id) >= MACHINES)
    }

    /// The number of committed entries that a machine has.
    pub(crate) fn committed_on(&self, machine: usize) -> usize {
        let pairs = self.machines[machine].dir.log.iter().zip(&self.committed);
        pairs.take_while(|(own, committed)| own == committed).count()
    }
}

impl DataDir {
    /// An empty directory, with the ID that follows from the flags of its machine.
    pub(crate) fn new(machine: usize) -> DataDir {
        DataDir {
            state: State::New,
            id: machine as u8,
            term: 0,
            log: Vec::new(),
            claimant: None,
            is_damaged: false,
        }
    }

    pub(crate) fn last(&self) -> EntryId {
        EntryId { term: self.log.last().map_or(0, |entry| entry.term.into()), index: self.log.len() as u64 }
    }
}

impl Machine {
    pub(crate) fn is_running(&self) -> bool {
        matches!(self.process, Process::Following | Process::Leading { .. })
    }

    /// Whether the machine responds to Raft messages for this member.
    pub(crate) fn is_member(&self, member: Option<Member>) -> bool {
        self.is_running()
            && self.dir.state.is_in_raft()
            && member.is_some_and(|member| member.id == self.dir.id)
    }
}

/// The latest membership in a log.
pub(crate) fn membership(log: &[Entry]) -> Membership {
    log.last().map(|entry| entry.membership).unwrap_or_default()
}

/// Whether the machines that pass `test` are a majority of the voters.
pub(crate) fn is_quorum(membership: Membership, test: impl Fn(usize) -> bool) -> bool {
    let voters =
        || (0..MACHINES).filter(|machine| membership[*machine].is_some_and(|member| member.is_voter));
    2 * voters().filter(|machine| test(*machine)).count() > voters().count()
}

/// All groups that have a machine.
pub(crate) fn groups() -> impl Iterator<Item = Group> {
    (1..1 << MACHINES).map(|bits: u8| std::array::from_fn(|machine| (bits >> machine) & 1 == 1))
}

pub(crate) fn others(machine: usize) -> impl Iterator<Item = usize> {
    (0..MACHINES).filter(move |other| *other != machine)
}

/// Ends a step with `?` unless its precondition holds.
pub(crate) fn require(precondition: bool) -> Option<()> {
    precondition.then_some(())
}
