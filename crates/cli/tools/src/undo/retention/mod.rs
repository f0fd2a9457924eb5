//! One rule for volumes, which does not ask what the undo changes: **before the first write, each volume in a touched namespace gets
//! the reclaim policy `Retain` if its claim could go without a further act of a person.** A changed image can end the Pod that holds
//! a deleted claim, and an autoscaler can scale a StatefulSet down, so no list of dangerous writes is ever complete.
//!
//! ```text
//! plan > refusal, if a volume can't be retained > retain > the other writes > check > advice > reset, by a later command
//! ```

mod refusal;
mod reset;

pub(super) use refusal::refusal;
pub(super) use reset::reset;

use super::claims::{self, LiveClaims};
use super::rules::{self, CLAIM_POLICY, Phase};
use super::step::{Action, Former, Step};
use super::volumes::{self, CLAIM_NAMESPACE, CLAIM_UID, RECLAIM_POLICY, VOLUME_NAME};
use super::{CREATE_MANAGER, REQUESTS_AT_ONCE, StepError, Target};
use crate::history_client::{Notes, shell_word};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{Method, StatusCode};
use pintle_meta::{Object, Value};

/// Annotation of a retained volume: its former reclaim policy, a space, and the UID of its claim. It is a part of the same write, so
/// an interrupted run leaves it too.
pub(super) const RETAINED_FROM: &str = "pintle.dev/retained-from";

const UNDER_WAY: &str = "A deletion is under way, and erases each volume without the reclaim policy Retain when it ends. Apply \
    the rows with `retain` at once. When the deletion has ended, undelete the claims with --rebind-volumes.";

#[derive(Default)]
pub(super) struct Retention {
    pub(super) steps: Vec<Step>,
    /// Names of the volumes that an earlier run has retained.
    pub(super) earlier: Vec<String>,
}

/// Why a claim could go.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Risk {
    /// It is being deleted, or its namespace or its volume is.
    UnderWay,
    /// It is selected and deleted, but a provisioner may not have erased its volume yet.
    Gone,
    HasOwner,
    OfDeletingSet,
}

pub(super) async fn plan(
    target: Target<'_>,
    steps: &[Step],
    live: &LiveClaims,
    notes: &mut Notes,
) -> Result<Retention, StepError> {
    let bound = live.claims.iter().filter(|claim| claims::is_bound_for_good(claim));
    let mut endangered = Vec::from_iter(bound.filter_map(|claim| Some((claim, risk(claim, steps, live)?))));
    let removed = steps.iter().filter(|step| step.is_restored() && claims::has_data(&step.former));
    let gone = removed.filter(|step| step.live.as_ref().is_none_or(|live| live.uid() != step.uid()));
    endangered.extend(gone.map(|step| (&step.former.object, Risk::Gone)));

    let reads = stream::iter(endangered).map(async |(claim, risk)| {
        let volume = match target.get(&volumes::path_of(claim.text_at(&VOLUME_NAME))?).await {
            Err(error) if !error.has_code(StatusCode::FORBIDDEN) => return Err(error),
            other => other,
        };
        Ok((claim, risk, volume))
    });
    let found: Vec<_> = reads.buffered(REQUESTS_AT_ONCE).try_collect().await?;

    let mut retention = Retention::default();
    for (claim, risk, volume) in found {
        let name = claim.text_at(&VOLUME_NAME);
        if risk == Risk::UnderWay {
            notes.add_remark(UNDER_WAY);
        }

        let volume = match volume {
            Ok(Some(volume)) if volume.text_at(&CLAIM_UID) == claim.uid() => volume,
            Err(_) if risk != Risk::Gone => {
                let mut step = step_for(unreadable(claim), claim, risk);
                step.fail("you may not read it");
                retention.steps.push(step);
                continue;
            }
            // The row of a removed claim says that its volume can't be read.
            Ok(_) | Err(_) => continue,
        };
        if rules::is_terminating(&volume) {
            notes.add_remark(format!(
                "The PersistentVolume {name} is being deleted too. When it is gone, undelete it first, or its claim comes \
                 back without data."
            ));
        }

        if volume.text_at(&RECLAIM_POLICY) != "Retain" {
            retention.steps.push(step_for(volume, claim, risk));
        } else if risk != Risk::Gone && Mark::of(&volume).is_some() {
            retention.earlier.push(name.to_owned());
        }
    }

    super::for_each_step("checking", &mut retention.steps, async |step| {
        if !step.has_failed()
            && let Err(error) = send_patch(target, step, "&dryRun=All").await
        {
            step.fail(error);
        }
    })
    .await;
    Ok(retention)
}

fn risk(claim: &Value, steps: &[Step], live: &LiveClaims) -> Option<Risk> {
    let takes_it_along = |step: &Step| {
        let name = step.former.object.name();
        let is_related = (step.former.is("Namespace") && name == claim.namespace())
            || (step.former.is("PersistentVolume") && name == claim.text_at(&VOLUME_NAME));
        is_related && step.live.as_ref().is_some_and(rules::is_terminating)
    };
    let gets_owner =
        |step: &Step| step.uid() == claim.uid() && !step.former.object.owner_references().is_empty();
    let deletes_claims = |set: &Value| {
        ["whenScaled", "whenDeleted"]
            .iter()
            .any(|when| set.text_at(&["spec", CLAIM_POLICY, when]) == "Delete")
    };

    if rules::is_terminating(claim) || steps.iter().any(takes_it_along) {
        Some(Risk::UnderWay)
    } else if live.sets_of(claim).any(|(set, _)| deletes_claims(set)) {
        Some(Risk::OfDeletingSet)
    } else {
        (!claim.owner_references().is_empty() || steps.iter().any(gets_owner)).then_some(Risk::HasOwner)
    }
}

/// All that is known about a volume that the user may not read.
fn unreadable(claim: &Value) -> Value {
    let mut volume = Value::from([("apiVersion", "v1".into()), ("kind", "PersistentVolume".into())]);
    rules::set(&mut volume, &["metadata", "name"], claim.text_at(&VOLUME_NAME).to_owned().into());
    rules::set(&mut volume, &CLAIM_NAMESPACE, claim.namespace().to_owned().into());
    volume
}

fn step_for(volume: Value, claim: &Value, risk: Risk) -> Step {
    let why = match risk {
        Risk::UnderWay => "is about to go",
        Risk::Gone => "is deleted",
        Risk::HasOwner => "goes with its owner",
        Risk::OfDeletingSet => "may be deleted by its StatefulSet",
    };
    let remark = format!(
        "its claim {}/{} {why}, and only the reclaim policy Retain keeps its data",
        claim.namespace(),
        claim.name()
    );

    let live = Some(volume.clone());
    let former =
        Former { object: volume, plural: "persistentvolumes".to_owned(), is_custom: false, namespace: None };
    Step { phase: Phase::Containers, live, remarks: vec![remark], ..Step::new(former, Action::Retain) }
}

/// The value of [`RETAINED_FROM`].
struct Mark<'a> {
    policy: &'a str,
    claim_uid: &'a str,
}

impl Mark<'_> {
    fn of(volume: &Value) -> Option<Mark<'_>> {
        let (policy, claim_uid) =
            volume.text_at(&["metadata", "annotations", RETAINED_FROM]).split_once(' ')?;
        Some(Mark { policy, claim_uid })
    }
}

/// Sets the reclaim policy of an existing volume to `Retain`.
pub(super) async fn retain(target: Target<'_>, volume: &mut Step) -> Result<(), StepError> {
    volume.live = Some(send_patch(target, volume, "").await?);
    Ok(())
}

async fn send_patch(target: Target<'_>, step: &Step, options: &str) -> Result<Value, StepError> {
    let volume = &step.former.object;
    let mark = format!("{} {}", volume.text_at(&RECLAIM_POLICY), volume.text_at(&CLAIM_UID));
    let mut patch = Value::from([("metadata", Value::from([("uid", volume.uid().into())]))]);
    rules::set(&mut patch, &["metadata", "annotations", RETAINED_FROM], mark.into());
    rules::set(&mut patch, &RECLAIM_POLICY, "Retain".into());

    let url = format!("{}?fieldManager={CREATE_MANAGER}{options}", step.former.path()?);
    let patched = target.send(Method::PATCH, &url, &patch).await?;
    if patched.text_at(&RECLAIM_POLICY) != "Retain" {
        return Err(StepError::Refused("admission has set its reclaim policy back".to_owned()));
    }
    Ok(patched)
}

/// Why a retained volume may lose its data anyway.
pub(super) async fn check(target: Target<'_>, volume: &Step) -> Result<Option<String>, StepError> {
    let live = target.get(&volume.former.path()?).await?.unwrap_or_default();
    let was_released = |volume: &Value| matches!(volume.text_at(&["status", "phase"]), "Released" | "Failed");
    let problem = if live.text_at(&RECLAIM_POLICY) != "Retain" {
        "it is gone, or has another reclaim policy again"
    } else if volume.live.as_ref().is_some_and(was_released) {
        "its claim was gone already, so its provisioner may have begun to erase it"
    } else {
        return Ok(None);
    };
    Ok(Some(problem.to_owned()))
}

/// The note with the command that sets these volumes back.
pub(super) fn advice(target: Target<'_>, retained: &[String]) -> Option<String> {
    let names = shell_word(&retained.join(","));
    let command = target.advice.pintle_without_source(&format!("revert --retained-volumes {names} --apply"));
    (!retained.is_empty()).then(|| {
        format!("A retained volume keeps its disk when its claim goes. Once all is well, {command} sets the reclaim policies back.")
    })
}
