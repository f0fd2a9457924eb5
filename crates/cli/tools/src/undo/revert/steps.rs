//! Turns the selected changes of each object into one step. What controllers have deleted comes back with the change
//! that caused it.

use super::offspring::Offspring;
use super::releases::Releases;
use super::selection::Role;
use super::{RevertArgs, Scope, losses};
use crate::history_client::Notes;
use crate::undo::edits::{self, Edit};
use crate::undo::removals::{Removal, caused_by, former_of, removals_in};
use crate::undo::step::{Action, Former, Replacement, Step};
use crate::undo::{managers, rules};
use pintle_command::failure::Failure;
use pintle_meta::{Object, ObjectMut, Value};
use pintle_reports::history::{ChangeAction, ObjectChange};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// Something that happened to one object.
enum Event {
    Created(Former),
    Edited(Former, Edit),
    Removed(Former),
    /// The only event that is not undone.
    EditedByOthers {
        before: Value,
        after: Value,
    },
}

/// The events of one object, oldest first.
type Events<'a> = Vec<(&'a ObjectChange, Event)>;

pub(super) fn make(
    changes: &[ObjectChange],
    roles: &[Role],
    scope: &Scope,
    args: &RevertArgs,
    notes: &mut Notes,
) -> Result<Vec<Step>, Failure> {
    let with_role = |wanted: Role| {
        changes.iter().zip(roles).filter(move |(_, role)| **role == wanted).map(|(change, _)| change)
    };
    let mut by_object: BTreeMap<(&str, &str), Events<'_>> = BTreeMap::new();
    for change in with_role(Role::Selected) {
        if let Some(event) = write_event(change)? {
            by_object.entry(change.key()).or_default().push((change, event));
        }
    }

    let scale_downs = scale_downs(with_role(Role::Selected))?;
    let (indexes, mut removals): (Vec<usize>, Vec<Removal>) = removals_in(changes)?.into_iter().unzip();
    let mut roots = Vec::new();
    for (position, removal) in removals.iter_mut().enumerate() {
        let went_with_its_pod = scale_downs.iter().any(|scale_down| scale_down.has_removed(removal));
        if went_with_its_pod {
            removal.former.object.remove_meta("ownerReferences");
        }
        if went_with_its_pod || roles[indexes[position]] == Role::Selected {
            roots.push(position);
        }
    }

    let is_caused = caused_by(&removals, roots);
    let foreign_roots = (0..removals.len()).filter(|position| roles[indexes[*position]] == Role::Foreign);
    let is_caused_by_others = caused_by(&removals, foreign_roots.collect());

    let offspring = Offspring::of(changes, roles)?;
    notes.add(offspring.notes_on_leftovers(&removals), false);

    let mut undone_removals = HashSet::new();
    let mut deleted_by_others = HashSet::new();
    let mut recreated_namespaces = HashMap::new();
    for (position, mut removal) in removals.into_iter().enumerate() {
        let change = &changes[indexes[position]];
        if is_caused[position] {
            undone_removals.insert(removal.former.object.uid().to_owned());
            offspring.release(&mut removal.former.object);
            by_object.entry(change.key()).or_default().push((change, Event::Removed(removal.former)));
        } else if is_caused_by_others[position] && removal.replaced_at == u64::MAX {
            deleted_by_others.insert(change.key());
        } else if removal.former.is("Namespace") && removal.replaced_at != u64::MAX {
            recreated_namespaces.insert(removal.former.object.name().to_owned(), removal.replaced_at);
        }
    }

    add_edits_of_others(&mut by_object, with_role(Role::Foreign))?;
    let releases =
        if matches!(scope, Scope::Object(_)) { Releases::default() } else { Releases::of(changes, roles) };
    let last_foreign: HashMap<_, _> = with_role(Role::Foreign).map(|change| (change.key(), change)).collect();
    let guardians = if args.delete_created { guardians(changes, roles)? } else { HashSet::new() };
    let mut steps = Vec::new();
    for (key, mut events) in by_object {
        events.sort_by_key(|(change, _)| change.revision);
        let first = events[0].0;
        let foreign = last_foreign.get(&key).copied().filter(|change| change.revision > first.revision);
        let Some(mut step) = step_for(events, foreign, args) else { continue };

        step.is_named = matches!(scope, Scope::Object(_)) && scope.contains(first);
        if matches!(step.action, Action::Create)
            && !step.is_named
            && offspring.has_dependent(&step.former.object)
        {
            step.skip("it was made for a change that is undone");
        }
        if matches!(step.action, Action::Create) && deleted_by_others.contains(&key) {
            step.action = Action::Skip;
            step.differences.push("it came back, and somebody else has deleted it since".to_owned());
        }

        // Such a namespace has no step of its own, so the plan would not notice that it may have another tenant.
        let recreated_at = recreated_namespaces.get(&first.namespace);
        let is_from_former_namespace = recreated_at.is_some_and(|revision| first.revision < *revision);
        let has_consent = args.undo.choices.into_recreated_namespace || matches!(scope, Scope::Object(_));
        if matches!(step.action, Action::Create | Action::Update(_))
            && is_from_former_namespace
            && !has_consent
        {
            step.action = Action::Skip;
            let reason = "its namespace was created again; --into-recreated-namespace puts it there";
            step.differences.push(reason.to_owned());
        }

        // For a single cluster-scoped object, the changes of its dependents were not read.
        let has_unknown_dependents = step.is_named && first.namespace.is_empty();
        let new_uid = step.replacement.as_ref().map_or(step.uid(), |replacement| &replacement.uid);
        let may_hold_data =
            guardians.contains(new_uid) || rules::holds_data(&step.former) || has_unknown_dependents;
        let obstacle = obstacle_to_deletion(&step, may_hold_data);

        releases.decide(&mut step);
        if matches!(step.action, Action::Keep) {
            decide_on_new_object(&mut step, args, obstacle);
        } else if let Some(replacement) = &mut step.replacement {
            let consent = (!args.delete_created)
                .then(|| "--delete-created deletes the new object, and creates the former one".to_owned());
            replacement.obstacle =
                obstacle.map(|reason| format!("the new object stays, because {reason}")).or(consent);
            replacement.last_revision = first.revision - 1;
        }
        releases.name_disagreement(&mut step);
        steps.push(step);
    }

    losses::add(&mut steps, changes, roles, &undone_removals, &offspring)?;
    Ok(steps)
}

/// Adds the edits that others have made after the first undone event of an object.
fn add_edits_of_others<'a>(
    by_object: &mut BTreeMap<(&'a str, &'a str), Events<'a>>,
    foreign: impl Iterator<Item = &'a ObjectChange>,
) -> Result<(), Failure> {
    for change in foreign {
        if let Some(events) = by_object.get_mut(&change.key())
            && events.iter().any(|(earlier, _)| earlier.revision < change.revision)
            && let Some(Event::Edited(before, _)) = write_event(change)?
            && let Some(after) = former_of(change, change.after.as_deref())?
        {
            events.push((change, Event::EditedByOthers { before: before.object, after: after.object }));
        }
    }
    Ok(())
}

/// The event of a create or an update. What happens to an object during its deletion is part of that deletion.
fn write_event(change: &ObjectChange) -> Result<Option<Event>, Failure> {
    let before = former_of(change, change.before.as_deref())?;
    let after = former_of(change, change.after.as_deref())?;

    Ok(match (change.action, before, after) {
        (ChangeAction::Created, _, Some(created)) => Some(Event::Created(created)),
        (ChangeAction::Changed, Some(before), Some(after)) if !rules::is_terminating(&before.object) => {
            let edit = Edit::new(&before.object, &after.object);
            Some(Event::Edited(before, edit))
        }
        _ => None,
    })
}

/// An edit that has lowered the replicas of a StatefulSet. With `whenScaled: Delete`, its claims go with the Pods.
struct ScaleDown {
    revision: u64,
    set: Value,
}

fn scale_downs<'a>(selected: impl Iterator<Item = &'a ObjectChange>) -> Result<Vec<ScaleDown>, Failure> {
    let replicas = |former: &Former| former.object["spec"]["replicas"].as_int();
    let mut found = Vec::new();

    for change in selected.filter(|change| change.object.starts_with("statefulsets.apps/")) {
        if let Some(before) = former_of(change, change.before.as_deref())?
            && let Some(after) = former_of(change, change.after.as_deref())?
            && replicas(&after) < replicas(&before)
        {
            found.push(ScaleDown { revision: change.revision, set: before.object });
        }
    }
    Ok(found)
}

impl ScaleDown {
    fn has_removed(&self, removal: &Removal) -> bool {
        let claim = &removal.former.object;
        let is_its_pod = |owner: &Value| {
            owner.kind() == "Pod" && rules::is_pod_of_set(owner.text_at(&["name"]), self.set.name())
        };

        removal.former.is("PersistentVolumeClaim")
            && removal.revision > self.revision
            && claim.namespace() == self.set.namespace()
            && claim.owner_references().iter().any(is_its_pod)
    }
}

/// UIDs of the objects whose deletion would let the garbage collector delete data, an older object, or somebody else's.
fn guardians(changes: &[ObjectChange], roles: &[Role]) -> Result<HashSet<String>, Failure> {
    let mut owners: HashMap<String, Vec<String>> = HashMap::new();
    let mut new = HashSet::new();
    let mut pending = Vec::new();

    for (change, role) in changes.iter().zip(roles) {
        let Some(former) = former_of(change, change.after.as_deref())? else { continue };
        let uid = former.object.uid().to_owned();
        // An operator makes objects for their controlling owner, and runs as a ServiceAccount.
        let is_by_person = change.author.as_ref().is_some_and(|author| !author.user.starts_with("system:"));
        let is_of_others = *role == Role::Foreign && (is_by_person || former.controller().is_none());
        if change.action == ChangeAction::Created && !is_of_others {
            new.insert(uid.clone());
        }
        if !new.contains(&uid) || rules::holds_data(&former) {
            pending.push(uid.clone());
        }

        let references = former.object.owner_references().iter();
        owners.insert(uid, references.map(|owner| owner.text_at(&["uid"]).to_owned()).collect());
    }

    let mut guardians = HashSet::new();
    while let Some(uid) = pending.pop() {
        pending.extend(owners.remove(&uid).unwrap_or_default());
        guardians.insert(uid);
    }
    Ok(guardians)
}

/// Why an object that the undone changes have created must not be deleted.
fn obstacle_to_deletion(step: &Step, may_hold_data: bool) -> Option<&'static str> {
    if may_hold_data {
        Some("data or older objects may go with it, or those of other users")
    } else {
        step.is_changed_by_others.then_some("somebody else has changed it since")
    }
}

fn decide_on_new_object(step: &mut Step, args: &RevertArgs, obstacle: Option<&str>) {
    if !args.delete_created {
        step.remarks.insert(0, "it is new; --delete-created deletes it".to_owned());
    } else if let Some(reason) = obstacle {
        step.differences.push(format!("it is new, but {reason}"));
    } else {
        step.action = Action::Delete;
    }
}

/// `foreign` is the last change of somebody else after the first event.
fn step_for(events: Events<'_>, foreign: Option<&ObjectChange>, args: &RevertArgs) -> Option<Step> {
    let undone = events.iter().filter(|(_, event)| !matches!(event, Event::EditedByOthers { .. }));
    let by_people = undone.clone().filter(|(change, _)| !change.is_by_controller);
    let authors: BTreeSet<String> = by_people.filter_map(|(change, _)| name_of(change)).collect();
    let managers = undone.flat_map(|(change, _)| change.managers.clone()).collect();

    let mut step = None;
    for (_, event) in events {
        step = follow(step, event, foreign.is_some());
    }
    let mut step = step?;
    step.undone_managers = managers;
    step.is_changed_by_others = foreign.is_some();

    if !authors.is_empty() && args.user.len() != 1 {
        step.remarks.push(format!("by {}", Vec::from_iter(authors).join(", ")));
    }
    if let Some(change) = foreign {
        let name = name_of(change).unwrap_or_else(|| "somebody else".to_owned());
        step.remarks.push(format!("the later change by {name} is kept"));
    }
    step.remarks.extend(rules::gitops_remark(&step.former.object));
    Some(step)
}

fn name_of(change: &ObjectChange) -> Option<String> {
    change.author.as_ref().map(ToString::to_string).or_else(|| change.managers.first().cloned())
}

/// The step that undoes the events of `step`, and then one more. `None` if the object neither existed nor exists.
fn follow(step: Option<Step>, event: Event, is_changed_by_others: bool) -> Option<Step> {
    let Some(mut step) = step else {
        return Some(match event {
            Event::Created(former) => Step::new(former, Action::Keep),
            Event::Edited(former, edit) => Step::new(former, Action::Update(vec![edit])),
            Event::Removed(former) => Step::new(former, Action::Create),
            Event::EditedByOthers { .. } => return None,
        });
    };

    match (&mut step.action, event) {
        (Action::Keep, Event::Removed(_)) => return None,
        (Action::Update(edits), Event::Edited(_, edit)) => edits.push(edit),
        (Action::Update(edits), Event::EditedByOthers { before, after }) => {
            edits.push(Edit::new(&managers::without_newly_managed(&before, &after), &after).kept());
            let entries = managers::with_edit(&step.former.object, &before, &after);
            step.former.object.set_meta("managedFields", entries);
        }
        (Action::Update(edits), Event::Removed(mut former)) => {
            let undone = edits::undo(edits, &former.object);
            step.differences.extend(undone.conflict());
            former.object = undone.object;
            // With the managers of the undone edits, the next apply would conflict, or keep fields that it has dropped.
            let entries = step.former.object.meta_list("managedFields").iter().cloned();
            former.object.set_meta("managedFields", Value::from_iter(entries));
            step.former = former;
            step.action = Action::Create;
        }
        (Action::Create, Event::Created(created)) => undo_replacement(&mut step, &created),
        // Somebody else has created it again, and that is the version to keep.
        (Action::Create, later @ (Event::Removed(_) | Event::Edited(..))) if is_changed_by_others => {
            return follow(None, later, true);
        }
        // The later events are those of an object that is new anyway.
        _ => {}
    }
    Some(step)
}

/// A deletion and a creation, as by `kubectl replace --force`, are undone like an edit.
fn undo_replacement(step: &mut Step, created: &Former) {
    step.replacement = Some(Replacement { uid: created.object.uid().to_owned(), ..Replacement::default() });
    let mut before = step.former.object.clone();
    step.differences.extend(rules::lasting_difference(&step.former));
    if step.former.is_custom && !before["status"].is_empty() {
        step.differences.push("it was replaced, so its status is lost".to_owned());
    }
    if step.former.is("PersistentVolumeClaim") {
        step.differences.push("it was replaced, so it may have another volume".to_owned());
    }

    // No update can change these.
    if step.former.is("Service") && before["spec"]["clusterIP"] != created.object["spec"]["clusterIP"] {
        step.differences.push("it was replaced, and keeps its new ClusterIP".to_owned());
        for field in ["clusterIP", "clusterIPs"] {
            rules::set(&mut before, &["spec", field], created.object["spec"][field].clone());
        }
    }
    let [before, after] = [before, created.object.clone()].map(rules::without_controller_annotations);
    step.action = Action::Update(vec![Edit::new(&before, &after)]);
}
