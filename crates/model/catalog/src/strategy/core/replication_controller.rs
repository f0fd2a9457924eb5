//! ReplicationController: labels and selector default to the labels of the pod template.

use crate::cells::count_at;
use crate::feature_gates::FeatureGates;
use crate::fields::{definition, set_at};
use crate::strategy::pod_features::drop_disabled;
use crate::strategy::pod_template::{self, POD_SPEC, default_template, names_and_images};
use pintle_meta::Value;
use pintle_schema::strategy::LabelDefault;
use pintle_schema::{FieldMask, Strategy, ValidationContext};

const TEMPLATE_LABELS: [&str; 4] = ["spec", "template", "metadata", "labels"];

/// core ReplicationController.
#[derive(Debug, Default)]
pub(in crate::strategy) struct ReplicationController {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for ReplicationController {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        default_template(object, &["spec", "template"], self.gates);

        let ty = definition("io.k8s.api.core.v1.ReplicationController");
        for path in [["spec", "selector"], ["metadata", "labels"]] {
            if object.at(&path).is_none_or(Value::is_empty)
                && let Some(labels) = object.at(&TEMPLATE_LABELS).filter(|labels| !labels.is_empty()).cloned()
            {
                set_at(ty, object, &path, labels);
            }
        }
    }

    fn label_default(&self) -> Option<LabelDefault> {
        Some(LabelDefault::Template)
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[
            ("metadata", FieldMask::At(&[("labels", FieldMask::Whole)])),
            ("spec", FieldMask::At(&[("template", pod_template::INPUTS), ("selector", FieldMask::Whole)])),
        ])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, None, &POD_SPEC, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, Some(old), &POD_SPEC, ctx.gates);
    }

    fn selectable_field(&self, object: &Value, field: &str) -> Option<String> {
        match field {
            "status.replicas" => Some(count_at(object, &["status", "replicas"]).to_string()),
            _ => None,
        }
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let [names, images] = names_and_images(object.at(&POD_SPEC));
        vec![count_at(object, &["spec", "replicas"]).into(), names, images]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::{check, check_default};

    #[test]
    fn labels_and_selector_default_to_template() {
        check_default(
            &ReplicationController::default(),
            "v1",
            &[
                (
                    r#"{"metadata":{},"spec":{"template":{"metadata":{"labels":{"a":"b"}}}}}"#,
                    r#"{"metadata":{"labels":{"a":"b"}},"spec":{"selector":{"a":"b"},"template":{"metadata":{"labels":{"a":"b"}}}}}"#,
                ),
                (
                    r#"{"metadata":{},"spec":{"selector":{"c":"d"}}}"#,
                    r#"{"metadata":{},"spec":{"selector":{"c":"d"}}}"#,
                ),
            ],
        );
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &ReplicationController::default(),
            &[(
                r#"{"spec":{"replicas":2,"template":{"spec":{"containers":[{"name":"c","image":"i"}]}}}}"#,
                r#"[2,"c","i"]"#,
            )],
        );
    }
}
