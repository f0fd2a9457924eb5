//! Namespace.

use crate::fields::{definition, set_at};
use pintle_meta::{Object, Value};
use pintle_schema::strategy::LabelDefault;
use pintle_schema::{FieldMask, Strategy, Struct, ValidationContext};

/// Label with the name, which each namespace has.
const NAME_LABEL: [&str; 3] = ["metadata", "labels", "kubernetes.io/metadata.name"];
const FINALIZERS: [&str; 2] = ["spec", "finalizers"];
/// Finalizer that the namespace controller removes once the namespace is empty.
const KUBERNETES: &str = "kubernetes";

/// core Namespace.
#[derive(Debug)]
pub(super) struct Namespace;

impl Strategy for Namespace {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        // With `generateName` the label is set after the name.
        let name = object.name();
        if !name.is_empty() && object.text_at(&NAME_LABEL) != name {
            let name = name.to_owned();
            set_at(ty(), object, &NAME_LABEL, name);
        }
    }

    fn label_default(&self) -> Option<LabelDefault> {
        Some(LabelDefault::Name(NAME_LABEL[2]))
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[(
            "metadata",
            FieldMask::At(&[("name", FieldMask::Whole), ("labels", FieldMask::Whole)]),
        )])
    }

    fn prepare_for_create(&self, object: &mut Value, _ctx: &ValidationContext<'_>) {
        // The name may be new. Upstream: namespace.namespaceStrategy.Canonicalize
        self.set_defaults("v1", object);
        set_at(ty(), object, &["status", "phase"], "Active");

        let mut finalizers = object.items_at(&FINALIZERS).to_vec();
        if !finalizers.iter().any(|finalizer| finalizer.as_str() == Some(KUBERNETES)) {
            finalizers.push(KUBERNETES.into());
            set_at(ty(), object, &FINALIZERS, finalizers.into_iter().collect::<Value>());
        }
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        let Some(old_finalizers) = old.at(&FINALIZERS) else {
            object.take_at(&FINALIZERS);
            return;
        };

        if object.at(&FINALIZERS) != Some(old_finalizers) {
            set_at(ty(), object, &FINALIZERS, old_finalizers.clone());
        }
    }

    /// `finalize` can change the finalizers, which other updates keep.
    fn prepare_for_subresource_update(
        &self,
        _object: &mut Value,
        _old: &Value,
        _ctx: &ValidationContext<'_>,
    ) {
    }

    fn has_custom_delete(&self) -> bool {
        true
    }

    fn mark_terminating(&self, object: &mut Value) {
        set_at(ty(), object, &["status", "phase"], "Terminating");
    }

    /// The first delete only sets the deletion timestamp, even without finalizers.
    fn may_finish_deletion(&self, object: &Value) -> bool {
        object.deletion_timestamp().is_some() && object.items_at(&FINALIZERS).is_empty()
    }
}

fn ty() -> &'static Struct {
    definition("io.k8s.api.core.v1.Namespace")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check_default;
    use pintle_meta::value::parse;

    #[test]
    fn label_has_name() {
        check_default(
            &Namespace,
            "v1",
            &[
                (r#"{"metadata":{"generateName":"n-"}}"#, r#"{"metadata":{"generateName":"n-"}}"#),
                (
                    r#"{"metadata":{"name":"n","labels":{"kubernetes.io/metadata.name":"x"}}}"#,
                    r#"{"metadata":{"name":"n","labels":{"kubernetes.io/metadata.name":"n"}}}"#,
                ),
            ],
        );
    }

    #[test]
    fn deletion_waits_for_finalizers() {
        let mut namespace = parse(br#"{"metadata":{},"spec":{"finalizers":["x/y"]}}"#).unwrap();
        Namespace.prepare_for_create(&mut namespace, &ValidationContext::default());
        assert_eq!(namespace["spec"], parse(br#"{"finalizers":["x/y","kubernetes"]}"#).unwrap());
        assert_eq!(namespace["status"], parse(br#"{"phase":"Active"}"#).unwrap());
        assert!(!Namespace.may_finish_deletion(&namespace));

        let mut update = parse(br#"{"spec":{}}"#).unwrap();
        Namespace.prepare_for_update(&mut update, &namespace, &ValidationContext::default());
        assert_eq!(update["spec"], namespace["spec"]);

        Namespace.mark_terminating(&mut namespace);
        assert_eq!(namespace["status"], parse(br#"{"phase":"Terminating"}"#).unwrap());

        let mut finalized = parse(br#"{"metadata":{"deletionTimestamp":"t"},"spec":{}}"#).unwrap();
        Namespace.prepare_for_subresource_update(&mut finalized, &namespace, &ValidationContext::default());
        assert!(Namespace.may_finish_deletion(&finalized));
    }
}
