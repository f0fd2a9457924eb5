//! Plans the undoing of edits: an update, or a replacement if a field is immutable.

use super::{dry_runs, plan_creation};
use crate::undo::edits::{self, Edit, changed_fields};
use crate::undo::step::{Action, Replacement, Step};
use crate::undo::{StepError, Target, verify, volumes};
use http::StatusCode;
use pintle_meta::Object;

pub(super) async fn plan(
    target: Target<'_>,
    step: &mut Step,
    undone_edits: &[Edit],
) -> Result<(), StepError> {
    let Some(live) = &step.live else { return plan_for_missing_object(target, step).await };
    let undone = edits::undo(undone_edits, live, target.args.choices.conflicts());
    if undone_edits.iter().any(|edit| edit.changes_owners) {
        step.differences.push("its owner references are not set back".to_owned());
    }
    if live.uid() != step.uid() && step.replacement.is_none() {
        step.remarks.push("it was created again".to_owned());
    }
    step.mismatch = undone.conflict();
    step.later_fields = verify::later_fields(&step.former, &undone.object);

    let fields = changed_fields(live, &undone.object, !step.former.is("Secret"));
    if fields.is_empty() {
        step.action = Action::SetBack(undone_edits.to_vec());
        return Ok(());
    }
    if volumes::is_unsafe_update(&step.former, live, &undone.object) {
        step.action = Action::Skip;
        step.mismatch = None;
        step.later_fields = None;
        step.differences.push(format!("{}: {fields}", volumes::NOT_EDITED));
        return Ok(());
    }
    step.remarks.insert(0, fields);

    // The write itself will tell, and there is no other way to choose.
    if target.args.apply && step.replacement.is_none() {
        return Ok(());
    }
    match (dry_runs::update(target, step, &undone.object).await?, step.replacement.clone()) {
        // A Service is never replaced: its Endpoints and its addresses would go, and the former ones may be taken.
        (Some(error), Some(replacement))
            if error.has_code(StatusCode::UNPROCESSABLE_ENTITY) && !step.former.is("Service") =>
        {
            plan_replacement(target, step, &replacement).await?;
        }
        (Some(error), _) if error.has_code(StatusCode::CONFLICT) => {
            step.remarks
                .push("its dry run has checked nothing, because it was written at that moment".to_owned());
        }
        (Some(error), _) if !target.args.apply => {
            step.mismatch = Some(format!("the server rejects it: {error}"));
        }
        _ => {}
    }
    Ok(())
}

async fn plan_for_missing_object(target: Target<'_>, step: &mut Step) -> Result<(), StepError> {
    // Without an obstacle, nobody else has deleted it. So an earlier run was interrupted between its deletion and its create.
    let is_interrupted = step.replacement.as_ref().is_some_and(|replacement| replacement.obstacle.is_none());
    if is_interrupted || target.args.choices.overwrite {
        return plan_former_object(target, step).await;
    }
    Err(StepError::Refused("somebody has deleted it since; --overwrite creates the former object".to_owned()))
}

/// Only an object that the undone changes have created is deleted for this, and only if the server accepts the former one.
async fn plan_replacement(
    target: Target<'_>,
    step: &mut Step,
    replacement: &Replacement,
) -> Result<(), StepError> {
    let refused = |reason: &str| {
        Err(StepError::Refused(format!("it was replaced, and no update can undo that; {reason}")))
    };
    if let Some(obstacle) = &replacement.obstacle {
        return refused(obstacle);
    }
    if step.live.as_ref().is_some_and(|live| live.uid() != replacement.uid) && !target.args.choices.overwrite
    {
        return refused("somebody else has replaced it again; --overwrite replaces that object too");
    }

    step.displaced = step.live.take();
    plan_former_object(target, step).await?;
    match dry_runs::create(target, step).await? {
        Some(error) => refused(&format!("the server also rejects the former object: {error}")),
        None => Ok(()),
    }
}

async fn plan_former_object(target: Target<'_>, step: &mut Step) -> Result<(), StepError> {
    step.action = Action::Create;
    // They were those of an update.
    step.differences.clear();
    step.mismatch = None;
    step.later_fields = None;
    plan_creation(target, step, &[]).await
}
