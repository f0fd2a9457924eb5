//! A deleted object stays deleted, and each object that is gone was deleted by a request of its own.

use crate::history::{Call, CallId};
use crate::scenarios::objects::object::round_of;
use crate::scenarios::objects::operations::{CollectionDelete, Delete, may_be_applied, name_in};
use crate::scenarios::objects::timeline::{Ends, Life, Timeline, Witness};
use crate::violation::Guarantee::{ConsistentLists, LinearizableWrites, WritesApplyOnce};
use crate::violation::Violation;
use std::collections::{BTreeMap, BTreeSet};

/// Number of deletes that are shown as possible causes of an unexplained deletion.
const MAX_SUSPECTS: usize = 3;

/// The deletes of one name, and its objects that are gone without an acknowledged delete.
#[derive(Default)]
struct Name<'a> {
    deletes: Vec<&'a Delete<'a>>,
    /// Acknowledged deletes of collections that have listed the name.
    collection_deletes: Vec<&'a Call>,
    unexplained: Vec<(&'a Life<'a>, Witness)>,
}

pub(super) fn check(timeline: &Timeline<'_>, ends: &Ends<'_>) -> Vec<Violation> {
    let operations = timeline.operations;
    let is_atomic = operations.kind.has_atomic_deletes();
    let lists: BTreeSet<CallId> = operations.lists.iter().map(|list| list.pages[0].id).collect();
    let mut names: BTreeMap<&str, Name<'_>> = BTreeMap::new();
    let mut acknowledged = BTreeMap::new();
    let mut failed = Vec::new();
    let mut violations = Vec::new();

    for delete in &operations.deletes {
        names.entry(name_in(delete.call)).or_default().deletes.push(delete);
        if let Some(uid) = delete.deleted_uid.as_deref() {
            let earlier = acknowledged.insert(uid, delete.call.id);
            let earlier = if is_atomic { earlier } else { None };
            violations.extend(check_acknowledged(timeline, delete, uid, earlier));
        }
    }
    for delete in &operations.collection_deletes {
        for object in delete.listed.iter().flatten() {
            names.entry(&object.name).or_default().collection_deletes.push(delete.call);
        }
        if delete.listed.is_none() {
            failed.push(delete);
        }
    }

    for (uid, end) in &ends.moments {
        let Some(life) = timeline.lives.get(uid) else { continue };
        let name = life.first.object.name.as_str();

        if let Some(later) = life.exists_after.filter(|later| later.at > end.at) {
            let guarantee = if lists.contains(&later.call) { ConsistentLists } else { LinearizableWrites };
            let message =
                format!("{name} with the UID {uid} was found by a request that began after it was gone.");
            violations.push(Violation::new(guarantee, message, [end.call, later.call]));
        } else if is_atomic && !acknowledged.contains_key(uid) {
            names.entry(name).or_default().unexplained.push((life, *end));
        }
    }

    for name in names.values() {
        violations.extend(name.check(timeline, &failed));
    }
    violations
}

fn check_acknowledged(
    timeline: &Timeline<'_>,
    delete: &Delete<'_>,
    uid: &str,
    earlier: Option<CallId>,
) -> Option<Violation> {
    let name = name_in(delete.call);

    if let Some(earlier) = earlier {
        let message = format!("Two deletes of {name} with the UID {uid} were acknowledged.");
        return Some(Violation::new(LinearizableWrites, message, [earlier, delete.call.id]));
    }

    let life = timeline.lives.get(uid)?;
    if meets_preconditions(timeline, delete, life) {
        return None;
    }
    let message = format!("A delete of {name} with the UID {uid} ignored its precondition.");
    Some(Violation::new(LinearizableWrites, message, [life.last.seen.call, delete.call.id]))
}

fn meets_preconditions(timeline: &Timeline<'_>, delete: &Delete<'_>, life: &Life<'_>) -> bool {
    let uid = &life.first.object.uid;

    // The client has seen the version that it requires, so only the steps of the deletion may follow that.
    let is_last = |version| {
        let Some(required) = timeline.changes.get(&version) else { return false };
        let mut later = timeline.later(required.object).iter().filter(|change| change.object.uid == *uid);

        required.object.uid == *uid && later.all(|change| change.is_deletion || change.object.is_ending)
    };

    delete.required_uid.as_ref().is_none_or(|required| required == uid)
        && delete.required_version.is_none_or(is_last)
}

impl Name<'_> {
    /// `failed` are the deletes of collections that were not acknowledged.
    fn check(&self, timeline: &Timeline<'_>, failed: &[&CollectionDelete<'_>]) -> Vec<Violation> {
        let causes =
            self.unexplained.iter().map(|(life, end)| self.possible_causes(timeline, failed, life, *end));
        let causes: Vec<Vec<CallId>> = causes.collect();
        let mut assigned = BTreeMap::new();
        let mut violations = Vec::new();

        for (index, (life, end)) in self.unexplained.iter().enumerate() {
            if !assign(index, &causes, &mut assigned, &mut BTreeSet::new()) {
                violations.push(self.report(life, *end));
            }
        }
        violations
    }

    fn possible_causes(
        &self,
        timeline: &Timeline<'_>,
        failed: &[&CollectionDelete<'_>],
        life: &Life<'_>,
        end: Witness,
    ) -> Vec<CallId> {
        let round = round_of(&life.first.object.name);
        let is_selected =
            |delete: &CollectionDelete<'_>| round.is_some_and(|round| delete.rounds.contains(&round));
        let unknown =
            self.deletes.iter().filter(|delete| delete.deleted_uid.is_none() && may_be_applied(delete.call));
        let mut causes: Vec<&Call> = Vec::new();

        causes.extend(
            unknown.filter(|delete| meets_preconditions(timeline, delete, life)).map(|delete| delete.call),
        );
        causes.extend(failed.iter().filter(|delete| is_selected(delete)).map(|delete| delete.call));
        causes.extend(self.collection_deletes.iter().filter(|call| ends_late_enough(call, life)));

        causes.into_iter().filter(|call| call.begun < end.at).map(|call| call.id).collect()
    }

    fn report(&self, life: &Life<'_>, end: Witness) -> Violation {
        let object = life.first.object;
        let deletes = self.deletes.iter().map(|delete| delete.call);
        let suspects = deletes.filter(|call| call.begun < end.at && ends_late_enough(call, life));
        let suspects: Vec<CallId> = suspects.map(|call| call.id).take(MAX_SUSPECTS).collect();

        let (guarantee, cause) = if suspects.is_empty() {
            (LinearizableWrites, "but no request can have deleted it")
        } else {
            (WritesApplyOnce, "but each delete at that time was rejected, or had deleted another object")
        };
        let version = life.last.object.version;
        let when =
            if life.last.is_deletion { format!(" at resourceVersion {version}") } else { String::new() };
        let message = format!("{} with the UID {} is gone{when}, {cause}.", object.name, object.uid);
        let last_found = life.exists_after.unwrap_or(life.seen);

        Violation::new(guarantee, message, suspects.into_iter().chain([last_found.call, end.call]))
    }
}

/// Whether the object may have been deleted before the end of the call.
fn ends_late_enough(call: &Call, life: &Life<'_>) -> bool {
    life.exists_after.is_none_or(|later| later.at < call.ended)
}

/// Gives the deletion `index` a cause of its own, if necessary by moving others to their other causes
/// (bipartite matching).
fn assign(
    index: usize,
    causes: &[Vec<CallId>],
    assigned: &mut BTreeMap<CallId, usize>,
    tried: &mut BTreeSet<CallId>,
) -> bool {
    for cause in &causes[index] {
        if !tried.insert(*cause) {
            continue;
        }

        let holder = assigned.get(cause).copied();
        if holder.is_none_or(|holder| assign(holder, causes, assigned, tried)) {
            assigned.insert(*cause, index);
            return true;
        }
    }
    false
}
