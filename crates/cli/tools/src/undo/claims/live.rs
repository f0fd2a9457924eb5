//! The claims and StatefulSets of the namespaces that an undo touches, as they are now.

use crate::history_client::collection_path;
use crate::undo::step::Step;
use crate::undo::volumes::CLAIM_NAMESPACE;
use crate::undo::{NO_NAMESPACE, REQUESTS_AT_ONCE, StepError, Target, rules};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::StatusCode;
use pintle_meta::{Object, Value};
use std::collections::{BTreeSet, HashSet};

#[derive(Default)]
pub(in crate::undo) struct LiveClaims {
    pub(in crate::undo) claims: Vec<Value>,
    /// The StatefulSets. One that the undo writes is here twice: as it is, and as it will be.
    pub(in crate::undo) sets: Vec<Value>,
    /// The touched namespaces in which the user may not list these.
    pub(in crate::undo) hidden: Vec<String>,
    /// The touched namespaces.
    pub(in crate::undo) namespaces: BTreeSet<String>,
}

impl LiveClaims {
    /// A namespace is touched by a write, and by a deletion of a selected object that is under way.
    pub(in crate::undo) async fn read(target: Target<'_>, steps: &[Step]) -> Result<LiveClaims, StepError> {
        let is_going = |step: &Step| {
            step.live.as_ref().is_some_and(|live| live.uid() == step.uid() && rules::is_terminating(live))
        };
        let mut namespaces = namespaces_of_dependents(target, steps).await?;
        for Step { former, .. } in steps.iter().filter(|step| step.writes() || is_going(step)) {
            let place = if former.is("PersistentVolume") {
                former.object.text_at(&CLAIM_NAMESPACE)
            } else {
                former.place()
            };
            namespaces.insert(place.to_owned());
        }
        namespaces.remove(NO_NAMESPACE);

        let reads =
            stream::iter(&namespaces).map(async |name| Ok::<_, StepError>((name, read(target, name).await?)));
        let found: Vec<_> = reads.buffered(REQUESTS_AT_ONCE).try_collect().await?;

        let mut live = LiveClaims::default();
        for (namespace, found) in found {
            if let Some([claims, sets]) = found {
                live.claims.extend(claims);
                live.sets.extend(sets);
            } else {
                live.hidden.push(namespace.clone());
            }
        }
        let written = steps.iter().filter(|step| step.writes() && step.former.is("StatefulSet"));
        live.sets.extend(written.map(|step| step.outcome(target.args.choices.conflicts())));
        Ok(LiveClaims { namespaces, ..live })
    }

    /// The claim that has the name of this one now.
    pub(in crate::undo) fn successor_of(&self, claim: &Value) -> Option<&Value> {
        self.claims.iter().find(|live| live.name() == claim.name() && live.namespace() == claim.namespace())
    }

    /// The StatefulSets that give a claim its name, each with the position of its Pod.
    pub(in crate::undo) fn sets_of<'a>(&'a self, claim: &'a Value) -> impl Iterator<Item = (&'a Value, i64)> {
        let near = self.sets.iter().filter(|set| set.namespace() == claim.namespace());
        near.filter_map(|set| Some((set, super::position_in(set, claim.name())?)))
    }
}

/// The claims and the StatefulSets of a namespace, or of all. `None` if the user may not list them.
async fn read(target: Target<'_>, namespace: &str) -> Result<Option<[Vec<Value>; 2]>, StepError> {
    let list = async |api_version, plural| match target
        .list(&collection_path(api_version, namespace, plural)?)
        .await
    {
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => Ok(None),
        other => other.map(Some),
    };

    let Some(claims) = list("v1", "persistentvolumeclaims").await? else { return Ok(None) };
    Ok(list("apps/v1", "statefulsets").await?.map(|sets| [claims, sets]))
}

/// The namespaces in which a cluster-scoped custom object of the plan owns a claim or a StatefulSet.
async fn namespaces_of_dependents(target: Target<'_>, steps: &[Step]) -> Result<BTreeSet<String>, StepError> {
    let owners =
        steps.iter().filter(|step| step.writes() && step.former.is_custom && step.former.place().is_empty());
    let uids: HashSet<&str> = owners.filter_map(|step| Some(step.live.as_ref()?.uid())).collect();
    if uids.is_empty() {
        return Ok(BTreeSet::new());
    }

    let all = read(target, NO_NAMESPACE).await?.unwrap_or_default();
    let is_owned = |object: &&Value| {
        object.owner_references().iter().any(|owner| uids.contains(owner.text_at(&["uid"])))
    };
    Ok(all.iter().flatten().filter(is_owned).map(|object| object.namespace().to_owned()).collect())
}
