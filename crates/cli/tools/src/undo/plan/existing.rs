//! An object that exists is compared with its stored version. For example, an operator has made a deleted Secret again, with
//! another key. Only `--overwrite` sets such an object back.

use super::updates;
use crate::undo::edits::Edit;
use crate::undo::step::{Action, Replacement, Step};
use crate::undo::{StepError, Target, rules, verify, volumes};
use pintle_meta::{Object, Value};

pub(super) async fn plan(target: Target<'_>, step: &mut Step) -> Result<(), StepError> {
    let live = step.live.clone().expect("only an existing object is compared");
    if step.is_restored() && step.is_unfinished() && !live.meta_list("managedFields").is_empty() {
        step.remarks.push("an earlier run has not finished it".to_owned());
        return Ok(());
    }

    let is_another = live.uid() != step.uid();
    step.remarks.extend(is_another.then(|| "it was created again".to_owned()));
    let [mut wanted, found] = rules::comparable(&step.former, &live);
    if step.former.is("Service")
        && let Some(difference) = rules::take_cluster_ips(&mut wanted, &found)
    {
        step.differences.push(difference);
        step.is_pinned = wanted == found;
    }

    if step.former.is("PersistentVolume") && wanted != found {
        step.differences.push(volumes::NOT_EDITED.to_owned());
        step.is_pinned = true;
    }

    let Some(difference) = verify::difference_of_existing(target, step, &live) else { return Ok(()) };
    if !target.args.choices.overwrite || step.is_pinned {
        step.mismatch = Some(difference);
        return Ok(());
    }

    // All that differs is undone like one edit.
    let edits = vec![Edit::new(&wanted, &found)];
    step.action = Action::Update(edits.clone());
    step.wanted = Value::Null;
    step.replacement = is_another.then(|| Replacement {
        uid: live.uid().to_owned(),
        obstacle: rules::holds_data(&step.former)
            .then(|| "the new object stays, because data may go with it".to_owned()),
    });
    updates::plan(target, step, &edits).await
}
