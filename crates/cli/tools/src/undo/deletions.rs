//! Deletions come last, and only where everything else was carried out in full. For example, a Deployment that could not be set
//! back still needs the new ConfigMap.

use super::helm::Record;
use super::rules::Phase;
use super::step::{Action, Step};
use super::{NO_NAMESPACE, Target};
use std::collections::BTreeMap;

/// Fails each deletion that has to wait for another row. `skipped` are the rows that the user has left out, as they were planned.
pub(super) fn hold_back(target: Target<'_>, steps: &mut [Step], skipped: &[Step]) {
    if target.args.keep_going {
        return;
    }

    // A new cluster-scoped object that has to stay, such as a webhook, holds back the other namespaces in the second round.
    for _ in 0..2 {
        let open =
            steps.iter().filter(|step| falls_short(step)).chain(skipped).filter(|step| may_use_others(step));
        let mut obstacles = BTreeMap::new();
        for step in open {
            obstacles.entry(step.former.place().to_owned()).or_insert_with(|| step.former.title());
        }

        for step in steps.iter_mut().filter(|step| waits(step)) {
            let obstacle = match step.former.place() {
                NO_NAMESPACE => obstacles.values().next(),
                namespace => obstacles.get(namespace).or(obstacles.get(NO_NAMESPACE)),
            };
            if let Some(title) = obstacle {
                step.fail(format!(
                    "it waits for {title}, which is not as it was, so it may still be needed; --keep-going deletes it anyway"
                ));
            }
        }
    }
}

/// Nothing uses a record of Helm, and it must go if the one before it is deployed again. An object that is in the way is
/// replaced by a restored one.
fn waits(step: &Step) -> bool {
    matches!(step.action, Action::Delete)
        && step.comes_last()
        && !step.has_failed()
        && Record::of(&step.former).is_none()
}

/// What can never be as it was, such as the token in a Secret, does not count.
fn falls_short(step: &Step) -> bool {
    let is_not_written = matches!(step.action, Action::Skip | Action::Keep) || step.is_changed_by_others;
    step.has_failed() || step.mismatch.is_some() || (is_not_written && !step.differences.is_empty())
}

/// A new claim or namespace always stays, and uses nothing.
fn may_use_others(step: &Step) -> bool {
    match step.action {
        Action::Delete | Action::Keep => step.phase >= Phase::Custom || step.is_changed_by_others,
        Action::Retain => false,
        _ => true,
    }
}
