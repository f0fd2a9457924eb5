//! A workload is written only if it gets the claims that it had, each with its disk. Otherwise it waits, and so do its owners: its
//! Pods would start on empty disks, or not at all.

use crate::history_client::object_arguments;
use crate::undo::claims::{self, LiveClaims, StoredClaim, StoredClaims};
use crate::undo::step::{Action, Step};
use crate::undo::volumes::{self, Disk, VOLUME_NAME};
use crate::undo::{StepError, Target, rules};
use http::StatusCode;
use pintle_meta::{Object, Value};
use std::collections::HashMap;
use std::ops::Range;

/// A claim whose data a Pod would not find.
struct Lost {
    claim: Value,
    /// The workloads whose stored versions have one of these revisions had it.
    revisions: Range<u64>,
    /// What is wrong with it, as the end of a sentence.
    problem: String,
}

pub(super) async fn hold_back(
    target: Target<'_>,
    steps: &mut [Step],
    stored: &StoredClaims,
    live: &LiveClaims,
) -> Result<(), StepError> {
    let lost = find_lost(target, steps, stored, live).await?;
    let rows = Vec::from_iter(
        steps.iter().filter(|step| claims::has_data(&step.former)).map(|step| step.former.clone()),
    );

    let mut waiting_owners = HashMap::new();
    for step in steps.iter_mut().filter(|step| claims::may_use_claims(&step.former) && starts_pods(step)) {
        let outcome = step.outcome(target.args.choices.conflicts());
        let had = |lost: &&Lost| {
            lost.revisions.contains(&step.revision) && needs(step, &outcome, &lost.claim, live)
        };
        let is_unknown = stored.is_incomplete
            && claims::names_claims(&step.former)
            && !rows.iter().any(|claim| needs(step, &outcome, &claim.object, live));
        let cause = match lost.iter().find(had) {
            Some(Lost { claim, problem, .. }) => format!("its claim {} {problem}", claim.name()),
            None if is_unknown => "it is unknown whether its claims are still those that it had".to_owned(),
            None => continue,
        };

        if target.args.keep_going {
            step.differences.push(format!("it may start without its data, because {cause}"));
            continue;
        }
        add_owners(step, &cause, &mut waiting_owners);
        if step.writes() {
            step.fail(format!("it waits, because {cause}; --keep-going starts it anyway"));
        }
    }

    // An operator would create the workload, or its Pods, by itself.
    while let Some(owner) = steps.iter_mut().find(|step| {
        matches!(step.action, Action::Create) && step.writes() && waiting_owners.contains_key(step.uid())
    }) {
        let cause = waiting_owners[owner.uid()].clone();
        add_owners(owner, &cause, &mut waiting_owners);
        owner.fail(format!("it waits for a dependent, because {cause}; --keep-going starts it anyway"));
    }
    Ok(())
}

/// A finished Job comes back finished. The Pods that are left to controllers stand for their owners.
fn starts_pods(step: &Step) -> bool {
    let is_written = step.writes() && !matches!(step.action, Action::Delete);
    (is_written || matches!(step.action, Action::Await)) && !rules::has_finished(&step.former)
}

fn add_owners(step: &Step, cause: &str, owners: &mut HashMap<String, String>) {
    for owner in step.former.object.owner_references().iter().filter(|owner| owner.kind() != "Namespace") {
        owners.entry(owner.text_at(&["uid"]).to_owned()).or_insert_with(|| cause.to_owned());
    }
}

/// Whether a Pod may get this claim because of a step, whose object will be `outcome`.
fn needs(step: &Step, outcome: &Value, claim: &Value, live: &LiveClaims) -> bool {
    if step.former.is_custom {
        let owns = |object: &Value| {
            object.owner_references().iter().any(|owner| owner.text_at(&["uid"]) == step.uid())
        };
        return owns(claim) || live.sets_of(claim).any(|(set, _)| owns(set));
    }
    if step.former.is("HorizontalPodAutoscaler") {
        let replicas = 0..outcome["spec"]["maxReplicas"].as_int().unwrap_or_default();
        return live
            .sets_of(claim)
            .any(|(set, position)| claims::scales(outcome, set) && replicas.contains(&position));
    }
    claim.namespace() == outcome.namespace() && claims::is_used_by(outcome, claim.name())
}

async fn find_lost(
    target: Target<'_>,
    steps: &[Step],
    stored: &StoredClaims,
    live: &LiveClaims,
) -> Result<Vec<Lost>, StepError> {
    let always = |claim: &Value, problem: &str| Lost {
        claim: claim.clone(),
        revisions: 0..u64::MAX,
        problem: problem.to_owned(),
    };
    let going =
        live.claims.iter().filter(|claim| rules::is_terminating(claim) && claims::is_bound_for_good(claim));
    let mut lost = Vec::from_iter(going.map(|claim| always(claim, "is being deleted")));

    let rows =
        Vec::from_iter(steps.iter().filter(|step| claims::has_data(&step.former) && step.is_restored()));
    let without_data = rows.iter().filter(|row| row.lacks_data || row.has_failed());
    lost.extend(without_data.map(|row| always(&row.former.object, "does not get its data back")));

    for claim in &stored.stored {
        let object = &claim.former.object;
        if live.namespaces.contains(object.namespace())
            && !rows.iter().any(|row| row.uid() == object.uid())
            && let Some(problem) = problem_of(target, claim, live.successor_of(object)).await?
        {
            lost.push(Lost { revisions: claim.revisions.clone(), ..always(object, &problem) });
        }
    }
    Ok(lost)
}

/// What is wrong with a stored claim that this undo does not bring back; `None` if it has stayed, or is back with its disk.
async fn problem_of(
    target: Target<'_>,
    stored: &StoredClaim,
    successor: Option<&Value>,
) -> Result<Option<String>, StepError> {
    let claim = &stored.former.object;
    // The last claim that had this name may be a later one.
    let is_from_history = stored.revisions.end < u64::MAX && !target.advice.has_moment();
    let moment =
        if is_from_history { format!(" --at revision={}", stored.revisions.end - 1) } else { String::new() };
    let object = object_arguments(&format!("pvc/{}", claim.name()), claim.namespace());
    let command = target.advice.pintle(&format!("undelete {object}{moment} --rebind-volumes --apply"));

    let Some(successor) = successor else { return Ok(Some(format!("was deleted, so first run {command}"))) };
    if successor.uid() == claim.uid() {
        return Ok(None);
    }

    let name = claim.text_at(&VOLUME_NAME);
    let volume = match target.get(&volumes::path_of(name)?).await {
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => {
            return Ok(Some("was created again, and you may not read its volume".to_owned()));
        }
        other => other?,
    };
    let is_back = Disk::find(claim, stored.volume.as_ref(), Some(successor), volume.as_ref()) == Disk::Bound;
    Ok((!is_back)
        .then(|| format!("was created again, without the disk that it had; if you don't need the new claim, delete it, and run {command}")))
}
