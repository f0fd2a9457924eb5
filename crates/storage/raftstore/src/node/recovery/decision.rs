//! Every decision of recovery, as one pure function from a state and an event to the next state and an action.
//!
//! Nothing here reads a file, a clock or the network. So the model checker in `chaos/model` can try all orders of
//! events. `docs/internals/recovery.md` has the diagram.

use super::survey::{Address, Listing, Report, Survey};
use crate::log::EntryId;
use crate::raft::Doubt;

/// What a member may do with its data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// The directory is new, and has no member ID yet. The member may found a cluster or join one.
    New,
    /// The cluster has had a member at this address, but this directory lacks what that member has promised. It needs
    /// a new member ID, and never founds a cluster.
    Rejoining,
    /// The member has founded its cluster, and has never had another member.
    Alone,
    /// The member has all entries that it has acknowledged.
    Member,
    /// The member may have lost entries. It does not campaign, and votes as if it still had them.
    InDoubt(Doubt),
    /// Files were damaged or deleted under the running member. It has left Raft, and only serves what it has. This is
    /// the only state that is not stored.
    Frozen,
}

impl State {
    /// Whether the member accepts entries, and responds to requests for its vote.
    pub fn is_in_raft(self) -> bool {
        matches!(self, State::Alone | State::Member | State::InDoubt(_))
    }

    /// The entries that the member may have lost.
    pub fn doubt(self) -> Option<Doubt> {
        if let State::InDoubt(doubt) = self { Some(doubt) } else { None }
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
    /// Whether it has `--initial-cluster-state=existing`, and so joins any cluster that lists its address.
    pub is_added: bool,
    /// Whether it may replace a member that has lost its directory.
    pub may_replace: bool,
    /// Whether it has any entry or state.
    pub has_data: bool,
    /// The ID that this process has asked for while that ID was unused.
    pub claimed: Option<u64>,
    /// The other members in the latest membership that it has ever applied. Its log may have lost that membership.
    pub recorded_peers: Vec<u64>,
    /// The log index of that membership.
    pub recorded_index: u64,
    /// An operator has accepted the loss of the entries after this one, which a voter has reported at that time or since.
    pub accepted_after: Option<EntryId>,
}

/// Something that a member has found out.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// The member is about to open its files, and has briefly asked the others.
    Starting(&'a Survey),
    /// The member has read its log, and has not changed it yet. The survey is empty unless the files may return.
    LogRead(Loss, &'a Survey),
    /// The member has asked the others.
    Surveyed(&'a Survey),
    /// The only initial member has waited, and no other member has contacted it.
    NotContacted,
    /// A member of a larger cluster has contacted the only initial member.
    Contacted,
    /// An operator is about to add a member.
    AddingMember,
    /// The leader has shown that this member lacks an entry which it has acknowledged.
    LogReverted,
    /// The cluster has committed an entry that this process has proposed. This is that entry, or a later one.
    Committed(EntryId),
    /// The log of this member is durable up to this entry.
    Durable(EntryId),
    /// A file of the running member is damaged or missing.
    DamageFound,
    /// The frozen member has tried to save its data, and has then asked the others.
    DirectoryChecked(Directory, &'a Survey),
}

/// What a start misses in the data directory.
#[derive(Clone, Copy, Debug, Default)]
pub struct Loss {
    /// The last entry that is left.
    pub last: EntryId,
    /// The later entries that the member may have had.
    pub entries: Option<Doubt>,
    /// Whether both copies of the vote are missing.
    pub is_vote_lost: bool,
    /// Whether the files may be intact after all: reads fail, or the whole log is missing, as on an unmounted disk.
    pub may_return: bool,
    /// Whether no file of the log is left.
    pub is_log_missing: bool,
    /// Whether the cluster has no other member.
    pub is_sole_member: bool,
}

impl Loss {
    /// Whether the member has neither a log nor a state.
    pub(crate) fn is_total(self) -> bool {
        self.is_log_missing && self.last.index == 0
    }

    /// The entries that a member in this state may have lost, now or earlier.
    pub(super) fn doubt_in(self, state: State) -> Option<Doubt> {
        state.doubt().into_iter().chain(self.entries).reduce(Doubt::merge)
    }
}

/// What the next start would find in the directory of a frozen member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Directory {
    /// Verified files with everything that the member has applied or logged.
    Complete,
    /// The member's own files, but they lack data that it can't write again.
    Incomplete,
    /// Too little to tell that this is still the member's directory.
    Gone,
    /// The files of another member, or of a restore.
    Foreign,
}

/// What the member does after it has entered its next state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// It goes on. After [`Event::LogRead`], it may now replace a damaged log.
    Continue,
    /// It initializes a new cluster with the initial members.
    Found,
    /// It asks the leader to remove this member, and to add a learner with a new ID at the same address.
    Replace(MemberKey),
    /// It asks the leader to mark this ID as used.
    Claim(MemberKey),
    /// It stores this ID as its own.
    Adopt(MemberKey),
    /// It changes nothing, says why, and tries again.
    Wait(Reason),
    /// It ends its process, and starts again.
    Restart,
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
    /// The flags forbid the replacement of this member.
    ReplacementForbidden(u64),
    /// Another member lists this ID at the address, but no majority can confirm that.
    ReplacedBy(u64),
    /// The other members have the entries in doubt.
    CatchingUp,
    /// So many voters are silent that they may be a majority.
    SilentMajority,
    /// A silent voter may have the only copy of committed entries.
    SilentVoter,
    /// A majority has lost the entries after this one.
    LostAfter(EntryId),
    /// Files that may return could have the only copy of committed entries.
    Unreadable,
    /// Neither this member nor any that responds has an entry. That loss can't be accepted: it would leave an empty
    /// cluster that looks healthy.
    NoData,
    /// This process may have the only copy of committed entries.
    OnlyCopy,
    /// Somebody has put other files into the directory.
    ForeignFiles,
}

/// Why a member exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// Its ID was removed from the cluster.
    Removed,
    /// A member with its ID runs at another address.
    Duplicate,
    /// It has to rejoin, and knows no other member.
    NoPeers,
    /// It has founded a second cluster.
    SecondCluster,
}

/// Returns the next state of a member, and what it does then.
pub fn decide(state: State, facts: &Facts, event: Event<'_>) -> (State, Action) {
    use State::{Alone, Frozen, InDoubt, Member, New, Rejoining};

    let is_founder = facts.initial_members == 1;
    match (state, event) {
        (_, Event::DamageFound) => (Frozen, Action::Continue),
        (Frozen, Event::DirectoryChecked(directory, survey)) => thaw(facts, directory, survey),
        (_, Event::LogRead(loss, survey)) => open_log(state, facts, loss, survey),

        // The flags of a founder name nobody whom it could ask. It can only wait to be contacted.
        (New, Event::NotContacted) if is_founder => (Alone, Action::Found),
        (New, Event::Contacted) if !facts.has_data => (Rejoining, Action::Refuse(Refusal::NoPeers)),
        (New | Alone, Event::Contacted) => (New, Action::Refuse(Refusal::SecondCluster)),
        (New, Event::Surveyed(_)) if is_founder => (New, Action::Continue),
        (Alone, Event::AddingMember) => (Member, Action::Continue),

        (New | Rejoining, Event::Surveyed(survey)) => join(state, facts, survey),
        (Member | InDoubt(_), Event::LogReverted) => (Rejoining, Action::Continue),
        (Member | InDoubt(_), Event::Starting(survey)) if survey.runs_elsewhere(facts) => {
            (state, Action::Refuse(Refusal::Duplicate))
        }
        (Member | InDoubt(_), Event::Starting(survey) | Event::Surveyed(survey))
            if survey.is_removed(facts) =>
        {
            (state, Action::Refuse(Refusal::Removed))
        }

        (Member, Event::Surveyed(survey)) => (
            Member,
            survey.successor(facts).map_or(Action::Continue, |id| Action::Wait(Reason::ReplacedBy(id))),
        ),

        (InDoubt(doubt), Event::Durable(last)) if last >= doubt.through => (Member, Action::Continue),
        (InDoubt(doubt), Event::Committed(entry)) => (InDoubt(doubt.up_to(entry)), Action::Continue),
        (InDoubt(doubt), Event::Surveyed(survey)) => narrow_doubt(doubt, facts, survey),

        // The event has arrived after the state to which it belongs, or changes nothing in this one.
        _ => (state, Action::Continue),
    }
}

/// Gets a member ID for a directory that has none.
///
/// An ID is marked as used in the replicated membership before a directory stores it. So no two directories ever have
/// the same ID, and an old directory that returns can't vote in place of the new one.
fn join(state: State, facts: &Facts, survey: &Survey) -> (State, Action) {
    let of_cluster = survey.reports.iter().filter(|report| !report.is_fresh && may_join(facts, report));
    let Some(report) = of_cluster.max_by_key(|report| (report.is_confirmed, report.last)) else {
        return found(state, facts, survey);
    };

    // During a replacement, both the old and the new member have this address.
    let mut listings = report.members.iter().filter(|listing| listing.address == facts.address);
    let Some(listing) = listings.next() else { return (state, Action::Wait(Reason::NotListed)) };
    let is_settled = report.is_confirmed && listings.next().is_none();

    let key = MemberKey { cluster: report.cluster, member: listing.id };
    let is_unused = is_unused(facts, report, listing);
    let is_claimed = facts.claimed == Some(listing.id);
    let next = if is_unused || is_claimed { state } else { State::Rejoining };

    if !is_settled {
        (next, Action::Wait(Reason::NoMajority))
    } else if is_unused {
        (next, Action::Claim(key))
    } else if is_claimed {
        (State::Member, Action::Adopt(key))
    } else if facts.may_replace {
        (next, Action::Replace(key))
    } else {
        (next, Action::Wait(Reason::ReplacementForbidden(listing.id)))
    }
}

/// Whether a report is of the cluster that the operator means. The flags give another cluster ID than the real one if
/// the cluster has grown or was restored. Data never moves to another cluster.
fn may_join(facts: &Facts, report: &Report) -> bool {
    let is_meant = |listing: &Listing| {
        listing.address == facts.address
            && (facts.is_added || report.has_same_token || listing.id == facts.member)
    };
    report.cluster == facts.cluster || (!facts.has_data && report.members.iter().any(is_meant))
}

/// Whether no directory has this ID. The members of a restored cluster have directories before they have ever started.
fn is_unused(facts: &Facts, report: &Report, listing: &Listing) -> bool {
    !listing.is_used && (listing.was_added || report.cluster == facts.cluster)
}

/// Founds a cluster if a majority of the *other* initial members has no data. A majority with this member would prove
/// nothing: one member that has lost its disk and one that has never started could outvote the one with the data.
fn found(state: State, facts: &Facts, survey: &Survey) -> (State, Action) {
    let fresh = survey.of_cluster(facts).filter(|report| report.is_fresh).count();
    let may_found = state == State::New && !facts.has_data;

    if may_found && 2 * fresh >= facts.initial_members {
        (State::Member, Action::Found)
    } else if state == State::Rejoining && survey.reports.is_empty() && survey.silent.is_empty() {
        (state, Action::Refuse(Refusal::NoPeers))
    } else {
        (state, Action::Wait(Reason::NoCluster))
    }
}

/// Decides whether a start may go on with what is left of the log.
fn open_log(state: State, facts: &Facts, loss: Loss, survey: &Survey) -> (State, Action) {
    if loss.is_vote_lost && state.is_in_raft() && !loss.is_sole_member {
        return (State::Rejoining, Action::Wait(Reason::NoMajority));
    }

    if let Some(reason) = risk_of_loss(facts, loss, survey) {
        if loss.is_total() && survey.of_cluster(facts).all(|report| report.last.index == 0) {
            return (state, Action::Wait(Reason::NoData));
        }
        if facts.accepted_after.is_none() {
            return (state, Action::Wait(reason));
        }
    }
    if loss.is_sole_member || !matches!(state, State::Member | State::InDoubt(_)) {
        return (state, Action::Continue);
    }

    let doubt = loss.doubt_in(state);
    let next = doubt.filter(|doubt| doubt.through > loss.last).map_or(State::Member, State::InDoubt);
    (next, Action::Continue)
}

/// Why a start could lose acknowledged writes if it replaced the log.
fn risk_of_loss(facts: &Facts, loss: Loss, survey: &Survey) -> Option<Reason> {
    let entries = loss.entries?;
    if loss.is_sole_member {
        // What looks like an interrupted write was never acknowledged.
        return entries.is_damage.then_some(Reason::LostAfter(loss.last));
    }
    (loss.may_return && !are_safe_elsewhere(entries, facts, survey)).then_some(Reason::Unreadable)
}

/// Whether other members have all committed ones of these entries.
fn are_safe_elsewhere(entries: Doubt, facts: &Facts, survey: &Survey) -> bool {
    survey.has_healthy_majority(facts)
        || survey.of_cluster(facts).any(|report| report.is_in_raft && report.last >= entries.through)
        || survey.check_no_commit_is_lost(facts).is_ok()
}

/// Gives up the entries in doubt that were never committed. After a power loss of all members, nobody may have them.
fn narrow_doubt(doubt: Doubt, facts: &Facts, survey: &Survey) -> (State, Action) {
    let last = survey.last_entry(facts);
    let narrowed = doubt.up_to(last);
    // If a voter has failed since the acceptance, more may be at stake than the operator has agreed to.
    let is_accepted = facts.accepted_after.is_some_and(|remaining| last >= remaining);

    let next = match survey.check_no_commit_is_lost(facts) {
        Ok(()) => narrowed,
        // Other members in doubt then no longer count this one as damaged.
        Err(Reason::SilentVoter | Reason::LostAfter(_)) if is_accepted => {
            Doubt { is_damage: false, ..narrowed }
        }
        Err(reason) => return (State::InDoubt(doubt), Action::Wait(reason)),
    };
    (State::InDoubt(next), Action::Wait(Reason::CatchingUp))
}

/// Decides whether a frozen member may end its process. That destroys the deleted files which the process has open.
fn thaw(facts: &Facts, directory: Directory, survey: &Survey) -> (State, Action) {
    let is_safe_elsewhere = survey.has_healthy_majority(facts);
    let action = match directory {
        Directory::Complete => Action::Restart,
        _ if facts.has_data && survey.is_removed(facts) => Action::Refuse(Refusal::Removed),
        Directory::Foreign => Action::Wait(Reason::ForeignFiles),
        _ if !facts.has_data => Action::Restart,
        _ if !is_safe_elsewhere => Action::Wait(Reason::OnlyCopy),
        Directory::Incomplete => Action::Restart,
        Directory::Gone if facts.may_replace => return (State::Rejoining, Action::Restart),
        Directory::Gone => Action::Wait(Reason::ReplacementForbidden(facts.member)),
    };
    (State::Frozen, action)
}
