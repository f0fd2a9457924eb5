//! Reads the objects back, after controllers and operators have had time to act on them.

use super::edits::{self, changed_fields};
use super::finish::Owners;
use super::step::{Action, Former, Progress, Step};
use super::{StepError, Target, for_each_step, retention, rules, volumes};
use pintle_command::terminal::progress_bar;
use pintle_meta::{Object, Value};
use std::collections::{HashMap, HashSet};
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// Time in which an operator may overwrite an object, or the garbage collector delete it, before it is read back.
const SETTLING_TIME: Duration = Duration::from_secs(2);
/// Time without a new object of a controller, after which the others count as missing.
const IDLE_TIME_MAX: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Adds to the differences of each step what the cluster shows.
pub(super) async fn all(target: Target<'_>, steps: &mut [Step]) {
    let settled = Instant::now() + SETTLING_TIME;
    let owners = Owners::of(steps);
    wait_for_controllers(target, steps, &owners).await;

    let is_done = |step: &Step| step.progress == Progress::Done && !matches!(step.action, Action::Await);
    if steps.iter().any(is_done) {
        sleep_until(settled).await;
    }

    for_each_step("reading back", steps, async |step| {
        if is_done(step) || (matches!(step.action, Action::Exists | Action::SetBack(_)) && !step.has_failed())
        {
            step.mismatch = None;
            let found = read_back(target, step, &owners).await;
            let found = found.unwrap_or_else(|error| vec![format!("it can't be read back: {error}")]);
            let new: Vec<String> =
                found.into_iter().filter(|text| !step.differences.contains(text)).collect();
            step.differences.extend(new);
        }
    })
    .await;
}

/// How an object differs from its stored version.
pub(super) fn difference(former: &Former, live: &Value) -> Option<String> {
    differing_fields(former, rules::comparable(former, live))
        .map(|fields| format!("it is not as it was: {fields}"))
}

/// The same for an object that this run has not written, with the way to set it back.
pub(super) fn difference_of_existing(target: Target<'_>, step: &Step, live: &Value) -> Option<String> {
    let advice =
        if target.args.choices.overwrite || step.is_pinned { "" } else { "; --overwrite sets it back" };
    difference(&step.former, live).map(|difference| difference + advice)
}

/// The fields in which an object differs from its stored version, although the selected edits are undone.
pub(super) fn later_fields(former: &Former, undone: &Value) -> Option<String> {
    differing_fields(former, rules::comparable(former, undone))
}

fn differing_fields(former: &Former, [wanted, found]: [Value; 2]) -> Option<String> {
    Some(changed_fields(&wanted, &found, !former.is("Secret"))).filter(|fields| !fields.is_empty())
}

async fn read_back(target: Target<'_>, step: &mut Step, owners: &Owners) -> Result<Vec<String>, StepError> {
    if matches!(step.action, Action::Retain) {
        return Ok(Vec::from_iter(retention::check(target, step).await?));
    }

    let live = target.get(&step.former.path()?).await?.filter(|live| !rules::is_terminating(live));
    let live = match (&step.action, live) {
        (Action::Delete, Some(_)) => return Ok(vec!["somebody has created it again".to_owned()]),
        (Action::Delete, None) => return Ok(Vec::new()),
        (_, None) => return Ok(vec!["it was deleted again".to_owned()]),
        (_, Some(live)) => live,
    };

    if let Action::Update(undone_edits) | Action::SetBack(undone_edits) = &step.action {
        let undone = edits::undo(undone_edits, &live, target.args.choices.conflicts());
        step.later_fields = later_fields(&step.former, &undone.object);
        let fields = changed_fields(&undone.object, &live, !step.former.is("Secret"));
        let again = (!fields.is_empty()).then(|| format!("it was changed again: {fields}"));
        return Ok(again.into_iter().chain(undone.conflict()).collect());
    }
    if matches!(step.action, Action::Exists) {
        return Ok(Vec::from_iter(difference_of_existing(target, step, &live)));
    }

    let is_written = matches!(step.action, Action::Create)
        && step.live.as_ref().is_some_and(|written| written.uid() == live.uid());
    let lacks_nothing =
        differing_fields(&step.former, rules::comparable_without_additions(&step.former, &live)).is_none();
    let mut found = Vec::new();
    if is_written && lacks_nothing {
        step.later_fields = later_fields(&step.former, &live);
    } else if is_written {
        found.extend(difference(&step.former, &live));
    } else {
        found.extend(difference_of_existing(target, step, &live));
    }

    let references = owners.references(target, step).await?;
    found.extend(
        references.absent.iter().map(|owner| format!("without its owner {owner}, which does not exist")),
    );
    for reference in references.lacking_in(&live) {
        found.push(format!(
            "it lacks the reference to its owner {} {}",
            reference.kind(),
            reference.text_at(&["name"])
        ));
    }

    if step.former.is("PersistentVolumeClaim") {
        found.extend(volumes::check(target, step, &live).await?);
    }
    let has_lost_its_end = rules::has_finished(&step.former)
        && !rules::has_finished(&Former { object: live.clone(), ..step.former.clone() });
    if has_lost_its_end {
        found.push("it had finished, and runs again".to_owned());
    }

    // An operator may update a status at any time. That only counts if it may have seen the object without one.
    if let Some(status) = step.wanted.get("status").filter(|status| !status.is_empty()) {
        if live["status"].is_empty() {
            found.push("it has no status".to_owned());
        } else if !target.is_pintle && live["status"] != *status {
            found.push(
                "its status is another one, so its operator may have repeated finished work".to_owned(),
            );
        }
    }
    Ok(found)
}

/// Waits until controllers have created the objects that were left to them.
async fn wait_for_controllers(target: Target<'_>, steps: &mut [Step], owners: &Owners) {
    let awaited: Vec<usize> =
        (0..steps.len()).filter(|index| matches!(steps[*index].action, Action::Await)).collect();
    let progress =
        progress_bar("{msg} {wide_bar} {pos}/{len}", "waiting for controllers", awaited.len() as u64);
    let mut idle_since = Instant::now();
    let positions: HashMap<String, usize> = steps.iter().map(|step| step.uid().to_owned()).zip(0..).collect();
    let failed = steps.iter().filter(|step| step.former.is("Namespace") && step.has_failed());
    let missing_namespaces: HashSet<String> =
        failed.map(|step| step.former.object.name().to_owned()).collect();

    loop {
        let mut census = Census::default();
        let mut may_come = false;
        let mut done = 0;
        for index in &awaited {
            let former = &steps[*index].former;
            let owner = former.controller().and_then(|owner| positions.get(owner.text_at(&["uid"])));
            let sighting = if missing_namespaces.contains(former.object.namespace()) {
                Err(StepError::Refused("its namespace was not created".to_owned()))
            } else {
                census.look_for(target, former, owner.map(|owner| &steps[*owner].former), owners).await
            };

            let step = &mut steps[*index];
            step.remarks.clear();

            match sighting {
                Ok(Sighting::Seen) => step.progress = Progress::Done,
                Ok(Sighting::NotYet) => {
                    step.fail(
                        "no controller has created it again; check that the controller runs, and its events",
                    );
                    may_come = true;
                }
                Ok(Sighting::NotDue(reason)) => {
                    step.progress = Progress::Planned;
                    step.remarks.push(reason.to_owned());
                }
                Err(error) => step.fail(error),
            }
            done += u64::from(!step.has_failed());
        }

        if done > progress.position() {
            progress.set_position(done);
            idle_since = Instant::now();
        }
        if !may_come || idle_since.elapsed() >= IDLE_TIME_MAX {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}

enum Sighting {
    Seen,
    NotYet,
    /// Its controller works, and has this reason not to create it now.
    NotDue(&'static str),
}

/// One look at the objects that controllers have created.
#[derive(Default)]
struct Census {
    /// For each collection, the number of its objects by the UID of their controller.
    counts: HashMap<String, HashMap<String, i64>>,
    /// For each collection and controller, the number of former objects that were looked for.
    asked: HashMap<(String, String), i64>,
    /// The replicas that each controller wants, by its UID.
    replicas: HashMap<String, Option<i64>>,
}

impl Census {
    async fn look_for(
        &mut self,
        target: Target<'_>,
        former: &Former,
        owner: Option<&Former>,
        owners: &Owners,
    ) -> Result<Sighting, StepError> {
        let Some(owner) = owner else {
            return Ok(if target.get(&former.path()?).await?.is_some() {
                Sighting::Seen
            } else {
                Sighting::NotYet
            });
        };
        let missing = || StepError::Refused("its owner was not created".to_owned());
        let uid = owners.current(owner.object.uid()).ok_or_else(missing)?;

        // New objects have other names, so the third former one counts as back once there are three.
        let count = self.count(target, former, uid).await?;
        let asked = self.asked.entry((former.collection()?, uid.to_owned())).or_default();
        *asked += 1;
        if *asked <= count || (count > 0 && !former.is("Pod")) {
            return Ok(Sighting::Seen);
        }

        if !self.replicas.contains_key(uid) {
            let live = target.get(&owner.path()?).await?.ok_or_else(missing)?;
            self.replicas.insert(uid.to_owned(), live["spec"]["replicas"].as_int());
        }

        let creates_at_once = owner.is("ReplicaSet") || owner.is("ReplicationController");
        Ok(if self.replicas[uid].is_some_and(|replicas| replicas < *asked) {
            Sighting::NotDue("its owner was scaled down")
        } else if count > 0 && !creates_at_once {
            Sighting::NotDue("its controller has begun, and creates the Pods as they are needed")
        } else {
            Sighting::NotYet
        })
    }

    /// Number of objects of the kind of `former` in its namespace that have this controller.
    async fn count(
        &mut self,
        target: Target<'_>,
        former: &Former,
        controller: &str,
    ) -> Result<i64, StepError> {
        let collection = former.collection()?;
        if !self.counts.contains_key(&collection) {
            let mut counts: HashMap<String, i64> = HashMap::new();
            let list = target.get(&collection).await?.unwrap_or_default();
            let living = list.items_at(&["items"]).iter().filter(|item| !rules::is_terminating(item));
            for owner in living.flat_map(|item| item.owner_references()) {
                *counts.entry(owner.text_at(&["uid"]).to_owned()).or_default() += 1;
            }
            self.counts.insert(collection.clone(), counts);
        }
        Ok(self.counts[&collection].get(controller).copied().unwrap_or_default())
    }
}
