//! Priority: sets the priority and preemption policy of a pod, and the priority of a PodGroup, from its
//! PriorityClass, and rejects a second default class.

use crate::{Attributes, Lister, Mutates, Operation, Rejection, Validates, WatchedResource};
use pintle_catalog::fields::set_at;
use pintle_config::Gate;
use pintle_meta::{Object, Str, Value};
use std::sync::Arc;

const CLASS: [&str; 2] = ["spec", "priorityClassName"];
const PRIORITY: [&str; 2] = ["spec", "priority"];
const PREEMPTION: [&str; 2] = ["spec", "preemptionPolicy"];

/// Priority of a pod without a class if there is no default class.
const DEFAULT_PRIORITY: i64 = 0;
/// Preemption policy of such a pod.
const DEFAULT_PREEMPTION: &str = "PreemptLowerPriority";

/// Upstream: priority.Plugin
#[derive(Debug)]
pub(crate) struct Priority;

impl Mutates for Priority {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        pod: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let is_new_group =
            attributes.is_about("scheduling.k8s.io", "podgroups") && attributes.creates_object();
        if is_new_group && attributes.gates.is_enabled(Gate::WorkloadAwarePreemption) {
            return resolve_group(attributes, pod, lister);
        }

        if !attributes.is_about("", "pods") || !attributes.subresource.is_empty() {
            return Ok(());
        }

        match attributes.operation {
            Operation::Create => resolve(attributes, pod, lister),
            Operation::Update { old } => {
                keep(attributes, pod, old, &PRIORITY);
                keep(attributes, pod, old, &PREEMPTION);
                Ok(())
            }
            Operation::Delete { .. } | Operation::Connect => Ok(()),
        }
    }
}

/// Keeps the old value of a field that an update leaves out: a client that replaces a pod by its own manifest
/// does not have the fields that admission set.
fn keep(attributes: &Attributes<'_>, pod: &mut Value, old: &Value, path: &[&str]) {
    let is_set = |value: &&Value| !value.is_null();
    if pod.at(path).filter(is_set).is_none()
        && let Some(value) = old.at(path).filter(is_set)
    {
        set_at(attributes.schema, pod, path, value.clone());
    }
}

fn resolve(attributes: &Attributes<'_>, pod: &mut Value, lister: &dyn Lister) -> Result<(), Rejection> {
    let name = pod.text_at(&CLASS);
    let class = class_of(attributes, pod, lister)?;

    let value = class.as_ref().map_or(DEFAULT_PRIORITY, |class| class["value"].as_int().unwrap_or_default());
    let policy = class.as_ref().map_or(DEFAULT_PREEMPTION, |class| class.text_at(&["preemptionPolicy"]));

    if let Some(given) = pod.at(&PRIORITY).and_then(Value::as_int)
        && given != value
    {
        let why = format!(
            "the integer value of priority ({given}) must not be provided in pod spec; priority admission \
             controller computed {value} from the given PriorityClass name"
        );
        return Err(attributes.forbid(pod, why));
    }
    if let Some(given) = pod.at(&PREEMPTION).and_then(Value::as_str)
        && !policy.is_empty()
        && given != policy
    {
        let why = format!(
            "the string value of PreemptionPolicy ({given}) must not be provided in pod spec; priority \
             admission controller computed {policy} from the given PriorityClass name"
        );
        return Err(attributes.forbid(pod, why));
    }

    if name.is_empty()
        && let Some(class) = &class
    {
        set_at(attributes.schema, pod, &CLASS, class.name());
    }
    set_at(attributes.schema, pod, &PRIORITY, value);
    if !policy.is_empty() {
        set_at(attributes.schema, pod, &PREEMPTION, Str::from(policy));
    }
    Ok(())
}

/// Upstream: priority.Plugin.admitPodGroup
fn resolve_group(
    attributes: &Attributes<'_>,
    group: &mut Value,
    lister: &dyn Lister,
) -> Result<(), Rejection> {
    let class = class_of(attributes, group, lister)?;
    let value = class.as_ref().map_or(DEFAULT_PRIORITY, |class| class["value"].as_int().unwrap_or_default());
    if let Some(given) = group.at(&PRIORITY).and_then(Value::as_int)
        && given != value
    {
        let why = format!(
            "priority set in the pod group ({given}) must match the priority computed ({value}) based on the \
             priority class set in the spec"
        );
        return Err(attributes.forbid(group, why));
    }

    if let Some(class) = &class {
        set_at(attributes.schema, group, &CLASS, class.name());
    }
    set_at(attributes.schema, group, &PRIORITY, value);
    Ok(())
}

/// The class that a pod or PodGroup names, or else the default class.
fn class_of(
    attributes: &Attributes<'_>,
    object: &Value,
    lister: &dyn Lister,
) -> Result<Option<Arc<Value>>, Rejection> {
    let name = object.text_at(&CLASS);
    if name.is_empty() {
        return default_class(lister);
    }

    match lister.get(WatchedResource::PriorityClasses, name)? {
        None => Err(attributes.forbid(object, format!("no PriorityClass with name {name} was found"))),
        found => Ok(found),
    }
}

/// Default class: that of pods without a class. If several are marked as default, the one with the lowest
/// value.
fn default_class(lister: &dyn Lister) -> Result<Option<Arc<Value>>, Rejection> {
    let classes = lister.all(WatchedResource::PriorityClasses)?.into_iter();
    let defaults = classes.filter(|class| class["globalDefault"] == Value::Bool(true));
    Ok(defaults.min_by_key(|class| class["value"].as_int().unwrap_or_default()))
}

impl Validates for Priority {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        object: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let is_written = matches!(attributes.operation, Operation::Create | Operation::Update { .. });
        let is_class = attributes.is_about("scheduling.k8s.io", "priorityclasses");
        if !is_class || !is_written || object["globalDefault"] != Value::Bool(true) {
            return Ok(());
        }

        match default_class(lister)? {
            Some(other) if attributes.is_create() || other.name() != object.name() => {
                let name = other.name();
                let why =
                    format!("PriorityClass {name} is already marked as default. Only one default can exist");
                Err(attributes.forbid(object, why))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, Json, TestRequest, json};

    fn classes() -> FakeLister {
        FakeLister::default()
            .with(
                WatchedResource::PriorityClasses,
                r#"{"metadata":{"name":"high"},"value":9,"preemptionPolicy":"Never"}"#,
            )
            .with(
                WatchedResource::PriorityClasses,
                r#"{"metadata":{"name":"low"},"value":3,"preemptionPolicy":"PreemptLowerPriority","globalDefault":true}"#,
            )
    }

    fn resolved(lister: &FakeLister, spec: &Json) -> Result<(String, i64, String), String> {
        let pod = TestRequest::pod(spec).mutated(&Priority, lister)?;
        let text = |path: &[&str]| pod.text_at(path).to_owned();
        Ok((text(&CLASS), pod.at(&PRIORITY).and_then(Value::as_int).unwrap(), text(&PREEMPTION)))
    }

    #[test]
    fn create_sets_priority_and_policy_from_class() {
        let expected = |class: &str, value, policy: &str| Ok((class.to_owned(), value, policy.to_owned()));

        assert_eq!(resolved(&FakeLister::default(), &json!({})), expected("", 0, DEFAULT_PREEMPTION));
        assert_eq!(resolved(&classes(), &json!({})), expected("low", 3, DEFAULT_PREEMPTION));
        assert_eq!(
            resolved(&classes(), &json!({"priorityClassName": "high", "priority": 9})),
            expected("high", 9, "Never")
        );

        for (spec, why) in [
            (json!({"priorityClassName": "x"}), "no PriorityClass with name x was found"),
            (
                json!({"priority": 1}),
                "the integer value of priority (1) must not be provided in pod spec; priority admission controller \
                 computed 3 from the given PriorityClass name",
            ),
            (
                json!({"preemptionPolicy": "Never"}),
                "the string value of PreemptionPolicy (Never) must not be provided in pod spec; priority admission \
                 controller computed PreemptLowerPriority from the given PriorityClass name",
            ),
        ] {
            assert_eq!(resolved(&classes(), &spec), Err(format!("pods \"p\" is forbidden: {why}")));
        }
    }

    #[test]
    fn update_without_priority_keeps_it() {
        let old = r#"{"spec":{"priority":9,"preemptionPolicy":"Never"}}"#;
        let updated =
            |pod| TestRequest::update("v1/Pod", old, pod).mutated(&Priority, &FakeLister::default()).unwrap();

        let pod = updated(r#"{"spec":{}}"#);
        assert_eq!((&pod["spec"]["priority"], pod.text_at(&PREEMPTION)), (&Value::Int(9), "Never"));
        assert_eq!(updated(r#"{"spec":{"priority":1}}"#)["spec"]["priority"], Value::Int(1));
    }

    #[test]
    fn second_default_class_is_rejected() {
        const KIND: &str = "scheduling.k8s.io/v1/PriorityClass";
        let class = |name: &str| json!({"metadata": {"name": name}, "globalDefault": true});
        let message = |name: &str| {
            format!(
                "priorityclasses.scheduling.k8s.io \"{name}\" is forbidden: PriorityClass low is already marked as \
                 default. Only one default can exist"
            )
        };
        let rejected = |request: TestRequest| request.validated(&Priority, &classes());

        assert_eq!(rejected(TestRequest::create(KIND, &class("new"))), Err(message("new")));
        assert_eq!(rejected(TestRequest::update(KIND, &class("high"), &class("high"))), Err(message("high")));
        assert_eq!(rejected(TestRequest::update(KIND, &class("low"), &class("low"))), Ok(()));
        assert_eq!(rejected(TestRequest::create(KIND, r#"{"metadata":{"name":"new"}}"#)), Ok(()));
    }
}
