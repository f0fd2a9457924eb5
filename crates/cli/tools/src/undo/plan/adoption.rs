//! A Deployment adopts each ReplicaSet without an owner that its selector matches. So a ReplicaSet that another Deployment
//! would take is created after its own one, and never lacks its owner.

use crate::history_client::collection_path;
use crate::undo::step::{Action, Step};
use crate::undo::{StepError, Target};
use http::StatusCode;
use pintle_meta::{Object, Value};
use std::collections::{BTreeMap, HashSet};

/// The former UIDs of the Deployments that have such a ReplicaSet.
pub(super) async fn contested_owners(
    target: Target<'_>,
    steps: &[Step],
) -> Result<HashSet<String>, StepError> {
    let mut by_namespace: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for step in steps.iter().filter(|step| matches!(step.action, Action::Create)) {
        by_namespace.entry(step.former.object.namespace()).or_default().push(&step.former);
    }
    by_namespace.retain(|_, created| created.iter().any(|former| former.is("ReplicaSet")));

    let mut contested = HashSet::new();
    for (namespace, created) in by_namespace {
        let live = match target.get(&collection_path("apps/v1", namespace, "deployments")?).await {
            // Reading back then shows an adoption.
            Err(error) if error.has_code(StatusCode::FORBIDDEN) => Value::Null,
            other => other?.unwrap_or_default(),
        };
        let planned = created.iter().filter(|former| former.is("Deployment")).map(|former| &former.object);
        let deployments = Vec::from_iter(planned.chain(live.items_at(&["items"])));

        for set in created.iter().filter(|former| former.is("ReplicaSet")) {
            let Some(owner) = set.controller() else { continue };
            let mut others = deployments.iter().filter(|other| other.name() != owner.text_at(&["name"]));
            if others.any(|other| may_select(other, &set.object)) {
                contested.insert(owner.text_at(&["uid"]).to_owned());
            }
        }
    }
    Ok(contested)
}

/// The position of the Deployment's newest ReplicaSet, unless that is `set`. It comes last: until the controller sees the older
/// ones, it keeps the newest at full size.
pub(super) fn newer_set(steps: &[Step], set: &Step, deployment: &Step) -> Option<usize> {
    let revision = ["metadata", "annotations", "deployment.kubernetes.io/revision"];
    let newest = steps.iter().position(|step| {
        step.former.controller().is_some_and(|owner| owner.text_at(&["uid"]) == deployment.uid())
            && step.former.object.text_at(&revision) == deployment.former.object.text_at(&revision)
    });
    newest.filter(|newest| steps[*newest].uid() != set.uid())
}

/// If an earlier run has created only the Deployment, its controller has made the newest ReplicaSet at full size. Somebody may
/// also have scaled it since, so the size is only reported.
pub(super) fn name_other_sizes(steps: &mut [Step], contested: &HashSet<String>) {
    for step in
        steps.iter_mut().filter(|step| step.former.is("ReplicaSet") && matches!(step.action, Action::Compare))
    {
        let is_contested =
            step.former.controller().is_some_and(|owner| contested.contains(owner.text_at(&["uid"])));
        let replicas = |set: &Value| set["spec"]["replicas"].as_int().unwrap_or_default();
        let former = replicas(&step.former.object);
        if is_contested
            && let Some(current) = step.live.as_ref().map(replicas).filter(|current| *current != former)
        {
            step.differences.push(format!(
                "it has {current} replicas, and had {former}; if its rollout is stuck, scale it back"
            ));
        }
    }
}

/// Expressions are taken to match.
fn may_select(deployment: &Value, set: &Value) -> bool {
    let wanted = &deployment["spec"]["selector"]["matchLabels"];
    let mut names = wanted.as_map().into_iter().flat_map(|map| map.keys());
    names.all(|name| set["metadata"]["labels"][name.as_str()] == wanted[name.as_str()])
}
