//! Finds out what is to be done with each object, and in which order. It changes nothing.

mod adoption;
mod collected;
mod dependents;
mod dry_runs;
mod existing;
mod file;
mod later_changes;
mod preconditions;
mod records;
mod updates;
mod waiting;

pub(super) use collected::Dependents;
pub(super) use file::PlanFile;

use super::claims::{self, LiveClaims};
use super::helm::Record;
use super::rules::{self, Phase};
use super::step::{Action, Progress, Step};
use super::{
    REQUESTS_AT_ONCE, StepError, Target, Work, edits, namespaces, refusals, retention, verify, volumes,
};
use crate::api_client::segment;
use crate::history_client::collection_path;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::StatusCode;
use pintle_command::failure::Failure;
use pintle_command::terminal::progress_bar;
use pintle_meta::{Object, Value};
use preconditions::Preconditions;
use std::collections::{HashMap, HashSet};

/// Owners that are followed from one object. References may form a circle.
const OWNERS_MAX: usize = 32;

/// What planning yields besides the steps.
pub(super) struct Plan {
    /// The steps for existing objects that the user has left out, with the actions that they would have had.
    pub(super) skipped: Vec<Step>,
    /// Why nothing must be written.
    pub(super) refusal: Option<Failure>,
    /// The volumes that an earlier run has retained.
    pub(super) retained: Vec<String>,
    /// The claims of the touched namespaces.
    pub(super) claims: Vec<Value>,
}

/// Completes the steps, and sorts them into the order in which they are carried out. `dependents` are those of the new
/// objects, if they are known already.
pub(super) async fn make(
    target: Target<'_>,
    work: &mut Work,
    dependents: Option<Dependents>,
    saved: Option<&Preconditions>,
) -> Result<Plan, StepError> {
    let unreadable = refusals::for_unreadable(work).filter(|_| !target.args.keep_going);
    let steps = &mut work.steps;
    let titles = &target.args.choices.skip;
    let mut skipped = leave_out(steps, titles);
    steps
        .iter_mut()
        .filter(|step| step.is_restored())
        .for_each(|step| claims::release_from_pod(&mut step.former));
    leave_to_controllers(steps);
    free_addresses_first(steps);
    let contested = adoption::contested_owners(target, steps).await?;
    sort(steps, &contested);

    // First, because a dry run would send a Secret to the webhooks of the namespace's new owner.
    let recreated = namespaces::check_plan(target, steps).await?;
    plan_steps(target, steps).await?;
    adoption::name_other_sizes(steps, &contested);
    skip_workloads_of_other_owners(steps);
    dependents::hold_back(steps, &skipped);

    let live = LiveClaims::read(target, steps).await?;
    let mut retention = retention::plan(target, steps, &live, &mut work.notes).await?;
    waiting::hold_back(target, steps, &work.claims, &live).await?;
    skipped.extend(leave_out(&mut retention.steps, titles));
    steps.splice(..0, retention.steps);

    if let Some(preconditions) = saved {
        preconditions.check(target, steps).await?;
    }
    records::check(target, steps, &skipped).await?;
    collected::check(target, work, dependents, &skipped).await;
    let steps = &mut work.steps;
    dependents::hold_back(steps, &skipped);
    skip_pods_of_living_owners(steps);

    let known: HashSet<String> = steps.iter().chain(&skipped).map(|step| step.former.title()).collect();
    if let Some(unknown) = titles.iter().find(|title| !known.contains(*title)) {
        return Err(StepError::Refused(format!(
            "the plan has no row {unknown:?}; name a row as it is printed, such as --skip 'Secret shop/db'"
        )));
    }

    // With --apply, the writes themselves tell.
    if !target.args.apply {
        dry_runs::creates_and_deletions(target, steps).await;
    }
    let unprotected = retention::refusal(target, steps, &live.hidden).await;
    Ok(Plan {
        skipped,
        refusal: unreadable.or(recreated).or(unprotected),
        retained: retention.earlier,
        claims: live.claims,
    })
}

/// A removed object stays in the plan, so that its dependents are skipped with it. The others are returned.
fn leave_out(steps: &mut Vec<Step>, titles: &[String]) -> Vec<Step> {
    let is_left_out = |step: &Step| titles.contains(&step.former.title());
    let existing = steps.extract_if(.., |step| is_left_out(step) && !step.is_restored()).collect();
    for step in steps.iter_mut().filter(|step| is_left_out(step)) {
        *step = as_skipped(step.clone());
    }
    existing
}

/// The row of a step that the user has left out.
pub(super) fn as_skipped(mut step: Step) -> Step {
    step.progress = Progress::Planned;
    step.remarks.clear();
    step.differences.clear();
    step.skip("--skip leaves it out");
    if Record::of(&step.former).is_some() {
        step.differences
            .push("without this row, Helm may take another revision for the deployed one".to_owned());
    }
    step
}

async fn plan_steps(target: Target<'_>, steps: &mut [Step]) -> Result<(), StepError> {
    let crds: Vec<Value> = objects_of(steps, "CustomResourceDefinition");
    let progress = progress_bar("{msg} {wide_bar} {pos}/{len}", "planning", steps.len() as u64);
    let mut restored_volumes = Vec::new();

    for group in steps.chunk_by_mut(Step::is_independent_of) {
        let plan = async |step: &mut Step| -> Result<(), StepError> {
            match plan_step(target, step, &crds, &restored_volumes).await {
                Err(StepError::Refused(reason)) => step.fail(reason),
                other => other?,
            }
            progress.inc(1);
            Ok(())
        };
        let wanted =
            group.iter_mut().filter(|step| !matches!(step.action, Action::Skip) && !step.has_failed());
        stream::iter(wanted).map(plan).buffer_unordered(REQUESTS_AT_ONCE).try_collect::<()>().await?;

        let volumes = group
            .iter()
            .filter(|step| step.former.is("PersistentVolume") && matches!(step.action, Action::Create));
        restored_volumes.extend(volumes.map(|step| step.wanted.clone()));
    }
    volumes::keep_from_free_volumes(target, steps).await?;
    volumes::name_shared_disks(target, steps).await
}

fn objects_of(steps: &[Step], kind: &str) -> Vec<Value> {
    let wanted = steps.iter().filter(|step| step.former.is(kind) && !matches!(step.action, Action::Skip));
    wanted.map(|step| step.former.object.clone()).collect()
}

/// Decides which removed objects are not created.
fn leave_to_controllers(steps: &mut [Step]) {
    let key = |object: &Value| (object.namespace().to_owned(), object.name().to_owned());
    let services = objects_of(steps, "Service");
    let selecting: HashSet<_> =
        services.iter().filter(|service| !service["spec"]["selector"].is_empty()).map(key).collect();
    let has_selector = |endpoints: &Value| selecting.contains(&key(endpoints));

    for step in steps.iter_mut().filter(|step| matches!(step.action, Action::Create) && !step.is_named) {
        let former = &step.former;
        if rules::is_terminating(&former.object) {
            step.skip("it was being deleted already");
        } else if rules::has_expired(former) {
            step.skip("it had finished, and has a time to live");
        } else if former.is("Pod") && rules::has_finished(former) && former.controller().is_some() {
            step.skip("it had finished");
        } else if former.is("Pod") && rules::has_finished(former) {
            step.action = Action::Skip;
            step.differences.push("it had finished, and would run again; name it to get it back".to_owned());
        } else if rules::records_a_fact(former) && former.object.owner_references().is_empty() {
            step.action = Action::Skip;
            step.differences.push("what it describes may be gone; name it to get it back".to_owned());
        } else if rules::is_made_by_controller(former)
            || (former.is("Endpoints") && has_selector(&former.object))
        {
            step.action = Action::Await;
        }
    }

    // Nothing would ever collect an object whose owners are all replaced by others, such as one that a network plugin
    // keeps for a Pod.
    for _ in 0..OWNERS_MAX {
        let is_replaced = |step: &&Step| {
            matches!(step.action, Action::Skip)
                || (matches!(step.action, Action::Await) && step.former.is("Pod"))
        };
        let replaced: HashSet<String> =
            steps.iter().filter(is_replaced).map(|step| step.uid().to_owned()).collect();
        let is_left_over = |step: &&mut Step| {
            let owners = step.former.object.owner_references();
            let has_no_other =
                !owners.is_empty() && owners.iter().all(|owner| replaced.contains(owner.text_at(&["uid"])));
            has_no_other && matches!(step.action, Action::Create | Action::Await) && !step.is_named
        };

        let mut left_over = steps.iter_mut().filter(is_left_over).peekable();
        if left_over.peek().is_none() {
            break;
        }
        for step in left_over {
            if step.former.is("PersistentVolumeClaim") {
                step.differences.push("the new Pod gets an empty volume".to_owned());
            }
            step.skip("it belonged to an object that is not brought back");
        }
    }
}

/// A new Service that has taken the node port or the ClusterIP of a removed one is deleted before that one is created.
fn free_addresses_first(steps: &mut [Step]) {
    let restored = steps.iter().filter(|step| matches!(step.action, Action::Create));
    let needed: HashSet<String> = restored.flat_map(|step| rules::allocations(&step.former)).collect();
    for step in steps.iter_mut().filter(|step| matches!(step.action, Action::Delete)) {
        if rules::allocations(&step.former).iter().any(|held| needed.contains(held)) {
            step.is_in_the_way = true;
            step.phase = Phase::Containers;
        }
    }
}

/// Sorts by phase, and puts each owner after its dependents. So an operator never sees its object without the Secret
/// that this one had, and a Deployment finds its ReplicaSets. Only the [`adoption::contested_owners`] come before those.
fn sort(steps: &mut Vec<Step>, contested: &HashSet<String>) {
    let positions: HashMap<&str, usize> = steps.iter().map(Step::uid).zip(0..).collect();
    let mut references = Vec::new();
    for (dependent, step) in
        steps.iter().enumerate().filter(|(_, step)| matches!(step.action, Action::Create))
    {
        let owners = step.former.object.owner_references().iter();
        let owners = owners.filter_map(|owner| positions.get(owner.text_at(&["uid"])).copied());
        for owner in owners.filter(|owner| steps[*owner].phase != Phase::Containers) {
            let is_owner_first = step.former.is("ReplicaSet") && contested.contains(steps[owner].uid());
            references.push(if is_owner_first { (owner, dependent) } else { (dependent, owner) });
            if is_owner_first {
                references.extend(
                    adoption::newer_set(steps, step, &steps[owner]).map(|newest| (dependent, newest)),
                );
            }
        }
    }

    let mut ranks: Vec<(Phase, usize)> = steps.iter().map(|step| (step.phase, 0)).collect();
    for _ in 0..OWNERS_MAX {
        for &(earlier, later) in &references {
            let (phase, height) = ranks[earlier];
            ranks[later] = ranks[later].max((phase, height + 1));
        }
    }

    let mut ranked: Vec<_> = ranks.into_iter().zip(std::mem::take(steps)).collect();
    ranked.sort_by_cached_key(|(rank, step)| (step.comes_last(), *rank, step.former.title()));
    steps.extend(ranked.into_iter().map(|((phase, height), step)| Step { phase, height, ..step }));
}

async fn plan_step(
    target: Target<'_>,
    step: &mut Step,
    crds: &[Value],
    restored_volumes: &[Value],
) -> Result<(), StepError> {
    choose_served_version(target, step, crds).await?;
    step.live = match target.get(&step.former.path()?).await {
        // The write will tell.
        Err(error) if error.has_code(StatusCode::FORBIDDEN) && step.is_restored() => None,
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => {
            return Err(StepError::Refused(error.to_string()));
        }
        other => other?,
    };
    let is_same_object = step.live.as_ref().is_some_and(|live| live.uid() == step.uid());
    let is_terminating = step.live.as_ref().is_some_and(rules::is_terminating);

    match &step.action {
        Action::Delete | Action::Keep if !is_same_object || is_terminating => {
            step.remarks.clear();
            step.differences.clear();
            step.skip("it was new, and is deleted already");
        }
        Action::Await if is_same_object && !is_terminating => step.action = Action::Untouched,
        Action::Create | Action::Update(_) if is_terminating => {
            let reason =
                "it is still being deleted, which can't be stopped; it can come back once it is gone";
            return Err(StepError::Refused(reason.to_owned()));
        }
        Action::Create if is_same_object => {
            step.action = Action::Exists;
            existing::plan(target, step).await?;
        }
        Action::Create => {
            plan_creation(target, step, restored_volumes).await?;
            if matches!(step.action, Action::Compare) {
                existing::plan(target, step).await?;
            }
        }
        Action::Update(undone_edits) => {
            let undone_edits = undone_edits.clone();
            updates::plan(target, step, &undone_edits).await?;
        }
        _ => {}
    }
    Ok(())
}

async fn plan_creation(
    target: Target<'_>,
    step: &mut Step,
    restored_volumes: &[Value],
) -> Result<(), StepError> {
    step.wanted = rules::for_create(&step.former, !target.args.choices.no_status);
    step.differences.extend(rules::lasting_difference(&step.former));

    if let Some(live) = &step.live
        && (!rules::is_plain_default_account(live) || verify::difference(&step.former, live).is_none())
    {
        step.action = Action::Compare;
    }
    if step.former.is("PersistentVolumeClaim") {
        volumes::plan(target, step, restored_volumes).await?;
    }

    if step.former.is("Job") {
        name_orphans_of_job(target, step).await?;
    }

    if matches!(step.action, Action::Compare) {
        return Ok(());
    }

    if step.former.is("ServiceAccount") {
        name_pods_with_former_tokens(target, step).await?;
    }
    if step.former.is("PersistentVolume") {
        volumes::retain(step);
    }
    step.remarks.extend(remark_on_status(target, step).map(str::to_owned));
    Ok(())
}

/// A new Job has a selector of its own, so it does not adopt the Pods that `kubectl delete --cascade=orphan` has left.
async fn name_orphans_of_job(target: Target<'_>, step: &mut Step) -> Result<(), StepError> {
    let namespace = step.former.object.namespace();
    let pods = collection_path("v1", namespace, "pods")?;
    let path = format!("{pods}?labelSelector=controller-uid%3D{}", segment(step.uid())?);
    let pods = match target.get(&path).await {
        // The wait for its new Pods reports that.
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => return Ok(()),
        other => other?.unwrap_or_default(),
    };

    let is_running_orphan = |pod: &&Value| {
        let has_ended = matches!(pod.text_at(&["status", "phase"]), "Succeeded" | "Failed");
        pod.owner_references().is_empty() && !has_ended && !rules::is_terminating(pod)
    };
    if let Some(pod) = pods.items_at(&["items"]).iter().find(is_running_orphan) {
        let text = format!("its former Pod {namespace}/{} still runs, so its work is done twice", pod.name());
        step.differences.push(text);
    }
    Ok(())
}

/// A token names the UID of its ServiceAccount, and a kubelet replaces a token only when it is about to expire.
async fn name_pods_with_former_tokens(target: Target<'_>, step: &mut Step) -> Result<(), StepError> {
    let account = &step.former.object;
    let pods = collection_path("v1", account.namespace(), "pods")?;
    let selector = format!("status.phase%3DRunning,spec.serviceAccountName%3D{}", segment(account.name())?);
    let affected = match target.get(&format!("{pods}?fieldSelector={selector}")).await {
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => "its running Pods".to_owned(),
        other => {
            let pods = other?.unwrap_or_default();
            let names = Vec::from_iter(pods.items_at(&["items"]).iter().map(|pod| pod.name().to_owned()));
            if names.is_empty() {
                return Ok(());
            }
            format!("the Pods {}", edits::listed(names))
        }
    };
    step.remarks
        .push(format!("its former tokens stay invalid, so restart {affected}, or their requests get 401"));
    Ok(())
}

fn remark_on_status(target: Target<'_>, step: &Step) -> Option<&'static str> {
    let former = &step.former;
    if former.is("Job") {
        return Some(if rules::has_finished(former) {
            "as finished"
        } else {
            "it starts from the beginning"
        });
    }
    if !former.is_custom || former.object["status"].is_null() {
        return None;
    }

    Some(match (target.args.choices.no_status, target.is_pintle) {
        (true, _) => "without its status, so its operator may repeat finished work",
        (false, true) => "with its status",
        (false, false) => {
            "this server stores its status only after the create, so a running operator may repeat finished work"
        }
    })
}

/// A custom object stays stored in a version after its CRD has stopped serving it. An API server converts it for
/// history if it can. Otherwise this does, if the CRD needs no webhook for that.
async fn choose_served_version(target: Target<'_>, step: &mut Step, crds: &[Value]) -> Result<(), StepError> {
    let api_version = step.former.object.api_version().to_owned();
    let resource = target.discovery.of_kind(&api_version, step.former.object.kind());
    if resource.is_some_and(|resource| resource.api_version == api_version) {
        return Ok(());
    }

    let refused = |reason: &str| Err(StepError::Refused(format!("{api_version} is not served; {reason}")));
    let (group, version) = api_version.split_once('/').unwrap_or_default();
    if !step.former.is_custom {
        return refused("turn it on, or apply the object in another version");
    }

    let name = format!("{}.{group}", step.former.plural);
    let live = match target
        .get(&format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{}", segment(&name)?))
        .await
    {
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => return refused("you may not read its CRD"),
        other => other?,
    };
    let Some(crd) = live.as_ref().or_else(|| crds.iter().find(|crd| crd.name() == name)) else {
        return refused("undelete its CRD first");
    };

    let served = crd
        .items_at(&["spec", "versions"])
        .iter()
        .filter(|version| version["served"].as_bool() == Some(true));
    if served.clone().any(|served| served.text_at(&["name"]) == version) {
        return Ok(());
    }
    match served.max_by_key(|served| served["storage"].as_bool()) {
        Some(other) if crd.text_at(&["spec", "conversion", "strategy"]) != "Webhook" => {
            rules::set(
                &mut step.former.object,
                &["apiVersion"],
                format!("{group}/{}", other.text_at(&["name"])).into(),
            );
            Ok(())
        }
        _ => refused("let its CRD serve that version for a moment, and run this command again"),
    }
}

/// If somebody has created a Deployment again with another template, its former ReplicaSets would start old Pods.
fn skip_workloads_of_other_owners(steps: &mut [Step]) {
    let is_another = |step: &&Step| {
        let is_own = step.is_unfinished()
            && step.live.as_ref().is_some_and(|live| !live.meta_list("managedFields").is_empty());
        let differs = step.live.as_ref().is_some_and(|live| {
            let [wanted, found] = rules::comparable_without_additions(&step.former, live);
            wanted != found
        });
        matches!(step.action, Action::Compare) && step.phase >= Phase::Custom && !is_own && differs
    };
    let others: HashSet<String> = steps.iter().filter(is_another).map(|step| step.uid().to_owned()).collect();

    dependents::skip_workloads_of(&others, steps);
}

/// Only the Pods of owners that are brought back are waited for. Others come and go all the time.
fn skip_pods_of_living_owners(steps: &mut [Step]) {
    let restored: HashMap<String, _> = steps
        .iter()
        .filter(|step| step.is_restored())
        .map(|step| (step.uid().to_owned(), step.former.clone()))
        .collect();

    for step in steps.iter_mut().filter(|step| matches!(step.action, Action::Await)) {
        let Some(controller) = step.former.controller() else { continue };
        match restored.get(controller.text_at(&["uid"])) {
            None => step.skip("its controller replaces it"),
            Some(owner)
                if step.former.is("Pod") && rules::gets_newer_template(&step.former.object, owner) =>
            {
                step.differences.push(
                    "the rollout had not reached it, but the new Pod gets the newest template".to_owned(),
                );
            }
            Some(_) => {}
        }
    }
}
