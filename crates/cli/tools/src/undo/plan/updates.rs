//! Plans the undoing of edits: an update, or a replacement if a field is immutable.

use super::{check_tenant, dry_runs, plan_creation};
use crate::undo::edits::{self, Edit, changed_fields};
use crate::undo::step::{Action, Replacement, Step};
use crate::undo::{StepError, Target};
use http::StatusCode;
use pintle_meta::Object;

pub(super) async fn plan(
    target: Target<'_>,
    step: &mut Step,
    undone_edits: &[Edit],
) -> Result<(), StepError> {
    let Some(live) = &step.live else { return plan_for_missing_object(target, step).await };
    if step.replacement.is_some() {
        check_tenant(target, step, live)?;
    }

    let undone = edits::undo(undone_edits, live);
    if undone_edits.iter().any(|edit| edit.changes_owners) {
        step.differences.push("its owner references are not set back".to_owned());
    }
    step.differences.extend(undone.conflict());
    let fields = changed_fields(live, &undone.object, !step.former.is("Secret"));
    if fields.is_empty() {
        step.action = Action::Untouched;
        return Ok(());
    }
    step.remarks.insert(0, fields);

    // The write itself will tell, and there is no other way to choose.
    if target.args.apply && step.replacement.is_none() {
        return Ok(());
    }
    match (dry_runs::update(target, step, &undone.object).await?, step.replacement.clone()) {
        (Some(error), Some(replacement)) if error.has_code(StatusCode::UNPROCESSABLE_ENTITY) => {
            plan_replacement(target, step, &replacement).await?;
        }
        (Some(error), _) if error.has_code(StatusCode::CONFLICT) => {
            step.remarks
                .push("its dry run has checked nothing, because it was written at that moment".to_owned());
        }
        (Some(error), _) if !target.args.apply => {
            step.differences.push(format!("the server rejects it: {error}"))
        }
        _ => {}
    }
    Ok(())
}

async fn plan_for_missing_object(target: Target<'_>, step: &mut Step) -> Result<(), StepError> {
    let reason = match &step.replacement {
        // An earlier run was interrupted between its deletion and its create.
        Some(Replacement { obstacle: None, .. }) => return plan_former_object(target, step).await,
        Some(Replacement { last_revision, .. }) => {
            format!(
                "it was deleted since; `pintle undelete` with --at revision={last_revision} brings it back"
            )
        }
        None => "somebody else has deleted it since; undelete it, and run this command again".to_owned(),
    };
    Err(StepError::Refused(reason))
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
        return refused(&format!(
            "{obstacle}; `pintle undelete` finds the former object with --at revision={}",
            replacement.last_revision
        ));
    }
    if step.live.as_ref().is_some_and(|live| live.uid() != replacement.uid) {
        return refused("somebody else has replaced it again");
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
    plan_creation(target, step, &[]).await
}
