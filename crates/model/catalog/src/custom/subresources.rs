//! Subresources of custom resources: `status` and `scale`.

use super::{built_in, scale_columns};
use pintle_meta::{GroupVersionKind, Str, Value};
use pintle_schema::Struct;
use pintle_schema::resource::{Access, ScalePaths, Subresource, Verb, Verbs, View};
use std::sync::Arc;

/// Subresources of a version, whose objects have this kind and schema.
pub(super) fn of(version: &Value, kind: &GroupVersionKind, schema: &Arc<Struct>) -> Vec<Subresource> {
    let declared = |name: &str| version.at(&["subresources", name]).filter(|value| !value.is_null());

    let mut subresources = Vec::new();
    if declared("status").is_some() {
        subresources.push(Subresource {
            name: "status".into(),
            kind: kind.clone(),
            schema: Some(Arc::clone(schema)),
            verbs: verbs(),
            resets: vec!["metadata".into(), "spec".into()],
            access: Access::Documents,
            view: View::Whole,
            columns: Vec::new(),
        });
    }
    if let Some(paths) = declared("scale") {
        subresources.push(scale(paths));
    }
    subresources
}

fn scale(declared: &Value) -> Subresource {
    let kind = GroupVersionKind::new("autoscaling", "v1", "Scale");
    let text = |key: &str| declared.text_at(&[key]);
    let names = |key: &str| path(text(key)).map(Str::from).collect();

    Subresource {
        name: "scale".into(),
        schema: built_in(&kind),
        kind,
        verbs: verbs(),
        resets: Vec::new(),
        access: Access::Documents,
        view: View::Scale(ScalePaths {
            spec_replicas: names("specReplicasPath"),
            status_replicas: names("statusReplicasPath"),
            selector: names("labelSelectorPath"),
        }),
        columns: scale_columns(),
    }
}

fn verbs() -> Verbs {
    Verbs::of([Verb::Get, Verb::Patch, Verb::Update])
}

/// Names in a path such as `.spec.replicas`.
pub(super) fn path(text: &str) -> impl Iterator<Item = &str> {
    text.split('.').filter(|name| !name.is_empty())
}
