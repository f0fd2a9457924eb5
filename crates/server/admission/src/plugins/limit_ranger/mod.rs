//! LimitRanger: applies the LimitRanges of a namespace. Sets default requests and limits on containers, and
//! rejects pods and PersistentVolumeClaims outside of the minimum, the maximum, or the maximum ratio of limit
//! to request.

#[cfg(test)]
mod tests;

use super::amounts::Amounts;
use crate::{Attributes, Lister, Mutates, Operation, Rejection, Validates, WatchedResource};
use pintle_catalog::amounts::quantities;
use pintle_catalog::fields::{definition, items_mut, set_at};
use pintle_config::Gate;
use pintle_meta::field::aggregate;
use pintle_meta::{Map, Object, Quantity, Str, Value};
use pintle_schema::Struct;
use std::collections::BTreeMap;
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
                set_default_resources(attributes.schema, pod, &range);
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

/// Annotation that lists the defaults that were set.
const ANNOTATION: &str = "kubernetes.io/limit-ranger";

/// Default requests, or default limits, of a LimitRange.
struct Defaults {
    amounts: Map,
    /// Member of the `resources` of a container.
    member: &'static str,
    /// Its name in the annotation.
    word: &'static str,
}

/// Sets the default requests and limits of `range` on the containers of `pod`. An annotation lists them.
fn set_default_resources(schema: &Struct, pod: &mut Value, range: &Value) {
    // In the order of the annotation.
    let all_defaults = [
        Defaults {
            amounts: container_defaults(range, "defaultRequest"),
            member: "requests",
            word: "request",
        },
        Defaults { amounts: container_defaults(range, "default"), member: "limits", word: "limit" },
    ];
    let lacks_any = |container: &Value| {
        all_defaults
            .iter()
            .any(|defaults| missing(container, defaults.member, &defaults.amounts).next().is_some())
    };

    let mut messages = Vec::new();
    for ContainerList { list, kind } in CONTAINERS {
        if !pod.items_at(&["spec", list]).iter().any(lacks_any) {
            continue;
        }

        for container in items_mut(pod, &["spec", list]) {
            for Defaults { amounts, member, word } in &all_defaults {
                let names = add(container, member, amounts);
                if !names.is_empty() {
                    let name = container.text_at(&["name"]);
                    messages.push(format!("{} {word} for {kind} {name}", names.join(", ")));
                }
            }
        }
    }

    if !messages.is_empty() {
        let text = format!("LimitRanger plugin set: {}", messages.join("; "));
        set_at(schema, pod, &["metadata", "annotations", ANNOTATION], text);
    }
}

/// Defaults of all items of type `Container`. If several set one resource, the last one wins.
fn container_defaults(range: &Value, from: &str) -> Map {
    let is_for_containers = |limit: &&Value| limit.text_at(&["type"]) == "Container";

    let mut given = Map::new();
    for limit in range.items_at(&["spec", "limits"]).iter().filter(is_for_containers) {
        let amounts = limit.get(from).and_then(Value::as_map).into_iter().flat_map(Map::iter);
        given.extend(amounts.map(|(name, amount)| (name.clone(), amount.clone())));
    }
    given.sort();
    given
}

fn missing<'a>(
    container: &'a Value,
    member: &'a str,
    amounts: &'a Map,
) -> impl Iterator<Item = (&'a Str, &'a Value)> {
    let existing = container.at(&["resources", member]).and_then(Value::as_map);
    amounts.iter().filter(move |(name, _)| existing.is_none_or(|existing| !existing.contains_key(name)))
}

/// Adds the missing resources. Returns their names.
fn add(container: &mut Value, member: &str, amounts: &Map) -> Vec<Str> {
    let added: Vec<(Str, Value)> =
        missing(container, member, amounts).map(|(name, amount)| (name.clone(), amount.clone())).collect();
    let names = added.iter().map(|(name, _)| name.clone()).collect();

    if !added.is_empty() {
        let mut all =
            container.at(&["resources", member]).and_then(Value::as_map).cloned().unwrap_or_default();
        all.extend(added);
        all.sort();
        set_at(definition("io.k8s.api.core.v1.Container"), container, &["resources", member], all);
    }
    names
}

/// Largest value that is compared in milli-units.
const MILLI_MAX: i64 = i64::MAX / 1000;

/// Item of a LimitRange. Its checks of requests and limits have kube-apiserver's messages.
#[derive(Debug)]
struct Constraint<'a> {
    /// `Container`, `Pod` or `PersistentVolumeClaim`.
    limit_type: &'a str,
    min: BTreeMap<Str, Quantity>,
    max: BTreeMap<Str, Quantity>,
    ratio: BTreeMap<Str, Quantity>,
}

impl<'a> Constraint<'a> {
    fn of(limit: &'a Value) -> Constraint<'a> {
        Constraint {
            limit_type: limit.text_at(&["type"]),
            min: quantities(&limit["min"]),
            max: quantities(&limit["max"]),
            ratio: quantities(&limit["maxLimitRequestRatio"]),
        }
    }

    /// Adds a message to `problems` for each request or limit that violates the item.
    fn check(&self, amounts: &Amounts, problems: &mut Vec<String>) {
        let Amounts { requests, limits } = amounts;
        for (name, min) in &self.min {
            problems.extend(self.below(name, min, requests.get(name), limits.get(name)));
        }
        for (name, max) in &self.max {
            problems.extend(self.above(name, max, requests.get(name), limits.get(name)));
        }
        for (name, max) in &self.ratio {
            problems.extend(self.ratio_above(name, max, requests.get(name), limits.get(name)));
        }
    }

    /// As [`Constraint::check`], for PersistentVolumeClaims: they have no limits, so `max` applies to
    /// requests.
    fn check_requests(&self, amounts: &Amounts, problems: &mut Vec<String>) {
        for (name, min) in &self.min {
            problems.extend(self.below(name, min, amounts.requests.get(name), None));
        }

        for (name, max) in &self.max {
            let bound = self.bound("maximum", name, max);
            let Some(request) = amounts.requests.get(name) else {
                problems.push(format!("{bound}.  No request is specified"));
                continue;
            };

            let [requested, most] = comparable([request, max]);
            if requested > most {
                problems.push(format!("{bound}, but request is {request}"));
            }
        }
    }

    fn bound(&self, which: &str, name: &str, bound: &Quantity) -> String {
        format!("{which} {name} usage per {} is {bound}", self.limit_type)
    }

    fn below(
        &self,
        name: &str,
        min: &Quantity,
        request: Option<&Quantity>,
        limit: Option<&Quantity>,
    ) -> Option<String> {
        let bound = || self.bound("minimum", name, min);
        let Some(request) = request else { return Some(format!("{}.  No request is specified", bound())) };

        let zero = Quantity::default();
        let [requested, limited, least] = comparable([request, limit.unwrap_or(&zero), min]);
        if requested < least {
            return Some(format!("{}, but request is {request}", bound()));
        }
        if let Some(limit) = limit
            && limited < least
        {
            return Some(format!("{}, but limit is {limit}", bound()));
        }
        None
    }

    fn above(
        &self,
        name: &str,
        max: &Quantity,
        request: Option<&Quantity>,
        limit: Option<&Quantity>,
    ) -> Option<String> {
        let bound = || self.bound("maximum", name, max);
        let Some(limit) = limit else { return Some(format!("{}.  No limit is specified", bound())) };

        let zero = Quantity::default();
        let [requested, limited, most] = comparable([request.unwrap_or(&zero), limit, max]);
        if limited > most {
            return Some(format!("{}, but limit is {limit}", bound()));
        }
        if let Some(request) = request
            && requested > most
        {
            return Some(format!("{}, but request is {request}", bound()));
        }
        None
    }

    fn ratio_above(
        &self,
        name: &str,
        max: &Quantity,
        request: Option<&Quantity>,
        limit: Option<&Quantity>,
    ) -> Option<String> {
        let zero = Quantity::default();
        let [requested, limited, _] = comparable([request.unwrap_or(&zero), limit.unwrap_or(&zero), max]);

        let why = if requested == 0 {
            "no request is specified or request is 0".to_owned()
        } else if limited == 0 {
            "no limit is specified or limit is 0".to_owned()
        } else {
            let ratio = limited as f64 / requested as f64;
            // In milli-units, as in kube-apiserver: its rounding decides when the ratio is close to the
            // maximum.
            let exceeds = match max.value() {
                whole if whole > MILLI_MAX => ratio > whole as f64,
                _ => ratio * 1000.0 > max.milli_value() as f64,
            };
            if !exceeds {
                return None;
            }
            format!("provided ratio is {ratio:.6}")
        };
        Some(format!("{name} max limit to request ratio per {} is {max}, but {why}", self.limit_type))
    }
}

/// Quantities as integers of one unit: milli-units, or whole units if one of them is too large for that.
fn comparable<const N: usize>(amounts: [&Quantity; N]) -> [i64; N] {
    let whole = amounts.map(Quantity::value);
    if whole.iter().all(|amount| *amount <= MILLI_MAX) { amounts.map(Quantity::milli_value) } else { whole }
}
