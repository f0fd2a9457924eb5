//! A row that is not carried out holds back the rows that depend on it.

use crate::undo::rules::Phase;
use crate::undo::step::{Action, Step};
use std::collections::HashSet;

pub(super) fn hold_back(steps: &mut [Step], left_out: &[Step]) {
    // The former ReplicaSets of a Deployment that stays replaced would start old Pods.
    let not_done = steps.iter().filter(|step| step.has_failed()).chain(left_out);
    let replaced: HashSet<String> =
        not_done.filter(|step| step.replacement.is_some()).map(|step| step.uid().to_owned()).collect();
    skip_workloads_of(&replaced, steps);
}

/// `owners` are the former UIDs of objects whose names now belong to other ones.
pub(super) fn skip_workloads_of(owners: &HashSet<String>, steps: &mut [Step]) {
    for step in steps
        .iter_mut()
        .filter(|step| matches!(step.action, Action::Create) && step.phase == Phase::Workloads)
    {
        if step.former.controller().is_some_and(|owner| owners.contains(owner.text_at(&["uid"]))) {
            step.action = Action::Skip;
            step.differences.push(
                "it is not created, because its owner was created again, and is another one".to_owned(),
            );
        }
    }
}
