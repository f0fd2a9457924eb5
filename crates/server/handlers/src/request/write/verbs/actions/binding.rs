//! Binding: assigns a pod to a node. Schedulers do this once for every pod, so it reads no more than it
//! needs.

use super::replace_condition;
use crate::request::write::attempt::retry;
use crate::request::write::context::WriteContext;
use crate::request::write::context::options::WriteOptions;
use crate::request::write::stages::allocator::Allocation;
use crate::request::write::stages::commit::{self, CommitOptions};
use crate::request::write::stages::validating_admission::{self, AdmissionPermit};
use crate::request::write::stages::{metadata, prepare};
use pintle_config::{FeatureGates, Gate};
use pintle_context::check_object_name;
use pintle_meta::{FieldError, Map, Object, ObjectMut, Status, Value};
use pintle_schema::validation::{ErrorList, FieldValue, validate_labels};

/// Node of a pod, and what else a Binding sets.
struct Binding {
    node: String,
    /// Preconditions; "" matches any.
    uid: String,
    resource_version: String,
    annotations: Map,
    labels: Map,
    permit: AdmissionPermit,
}

/// Assigns the pod of `pods` to the node in `document`, which has passed mutating admission in `posted`.
pub(super) async fn bind(
    posted: &WriteContext,
    pods: &WriteContext,
    document: &Value,
    options: &WriteOptions,
) -> Result<(), Status> {
    if pods.name != document.name() {
        return Err(Status::bad_request("name in URL does not match name in Binding object"));
    }
    validate_binding(posted, document)?;
    let permit = validating_admission::document(posted, document, options.dry_run).await?;
    if pods.name.is_empty() {
        return Err(Status::bad_request("Name parameter required."));
    }

    let binding = &Binding::read(document, permit);
    check_object_name(&pods.name)?;

    let commit_options = CommitOptions { dry_run: options.dry_run, may_drop_managed_fields: true };
    let update = retry(pods, &pods.name, options.dry_run, |live| async move {
        let live = live.ok_or_else(|| pods.not_found())?;
        let pod = bound(pods, binding, &live.object)?;
        // Straight to the commit: the validation of updates forbids to change spec.nodeName.
        let stored = commit::to_stored(pods, binding.permit.admit(pod), Some(&live)).await?;
        commit::update(pods, &pods.name, stored, &live, &mut Allocation::default(), commit_options).await
    });
    update.await.map(drop)
}

/// kube-apiserver has no reason for these errors, so clients see 500 without one.
fn validate_binding(ctx: &WriteContext, document: &Value) -> Result<(), Status> {
    let mut errors = ErrorList::new();
    let root = FieldValue::root(document, ctx.endpoint.document_schema());
    pintle_catalog::validation::of("", "Binding").validate(&root, &ctx.validation_context(), &mut errors);
    if errors.is_empty() {
        Ok(())
    } else {
        Err(Status::unclassified(pintle_meta::field::aggregate(errors.iter())))
    }
}

/// The pod with its node.
fn bound(ctx: &WriteContext, binding: &Binding, pod: &Value) -> Result<Value, Status> {
    metadata::check_precondition(ctx, "UID", &binding.uid, pod.uid())?;
    metadata::check_precondition(ctx, "ResourceVersion", &binding.resource_version, pod.resource_version())?;
    if let Some(why) = not_bindable(pod) {
        let mut bindings = ctx.group_resource();
        bindings.resource = format!("{}/binding", bindings.resource).into();
        return Err(Status::conflict(&bindings, pod.name(), &why));
    }

    let changed = binding.applied_to(pod, &ctx.now(), ctx.server.config.feature_gates);
    let changed = prepare::canonical(ctx, changed);

    let errors = copied_metadata_errors(ctx, binding, &changed, pod);
    if !errors.is_empty() {
        return Err(Status::invalid("", "Pod", pod.name(), &errors));
    }
    Ok(changed)
}

/// Errors of the labels and annotations that the Binding gives to `pod`. If they were stored, every later write of the
/// pod would fail. kube-apiserver rejects them since 1.37.3.
fn copied_metadata_errors(
    ctx: &WriteContext,
    binding: &Binding,
    pod: &Value,
    old: &Value,
) -> Vec<FieldError> {
    let context = ctx.validation_context();
    let schema = ctx.endpoint.document_schema();
    let root = FieldValue::root(pod, schema);
    let mut errors = ErrorList::in_version(context.gates.version());

    if !binding.labels.is_empty() && context.gates.is_enabled(Gate::PodTopologyLabelsAdmission) {
        validate_labels(&root.get("metadata.labels"), &mut errors);
    }

    // Some annotations have rules that depend on the spec, so the whole pod is validated. Schedulers rarely send any.
    if !binding.annotations.is_empty() {
        // Only the annotations differ, because an update may not set the node.
        let mut before = pod.clone();
        before.set_meta("annotations", old.annotations().cloned().unwrap_or_default());

        let mut all = ErrorList::in_version(context.gates.version());
        ctx.endpoint.resource.validation.validate_update(
            &root,
            &FieldValue::root(&before, schema),
            &context,
            &mut all,
        );
        errors.extend(all.into_iter().filter(|error| error.path.starts_with("metadata.annotations")));
    }
    errors.into_vec()
}

fn not_bindable(pod: &Value) -> Option<String> {
    let name = pod.name();
    let node = pod.text_at(&["spec", "nodeName"]);
    let gates = pod.at(&["spec", "schedulingGates"]);
    if pod.deletion_timestamp().is_some() {
        Some(format!("pod {name} is being deleted, cannot be assigned to a host"))
    } else if !node.is_empty() {
        Some(format!("pod {name} is already assigned to node {}", pintle_meta::field::go_quote(node)))
    } else if gates.is_some_and(|gates| !gates.is_empty()) {
        Some(format!("pod {name} has non-empty .spec.schedulingGates"))
    } else {
        None
    }
}

impl Binding {
    fn read(document: &Value, permit: AdmissionPermit) -> Binding {
        Binding {
            permit,
            node: document.text_at(&["target", "name"]).to_owned(),
            uid: document.uid().to_owned(),
            resource_version: document.resource_version().to_owned(),
            annotations: document.annotations().cloned().unwrap_or_default(),
            labels: document.labels().cloned().unwrap_or_default(),
        }
    }

    fn applied_to(&self, pod: &Value, now: &str, gates: FeatureGates) -> Value {
        let mut pod = pod.clone();
        if let Some(slot) = pod.entry_at(&["spec", "nodeName"]) {
            *slot = self.node.as_str().into();
        }

        // The scheduler's nomination has no use any more.
        if gates.is_enabled(Gate::ClearingNominatedNodeNameAfterBinding) {
            pod.take_at(&["status", "nominatedNodeName"]);
        }
        merge(&mut pod, "annotations", &self.annotations);
        if gates.is_enabled(Gate::PodTopologyLabelsAdmission) {
            merge(&mut pod, "labels", &self.labels);
        }

        let scheduled =
            [("type", "PodScheduled".into()), ("status", "True".into()), ("lastProbeTime", Value::Null)];
        replace_condition(&mut pod, Value::from(scheduled), now);
        pod
    }
}

/// Adds entries to a map of metadata. They replace existing ones.
fn merge(object: &mut Value, key: &str, more: &Map) {
    if more.is_empty() {
        return;
    }

    let mut all = object.metadata().and_then(|meta| meta.get(key)?.as_map()).cloned().unwrap_or_default();
    for (name, value) in more.iter() {
        all.insert(name.clone(), value.clone());
    }
    all.sort();
    object.set_meta(key, all);
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn binding_sets_node_labels_and_annotations() {
        let binding = parse(
            br#"{"metadata":{"name":"p","annotations":{"a":"new","b":"1"},"labels":{"zone":"z"}},"target":{"name":"n"}}"#,
        );
        let pod = parse(
            br#"{"metadata":{"name":"p","annotations":{"a":"old","c":"2"}},"spec":{},"status":{"nominatedNodeName":"m"}}"#,
        );

        let bound = Binding::read(&binding.unwrap(), AdmissionPermit::in_test()).applied_to(
            &pod.unwrap(),
            "now",
            FeatureGates::default(),
        );

        let want = parse(
            br#"{"metadata":{"name":"p","annotations":{"a":"new","b":"1","c":"2"},"labels":{"zone":"z"}},"spec":{"nodeName":"n"},
                "status":{"conditions":[{"type":"PodScheduled","status":"True","lastProbeTime":null,"lastTransitionTime":"now"}]}}"#,
        );
        assert_eq!(bound, want.unwrap());
    }

    #[test]
    fn bound_deleted_and_gated_pods_are_not_bindable() {
        for (pod, why) in [
            (r#"{"metadata":{"name":"p"},"spec":{}}"#, None),
            (
                r#"{"metadata":{"name":"p","deletionTimestamp":"x"},"spec":{"nodeName":"n"}}"#,
                Some("pod p is being deleted, cannot be assigned to a host"),
            ),
            (
                r#"{"metadata":{"name":"p"},"spec":{"nodeName":"n"}}"#,
                Some("pod p is already assigned to node \"n\""),
            ),
            (
                r#"{"metadata":{"name":"p"},"spec":{"schedulingGates":[{"name":"g"}]}}"#,
                Some("pod p has non-empty .spec.schedulingGates"),
            ),
        ] {
            assert_eq!(not_bindable(&parse(pod.as_bytes()).unwrap()).as_deref(), why, "{pod}");
        }
    }
}
