//! LimitRanger: applies the LimitRanges of a namespace. Sets default requests and limits on containers, and
//! rejects pods and PersistentVolumeClaims outside of the minimum, the maximum, or the maximum ratio of limit
//! to request.

mod constraint;
mod defaults;

use super::amounts::Amounts;
use crate::{Attributes, Lister, Mutates, Operation, Rejection, Validates, WatchedResource};
use constraint::Constraint;
use pintle_config::Gate;
use pintle_meta::field::aggregate;
use pintle_meta::{Object, Value};
use std::sync::Arc;

struct ContainerList {
    /// Field in the `spec` of a pod.
    list: &'static str,
    /// Word for one container in errors and annotations.
    kind: &'static str,
}

const CONTAINERS: [ContainerList; 2] = [
    ContainerList { list: "containers", kind: "container" },
    ContainerList { list: "initContainers", kind: "init container" },
];

/// Upstream: limitranger.LimitRanger
#[derive(Debug)]
pub(crate) struct LimitRanger;

impl Mutates for LimitRanger {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        pod: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        if attributes.is_about("", "pods") {
            for range in ranges(attributes, lister)? {
                defaults::set_default_resources(attributes.schema, pod, &range);
            }
        }
        Ok(())
    }
}

impl Validates for LimitRanger {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        object: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        for range in ranges(attributes, lister)? {
            let mut problems = Vec::new();
            for limit in range.items_at(&["spec", "limits"]) {
                check(attributes, object, limit, &mut problems);
            }
            if !problems.is_empty() {
                return Err(attributes.forbid(object, aggregate(problems)));
            }
        }
        Ok(())
    }
}

/// LimitRanges that apply: for creates of pods and claims, resizes of pods, and updates of claims. None if
/// the object is being deleted.
fn ranges(attributes: &Attributes<'_>, lister: &dyn Lister) -> Result<Vec<Arc<Value>>, Rejection> {
    let applies = match (attributes.operation, attributes.subresource) {
        (Operation::Create, "") => true,
        (Operation::Update { .. }, "") => !attributes.is_about("", "pods"),
        (Operation::Update { .. }, "resize") => attributes.is_about("", "pods"),
        _ => false,
    };
    let is_terminating = attributes.old().is_some_and(|old| old.deletion_timestamp().is_some());
    if applies && !is_terminating { lister.all(WatchedResource::LimitRanges) } else { Ok(Vec::new()) }
}

fn check(attributes: &Attributes<'_>, object: &Value, limit: &Value, problems: &mut Vec<String>) {
    let constraint = Constraint::of(limit);
    let is_pod = attributes.is_about("", "pods");

    match limit.text_at(&["type"]) {
        "Container" if is_pod => {
            for ContainerList { list, .. } in CONTAINERS {
                for container in object.items_at(&["spec", list]) {
                    constraint.check(&Amounts::of(&container["resources"]), problems);
                }
            }
        }
        "Pod" if is_pod && attributes.gates.is_enabled(Gate::PodLevelResources) => {
            constraint.check(&Amounts::of_pod(object), problems);
        }
        "Pod" if is_pod => {
            // A stored pod may have pod-level resources without the gate.
            let mut pod = object.clone();
            pod.take_at(&["spec", "resources"]);
            constraint.check(&Amounts::of_pod(&pod), problems);
        }
        "PersistentVolumeClaim" if !is_pod => {
            constraint.check_requests(&Amounts::of(&object["spec"]["resources"]), problems);
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests;
