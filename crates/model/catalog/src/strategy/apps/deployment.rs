//! Deployment.

use super::annotations::number;
use crate::cells::{count_at, is_set};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{at_mut, definition, keep_annotations, put, set_at};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use crate::strategy::pod_features::drop_disabled;
use crate::strategy::pod_template::{self, POD_SPEC, default_template, names_and_images};
use pintle_meta::{LabelSelector, Value};
use pintle_schema::strategy::LabelDefault;
use pintle_schema::{FieldMask, Strategy, ValidationContext};

/// Defaults of a rolling update.
const ROLLING: [(&str, &str); 2] = [("maxUnavailable", "25%"), ("maxSurge", "25%")];

/// Annotation that replaced `rollbackTo` of older API versions.
pub(in crate::strategy) const ROLLBACK: &str = "deprecated.deployment.rollback.to";

const FIELDS: [GatedFields; 1] =
    [gated(Gate::DeploymentReplicaSetTerminatingReplicas, &["status.terminatingReplicas"])];

/// apps Deployment.
#[derive(Debug, Default)]
pub(in crate::strategy) struct Deployment {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for Deployment {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        default_template(object, &["spec", "template"], self.gates);

        if object.text_at(&["spec", "strategy", "type"]) != "RollingUpdate" {
            return;
        }

        let ty = definition("io.k8s.api.apps.v1.Deployment");
        for (member, default) in ROLLING {
            let path = ["spec", "strategy", "rollingUpdate", member];
            if !is_set(object, &path) {
                set_at(ty, object, &path, default);
            }
        }
    }

    fn complete_empty_object(&self, object: &mut Value) {
        set_at(definition("io.k8s.api.apps.v1.Deployment"), object, &["spec", "replicas"], 0);
    }

    fn label_default(&self) -> Option<LabelDefault> {
        Some(LabelDefault::TemplateInRemovedVersions)
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[(
            "spec",
            FieldMask::At(&[("template", pod_template::INPUTS), ("strategy", FieldMask::Whole)]),
        )])
    }

    fn conversion_error(&self, object: &Value) -> Option<String> {
        let text = object.text_at(&["metadata", "annotations", ROLLBACK]);
        if text.is_empty() {
            return None;
        }

        let error = number(object, ROLLBACK)?.err()?;
        Some(format!("failed to parse annotation[{ROLLBACK}]={text} as int64: {error}"))
    }

    fn conversion_annotations(&self) -> &'static [&'static str] {
        &[ROLLBACK]
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, None, &POD_SPEC, ctx.gates);
        canonical_rollback(object);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, Some(old), &POD_SPEC, ctx.gates);
        drop_gated(&FIELDS, object, Some(old), ctx.gates);
        canonical_rollback(object);
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        keep_annotations(object, old, &[ROLLBACK]);
        self.prepare_for_update(object, old, ctx);
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let ready = count_at(object, &["status", "readyReplicas"]);
        let desired = count_at(object, &["spec", "replicas"]);
        let [names, images] = names_and_images(object.at(&POD_SPEC));
        vec![format!("{ready}/{desired}").into(), names, images, selector(&object["spec"]["selector"]).into()]
    }
}

/// kube-apiserver converts the revision to an integer and back, so that `+07` becomes `7`.
fn canonical_rollback(object: &mut Value) {
    let Some(annotations) = at_mut(object, &["metadata", "annotations"]) else { return };
    let Ok(revision) = annotations.text_at(&[ROLLBACK]).parse::<i64>() else {
        // An empty text is not a revision.
        annotations.take_at(&[ROLLBACK]);
        return;
    };

    let canonical = revision.to_string();
    if annotations.text_at(&[ROLLBACK]) != canonical {
        put(annotations, &[ROLLBACK], canonical);
    }
}

/// Text of a selector. Unlike in other tables, one that selects everything is shown as empty text.
fn selector(document: &Value) -> String {
    match LabelSelector::from_document(document) {
        Ok(selector) => selector.to_string(),
        Err(_) => "<invalid>".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::{check, check_default};

    #[test]
    fn defaults_limits_of_rolling_update_only() {
        check_default(
            &Deployment::default(),
            "v1",
            &[
                (
                    r#"{"spec":{"strategy":{"type":"RollingUpdate"},"template":{"spec":{}}}}"#,
                    r#"{"spec":{"strategy":{"type":"RollingUpdate","rollingUpdate":{"maxUnavailable":"25%","maxSurge":"25%"}},
                        "template":{"spec":{}}}}"#,
                ),
                (
                    r#"{"spec":{"strategy":{"type":"RollingUpdate","rollingUpdate":{"maxSurge":0}}}}"#,
                    r#"{"spec":{"strategy":{"type":"RollingUpdate","rollingUpdate":{"maxUnavailable":"25%","maxSurge":0}}}}"#,
                ),
                (
                    r#"{"spec":{"strategy":{"type":"Recreate"}}}"#,
                    r#"{"spec":{"strategy":{"type":"Recreate"}}}"#,
                ),
            ],
        );
    }

    #[test]
    fn converts_rollback_annotation_to_integer() {
        let with_annotation = |text: &str| {
            let annotations = Value::from([(ROLLBACK, Value::from(text))]);
            Value::from([("metadata", Value::from([("annotations", annotations)]))])
        };

        assert_eq!(
            Deployment::default().conversion_error(&with_annotation("x")).unwrap(),
            r#"failed to parse annotation[deprecated.deployment.rollback.to]=x as int64: strconv.ParseInt: parsing "x": invalid syntax"#
        );

        for (sent, stored) in [("+07", Some("7")), ("3", Some("3")), ("", None)] {
            let mut object = with_annotation(sent);
            assert_eq!(Deployment::default().conversion_error(&object), None);
            Deployment::default().prepare_for_create(&mut object, &ValidationContext::default());
            let text = object.at(&["metadata", "annotations", ROLLBACK]).and_then(Value::as_str);
            assert_eq!(text, stored, "{sent:?}");
        }
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &Deployment::default(),
            &[
                (
                    r#"{"spec":{"replicas":2,"selector":{"matchLabels":{"app":"d"}},
                        "template":{"spec":{"containers":[{"name":"a","image":"i"},{"name":"b","image":"j"}]}}},"status":{}}"#,
                    r#"["0/2","a,b","i,j","app=d"]"#,
                ),
                (
                    r#"{"spec":{"replicas":1,"selector":{}},"status":{"readyReplicas":1}}"#,
                    r#"["1/1","","",""]"#,
                ),
            ],
        );
    }
}
