//! What else has gone missing in the period. A selection can't know all that belongs to an incident: a controller deletes the
//! token Secrets of a ServiceAccount, and an operator what it has made. So the output names these objects, and leaves them alone.

use super::removals::removals_in;
use super::step::{Former, Step};
use super::{REQUESTS_AT_ONCE, StepError, Target, rules, verify};
use futures_util::{StreamExt, stream};
use pintle_command::failure::Failure;
use pintle_meta::Object;
use pintle_reports::history::{ChangeAction, ObjectChange};
use serde::{Deserialize, Serialize};
use std::collections::HashSet;

/// An object that a change has removed.
#[derive(Clone)]
pub(super) struct Removed {
    pub(super) former: Former,
    /// Who has removed it, for a row.
    cause: String,
}

/// A removed object that the cluster lacks now.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Missing {
    pub(super) title: String,
    api_version: String,
    kind: String,
    namespace: String,
    name: String,
    pub(super) remarks: Vec<String>,
}

/// The objects that these changes have removed, without those that controllers remove every day.
pub(super) fn removed_by(changes: &[ObjectChange]) -> Result<Vec<Removed>, Failure> {
    let removed = removals_in(changes)?.into_iter().filter_map(|(index, removal)| {
        let change = &changes[index];
        let is_routine = rules::is_routinely_deleted(&removal.former)
            || (removal.former.is("Endpoints") && (change.is_by_controller || change.author.is_none()));
        let cause =
            change.author.as_ref().map_or("deleted".to_owned(), |author| format!("deleted by {author}"));
        (!is_routine).then_some(Removed { former: removal.former, cause })
    });
    Ok(removed.collect())
}

/// The same for only the objects that existed before the first change.
pub(super) fn older_removed_by(changes: &[ObjectChange]) -> Result<Vec<Removed>, Failure> {
    let mut seen = HashSet::new();
    let firsts = changes.iter().filter(|change| seen.insert(change.key()));
    let new: HashSet<_> =
        firsts.filter(|change| change.action == ChangeAction::Created).map(ObjectChange::key).collect();

    let mut removed = removed_by(changes)?;
    removed.retain(|Removed { former, .. }| {
        let object = format!("{}/{}", former.resource(), former.object.name());
        !new.contains(&(former.object.namespace(), object.as_str()))
    });
    Ok(removed)
}

/// Compares the removed objects that have no step with the cluster. Of several with one name, the first one counts.
pub(super) async fn find(target: Target<'_>, removed: Vec<Removed>, steps: &[Step]) -> Vec<Missing> {
    let key = |former: &Former| {
        (former.resource(), former.object.namespace().to_owned(), former.object.name().to_owned())
    };
    // The row of a new object says nothing about the one that had its name.
    let mut known: HashSet<_> =
        steps.iter().filter(|step| !step.is_new()).map(|step| key(&step.former)).collect();
    let others = removed.into_iter().filter(|removed| known.insert(key(&removed.former)));

    let compare = async |Removed { former, cause }: Removed| {
        let state = match state_of(target, &former).await {
            Ok(State::Back) => return None,
            Ok(State::Gone) => None,
            Ok(State::Other(difference)) => Some(format!("it was created again, and {difference}")),
            Err(error) => Some(format!("it is unknown whether it is back: {error}")),
        };
        let object = &former.object;
        Some(Missing {
            title: former.title(),
            api_version: object.api_version().to_owned(),
            kind: object.kind().to_owned(),
            namespace: object.namespace().to_owned(),
            name: object.name().to_owned(),
            remarks: [cause].into_iter().chain(state).collect(),
        })
    };
    let found: Vec<Option<Missing>> =
        stream::iter(others).map(compare).buffered(REQUESTS_AT_ONCE).collect().await;
    found.into_iter().flatten().collect()
}

enum State {
    Back,
    Gone,
    /// Another object has its name, with this difference.
    Other(String),
}

async fn state_of(target: Target<'_>, former: &Former) -> Result<State, StepError> {
    let live = target.get(&former.path()?).await?.filter(|live| !rules::is_terminating(live));
    Ok(live.map_or(State::Gone, |live| verify::difference(former, &live).map_or(State::Back, State::Other)))
}
