//! Measured operations. `size` is large enough for quadratic work to dominate.

use pintle_catalog::catalog;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{FieldSelector, GroupVersionKind, KubernetesVersion, LabelSelector, Object, Value};
use pintle_samples::resources;
use pintle_schema::managed_fields::{self, FieldSet};
use pintle_schema::patch::{json, merge, strategic};
use pintle_schema::resource::Resource;
use pintle_schema::{Struct, decode, form, yaml};
use pintle_testkit::{json_text, quoted};
use std::sync::Arc;

/// Measured operation. Its result is dropped afterwards.
pub(crate) type Work = Box<dyn FnOnce() -> Value>;

pub(crate) struct Case {
    pub(crate) name: &'static str,
    pub(crate) size: usize,
    /// Creates the documents of a size and the operation on them.
    pub(crate) prepare: fn(usize) -> Work,
}

pub(crate) const CASES: [Case; 13] = [
    Case { name: "JSON patch that moves members", size: 250, prepare: json_moves },
    Case { name: "JSON patch that inserts at the front of a list", size: 250, prepare: json_inserts },
    Case { name: "merge patch of nulls", size: 500, prepare: merge_nulls },
    Case { name: "strategic merge patch of nulls", size: 500, prepare: strategic_nulls },
    Case { name: "strategic merge patch of a list of objects", size: 100, prepare: strategic_objects },
    Case { name: "strategic merge patch of a list of texts", size: 250, prepare: strategic_texts },
    Case { name: "strategic merge patch that retains keys", size: 250, prepare: strategic_retained },
    Case { name: "apply that drops members", size: 250, prepare: apply_drops },
    Case { name: "apply of a list of objects", size: 50, prepare: apply_objects },
    Case { name: "label selector", size: 250, prepare: select_labels },
    Case { name: "field selector", size: 250, prepare: select_fields },
    Case {
        name: "conversion from autoscaling/v1 to v2",
        size: 50,
        prepare: |size| convert(size, "v1", "v2"),
    },
    Case {
        name: "conversion from autoscaling/v2 to v1",
        size: 50,
        prepare: |size| convert(size, "v2", "v1"),
    },
];

/// `part` for each number below `size`, separated by commas.
pub(crate) fn each(size: usize, part: impl Fn(usize) -> String) -> String {
    (0..size).map(part).collect::<Vec<_>>().join(",")
}

pub(crate) fn document(text: &str) -> Value {
    parse(text.as_bytes()).unwrap()
}

fn config_map(size: usize) -> Value {
    let data = each(size, |at| format!(r#""k{at:06}":"v""#));
    document(
        &json_text!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {..data}}),
    )
}

fn deployment(containers: usize) -> Value {
    let containers = each(containers, |at| json_text!({"name": quoted!("c{at}"), "image": "i"}));
    document(&json_text!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"},
        "spec": {"template": {"spec": {"containers": [containers]}}}
    }))
}

fn schema(object: &Value) -> &'static Arc<Struct> {
    catalog().kind(&object.group_version_kind().unwrap()).unwrap()
}

pub(crate) fn resource(kind: &GroupVersionKind) -> &'static Resource {
    resources::by_kind(&kind.group, &kind.kind).unwrap()
}

fn json_patch(target: Value, operations: String) -> Work {
    let patch = json::JsonPatch::parse(format!("[{operations}]").as_bytes()).unwrap();
    Box::new(move || patch.apply(&target).unwrap())
}

fn json_moves(size: usize) -> Work {
    let moves = each(
        size,
        |at| json_text!({"op": "move", "from": quoted!("/data/k{at:06}"), "path": quoted!("/data/a{at:06}")}),
    );
    json_patch(config_map(4 * size), moves)
}

fn json_inserts(size: usize) -> Work {
    let items = each(4 * size, |at| at.to_string());
    json_patch(
        document(&json_text!({"a": [items]})),
        each(size, |_| r#"{"op":"add","path":"/a/0","value":1}"#.into()),
    )
}

fn merge_nulls(size: usize) -> Work {
    let patch = each(size, |at| format!(r#""k{:06}":null"#, 2 * at));
    let patch = merge::parse(json_text!({"data": {..patch}}).as_bytes()).unwrap();
    let target = config_map(2 * size);
    Box::new(move || merge::apply(&target, &patch).unwrap())
}

fn strategic_patch(target: Value, patch: &str) -> Work {
    let patch = strategic::parse(patch.as_bytes()).unwrap();
    let schema = schema(&target);
    Box::new(move || strategic::apply(&target, &patch, schema).unwrap())
}

fn strategic_nulls(size: usize) -> Work {
    let patch = each(size, |at| format!(r#""k{:06}":null"#, 2 * at));
    strategic_patch(config_map(2 * size), &json_text!({"data": {..patch}}))
}

/// Changes a third of the containers, removes a third and reverses the order.
fn strategic_objects(size: usize) -> Work {
    let order = each(size, |at| json_text!({"name": quoted!("c{}", size - at - 1)}));
    let changes = each(size / 3, |at| json_text!({"name": quoted!("c{}", size - 3 * at - 1), "image": "j"}));
    let removed =
        each(size / 3, |at| json_text!({"name": quoted!("c{}", size - 3 * at - 2), "$patch": "delete"}));
    let containers = format!(r#""$setElementOrder/containers":[{order}],"containers":[{changes},{removed}]"#);
    strategic_patch(deployment(size), &json_text!({"spec": {"template": {"spec": {..containers}}}}))
}

fn strategic_texts(size: usize) -> Work {
    let texts = |from: usize| each(size, |at| format!(r#""example.com/f{}""#, from + at));
    let target = json_text!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "finalizers": [texts(0)]}
    });

    let added = texts(size / 2);
    let removed = texts(size / 4);
    let patch = json_text!({"metadata": {"finalizers": [added]}});
    let added = strategic_patch(document(&target), &patch);
    let patch = json_text!({"metadata": {"$deleteFromPrimitiveList/finalizers": [removed]}});
    let removed = strategic_patch(document(&target), &patch);
    Box::new(|| [added(), removed()].into_iter().collect())
}

fn strategic_retained(size: usize) -> Work {
    let kept = each(size, |at| format!(r#""k{:06}""#, 2 * at));
    strategic_patch(config_map(2 * size), &json_text!({"data": {"$retainKeys": [kept]}}))
}

fn apply(before: &Value, after: Value) -> Work {
    let schema = schema(&after);
    let kind = after.group_version_kind().unwrap();
    let apply = move |live: &Value, wanted: &Value| {
        let write = managed_fields::Write {
            versions: resource(&kind),
            schema,
            api_version: &kind.group_version().to_string(),
            manager: "git",
            subresource: "",
            ignored: &FieldSet::default(),
            now: "2026-01-01T00:00:00Z",
            kubernetes: KubernetesVersion::DEFAULT,
        };
        let applied = managed_fields::apply(&write, live, wanted, false).unwrap().unwrap();
        let mut document = decode::unstructured(applied.document.unwrap(), schema).unwrap().value;
        applied.managers.write_to(schema, &mut document);
        document
    };

    let live = apply(&decode::zero(schema), before);
    let sent = to_json(&after);
    Box::new(move || apply(&live, &yaml::parse(&sent).unwrap().value))
}

fn apply_drops(size: usize) -> Work {
    apply(&config_map(2 * size), config_map(1))
}

fn apply_objects(size: usize) -> Work {
    apply(&deployment(size), deployment(size / 2))
}

/// Matches `size` objects against a selector with `size` values.
fn select_labels(size: usize) -> Work {
    let objects: Vec<Value> = (0..size)
        .map(|at| document(&json_text!({"metadata": {"labels": {"a": quoted!("v{at}")}}})))
        .collect();
    let text = format!("a in ({})", each(size, |at| format!("v{}", 2 * at)));
    Box::new(move || {
        let selector = LabelSelector::parse(&text).unwrap();
        objects.iter().filter(|object| selector.matches_object(*object)).cloned().collect()
    })
}

fn select_fields(size: usize) -> Work {
    let text = each(size, |at| format!("metadata.name!=n{at}"));
    Box::new(move || FieldSelector::parse(&text).unwrap().matches(|_| "other").into())
}

fn convert(size: usize, from: &str, to: &str) -> Work {
    let metrics = each(size, |at| {
        json_text!({
            "type": "Resource",
            "resource": {"name": quoted!("r{at}"), "target": {"type": "Utilization", "averageUtilization": 1}}
        })
    });
    let object = document(&json_text!({
        "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "a"},
        "spec": {"metrics": [metrics]}
    }));

    let resource = resource(&object.group_version_kind().unwrap());
    let [from, to, v2] = [from, to, "v2"].map(|name| resource.version(name).unwrap());
    let object = decode::value(object, &v2.schema).unwrap().value;
    let object = if from.name == v2.name { object } else { form::convert(resource, v2, from, object) };
    Box::new(move || form::convert(resource, from, to, object))
}
