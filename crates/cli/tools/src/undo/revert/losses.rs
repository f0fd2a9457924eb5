//! What the selected changes have cost others, beyond the objects that they have written. A loss that no step
//! makes up for lets the command fail.

use super::offspring::Offspring;
use super::selection::Role;
use crate::undo::removals::Removal;
use crate::undo::rules;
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

    // Such an owner gets its former spec, and then restores what it has adopted by itself.
    let replacements: HashSet<String> =
        steps.iter().filter_map(|step| Some(step.replacement.as_ref()?.uid.clone())).collect();
    let mut handled = HashSet::new();

    for (former, loss) in find(changes, roles, offspring)? {
        let uid = former.object.uid().to_owned();
        let is_relevant = match loss {
            Loss::EditsOfOthers => undone_removals.contains(&uid),
            Loss::AdoptedAndDeleted | Loss::AdoptedAndScaled => {
                former.controller().is_some_and(|owner| !replacements.contains(owner.text_at(&["uid"])))
            }
        };
        // The first change knows the state before the incident.
        if !is_relevant || !handled.insert((uid.clone(), loss)) {
            continue;
        }

        let replicas = former.object["spec"]["replicas"].as_int().unwrap_or_default();
        let position = *positions.entry(uid).or_insert(steps.len());
        if position == steps.len() {
            steps.push(Step::new(former, Action::Skip));
        }

        let step = &mut steps[position];
        if !step.is_restored() {
            step.differences.push(loss.describe(replicas));
        } else if loss == Loss::AdoptedAndScaled {
            rules::set(&mut step.former.object, &["spec", "replicas"], replicas.into());
        }
    }
    Ok(())
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Loss {
    EditsOfOthers,
    AdoptedAndDeleted,
    AdoptedAndScaled,
}

impl Loss {
    fn describe(self, replicas: i64) -> String {
        match self {
            Loss::EditsOfOthers => {
                "it came and went, but somebody else has written it; if it is wanted, `pintle undelete` brings it back".to_owned()
            }
            Loss::AdoptedAndDeleted => {
                "a new workload adopted and deleted it; once that workload is gone, `pintle undelete` brings it back".to_owned()
            }
            Loss::AdoptedAndScaled => format!(
                "a new workload adopted and scaled it; delete that one with --cascade=orphan, and scale this one to {replicas}"
            ),
        }
    }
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
            let loss = if change.is_removal() { Loss::AdoptedAndDeleted } else { Loss::AdoptedAndScaled };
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
