//! Every decision of recovery, as one pure function from a state and an event to the next state and an action.
//!
//! Nothing here reads a file, a clock or the network. So the model checker in `chaos/model` can try all orders of
//! events. The comments name the rows of the table of mishaps in `docs/operations/disk-damage.md`.

use super::survey::{Address, Listing, Report, Survey};

/// What a member may do with its data directory. `member.json` stores it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum State {
    /// The directory has no member ID yet. The member may found a cluster or join one.
    #[default]
    New,
    /// The member has founded its cluster, and has never had another member.
    Alone,
    /// The member was new or alone, and then the members of a larger cluster have contacted it. Its real directory is
    /// probably missing.
    Contested,
    /// The directory has a member ID.
    Member,
    /// The directory has given up its ID, and waits for a new one. Every start goes on with that, and opens no file.
    Rejoining,
}

impl State {
    /// Whether the member accepts entries, and responds to requests for its vote.
    pub fn is_in_raft(self) -> bool {
        matches!(self, State::Alone | State::Member)
    }
}

/// What a member knows of itself, from its flags and its directory.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// Its cluster ID. A new directory has the one that follows from the flags.
    pub cluster: u64,
    /// Its member ID. A new directory has the one that follows from the flags, and does not use it yet.
    pub member: u64,
    /// Its peer URLs.
    pub address: Address,
    /// The size of the cluster that it may found.
    pub initial_members: usize,
    /// Whether its cluster has no other member, as far as it knows.
    pub is_sole_member: bool,
    /// Whether it has `--initial-cluster-state=existing`, and so joins any cluster that lists its address.
    pub is_added: bool,
    /// Whether somebody has told it that an empty directory is lost, and not a volume that is late.
    pub may_replace: bool,
    /// Whether the member has restarted itself. Its volume may have gone meanwhile.
    pub is_restarted: bool,
    /// Whether it has had any entry of a cluster.
    pub has_data: bool,
    /// The random number with which this directory claims an ID.
    pub claimant: Option<u64>,
}

impl Facts {
    /// Whether it is the only initial member of the cluster that it may found.
    pub(super) fn is_founder(&self) -> bool {
        self.initial_members == 1 && !self.is_added
    }
}

/// What a start has found in the data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Directory {
    /// No member has used it.
    Empty,
    /// It has its ID, its vote, a state or snapshot, and a log that continues that up to its last completed sync.
    Whole,
    /// It has its ID, but `log/` is empty or missing.
    NoLog,
    /// It has its ID and a log, but it is not whole.
    Damaged,
    /// Its files belong to different directories, or nothing says whose they are.
    Mixed,
}

/// Something that a member has found out.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// The member is about to read its files, and has briefly asked the others.
    Starting(&'a Survey),
    /// The member has read its files. Unless they are whole, it has then asked the others.
    Inspected(Directory, &'a Survey),
    /// The running member has no ID or no leader, and has asked the others.
    Surveyed(&'a Survey),
    /// The only initial member has waited, and no other member has contacted it.
    NotContacted,
    /// A member of a larger cluster has contacted the only initial member.
    Contacted,
    /// An operator is about to add a member.
    AddingMember,
    /// The leader has shown that this member lacks an entry which it has acknowledged.
    LogReverted,
    /// The running member has found a file damaged or missing. It has left Raft, and has tried to write a snapshot.
    LeftRaft {
        /// Whether one of its open files has no links left.
        has_deleted_files: bool,
        /// Whether a start would find its directory whole.
        is_whole: bool,
    },
}

/// What the member does after it has entered its next state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// It goes on. After [`Event::Inspected`], it opens its files.
    Continue,
    /// It initializes a new cluster with the initial members.
    Found,
    /// It asks the leader to remove this member, and to add a learner with an unused ID at the same address.
    Replace(MemberKey),
    /// It asks the leader to record that this unused ID belongs to its directory.
    Claim(MemberKey),
    /// It moves its files aside unless they are whole, and stores this ID as its own.
    Adopt(MemberKey),
    /// It changes nothing, says why, and tries again.
    Wait(Reason),
    /// It ends its process, and starts again.
    Restart,
    /// It keeps its process, and serves only backups.
    Freeze,
    /// It exits, and leaves its files as they are.
    Refuse(Refusal),
}

/// A member of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberKey {
    /// Cluster ID.
    pub cluster: u64,
    /// Member ID.
    pub member: u64,
}

/// Why a member waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// No member with data responds, and too few without data do.
    NoCluster,
    /// The cluster has no member at this address.
    NotListed,
    /// No majority confirms the membership.
    NoMajority,
    /// The member has restarted itself, and finds a directory without an ID.
    DirectoryGone,
}

/// Why a member exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// Its directory or its log is empty, and nobody has told it to replace the member.
    NotTold,
    /// Its directory is not whole, and no majority can help.
    NotWhole,
    /// Its ID was removed from the cluster.
    Removed,
    /// A member with its ID runs at another address.
    Duplicate,
    /// It has lost its directory, and knows no other member.
    NoPeers,
    /// It has founded a second cluster.
    SecondCluster,
    /// It is to join a cluster, and none lists its address.
    NotAdded,
}

/// Returns the next state of a member, and what it does then.
///
/// # Panics
/// If the decision breaks an invariant of recovery.
pub fn decide(state: State, facts: &Facts, event: Event<'_>) -> (State, Action) {
    let (next, action) = match event {
        Event::Starting(survey) if state == State::Member && survey.runs_elsewhere(facts) => {
            (state, Action::Refuse(Refusal::Duplicate))
        }
        Event::Starting(survey) => check_membership(state, facts, survey, Action::Continue),
        Event::Inspected(directory, survey) => start(state, facts, directory, survey),
        Event::Surveyed(survey) => go_on(state, facts, survey),
        Event::NotContacted | Event::Contacted => {
            found_alone(state, facts, matches!(event, Event::Contacted))
        }
        Event::AddingMember if state == State::Alone => (State::Member, Action::Continue),
        // Row 5.
        Event::LogReverted if state == State::Member => (State::Rejoining, Action::Restart),
        Event::AddingMember | Event::LogReverted => (state, Action::Continue),
        // Row 6. The end of the process would destroy the deleted files.
        Event::LeftRaft { has_deleted_files: true, is_whole: false } => (state, Action::Freeze),
        Event::LeftRaft { .. } => (state, Action::Restart),
    };

    assert_invariants(state, event, next, action);
    (next, action)
}

/// The invariants of recovery, as far as one decision shows them.
fn assert_invariants(state: State, event: Event<'_>, next: State, action: Action) {
    let gets_id = matches!(action, Action::Replace(_) | Action::Claim(_) | Action::Adopt(_));
    if gets_id {
        let (Event::Inspected(_, survey) | Event::Surveyed(survey)) = event else {
            panic!("only a survey gives an ID")
        };
        assert!(survey.reports.iter().any(|report| report.is_confirmed), "only a majority gives an ID");
    }

    match action {
        Action::Found => {
            assert!(!state.is_in_raft() && state != State::Rejoining, "a directory founds one cluster")
        }
        Action::Replace(_) => {
            assert_eq!(next, State::Rejoining, "a rejoin is stored before it has any effect")
        }
        Action::Adopt(_) => {
            assert!(!state.is_in_raft(), "a directory gives up its ID before it gets another")
        }
        _ => assert!(
            state.is_in_raft() || !next.is_in_raft(),
            "a member votes only after it has founded or adopted"
        ),
    }

    if let Event::Inspected(Directory::NoLog | Directory::Damaged | Directory::Mixed, _) = event {
        let changes_nothing = next == state && matches!(action, Action::Wait(_) | Action::Refuse(_));
        assert!(
            changes_nothing || gets_id,
            "without a majority, a directory that is not whole stays as it is"
        );
    }
}

/// Decides whether a start may open the files that it has found.
fn start(state: State, facts: &Facts, directory: Directory, survey: &Survey) -> (State, Action) {
    match directory {
        Directory::Empty | Directory::Whole if facts.is_restarted && state == State::New => {
            (state, Action::Wait(Reason::DirectoryGone))
        }
        Directory::Whole if state == State::Contested && facts.is_founder() && !facts.has_data => {
            (state, Action::Refuse(Refusal::NoPeers))
        }
        // Rows 1 and 2.
        Directory::Whole => (state, Action::Continue),

        // The flags of a founder name nobody whom it could ask. It can only wait to be contacted.
        Directory::Empty if facts.is_founder() => (state, Action::Continue),
        // As in etcd, a member that is to join a cluster exits if it finds none.
        Directory::Empty if facts.is_added && !survey.lists(facts.address) => {
            (state, Action::Refuse(Refusal::NotAdded))
        }
        Directory::Empty => match join(state, facts, facts.may_replace, survey) {
            // It runs without an ID, so that the other new members can count it.
            (State::New, Action::Wait(_)) => (State::New, Action::Continue),
            decision => decision,
        },

        Directory::NoLog | Directory::Damaged => rejoin(state, facts, directory, survey),
        // Row 7.
        Directory::Mixed => (state, Action::Refuse(Refusal::NotWhole)),
    }
}

/// Gets a new ID for a directory that is not whole.
fn rejoin(state: State, facts: &Facts, directory: Directory, survey: &Survey) -> (State, Action) {
    // Row 3. An empty log is no evidence of a loss, because a volume that is not mounted looks the same.
    let is_lost = state == State::Rejoining || (state.is_in_raft() && directory == Directory::Damaged);

    let refusal = if facts.is_sole_member {
        Refusal::NotWhole
    } else if !is_lost && !facts.may_replace {
        Refusal::NotTold
    } else if state == State::Member && survey.runs_elsewhere(facts) {
        Refusal::Duplicate
    } else if state == State::Member && survey.is_removed(facts) && !survey.is_replaced(facts) {
        Refusal::Removed
    } else if survey.cluster_report(facts).is_none() {
        return (state, Action::Wait(Reason::NoMajority));
    } else {
        return join(state, facts, true, survey);
    };
    (state, Action::Refuse(refusal))
}

/// Decides about a running member that has no ID or no leader.
fn go_on(state: State, facts: &Facts, survey: &Survey) -> (State, Action) {
    match state {
        State::New | State::Contested if !facts.is_founder() => {
            match join(state, facts, facts.may_replace, survey) {
                // Only a start can move files aside.
                (State::Rejoining, _) => (State::Rejoining, Action::Restart),
                decision => decision,
            }
        }
        _ => check_membership(state, facts, survey, Action::Restart),
    }
}

/// Ends a member whose ID is no longer in the cluster. It takes the action `to_rejoin` if its ID was replaced.
fn check_membership(state: State, facts: &Facts, survey: &Survey, to_rejoin: Action) -> (State, Action) {
    if state != State::Member || !survey.is_removed(facts) {
        (state, Action::Continue)
    } else if survey.is_replaced(facts) {
        // Row 5.
        (State::Rejoining, to_rejoin)
    } else {
        // Row 7.
        (state, Action::Refuse(Refusal::Removed))
    }
}

/// Gets a member ID for a directory that has none, or that can't keep its own.
///
/// The membership records the claimant of an ID before a directory stores that ID, and only once. So no two directories
/// have the same ID, and an old directory that returns can't vote in place of the new one.
fn join(state: State, facts: &Facts, may_replace: bool, survey: &Survey) -> (State, Action) {
    let Some(report) = survey.cluster_report(facts) else { return found(state, facts, survey) };

    let Some(listing) = report.members.iter().find(|listing| listing.address == facts.address) else {
        return (state, Action::Wait(Reason::NotListed));
    };

    let key = MemberKey { cluster: report.cluster, member: listing.id };
    let had_id = !matches!(state, State::New | State::Contested);
    let (next, action) = if had_id && listing.id == facts.member {
        // The directory may have voted with this ID, even if the membership does not show that.
        (State::Rejoining, Action::Replace(key))
    } else if is_unused(facts, report, listing) {
        (if had_id { State::Rejoining } else { state }, Action::Claim(key))
    } else if !state.is_in_raft() && is_claimed(facts, listing) {
        (State::Member, Action::Adopt(key))
    } else if may_replace {
        (State::Rejoining, Action::Replace(key))
    } else {
        // Row 4. This needs no majority, because a used ID stays used.
        return (state, Action::Refuse(Refusal::NotTold));
    };
    if report.is_confirmed { (next, action) } else { (state, Action::Wait(Reason::NoMajority)) }
}

/// Whether no directory has this ID. The members of a restored cluster have directories before they have ever started.
fn is_unused(facts: &Facts, report: &Report, listing: &Listing) -> bool {
    !listing.is_used && (listing.was_added || report.cluster == facts.cluster)
}

fn is_claimed(facts: &Facts, listing: &Listing) -> bool {
    listing.claimant.is_some() && listing.claimant == facts.claimant
}

/// Founds a cluster if a majority of the *other* initial members has no data. A majority with this member would prove
/// nothing: one member that has lost its disk and one that has never started could outvote the one with the data.
fn found(state: State, facts: &Facts, survey: &Survey) -> (State, Action) {
    let fresh = survey.of_cluster(facts).filter(|report| report.is_fresh).count();
    if state == State::New && !facts.has_data && 2 * fresh >= facts.initial_members {
        (State::Member, Action::Found)
    } else {
        (state, Action::Wait(Reason::NoCluster))
    }
}

/// Founds the cluster of the only initial member, unless the members of an earlier one contact it.
fn found_alone(state: State, facts: &Facts, is_contacted: bool) -> (State, Action) {
    match (state, is_contacted) {
        (State::New, false) => (State::Alone, Action::Found),
        // An operator has stopped the other cluster, and so has chosen this one.
        (State::Contested, false) if facts.has_data => (State::Alone, Action::Found),
        (State::New | State::Contested, true) if !facts.has_data => {
            (State::Contested, Action::Refuse(Refusal::NoPeers))
        }
        (State::New | State::Contested | State::Alone, true) => {
            (State::Contested, Action::Refuse(Refusal::SecondCluster))
        }
        _ => (state, Action::Continue),
    }
}
