//! Turns the selected changes of each object into one step. What controllers have deleted comes back with the change
//! that caused it.

use super::offspring::Offspring;
use super::releases::Releases;
use super::selection::{Role, Selection};
use super::{RevertArgs, Scope, losses};
use crate::history_client::Notes;
use crate::undo::edits::{self, Conflicts, Edit};
use crate::undo::removals::{Removal, caused_by, former_of, removals_in};
use crate::undo::step::{Action, Former, Replacement, Step};
use crate::undo::{managers, rules, verify};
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
    selection: &Selection<'_>,
    notes: &mut Notes,
) -> Result<Vec<Step>, Failure> {
    let Selection { args, scope, .. } = *selection;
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
    let (indexes, removals): (Vec<usize>, Vec<Removal>) = removals_in(changes)?.into_iter().unzip();
    let mut roots = Vec::new();
    for (position, removal) in removals.iter().enumerate() {
        let went_with_its_pod = scale_downs.iter().any(|scale_down| scale_down.has_removed(removal));
        if went_with_its_pod || roles[indexes[position]] == Role::Selected {
            roots.push(position);
        }
    }

    let is_caused = caused_by(&removals, roots);
    let foreign_roots = (0..removals.len()).filter(|position| roles[indexes[*position]] == Role::Foreign);
    let is_caused_by_others = caused_by(&removals, foreign_roots.collect());

    let offspring = Offspring::of(changes, roles)?;
    notes.add_page(offspring.notes_on_leftovers(&removals), false);

    let mut undone_removals = HashSet::new();
    let mut deleted_by_others = HashSet::new();
    let mut deleted_without_cause = HashMap::new();
    for (position, mut removal) in removals.into_iter().enumerate() {
        let change = &changes[indexes[position]];
        if is_caused[position] {
            undone_removals.insert(removal.former.object.uid().to_owned());
            offspring.release(&mut removal.former.object);
            by_object.entry(change.key()).or_default().push((change, Event::Removed(removal.former)));
        } else if is_caused_by_others[position] {
            deleted_by_others.extend((removal.replaced_at == u64::MAX).then(|| change.key()));
        } else if !rules::is_routinely_deleted(&removal.former) {
            deleted_without_cause.entry(change.key()).or_insert(change.revision);
        }
    }

    add_edits_of_others(&mut by_object, with_role(Role::Foreign))?;
    let releases =
        if matches!(scope, Scope::Object(_)) { Releases::default() } else { Releases::of(changes, roles)? };
    let last_foreign: HashMap<_, _> = with_role(Role::Foreign).map(|change| (change.key(), change)).collect();
    let unknown = first_unknown_changes(changes, roles, selection);
    let mut steps = Vec::new();
    for (key, mut events) in by_object {
        events.sort_by_key(|(change, _)| change.revision);
        let first = events[0].0;
        let foreign = last_foreign.get(&key).copied().filter(|change| change.revision > first.revision);
        let Some(mut step) = step_for(events, foreign, args) else { continue };

        step.revision = first.revision - 1;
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

        // The version before the first known change would be one from within the incident.
        let hides_first_version =
            |change: &&&ObjectChange| change.revision < first.revision || change.problem.is_some();
        if let Some(change) = unknown.get(&key).filter(hides_first_version) {
            step.action = Action::Skip;
            step.differences.push(match change.problem {
                Some(_) => "one of its changes can't be read, so its former state is unknown".to_owned(),
                None => "an earlier change has no known user, so its former state is unknown; --all-users selects that too"
                    .to_owned(),
            });
        }

        let had_predecessor =
            deleted_without_cause.get(&key).is_some_and(|revision| *revision < first.revision);
        let obstacle = obstacle_to_deletion(&step, had_predecessor, args);
        releases.decide(&mut step);
        if matches!(step.action, Action::Keep) {
            decide_on_new_object(&mut step, args, obstacle);
        } else if let Some(replacement) = &mut step.replacement {
            let consent = (!args.delete_created && !args.undo.choices.overwrite)
                .then(|| "--delete-created deletes the new object, and creates the former one".to_owned());
            replacement.obstacle =
                obstacle.map(|reason| format!("the new object stays, because {reason}")).or(consent);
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

/// For each object, a selected change that can't be read, or else the first change that may be selected, but has no known user.
fn first_unknown_changes<'a>(
    changes: &'a [ObjectChange],
    roles: &[Role],
    selection: &Selection<'_>,
) -> HashMap<(&'a str, &'a str), &'a ObjectChange> {
    let mut unknown = HashMap::new();
    for (change, role) in changes.iter().zip(roles) {
        if *role == Role::Selected && change.problem.is_some() {
            unknown.insert(change.key(), change);
        } else if *role == Role::Foreign && selection.may_be_wanted(change) {
            unknown.entry(change.key()).or_insert(change);
        }
    }
    unknown
}

/// Why an object that the undone changes have created must not be deleted. The plan also checks what would go with it.
fn obstacle_to_deletion(step: &Step, had_predecessor: bool, args: &RevertArgs) -> Option<&'static str> {
    // A replacement brings the former object back, so --overwrite covers it. It does not cover a mere deletion.
    let is_overwritten = args.undo.choices.overwrite && step.replacement.is_some();
    if rules::holds_data(&step.former) {
        Some("data may go with it")
    } else if had_predecessor && step.is_new() {
        Some("it has taken the place of an object that a controller has deleted, for an unknown reason")
    } else {
        (step.is_changed_by_others && !is_overwritten).then_some("somebody else has changed it since")
    }
}

fn decide_on_new_object(step: &mut Step, args: &RevertArgs, obstacle: Option<&str>) {
    if !args.delete_created {
        let advice = if obstacle.is_none() { "; --delete-created deletes it" } else { "" };
        step.remarks.insert(0, format!("it is new{advice}"));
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
        step = follow(step, event, foreign.is_some(), args.undo.choices.conflicts());
    }
    let mut step = step?;
    step.undone_managers = managers;
    step.is_changed_by_others = foreign.is_some();

    if !authors.is_empty() && args.user.len() != 1 {
        step.remarks.push(format!("by {}", Vec::from_iter(authors).join(", ")));
    }
    if let Some(change) = foreign.filter(|_| !args.undo.choices.overwrite) {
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
fn follow(
    step: Option<Step>,
    event: Event,
    is_changed_by_others: bool,
    conflicts: Conflicts,
) -> Option<Step> {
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
        // The object that had taken its place has gone again.
        (Action::Update(_), Event::Removed(_)) if step.replacement.is_some() && !is_changed_by_others => {
            step = Step::new(step.former, Action::Create);
        }
        (Action::Update(edits), Event::Removed(mut former)) => {
            let undone = edits::undo(edits, &former.object, conflicts);
            step.differences.extend(undone.conflict());
            former.object = undone.object;
            // With the managers of the undone edits, the next apply would conflict, or keep fields that it has dropped.
            let entries = step.former.object.meta_list("managedFields").iter().cloned();
            former.object.set_meta("managedFields", Value::from_iter(entries));
            step.remarks.extend(
                verify::later_fields(&step.former, &former.object)
                    .map(|fields| format!("since then: {fields}")),
            );
            // The values of the edits are from the first version, which may have been in an earlier namespace.
            step.former = Former { namespace: step.former.namespace.take(), ..former };
            step.action = Action::Create;
        }
        (Action::Create, Event::Created(created)) => undo_replacement(&mut step, &created),
        (Action::Create, Event::Removed(later)) if is_changed_by_others && conflicts == Conflicts::Keep => {
            let lost = verify::later_fields(&step.former, &later.object);
            step.differences.extend(lost.map(|fields| {
                format!("somebody else had created it again in between, and that version does not come back: {fields}")
            }));
        }
        // The later events are those of an object that is new anyway.
        _ => {}
    }
    Some(step)
}

/// A deletion and a creation, as by `kubectl replace --force`, are undone like an edit.
fn undo_replacement(step: &mut Step, created: &Former) {
    step.replacement = Some(Replacement { uid: created.object.uid().to_owned(), obstacle: None });
    let mut before = step.former.object.clone();
    step.differences.extend(rules::lasting_difference(&step.former));
    if step.former.is_custom && !before["status"].is_empty() {
        step.differences.push("it was replaced, so its status is lost".to_owned());
    }
    if step.former.is("PersistentVolumeClaim") {
        step.differences.push("it was replaced, so it may have another volume".to_owned());
        rules::set(&mut before, &["spec", "volumeName"], created.object["spec"]["volumeName"].clone());
    }

    if step.former.is("Service") {
        step.differences.extend(rules::take_cluster_ips(&mut before, &created.object));
    }
    let [before, after] = [before, created.object.clone()].map(rules::without_controller_annotations);
    step.action = Action::Update(vec![Edit::new(&before, &after)]);
}
