//! What the selected changes have cost others, and no step can give back. Each such loss makes the command fail.

use super::offspring::Offspring;
use super::selection::Role;
use crate::undo::removals::Removal;
use crate::undo::step::{Action, Former, Step};
use pintle_command::failure::Failure;
use pintle_meta::Object;
use pintle_reports::history::{ChangeAction, ObjectChange};
use std::collections::{HashMap, HashSet};

/// Adds each loss to the step of its object, or as a new step that does nothing. `undone_removals` has the UIDs of the objects
/// that the selected changes have deleted, directly or with an owner.
pub(super) fn add(
    steps: &mut Vec<Step>,
    changes: &[ObjectChange],
    roles: &[Role],
    undone_removals: &HashSet<String>,
    offspring: &Offspring,
) -> Result<(), Failure> {
    let mut positions: HashMap<String, usize> =
        steps.iter().enumerate().map(|(position, step)| (step.uid().to_owned(), position)).collect();

    for (former, loss) in find(changes, roles, offspring)? {
        if matches!(loss, Loss::EditsOfOthers) && !undone_removals.contains(former.object.uid()) {
            continue;
        }

        let position = *positions.entry(former.object.uid().to_owned()).or_insert(steps.len());
        if position == steps.len() {
            steps.push(Step::new(former, Action::Skip));
        }

        let step = &mut steps[position];
        let text = match loss {
            Loss::EditsOfOthers | Loss::AdoptedAndDeleted if step.is_restored() => continue,
            Loss::EditsOfOthers => {
                "it existed only because of the undone changes, but somebody else has written it; if it is wanted, \
                 `pintle undelete` brings it back"
            }
            Loss::AdoptedAndDeleted => {
                "a new workload adopted and deleted it; once that workload is gone, `pintle undelete` brings it back"
            }
            Loss::AdoptedAndChanged => {
                "a new workload adopted it and changed its spec; `pintle history` shows how"
            }
        };
        if !step.differences.iter().any(|known| known == text) {
            step.differences.push(text.to_owned());
        }
    }
    Ok(())
}

enum Loss {
    EditsOfOthers,
    AdoptedAndDeleted,
    AdoptedAndChanged,
}

fn find(
    changes: &[ObjectChange],
    roles: &[Role],
    offspring: &Offspring,
) -> Result<Vec<(Former, Loss)>, Failure> {
    let creations = changes.iter().filter(|change| change.action == ChangeAction::Created);
    let last_creations: HashMap<_, _> = creations.map(|change| (change.key(), change.revision)).collect();

    let mut written_by_others = HashSet::new();
    let mut losses = Vec::new();
    for (change, role) in changes.iter().zip(roles) {
        let is_back = last_creations.get(&change.key()).is_some_and(|created| *created > change.revision);
        if is_back {
            continue;
        }

        if *role == Role::Foreign {
            written_by_others.insert(change.key());
        } else if *role == Role::Incidental
            && let Some(former) = offspring.harmed_by(change)?
        {
            let loss = if change.is_removal() { Loss::AdoptedAndDeleted } else { Loss::AdoptedAndChanged };
            losses.push((former, loss));
        } else if written_by_others.contains(&change.key())
            && let Some(removal) = Removal::of_change(change)?
            && offspring.contains(removal.former.object.uid())
        {
            losses.push((removal.former, Loss::EditsOfOthers));
        }
    }
    Ok(losses)
}
