//! DaemonSet: defaults of the update strategy, and the template generation, which old clients read from an annotation.

use super::annotations::number;
use crate::cells::is_set;
use crate::feature_gates::FeatureGates;
use crate::fields::{definition, set_at};
use crate::strategy::pod_features::drop_disabled;
use crate::strategy::pod_template::{self, POD_SPEC, default_template, names_and_images};
use pintle_meta::Value;
use pintle_schema::strategy::LabelDefault;
use pintle_schema::validation::FieldValue;
use pintle_schema::{FieldMask, Strategy, Struct, ValidationContext};

/// Annotation with the template generation. It is always set.
pub(in crate::strategy) const GENERATION: [&str; 3] =
    ["metadata", "annotations", "deprecated.daemonset.template.generation"];

/// apps DaemonSet.
#[derive(Debug, Default)]
pub(in crate::strategy) struct DaemonSet {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for DaemonSet {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        default_template(object, &["spec", "template"], self.gates);
        default_rolling_update(object);

        let canonical = generation(object).to_string();
        if object.text_at(&GENERATION) != canonical {
            set_at(ty(), object, &GENERATION, canonical);
        }
    }

    fn conversion_error(&self, object: &Value) -> Option<String> {
        number(object, GENERATION[2])?.err()
    }

    fn conversion_annotations(&self) -> &'static [&'static str] {
        &[GENERATION[2]]
    }

    fn complete_empty_object(&self, object: &mut Value) {
        set_at(ty(), object, &GENERATION, "0");
    }

    fn label_default(&self) -> Option<LabelDefault> {
        Some(LabelDefault::TemplateInRemovedVersions)
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[
            ("metadata", FieldMask::At(&[("annotations", FieldMask::Whole)])),
            (
                "spec",
                FieldMask::At(&[("template", pod_template::INPUTS), ("updateStrategy", FieldMask::Whole)]),
            ),
        ])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, None, &POD_SPEC, ctx.gates);
        let template_generation = generation(object).max(1);
        set_at(ty(), object, &GENERATION, template_generation.to_string());
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, Some(old), &POD_SPEC, ctx.gates);

        let new_set = FieldValue::root(object, ty());
        let old_set = FieldValue::root(old, ty());
        let has_new_template = !new_set.get("spec.template").is_equal(&old_set.get("spec.template"));

        let template_generation = generation(old).saturating_add(i64::from(has_new_template));
        set_at(ty(), object, &GENERATION, template_generation.to_string());
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        names_and_images(object.at(&POD_SPEC)).into()
    }
}

fn default_rolling_update(object: &mut Value) {
    if object.text_at(&["spec", "updateStrategy", "type"]) != "RollingUpdate" {
        return;
    }

    for (member, default) in [("maxUnavailable", 1), ("maxSurge", 0)] {
        let path = ["spec", "updateStrategy", "rollingUpdate", member];
        if !is_set(object, &path) {
            set_at(ty(), object, &path, default);
        }
    }
}

fn generation(object: &Value) -> i64 {
    object.text_at(&GENERATION).parse().unwrap_or_default()
}

fn ty() -> &'static Struct {
    definition("io.k8s.api.apps.v1.DaemonSet")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check_default;
    use pintle_meta::value::parse;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn defaults_limits_of_rolling_update() {
        check_default(
            &DaemonSet::default(),
            "v1",
            &[
                (
                    r#"{"spec":{"updateStrategy":{"type":"RollingUpdate"}}}"#,
                    r#"{"metadata":{"annotations":{"deprecated.daemonset.template.generation":"0"}},
                        "spec":{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{"maxUnavailable":1,"maxSurge":0}}}}"#,
                ),
                (
                    r#"{"metadata":{"annotations":{"deprecated.daemonset.template.generation":"7"}},
                        "spec":{"updateStrategy":{"type":"OnDelete"}}}"#,
                    r#"{"metadata":{"annotations":{"deprecated.daemonset.template.generation":"7"}},
                        "spec":{"updateStrategy":{"type":"OnDelete"}}}"#,
                ),
            ],
        );
    }

    #[test]
    fn rejects_invalid_template_generation() {
        for (annotation, error) in [
            ("\"-7\"", None),
            ("\"x\"", Some(r#"strconv.ParseInt: parsing "x": invalid syntax"#)),
            ("\"\"", Some(r#"strconv.ParseInt: parsing "": invalid syntax"#)),
            (
                "\"9223372036854775808\"",
                Some(r#"strconv.ParseInt: parsing "9223372036854775808": value out of range"#),
            ),
        ] {
            let text =
                json_text!({"metadata": {"annotations": {(quoted!("{}", GENERATION[2])): annotation}}});
            let set = parse(text.as_bytes()).unwrap();
            assert_eq!(DaemonSet::default().conversion_error(&set).as_deref(), error, "{annotation}");
        }

        assert_eq!(DaemonSet::default().conversion_error(&Value::map()), None);
    }

    #[test]
    fn counts_template_changes() {
        let mut set = parse(br#"{"spec":{"template":{"spec":{}}}}"#).unwrap();
        DaemonSet::default().prepare_for_create(&mut set, &ValidationContext::default());
        assert_eq!(set.text_at(&GENERATION), "1");

        let mut same = set.clone();
        DaemonSet::default().prepare_for_update(&mut same, &set, &ValidationContext::default());
        assert_eq!(same.text_at(&GENERATION), "1");

        let mut other = parse(br#"{"spec":{"template":{"spec":{"nodeName":"n"}}}}"#).unwrap();
        DaemonSet::default().prepare_for_update(&mut other, &set, &ValidationContext::default());
        assert_eq!(other.text_at(&GENERATION), "2");
    }
}
