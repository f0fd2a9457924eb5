//! StatefulSet.

use super::{
    each_at_most, non_negative_each, template_warnings, validate_collision_count, validate_matches_template,
    validate_required_selector, validate_restart_always, validate_rolling_update_stateful_set,
};
use crate::feature_gates::Gate;
use crate::validation::core::{claim_warnings, validate_persistent_volume_claim_spec};
use crate::validation::field_rules::validate_enum;
use crate::validation::pod::{self, PodOptions};
use pintle_meta::{LabelSelector, UngatedChange, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_annotations, validate_immutable_field,
    validate_labels, validate_object_meta, validate_object_meta_update,
};
use std::borrow::Cow;

/// Fields that an update cannot change.
const IMMUTABLE: [&str; 4] =
    ["spec.selector", "spec.volumeClaimTemplates", "spec.serviceName", "spec.podManagementPolicy"];

/// apps StatefulSet.
#[derive(Debug)]
pub(super) struct StatefulSet;

impl Validation for StatefulSet {
    /// Upstream: apps.ValidateStatefulSet
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_stateful_set_spec(&object.get("spec"), OldSpec::Absent, &PodOptions::new(ctx, None), errors);
    }

    /// Upstream: apps.ValidateStatefulSetUpdate, apps.ValidateStatefulSetStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_stateful_set_status(&object.get("status"), errors);
            validate_object_meta_update(object, old, errors);
            validate_collision_count(
                &object.get("status.collisionCount"),
                &old.get("status.collisionCount"),
                errors,
            );
            return;
        }

        // The name is not validated again: older servers accepted DNS subdomains, and such objects must stay updatable.
        validate_object_meta_update(object, old, errors);
        let options = PodOptions::new(ctx, Some(&old.get("spec.template.spec")));
        validate_stateful_set_spec(&object.get("spec"), OldSpec::Known(&old.get("spec")), &options, errors);

        if UngatedChange::StatefulSetNamesImmutableFields.applies(ctx.gates) {
            for member in IMMUTABLE {
                validate_immutable_field(&object.get(member), &old.get(member), errors);
            }
        } else if IMMUTABLE.iter().any(|member| !object.get(member).is_equal(&old.get(member))) {
            errors.push(object.get("spec").forbidden(
                "updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', 'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden",
            ));
        }
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        let mut warnings = template_warnings(object, "spec.template", old);

        for claim in object.get("spec.volumeClaimTemplates").items() {
            let spec = claim.get("spec");
            // kube-apiserver reports two paths: `claim.Spec` on update.
            let field = if old.is_some() { claim.error_path("Spec") } else { claim };
            warnings.extend(claim_warnings(&spec.reported_at(&field)));
        }

        if object.get("spec.revisionHistoryLimit").int() < 0 {
            warnings.push("spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is recommended".to_owned());
        }
        warnings
    }

    fn subresource_warnings(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        subresource: &str,
    ) -> Vec<String> {
        if subresource == "status" { Vec::new() } else { self.warnings(object, Some(old)) }
    }
}

/// Spec that the validated one replaces.
#[derive(Clone, Copy)]
enum OldSpec<'a> {
    /// There is none: the object is new.
    Absent,
    /// The spec of the old object.
    Known(&'a FieldValue<'a>),
    /// The validated spec is itself a stored one.
    Unknown,
}

/// Service name and volume claim templates are validated on create only: they are immutable.
///
/// Upstream: apps.ValidateStatefulSetSpec
fn validate_stateful_set_spec(
    spec: &FieldValue<'_>,
    old_spec: OldSpec<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let policy = spec.get("podManagementPolicy");
    match policy.text() {
        "OrderedReady" | "Parallel" => {}
        "" => errors.push(policy.required("")),
        _ => errors.push(policy.invalid("must be 'OrderedReady' or 'Parallel'")),
    }

    let old_strategy = match old_spec {
        OldSpec::Absent => "",
        OldSpec::Known(old) => old.value().text_at(&["updateStrategy", "type"]),
        OldSpec::Unknown => spec.value().text_at(&["updateStrategy", "type"]),
    };
    let allows_recreate =
        options.gates.is_enabled(Gate::StatefulSetRecreateStrategy) || old_strategy == "Recreate";
    validate_update_strategy(&spec.get("updateStrategy"), allows_recreate, errors);
    validate_retention_policy(&spec.get("persistentVolumeClaimRetentionPolicy"), errors);

    let is_new = matches!(old_spec, OldSpec::Absent);
    if is_new {
        let claims = spec.get("volumeClaimTemplates");
        claims
            .items()
            .for_each(|claim| validate_persistent_volume_claim_spec(&claim.get("spec"), None, errors));
    }

    non_negative_each(spec, &["replicas", "minReadySeconds", "ordinals.start"], errors);
    let service_name = spec.get("serviceName");
    if is_new && !service_name.is_empty() {
        errors.extend(service_name.each_invalid(names::dns1123_label(service_name.text())));
    }

    let selector = spec.get("selector");
    validate_required_selector(&selector, "statefulset", errors);
    match LabelSelector::from_document(selector.value()) {
        Err(_) => errors.push(selector.invalid("")),
        Ok(selector) => validate_pod_template(spec, old_spec, &selector, options, errors),
    }
    validate_restart_always(&spec.get("template"), "StatefulSet", errors);
}

fn validate_update_strategy(strategy: &FieldValue<'_>, allows_recreate: bool, errors: &mut ErrorList) {
    let rolling_update = strategy.get("rollingUpdate");
    match strategy.get("type").text() {
        "" => errors.push(strategy.required("")),
        "RollingUpdate" => {
            if rolling_update.is_set() {
                validate_rolling_update_stateful_set(&rolling_update, errors);
            }
        }
        ty if ty == "OnDelete" || (ty == "Recreate" && allows_recreate) => {
            if rolling_update.is_set() {
                errors.push(rolling_update.invalid("only allowed for updateStrategy 'RollingUpdate'"));
            }
        }
        _ if allows_recreate => {
            errors.push(strategy.invalid("must be 'RollingUpdate', 'OnDelete', or 'Recreate'"))
        }
        _ => errors.push(strategy.invalid("must be 'RollingUpdate' or 'OnDelete'")),
    }
}

/// Upstream: apps.ValidatePersistentVolumeClaimRetentionPolicy, apps.ValidatePersistentVolumeClaimRetentionPolicyType
fn validate_retention_policy(policy: &FieldValue<'_>, errors: &mut ErrorList) {
    if !policy.is_set() {
        return;
    }
    for when in [policy.get("whenDeleted"), policy.get("whenScaled")] {
        validate_enum(&when, &["Retain", "Delete"], errors);
    }
}

/// Pod template as the controller will use it. Pod specs were not always validated, so an update keeps an invalid one.
///
/// Upstream: apps.ValidatePodTemplateSpecForStatefulSet
fn validate_pod_template(
    spec: &FieldValue<'_>,
    old_spec: OldSpec<'_>,
    selector: &LabelSelector,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let effective = effective_template(spec.value());
    let template = spec.get("template");
    let template = template.with_value(&effective);
    validate_matches_template(selector, &template, errors);

    let errors_before = errors.len();
    pod::validate_pod_template_spec(&template, options, errors);
    if let OldSpec::Known(old) = old_spec
        && errors.len() > errors_before
        && was_invalid(old, options)
    {
        errors.truncate(errors_before);
    }

    validate_labels(
        &template.error_path("labels").with_value(template.get("metadata.labels").value()),
        errors,
    );
    let template_annotations = template.error_path("annotations");
    let template_annotations = template_annotations.with_value(template.get("metadata.annotations").value());
    validate_annotations(&template_annotations, errors);
    pod::validate_pod_specific_annotations(&template_annotations, &template.get("spec"), options, errors);
}

fn was_invalid(old: &FieldValue<'_>, options: &PodOptions<'_>) -> bool {
    let mut errors = ErrorList::new();
    validate_stateful_set_spec(old, OldSpec::Unknown, options, &mut errors);
    !errors.is_empty()
}

/// Pod template with the fields that the controller sets in each pod: hostname, subdomain, and volumes for the claims.
fn effective_template(spec: &Value) -> Cow<'_, Value> {
    static NOTHING: Value = Value::Null;
    let template = spec.get("template").unwrap_or(&NOTHING);
    let claims = spec.items_at(&["volumeClaimTemplates"]);
    let has_pod_name_fields =
        ["hostname", "subdomain"].iter().any(|name| !template.text_at(&["spec", name]).is_empty());
    if !has_pod_name_fields && claims.is_empty() {
        return Cow::Borrowed(template);
    }

    let mut effective = template.clone();
    effective.take_at(&["spec", "hostname"]);
    effective.take_at(&["spec", "subdomain"]);

    // Claims with the same name are one volume.
    let mut claimed = Lookup::new();
    let names = claims.iter().map(|claim| claim.text_at(&["metadata", "name"]));
    let names: Vec<&str> = names.filter(|name| claimed.add(*name)).collect();

    let claim_volume = |name: &&str| {
        let source = Value::from([("claimName", (*name).into())]);
        Value::from([("name", (*name).into()), ("persistentVolumeClaim", source)])
    };
    let template_volumes = template.items_at(&["spec", "volumes"]);
    let other_volumes = template_volumes.iter().filter(|volume| !claimed.has(volume.text_at(&["name"])));
    let volumes: Value = names.iter().map(claim_volume).chain(other_volumes.cloned()).collect();
    if !volumes.is_empty()
        && let Some(field) = effective.entry_at(&["spec", "volumes"])
    {
        *field = volumes;
    }
    Cow::Owned(effective)
}

/// Upstream: apps.ValidateStatefulSetStatus
fn validate_stateful_set_status(status: &FieldValue<'_>, errors: &mut ErrorList) {
    const COUNTS: [&str; 7] = [
        "replicas",
        "readyReplicas",
        "currentReplicas",
        "updatedReplicas",
        "availableReplicas",
        "observedGeneration",
        "collisionCount",
    ];
    non_negative_each(status, &COUNTS, errors);
    let subsets = ["readyReplicas", "currentReplicas", "updatedReplicas", "availableReplicas"];
    each_at_most(status, "replicas", "status.replicas", &subsets, errors);
    each_at_most(status, "readyReplicas", "status.readyReplicas", &["availableReplicas"], errors);
}

#[cfg(test)]
mod tests {
    use crate::feature_gates::Gate;
    use crate::validation::apps::tests::with_pods;
    use crate::validation::testing::{
        check_create, check_create_with, check_update, check_update_with, context_as,
    };

    const KIND: &str = "apps/v1/StatefulSet";

    #[test]
    fn reports_spec_errors_in_order() {
        check_create(KIND, &with_pods(""), &[]);
        check_create(
            KIND,
            &with_pods(
                r#","podManagementPolicy":"Odd","updateStrategy":{"type":"OnDelete","rollingUpdate":{"partition":1}},
                "persistentVolumeClaimRetentionPolicy":{"whenScaled":"Odd"},"replicas":-1,"ordinals":{"start":-1},
                "serviceName":"a.b""#,
            ),
            &[
                "spec.podManagementPolicy: Invalid value: \"Odd\": must be 'OrderedReady' or 'Parallel'",
                "spec.updateStrategy.rollingUpdate: Invalid value: {\"Partition\":1,\"MaxUnavailable\":null}: only allowed for updateStrategy 'RollingUpdate'",
                "spec.persistentVolumeClaimRetentionPolicy.whenScaled: Unsupported value: \"Odd\": supported values: \"Retain\", \"Delete\"",
                "spec.replicas: Invalid value: -1: must be greater than or equal to 0",
                "spec.ordinals.start: Invalid value: -1: must be greater than or equal to 0",
                "spec.serviceName: Invalid value: \"a.b\": must not contain dots",
            ],
        );
    }

    #[test]
    fn template_can_mount_volume_claim_templates() {
        let mounting = with_pods(
            r#","volumeClaimTemplates":[{"metadata":{"name":"v"},"spec":{"accessModes":["ReadWriteOnce"],
                "resources":{"requests":{"storage":"1Gi"}}}}]"#,
        )
        .replacen(r#""image":"i""#, r#""image":"i","volumeMounts":[{"name":"v","mountPath":"/v"}]"#, 1)
        .replacen(r#""containers""#, r#""hostname":"A b","subdomain":"A b","containers""#, 1);
        check_create(KIND, &mounting, &[]);

        let claim = r#"{"metadata":{"name":"v"},"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}}"#;
        check_create(KIND, &with_pods(&format!(r#","volumeClaimTemplates":[{claim},{claim}]"#)), &[]);
    }

    #[test]
    fn most_spec_fields_are_immutable() {
        check_update(KIND, "", &with_pods(""), &with_pods(r#","replicas":3,"minReadySeconds":1"#), &[]);
        check_update(
            KIND,
            "",
            &with_pods(""),
            &with_pods(r#","serviceName":"other""#),
            &[
                "spec: Forbidden: updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', 'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden",
            ],
        );
    }

    #[test]
    fn update_keeps_invalid_pod_template() {
        let invalid = with_pods("").replacen(r#""image":"i""#, r#""image":"i","imagePullPolicy":"Odd""#, 1);
        check_create(
            KIND,
            &invalid,
            &[
                "spec.template.spec.containers[0].imagePullPolicy: Unsupported value: \"Odd\": supported values: \"Always\", \"IfNotPresent\", \"Never\"",
            ],
        );
        check_update(KIND, "", &invalid, &invalid, &[]);
    }

    #[test]
    fn each_immutable_field_has_its_error_since_1_37() {
        check_update_with(
            context_as(37),
            KIND,
            &with_pods(""),
            &with_pods(r#","replicas":3,"podManagementPolicy":"Parallel","serviceName":"other""#),
            &[
                r#"spec.serviceName: Invalid value: "other": field is immutable"#,
                r#"spec.podManagementPolicy: Invalid value: "Parallel": field is immutable"#,
            ],
        );
    }

    #[test]
    fn recreate_needs_its_gate_or_an_old_object_with_it() {
        let recreate = with_pods(r#","updateStrategy":{"type":"Recreate"}"#);
        let error = "spec.updateStrategy: Invalid value: {\"Type\":\"Recreate\",\"RollingUpdate\":null}: \
                     must be 'RollingUpdate' or 'OnDelete'";

        let mut ctx = context_as(37);
        check_create_with(ctx, KIND, &recreate, &[error]);
        check_update_with(ctx, KIND, &with_pods(""), &recreate, &[error]);
        check_update_with(ctx, KIND, &recreate, &recreate, &[]);

        ctx.gates = ctx.gates.with(Gate::StatefulSetRecreateStrategy, true);
        check_create_with(ctx, KIND, &recreate, &[]);
    }
}
