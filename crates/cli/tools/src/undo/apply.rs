//! Carries out the steps in their order. Those that fail are tried again after the others: a CRD takes a moment to be
//! served, and a webhook may be starting. An object waits as long as something that it may need is missing.

use super::edits;
use super::rules::{self, Hold, Phase};
use super::step::{Action, Former, Progress, Step};
use super::{
    CREATE_MANAGER, REQUESTS_AT_ONCE, StepError, Target, UPDATE_MANAGER, finish, namespaces, retention,
    verify, volumes,
};
use crate::history_client::collection_path;
use futures_util::{StreamExt, stream};
use http::{Method, StatusCode};
use pintle_command::terminal::progress_bar;
use pintle_meta::{Map, Object, ObjectMut, Value};
use pintle_reports::history::BEING_REPLACED;
use std::collections::{HashMap, HashSet};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time without a completed step, after which the others have failed.
const IDLE_TIME_MAX: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// Longest wait for a controller to see a held StatefulSet.
const OBSERVATION_MAX: Duration = Duration::from_secs(10);
/// Longest wait for a deleted object to give up its name.
const DELETION_MAX: Duration = Duration::from_secs(120);

/// What the earlier steps of one pass have left missing.
#[derive(Default)]
struct Missing {
    /// Names of namespaces.
    namespaces: Vec<String>,
    /// For a namespace, the title of an object with data in it.
    data: HashMap<String, String>,
    /// For the former UID of an owner, the title of one of its dependents.
    dependents: HashMap<String, String>,
    is_anything: bool,
}

impl Missing {
    fn add(&mut self, step: &Step) {
        let object = &step.former.object;
        self.is_anything = true;
        if step.former.is("Namespace") && step.is_restored() {
            self.namespaces.push(object.name().to_owned());
        }
        if step.phase < Phase::Custom {
            self.data.entry(object.namespace().to_owned()).or_insert_with(|| step.former.title());
        }
        for owner in object.owner_references() {
            self.dependents.entry(owner.text_at(&["uid"]).to_owned()).or_insert_with(|| step.former.title());
        }
    }

    /// Why a step must wait.
    fn obstacle(&self, step: &Step, keeps_going: bool, lacks_objects: bool) -> Option<String> {
        let namespace = step.former.object.namespace();
        // Until the namespace is back, its name may be somebody else's.
        if self.namespaces.iter().any(|name| name == namespace) {
            return Some("its namespace was not created".to_owned());
        }
        // A StatefulSet that gets its replicas back would create empty claims.
        let may_create =
            matches!(step.action, Action::Create) || (step.former.is("StatefulSet") && !step.is_restored());
        if keeps_going || !may_create {
            return None;
        }

        let is_active = matches!(step.phase, Phase::Custom | Phase::Workloads);
        let needed =
            self.dependents.get(step.uid()).or_else(|| self.data.get(namespace).filter(|_| is_active));
        let needed = needed
            .map(String::as_str)
            .or((is_active && lacks_objects).then_some("an object that is hidden or can't be read"))?;
        Some(format!("it waits for {needed}, which it may need; --keep-going creates it anyway"))
    }
}

/// Afterwards no step with something to write is only planned.
pub(super) async fn all(target: Target<'_>, steps: &mut [Step], lacks_objects: bool) {
    let refused: HashSet<String> =
        steps.iter().filter(|step| step.has_failed()).map(|step| step.uid().to_owned()).collect();
    let is_open = |step: &Step| {
        let writes = matches!(
            step.action,
            Action::Create | Action::Compare | Action::Update(_) | Action::Delete | Action::Retain
        );
        writes && step.progress != Progress::Done
    };
    let progress = progress_bar(
        "{msg} {wide_bar} {pos}/{len}",
        "writing",
        steps.iter().filter(|step| is_open(step)).count() as u64,
    );
    let mut owners = finish::Owners::of(steps);
    let mut idle_since = Instant::now();

    loop {
        let is_last_pass = idle_since.elapsed() >= IDLE_TIME_MAX;
        let mut missing = Missing::default();
        let mut may_succeed_later = false;

        for group in steps.chunk_by_mut(Step::is_independent_of) {
            // A guard comes after all else, but it must not stay away because something else has failed.
            if group[0].phase == Phase::Guards && missing.is_anything && may_succeed_later && !is_last_pass {
                group.iter().filter(|step| is_open(step)).for_each(|step| missing.add(step));
                continue;
            }

            let mut ready = Vec::new();
            for step in group.iter_mut().filter(|step| is_open(step)) {
                if step.has_failed() && refused.contains(step.uid()) {
                    missing.add(step);
                } else if let Some(obstacle) = missing.obstacle(step, target.args.keep_going, lacks_objects) {
                    step.fail(obstacle);
                    missing.add(step);
                } else {
                    ready.push(step);
                }
            }

            let write = async |step: &mut Step| match carry_out(target, step, &owners).await {
                Ok(()) => {
                    step.progress = Progress::Done;
                    progress.inc(1);
                }
                Err(error) => step.fail(error),
            };
            stream::iter(&mut ready).for_each_concurrent(REQUESTS_AT_ONCE, |step| write(step)).await;

            for step in ready {
                if step.has_failed() {
                    missing.add(step);
                    may_succeed_later = true;
                } else {
                    owners.record(step);
                    idle_since = Instant::now();
                }
            }
        }

        if !may_succeed_later || (is_last_pass && idle_since.elapsed() >= IDLE_TIME_MAX) {
            return;
        }
        sleep(RETRY_INTERVAL).await;
    }
}

async fn carry_out(target: Target<'_>, step: &mut Step, owners: &finish::Owners) -> Result<(), StepError> {
    // A deletion and a retained volume name their objects by UID.
    if !matches!(step.action, Action::Delete | Action::Retain) {
        namespaces::check(target, &step.former).await?;
    }

    if let Some(displaced) = &step.displaced {
        let path = step.former.path()?;
        delete_for_replacement(target, &path, displaced).await?;
        wait_until_gone(target, &path, displaced).await?;
    }

    match step.action {
        Action::Retain => return retention::retain(target, step).await,
        Action::Update(_) => {
            update(target, step).await?;
            return volumes::rebind(target, step).await;
        }
        Action::Delete => {
            let path = step.former.path()?;
            let object = step.live.as_ref().unwrap_or(&step.former.object);
            delete(target, &path, object).await?;
            return if step.is_in_the_way { wait_until_gone(target, &path, object).await } else { Ok(()) };
        }
        Action::Create if step.live.is_none() => create(target, step, owners).await?,
        _ => {}
    }

    if let Some(live) = step.live.clone()
        && matches!(step.action, Action::Create)
        && rules::is_plain_default_account(&live)
    {
        // The controller was faster, and nobody has edited its account.
        let mut account = step.wanted.clone();
        account.set_meta("resourceVersion", live.resource_version());
        step.live = None;
        step.live = Some(target.patch(&step.former.path()?, &account).await?);
    }

    if step.is_unfinished() {
        restore_status(target, step).await?;
    }
    volumes::rebind(target, step).await
}

/// Sets `step.live`, also if somebody else has created the object first.
async fn create(target: Target<'_>, step: &mut Step, owners: &finish::Owners) -> Result<(), StepError> {
    let mut object = step.wanted.clone();
    let references = owners.references(target, step).await?.present;
    if !references.is_empty() {
        object.set_meta("ownerReferences", Value::from_iter(references));
    }
    let has_pods = rules::hold(&step.former, false).is_some() && has_pods(target, &step.former).await?;
    if let Some(hold) = rules::hold(&step.former, has_pods) {
        for (field, value) in hold.spec {
            rules::set(&mut object, &["spec", field], value);
        }
    }

    let url = format!(
        "{}?fieldManager={CREATE_MANAGER}&withStatus={}",
        step.former.collection()?,
        step.former.is_custom
    );
    let mut differences = Vec::new();
    loop {
        let (error, status) = match target.try_send(Method::POST, &url, &object).await? {
            Ok(created) => {
                step.live = Some(created);
                step.differences.extend(differences);
                return Ok(());
            }
            Err(rejected) => rejected,
        };

        // A Service that exists has taken its own addresses, so that comes first.
        let error = StepError::from(error);
        let may_exist =
            error.has_code(StatusCode::CONFLICT) || error.has_code(StatusCode::UNPROCESSABLE_ENTITY);
        if may_exist && let Some(live) = target.get(&step.former.path()?).await? {
            namespaces::check(target, &step.former).await?;
            let has_same_owner =
                !object.owner_references().is_empty() && live.owner_references() == object.owner_references();
            if step.former.is("ReplicaSet") && has_same_owner {
                // Its Deployment was faster, and knew nothing of a rollout that was under way.
                let patch = Value::from([
                    ("metadata", Value::from([("uid", live.uid().into())])),
                    ("spec", Value::from([("replicas", object["spec"]["replicas"].clone())])),
                ]);
                step.live = Some(target.patch(&step.former.path()?, &patch).await?);
                return Ok(());
            }
            if !rules::is_plain_default_account(&live) {
                step.action = Action::Compare;
                step.mismatch = verify::difference_of_existing(target, step, &live);
            }
            step.live = Some(live);
            return Ok(());
        }
        if step.former.is_custom && object.get("status").is_some() && !error.has_code(StatusCode::NOT_FOUND) {
            return Err(StepError::Refused(format!(
                "{error}; if that is about its status, --no-status leaves it out"
            )));
        }
        differences.push(rules::remove_taken_addresses(&mut object, &status).ok_or(error)?.to_owned());
    }
}

/// Whether it is a StatefulSet whose Pods have outlived it.
async fn has_pods(target: Target<'_>, former: &Former) -> Result<bool, StepError> {
    if !former.is("StatefulSet") {
        return Ok(false);
    }

    let pods =
        target.get(&collection_path("v1", former.object.namespace(), "pods")?).await?.unwrap_or_default();
    let is_its_own =
        |pod: &Value| rules::is_pod_of_set(pod.name(), former.object.name()) && !rules::is_terminating(pod);
    Ok(pods.items_at(&["items"]).iter().any(is_its_own))
}

/// Gives a new object the status that its create could not, and then lets its controller go on.
async fn restore_status(target: Target<'_>, step: &mut Step) -> Result<(), StepError> {
    let Some(live) = step.live.clone() else { return Ok(()) };
    let path = step.former.path()?;
    // With the UID, a patch fails on any other object of that name.
    let patch = |field: &str, value: Value| {
        Value::from([("metadata", Value::from([("uid", live.uid().into())])), (field, value)])
    };

    if let Some(Hold { spec, status }) = rules::hold(&step.former, false) {
        let (field, held) = &spec[0];
        if live["spec"][*field] == *held {
            if step.former.is("StatefulSet") {
                wait_until_observed(target, &path).await?;
            }
            target.patch(&format!("{path}/status"), &patch("status", status)).await?;

            let released: Map = spec
                .iter()
                .map(|(field, _)| ((*field).into(), step.wanted["spec"][*field].clone()))
                .collect();
            step.live = Some(target.patch(&path, &patch("spec", released.into())).await?);
        }
    } else if let Some(status) = step.wanted.get("status").filter(|status| **status != live["status"]) {
        // After an interrupted run, a status may be the newer one of the operator.
        if matches!(step.action, Action::Create) || live["status"].is_empty() {
            step.live =
                Some(target.patch(&format!("{path}/status"), &patch("status", status.clone())).await?);
        }
    }
    Ok(())
}

/// The first status of the controller would replace an earlier one. Without a controller, it stops waiting.
async fn wait_until_observed(target: Target<'_>, path: &str) -> Result<(), StepError> {
    let deadline = Instant::now() + OBSERVATION_MAX;
    while Instant::now() < deadline {
        let live = target.get(path).await?.unwrap_or_default();
        if live["status"]["observedGeneration"].as_int() == Some(live.generation()) {
            break;
        }
        sleep(RETRY_INTERVAL / 4).await;
    }
    Ok(())
}

/// The resourceVersion of the live object is a precondition. After a conflict, the next pass starts from the new one.
async fn update(target: Target<'_>, step: &mut Step) -> Result<(), StepError> {
    let Action::Update(undone_edits) = &step.action else { return Ok(()) };
    let path = step.former.path()?;
    let live = target
        .get(&path)
        .await?
        .ok_or_else(|| StepError::Refused("somebody has deleted it meanwhile".to_owned()))?;

    let undone = edits::undo(undone_edits, &live, target.args.choices.conflicts());
    if volumes::is_unsafe_update(&step.former, &live, &undone.object) {
        return Err(StepError::Refused(volumes::NOT_EDITED.to_owned()));
    }
    step.mismatch = undone.conflict();
    step.live = Some(
        target.send(Method::PUT, &format!("{path}?fieldManager={UPDATE_MANAGER}"), &undone.object).await?,
    );
    Ok(())
}

async fn wait_until_gone(target: Target<'_>, path: &str, deleted: &Value) -> Result<(), StepError> {
    let deadline = Instant::now() + DELETION_MAX;
    while target.get(path).await?.is_some_and(|live| live.uid() == deleted.uid()) {
        if Instant::now() > deadline {
            return Err(StepError::Refused(
                "the object that has its name or its address is still being deleted".to_owned(),
            ));
        }
        sleep(RETRY_INTERVAL).await;
    }
    Ok(())
}

/// Deletes an object, unless it is no longer as the plan has seen it.
async fn delete(target: Target<'_>, path: &str, planned: &Value) -> Result<(), StepError> {
    match as_planned(target, path, planned).await? {
        Some(live) => delete_version(target, path, &live).await,
        None => Ok(()),
    }
}

/// [`delete`], after a mark by which the next run knows this deletion, also if this one is interrupted.
async fn delete_for_replacement(target: Target<'_>, path: &str, planned: &Value) -> Result<(), StepError> {
    let Some(live) = as_planned(target, path, planned).await? else { return Ok(()) };
    let patch = |precondition: (&str, &str), mark: Value| {
        let annotations = Value::from([(BEING_REPLACED, mark)]);
        Value::from([(
            "metadata",
            Value::from([(precondition.0, precondition.1.into()), ("annotations", annotations)]),
        )])
    };

    let marked =
        target.patch(path, &patch(("resourceVersion", live.resource_version()), "true".into())).await?;
    let Err(error) = delete_version(target, path, &marked).await else { return Ok(()) };
    // A later deletion by somebody else must not have the mark.
    match target.patch(path, &patch(("uid", live.uid()), Value::Null)).await {
        Ok(_) => Err(error),
        Err(other) => Err(StepError::Refused(format!(
            "{error}; its annotation {BEING_REPLACED} may have stayed: {other}"
        ))),
    }
}

/// The live object; `None` if it is deleted already.
async fn as_planned(target: Target<'_>, path: &str, planned: &Value) -> Result<Option<Value>, StepError> {
    let is_to_delete = |live: &Value| live.uid() == planned.uid() && !rules::is_terminating(live);
    let live = target.get(path).await?.filter(is_to_delete);
    let content = |object: &Value| rules::without_controller_annotations(edits::content(object));
    if live.as_ref().is_some_and(|live| content(planned) != content(live)) {
        return Err(StepError::Refused("somebody has changed it meanwhile".to_owned()));
    }
    Ok(live)
}

async fn delete_version(target: Target<'_>, path: &str, live: &Value) -> Result<(), StepError> {
    let preconditions =
        Value::from([("uid", live.uid().into()), ("resourceVersion", live.resource_version().into())]);
    let options = Value::from([("preconditions", preconditions), ("propagationPolicy", "Background".into())]);
    target.send(Method::DELETE, path, &options).await?;
    Ok(())
}
