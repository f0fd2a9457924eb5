//! If a volume can't be retained, only the writes that could end a Pod or a claim are too dangerous: those of workloads, autoscalers,
//! claims, and their owners. So a user with few rights can still undo the loss of a ConfigMap.

use crate::api_client::segment;
use crate::history_client::collection_path;
use crate::undo::rules::Phase;
use crate::undo::step::{Action, Progress, Step};
use crate::undo::volumes::CLAIM_NAMESPACE;
use crate::undo::{StepError, Target};
use pintle_command::failure::Failure;
use pintle_command::terminal::printable;
use pintle_meta::{Object, Value};
use std::collections::{BTreeSet, HashSet};

/// API versions and plurals of the objects whose owners count.
const OWNED: [(&str, &str); 9] = [
    ("v1", "persistentvolumeclaims"),
    ("v1", "pods"),
    ("apps/v1", "statefulsets"),
    ("apps/v1", "deployments"),
    ("apps/v1", "replicasets"),
    ("apps/v1", "daemonsets"),
    ("batch/v1", "jobs"),
    ("batch/v1", "cronjobs"),
    ("autoscaling/v2", "horizontalpodautoscalers"),
];

/// Why the plan must not be applied. If it may be, the rows of the volumes that can't be retained are skipped. `hidden` are the
/// namespaces whose claims are unknown.
pub(in crate::undo) async fn refusal(
    target: Target<'_>,
    steps: &mut [Step],
    hidden: &[String],
) -> Option<Failure> {
    let is_unprotected = |step: &Step| matches!(step.action, Action::Retain) && step.has_failed();
    let mut namespaces = BTreeSet::from_iter(hidden.iter().map(String::as_str));
    namespaces.extend(
        steps
            .iter()
            .filter(|step| is_unprotected(step))
            .map(|step| step.former.object.text_at(&CLAIM_NAMESPACE)),
    );

    for namespace in namespaces {
        let Some(write) = dangerous_write(target, steps, namespace).await else { continue };
        let write = printable(&write.former.title());
        return Some(if hidden.iter().any(|hidden| hidden == namespace) {
            Failure::with_help(
                format!(
                    "you may not list the claims and StatefulSets of its namespace, so a write of {write} might erase a volume"
                ),
                "get the verb list on persistentvolumeclaims and statefulsets there, or ask an administrator to run this command",
            )
        } else {
            Failure::with_help(
                format!("a volume can't be retained, so a write of {write} might erase it"),
                "ask an administrator to run this command; if the volumes of the failed rows have the reclaim policy Retain \
                 already, leave these rows out with --skip",
            )
        });
    }

    for step in steps.iter_mut().filter(|step| is_unprotected(step)) {
        step.progress = Progress::Planned;
        step.skip(
            "it can't be retained, but no row writes a workload or a claim; an administrator can retain it",
        );
    }
    None
}

async fn dangerous_write<'a>(target: Target<'_>, steps: &'a [Step], namespace: &str) -> Option<&'a Step> {
    let is_near = |step: &&Step| step.writes() && [namespace, ""].contains(&step.former.object.namespace());
    let mut writes = steps.iter().filter(is_near);
    let is_direct = |step: &&Step| step.phase == Phase::Workloads || step.former.is("PersistentVolumeClaim");
    if let Some(direct) = writes.clone().find(is_direct) {
        return Some(direct);
    }

    // If the owners can't be read, each custom object that exists may be one.
    match owners_in(target, namespace).await {
        Ok(owners) => writes.find(|step| step.live.as_ref().is_some_and(|live| owners.contains(live.uid()))),
        Err(_) => writes.find(|step| step.former.is_custom && step.live.is_some()),
    }
}

/// UIDs of the objects that own a workload or a claim in the namespace, also through other objects.
async fn owners_in(target: Target<'_>, namespace: &str) -> Result<HashSet<String>, StepError> {
    let mut objects: Vec<Value> = Vec::new();
    for (api_version, plural) in OWNED {
        objects.extend(target.list(&collection_path(api_version, namespace, plural)?).await?);
    }

    let listed: HashSet<String> = objects.iter().map(|object| object.uid().to_owned()).collect();
    let mut owners = HashSet::new();
    while let Some(object) = objects.pop() {
        for owner in object.owner_references() {
            let uid = owner.text_at(&["uid"]);
            if owners.insert(uid.to_owned())
                && !listed.contains(uid)
                && let Some(resource) = target.discovery.of_kind(owner.api_version(), owner.kind())
            {
                let place = if resource.is_namespaced { namespace } else { "" };
                let collection = collection_path(&resource.api_version, place, &resource.plural)?;
                objects.extend(
                    target.get(&format!("{collection}/{}", segment(owner.text_at(&["name"]))?)).await?,
                );
            }
        }
    }
    Ok(owners)
}
