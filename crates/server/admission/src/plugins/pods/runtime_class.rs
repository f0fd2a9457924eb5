//! RuntimeClass: sets a pod's overhead, node selector and tolerations from its RuntimeClass.

use super::{TOLERATIONS, tolerations};
use crate::{Attributes, Lister, Mutates, Rejection, Validates, WatchedResource};
use pintle_catalog::fields::set_at;
use pintle_meta::{Map, Quantity, Str, Value};
use std::sync::Arc;

const OVERHEAD: [&str; 2] = ["spec", "overhead"];
const NODE_SELECTOR: [&str; 2] = ["spec", "nodeSelector"];
const OTHER_OVERHEAD: &str = "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead";

/// Upstream: runtimeclass.RuntimeClass
#[derive(Debug)]
pub(crate) struct RuntimeClass;

impl Mutates for RuntimeClass {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        pod: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let Some(class) = class_of(attributes, pod, lister)? else { return Ok(()) };

        if let Some(overhead) = overhead_of(&class) {
            if pod.at(&OVERHEAD).is_some_and(|present| !present.is_null() && !are_equal(present, overhead)) {
                return Err(attributes.forbid(pod, OTHER_OVERHEAD));
            }
            if !overhead.is_empty() {
                set_at(attributes.schema, pod, &OVERHEAD, overhead.clone());
            }
        }

        match class.get("scheduling").filter(|scheduling| !scheduling.is_null()) {
            Some(scheduling) => schedule(attributes, pod, scheduling),
            None => Ok(()),
        }
    }
}

impl Validates for RuntimeClass {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        pod: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        if !attributes.creates_object() {
            return Ok(());
        }

        let class = class_of(attributes, pod, lister)?;
        let present = pod.at(&OVERHEAD).unwrap_or(&Value::Null);
        match class.as_deref().and_then(overhead_of) {
            Some(overhead) if !are_equal(present, overhead) => Err(attributes.forbid(pod, OTHER_OVERHEAD)),
            None if !present.is_null() => {
                let why =
                    "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead";
                Err(attributes.forbid(pod, why))
            }
            _ => Ok(()),
        }
    }
}

/// RuntimeClass of a new pod.
fn class_of(
    attributes: &Attributes<'_>,
    pod: &Value,
    lister: &dyn Lister,
) -> Result<Option<Arc<Value>>, Rejection> {
    if !attributes.creates_object() {
        return Ok(None);
    }

    let Some(name) = pod["spec"]["runtimeClassName"].as_str() else { return Ok(None) };
    match lister.get(WatchedResource::RuntimeClasses, name)? {
        None => Err(attributes.forbid(pod, format!("pod rejected: RuntimeClass {name:?} not found"))),
        found => Ok(found),
    }
}

/// Overhead for each pod of the class; `None` if the class defines none.
fn overhead_of(class: &Value) -> Option<&Value> {
    let overhead = class.get("overhead").filter(|overhead| !overhead.is_null())?;
    Some(overhead.get("podFixed").unwrap_or(&Value::Null))
}

/// Whether two resource lists have the same resources with equal quantities.
fn are_equal(one: &Value, other: &Value) -> bool {
    let amount = |value: &Value| Quantity::from_value(value).ok();
    match (one.as_map(), other.as_map()) {
        (Some(one), Some(other)) => {
            let has = |(name, value): (&Str, &Value)| {
                other.get(name).is_some_and(|other_value| amount(other_value) == amount(value))
            };
            one.len() == other.len() && one.iter().all(has)
        }
        _ => one.is_empty() && other.is_empty(),
    }
}

fn schedule(attributes: &Attributes<'_>, pod: &mut Value, scheduling: &Value) -> Result<(), Rejection> {
    if let Some(selector) = scheduling.get("nodeSelector").and_then(Value::as_map) {
        let mut merged: Map = pod.at(&NODE_SELECTOR).and_then(Value::as_map).cloned().unwrap_or_default();
        for (key, value) in selector.iter() {
            if let Some(of_pod) = merged.get(key)
                && of_pod != value
            {
                let why = format!(
                    "conflict: runtimeClass.scheduling.nodeSelector[{key}] = {}; \
                     pod.spec.nodeSelector[{key}] = {}",
                    text(value),
                    text(of_pod)
                );
                return Err(attributes.forbid(pod, why));
            }
        }

        merged.extend(selector.iter().map(|(key, value)| (key.clone(), value.clone())));
        merged.sort();
        if !merged.is_empty() {
            set_at(attributes.schema, pod, &NODE_SELECTOR, merged);
        }
    }

    let merged = tolerations::merged(pod.items_at(&TOLERATIONS), scheduling.items_at(&["tolerations"]));
    if !merged.is_empty() {
        set_at(attributes.schema, pod, &TOLERATIONS, merged);
    }
    Ok(())
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest, json};

    fn classes() -> FakeLister {
        FakeLister::default()
            .with(
                WatchedResource::RuntimeClasses,
                r#"{"metadata":{"name":"r"},"overhead":{"podFixed":{"cpu":"100m"}},
                    "scheduling":{"nodeSelector":{"b":"1"},"tolerations":[{"key":"k","operator":"Exists"}]}}"#,
            )
            .with(WatchedResource::RuntimeClasses, r#"{"metadata":{"name":"plain"}}"#)
    }

    #[test]
    fn create_merges_overhead_and_scheduling_of_class() {
        let own = json!({
            "runtimeClassName": "r", "overhead": {"cpu": "0.1"}, "nodeSelector": {"c": "2"},
            "tolerations": [{"key": "k"}],
        });
        let pod = TestRequest::pod(&own).mutated(&RuntimeClass, &classes()).unwrap();

        let wanted = r#"{"overhead":{"cpu":"100m"},"nodeSelector":{"b":"1","c":"2"},"tolerations":[{"key":"k","operator":"Exists"}]}"#;
        let wanted = pintle_meta::value::parse(wanted.as_bytes()).unwrap();
        for member in ["overhead", "nodeSelector", "tolerations"] {
            assert_eq!(pod["spec"][member], wanted[member]);
        }
    }

    #[test]
    fn conflicts_with_class_are_rejected() {
        let unequal = "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead";
        let unfounded = "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead";
        let forbidden = |why: &str| Err(format!("pods \"p\" is forbidden: {why}"));

        for (spec, why) in [
            (json!({"runtimeClassName": "r", "overhead": {"cpu": "1"}}), unequal),
            (json!({"runtimeClassName": "x"}), "pod rejected: RuntimeClass \"x\" not found"),
            (
                json!({"runtimeClassName": "r", "nodeSelector": {"b": "2"}}),
                "conflict: runtimeClass.scheduling.nodeSelector[b] = 1; pod.spec.nodeSelector[b] = 2",
            ),
        ] {
            assert_eq!(TestRequest::pod(&spec).mutated(&RuntimeClass, &classes()).map(drop), forbidden(why));
        }

        for (spec, wanted) in [
            (json!({"runtimeClassName": "r"}), forbidden(unequal)),
            (json!({"runtimeClassName": "plain", "overhead": {"cpu": "1"}}), forbidden(unfounded)),
            (json!({"overhead": {"cpu": "1"}}), forbidden(unfounded)),
            (json!({"runtimeClassName": "r", "overhead": {"cpu": "100m"}}), Ok(())),
            (json!({"runtimeClassName": "plain"}), Ok(())),
        ] {
            assert_eq!(TestRequest::pod(&spec).validated(&RuntimeClass, &classes()), wanted, "{spec}");
        }
    }
}
