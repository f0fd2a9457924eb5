//! Finishes the objects once their owners exist: adds the owner references, and gives the fields back to their former
//! managers. The second removes the field manager of these commands, which marks an object as unfinished.

use super::managers::{is_same, with_fields_returned};
use super::step::{Action, Progress, Step};
use super::{StepError, Target, for_each_step, is_own_manager};
use crate::api_client::segment;
use crate::history_client::collection_path;
use http::StatusCode;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, Value};
use std::collections::HashMap;

/// Attempts for an object that its controller is changing at the same time.
const ATTEMPTS_MAX: usize = 20;

/// The objects of a plan by their former UIDs, as owners.
pub(super) struct Owners(HashMap<String, Owner>);

enum Owner {
    /// With its current UID.
    Exists(String),
    Missing,
    /// It is not brought back, on purpose.
    Replaced,
}

/// The owner references of an object, with the UIDs that its owners have now.
#[derive(Default)]
pub(super) struct References {
    pub(super) present: Vec<Value>,
    /// Kinds and names of the owners that don't exist.
    pub(super) absent: Vec<String>,
    /// Whether one of those is still to be created, perhaps by a later run.
    is_waiting: bool,
}

impl Owners {
    pub(super) fn of(steps: &[Step]) -> Owners {
        let mut owners = Owners(HashMap::new());
        steps.iter().for_each(|step| owners.record(step));
        owners
    }

    pub(super) fn record(&mut self, step: &Step) {
        let owner = match (&step.action, &step.live) {
            (Action::Skip | Action::Await, _) => Owner::Replaced,
            (_, Some(live)) if live.deletion_timestamp().is_none() => Owner::Exists(live.uid().to_owned()),
            _ => Owner::Missing,
        };
        self.0.insert(step.uid().to_owned(), owner);
    }

    /// The current UID of an object of the plan.
    pub(super) fn current(&self, former_uid: &str) -> Option<&str> {
        match self.0.get(former_uid)? {
            Owner::Exists(uid) => Some(uid),
            Owner::Missing | Owner::Replaced => None,
        }
    }

    /// With a former UID in a reference, the garbage collector would delete the object again.
    pub(super) async fn references(&self, target: Target<'_>, step: &Step) -> Result<References, StepError> {
        let mut references = References::default();
        for former in step.former.object.owner_references() {
            let uid = match self.0.get(former.text_at(&["uid"])) {
                Some(Owner::Exists(uid)) => Some(uid.clone()),
                Some(Owner::Missing) => {
                    references.is_waiting = true;
                    None
                }
                Some(Owner::Replaced) => continue,
                // An object that was never removed keeps its other owners as they are.
                None if !step.is_restored() => continue,
                None => live_uid(target, former, step.former.object.namespace()).await?,
            };

            if let Some(uid) = uid {
                let mut reference = former.clone();
                super::rules::set(&mut reference, &["uid"], uid.into());
                references.present.push(reference);
            } else {
                references.absent.push(format!("{} {}", former.kind(), former.text_at(&["name"])));
            }
        }
        Ok(references)
    }
}

impl References {
    /// Those that an object lacks.
    pub(super) fn lacking_in(&self, live: &Value) -> Vec<Value> {
        let has =
            |wanted: &&Value| live.owner_references().iter().any(|present| present["uid"] == wanted["uid"]);
        self.present.iter().filter(|wanted| !has(wanted)).cloned().collect()
    }
}

/// UID of the object that has the kind and name of an owner now, unless it is being deleted.
pub(super) async fn live_uid(
    target: Target<'_>,
    reference: &Value,
    namespace: &str,
) -> Result<Option<String>, StepError> {
    let Some(resource) = target.discovery.of_kind(reference.api_version(), reference.kind()) else {
        return Ok(None);
    };

    let namespace = if resource.is_namespaced { namespace } else { "" };
    let collection = collection_path(&resource.api_version, namespace, &resource.plural)?;
    let live = target.get(&format!("{collection}/{}", segment(reference.text_at(&["name"]))?)).await?;
    Ok(live.filter(|live| live.deletion_timestamp().is_none()).map(|live| live.uid().to_owned()))
}

pub(super) async fn all(target: Target<'_>, steps: &mut [Step]) {
    let owners = Owners::of(steps);
    for_each_step("finishing", steps, async |step| {
        let was_written =
            step.progress == Progress::Done && !matches!(step.action, Action::Delete | Action::Retain);
        if !was_written && !step.is_left_as_it_is() {
            return;
        }

        let mut outcome = finish(target, step, &owners).await;
        for _ in 1..ATTEMPTS_MAX {
            if !outcome.as_ref().is_err_and(|error| error.has_code(StatusCode::CONFLICT)) {
                break;
            }
            outcome = read_and_finish(target, step, &owners).await;
        }
        if let Err(error) = outcome {
            step.differences
                .push(format!("its owner references or field managers were not restored: {error}"));
        }
    })
    .await;
}

async fn read_and_finish(target: Target<'_>, step: &mut Step, owners: &Owners) -> Result<(), StepError> {
    let live = target.get(&step.former.path()?).await?;
    if live.as_ref().map(Object::uid) != step.live.as_ref().map(Object::uid) {
        return Err(StepError::Refused("it was deleted meanwhile".to_owned()));
    }

    step.live = live;
    finish(target, step, owners).await
}

async fn finish(target: Target<'_>, step: &mut Step, owners: &Owners) -> Result<(), StepError> {
    let is_own = matches!(step.action, Action::Create) || step.is_unfinished();
    let Some(mut live) = step.live.clone().filter(|live| is_own || live.uid() == step.uid()) else {
        return Ok(());
    };
    let path = step.former.path()?;
    let patch = |live: &Value, field: &str, value: Value| {
        Value::from([(
            "metadata",
            Value::from([("resourceVersion", live.resource_version().into()), (field, value)]),
        )])
    };

    // An object that was never removed has lost only the references to the owners that were.
    let mut references = owners.references(target, step).await?;
    if !step.is_restored() {
        references.present.retain(|reference| !step.former.object.owner_references().contains(reference));
    }

    let lacking = references.lacking_in(&live);
    if !lacking.is_empty() {
        let all = live.owner_references().iter().cloned().chain(lacking).collect();
        live = target.patch(&path, &patch(&live, "ownerReferences", all)).await?;
        step.live = Some(live.clone());
    }

    // In one patch with the references, the manager of this command would stay.
    let entries = if step.is_changed_by_others && !step.is_restored() {
        with_fields_returned(step, &live)
    } else {
        managed_fields(step, &live, owners)
    };
    if step.is_unfinished() && !references.is_waiting && entries != live.meta_list("managedFields") {
        // The server ignores an empty list, and clears the entries for one with an empty entry.
        let entries = if entries.is_empty() { vec![Value::map()] } else { entries };
        step.live =
            Some(target.patch(&path, &patch(&live, "managedFields", Value::from_iter(entries))).await?);
    }
    Ok(())
}

/// A write makes its client the manager of the fields, so the next apply of Helm or kubectl would conflict. These are
/// the former entries, and the live ones of those who have written since.
fn managed_fields(step: &Step, live: &Value, owners: &Owners) -> Vec<Value> {
    let is_undone = |entry: &Value| {
        let manager = entry.text_at(&["manager"]);
        is_own_manager(manager) || step.undone_managers.iter().any(|undone| undone == manager)
    };
    let is_of_status = |entry: &Value| entry.text_at(&["subresource"]) == "status";
    let has_former_status = step.wanted.get("status").is_some();

    let mut former: Vec<Value> = step.former.object.meta_list("managedFields").to_vec();
    former.retain(|entry| {
        !entry.text_at(&["manager"]).starts_with("pintle-") && (has_former_status || !is_of_status(entry))
    });
    let is_newer = |entry: &Value| {
        let earlier = former.iter().find(|earlier| is_same(earlier, entry));
        earlier.is_none_or(|earlier| earlier.text_at(&["time"]) < entry.text_at(&["time"]))
    };

    let mut entries: Vec<Value> = live.meta_list("managedFields").to_vec();
    entries.retain(|entry| !is_undone(entry) && is_newer(entry));
    former.retain(|earlier| !entries.iter().any(|entry| is_same(earlier, entry)));

    // An entry names an owner reference by its UID.
    for entry in former {
        let mut json = String::from_utf8_lossy(&to_json(&entry)).into_owned();
        for reference in step.former.object.owner_references() {
            let uid = reference.text_at(&["uid"]);
            json = json.replace(uid, owners.current(uid).unwrap_or(uid));
        }
        entries.push(parse(json.as_bytes()).unwrap_or(entry));
    }
    entries
}
