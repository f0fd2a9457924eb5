//! StatefulSet.

use crate::cells::{count_at, is_set};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, items_mut, set, set_at};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use crate::strategy::pod_features::drop_disabled;
use crate::strategy::pod_template::{self, POD_SPEC, default_template, names_and_images};
use pintle_meta::Value;
use pintle_schema::strategy::LabelDefault;
use pintle_schema::{FieldMask, Strategy, Struct, ValidationContext};

const STRATEGY: [&str; 2] = ["spec", "updateStrategy"];
const PARTITION: [&str; 4] = ["spec", "updateStrategy", "rollingUpdate", "partition"];
const MAX_UNAVAILABLE: [&str; 4] = ["spec", "updateStrategy", "rollingUpdate", "maxUnavailable"];

const FIELDS: [GatedFields; 1] =
    [gated(Gate::MaxUnavailableStatefulSet, &["spec.updateStrategy.rollingUpdate.maxUnavailable"])];

/// apps StatefulSet.
#[derive(Debug, Default)]
pub(in crate::strategy) struct StatefulSet {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for StatefulSet {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        default_template(object, &["spec", "template"], self.gates);
        default_strategy(object, self.gates);
        default_claims(object);
    }

    fn complete_empty_object(&self, object: &mut Value) {
        set_at(definition("io.k8s.api.apps.v1.StatefulSet"), object, &["spec", "replicas"], 0);
    }

    fn label_default(&self) -> Option<LabelDefault> {
        Some(LabelDefault::TemplateInRemovedVersions)
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[(
            "spec",
            FieldMask::At(&[
                ("template", pod_template::INPUTS),
                ("updateStrategy", FieldMask::Whole),
                ("volumeClaimTemplates", FieldMask::PRESENCE),
            ]),
        )])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, None, &POD_SPEC, ctx.gates);
        drop_gated(&FIELDS, object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_disabled(object, Some(old), &POD_SPEC, ctx.gates);
        drop_gated(&FIELDS, object, Some(old), ctx.gates);
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let ready = count_at(object, &["status", "readyReplicas"]);
        let desired = count_at(object, &["spec", "replicas"]);
        let [names, images] = names_and_images(object.at(&POD_SPEC));
        vec![format!("{ready}/{desired}").into(), names, images]
    }
}

/// A strategy with a type keeps its rolling update; one without a type gets all defaults.
fn default_strategy(object: &mut Value, gates: FeatureGates) {
    match object.at(&STRATEGY).map_or("", |strategy| strategy.text_at(&["type"])) {
        "" => set_at(ty(), object, &["spec", "updateStrategy", "type"], "RollingUpdate"),
        "RollingUpdate" if is_set(object, &PARTITION[..3]) => {}
        _ => return,
    }

    if !is_set(object, &PARTITION) {
        set_at(ty(), object, &PARTITION, 0);
    }
    if gates.is_enabled(Gate::MaxUnavailableStatefulSet) && !is_set(object, &MAX_UNAVAILABLE) {
        set_at(ty(), object, &MAX_UNAVAILABLE, 1);
    }
}

/// Sets kind and apiVersion of claim templates, also if the client has set others.
fn default_claims(object: &mut Value) {
    const TYPE_META: [(&str, &str); 2] = [("kind", "PersistentVolumeClaim"), ("apiVersion", "v1")];
    let has_type_meta =
        |claim: &Value| TYPE_META.iter().all(|(member, value)| claim.text_at(&[member]) == *value);
    if object.items_at(&["spec", "volumeClaimTemplates"]).iter().all(has_type_meta) {
        return;
    }

    let ty = definition("io.k8s.api.core.v1.PersistentVolumeClaim");
    for claim in items_mut(object, &["spec", "volumeClaimTemplates"]) {
        for (member, value) in TYPE_META {
            set(ty, claim, member, value);
        }
    }
}

fn ty() -> &'static Struct {
    definition("io.k8s.api.apps.v1.StatefulSet")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::{check, check_default};

    #[test]
    fn defaults_update_strategy() {
        check_default(
            &StatefulSet::default(),
            "v1",
            &[
                (
                    r#"{"spec":{"updateStrategy":{}}}"#,
                    r#"{"spec":{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{"partition":0}}}}"#,
                ),
                (
                    r#"{"spec":{"updateStrategy":{"type":"RollingUpdate"}}}"#,
                    r#"{"spec":{"updateStrategy":{"type":"RollingUpdate"}}}"#,
                ),
                (
                    r#"{"spec":{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{}}}}"#,
                    r#"{"spec":{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{"partition":0}}}}"#,
                ),
                (
                    r#"{"spec":{"updateStrategy":{"type":"OnDelete"},
                        "volumeClaimTemplates":[{},{"kind":"Foo","apiVersion":"x/v1"}]}}"#,
                    r#"{"spec":{"updateStrategy":{"type":"OnDelete"},
                        "volumeClaimTemplates":[{"kind":"PersistentVolumeClaim","apiVersion":"v1"},
                                                {"kind":"PersistentVolumeClaim","apiVersion":"v1"}]}}"#,
                ),
            ],
        );
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &StatefulSet::default(),
            &[(r#"{"spec":{"replicas":3},"status":{"readyReplicas":1}}"#, r#"["1/3","",""]"#)],
        );
    }
}
