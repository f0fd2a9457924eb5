//! Restart and resize policies of containers.

use crate::feature_gates::Gate;
use crate::validation::field_rules::{optional_enum, required_enum, validate_enum};
use crate::validation::pod::PodOptions;
use pintle_meta::{UngatedChange, Value};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Restart rules of a container.
const RULES_MAX: usize = 20;
/// Exit codes of a rule.
const EXIT_CODES_MAX: usize = 255;

/// `restartPolicy` and `restartPolicyRules` of a container.
///
/// Upstream: core.validateContainerRestartPolicy
pub(super) fn validate_container_restart_policy(
    container: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let policy = container.get("restartPolicy");
    let rules = container.get("restartPolicyRules");
    require_policy_for_rules(&policy, &rules, errors);
    validate_policy_and_rules(&policy, &rules, options, errors);
}

/// The same for an init container, whose rules are validated only if it has a policy.
///
/// Upstream: core.validateInitContainerRestartPolicy
pub(super) fn validate_init_container_restart_policy(
    container: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let policy = container.get("restartPolicy");
    let rules = container.get("restartPolicyRules");

    if UngatedChange::InitContainerRulesNeedPolicy.applies(options.gates) {
        require_policy_for_rules(&policy, &rules, errors);
    }
    if policy.text() == "Always" && !rules.is_empty() && !may_restart_all(options) {
        let detail = "restartPolicyRules are not allowed for init containers with restart policy Always";
        errors.push(rules.forbidden(detail));
    } else if policy.is_set() {
        validate_policy_and_rules(&policy, &rules, options, errors);
    }
}

/// Whether a container of the pod spec has a restart policy or rules that need the gate `ContainerRestartRules`.
///
/// See upstream: pod.containerRestartRulesInUse
pub(crate) fn uses_restart_rules(spec: &Value) -> bool {
    let has_policy = |container: &Value| !container["restartPolicy"].is_null();
    let is_gated =
        |container: &Value| has_rules(container) || has_policy(container) && !is_sidecar(container);
    spec.items_at(&["containers"]).iter().any(has_policy)
        || spec.items_at(&["initContainers"]).iter().any(is_gated)
}

/// Whether rules may restart all containers, and sidecars may have rules.
///
/// See upstream: pod.restartAllContainersActionInUse
fn may_restart_all(options: &PodOptions<'_>) -> bool {
    options.allows(Gate::RestartAllContainersOnContainerExits, |spec| {
        let init_containers = spec.value().items_at(&["initContainers"]);
        let containers = spec.value().items_at(&["containers"]).iter().chain(init_containers);
        let mut rules = containers.flat_map(|container| container.items_at(&["restartPolicyRules"]));
        rules.any(|rule| rule.text_at(&["action"]) == "RestartAllContainers")
            || init_containers.iter().any(|container| is_sidecar(container) && has_rules(container))
    })
}

fn is_sidecar(init_container: &Value) -> bool {
    init_container.text_at(&["restartPolicy"]) == "Always"
}

fn has_rules(container: &Value) -> bool {
    !container.items_at(&["restartPolicyRules"]).is_empty()
}

fn require_policy_for_rules(policy: &FieldValue<'_>, rules: &FieldValue<'_>, errors: &mut ErrorList) {
    if !policy.is_set() && !rules.is_empty() {
        errors.push(policy.required("must specify restartPolicy when restart rules are used"));
    }
}

fn validate_policy_and_rules(
    policy: &FieldValue<'_>,
    rules: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    optional_enum(policy, &["Always", "Never", "OnFailure"], errors);
    if rules.len() > RULES_MAX {
        errors.push(rules.too_many(RULES_MAX));
    }

    for rule in rules.items() {
        let action = rule.get("action");
        let exit_codes = rule.get("exitCodes");
        let actions: &[&str] =
            if may_restart_all(options) { &["Restart", "RestartAllContainers"] } else { &["Restart"] };
        validate_enum(&action, actions, errors);

        if !exit_codes.is_set() {
            errors.push(exit_codes.required("must be specified"));
            continue;
        }

        let operator = exit_codes.get("operator");
        let values = exit_codes.get("values");
        validate_enum(&operator, &["In", "NotIn"], errors);
        if values.len() > EXIT_CODES_MAX {
            errors.push(values.too_many(EXIT_CODES_MAX));
        }
    }
}

/// `resizePolicy`. kube-apiserver reports the list, not the item.
///
/// Upstream: core.validateResizePolicy
pub(super) fn validate_resize_policy(
    policies: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let mut resources = Lookup::new();
    for (policy, value) in policies.items().zip(policies.list()) {
        let resource = &value["resourceName"];
        let restart_policy = &value["restartPolicy"];
        if !resources.add(value.text_at(&["resourceName"])) {
            errors.push(policy.with_value(resource).duplicate());
        }

        required_enum(&policies.with_value(resource), &["cpu", "memory"], errors);
        let restart_policy = policies.with_value(restart_policy);
        required_enum(&restart_policy, &["NotRequired", "RestartContainer"], errors);
        if spec.get("restartPolicy").text() == "Never" && restart_policy.text() != "NotRequired" {
            errors.push(restart_policy.invalid("must be 'NotRequired' when pod `restartPolicy` is 'Never'"));
        }
    }
}

/// Without in-place resizing, an init container has no resize policy, unless a sidecar of the old pod has one.
pub(super) fn forbid_disabled_resize(
    container: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    if options.allows(Gate::InPlacePodVerticalScaling, sidecar_has_resize_policy) {
        return;
    }

    let policies = container.get("resizePolicy");
    if !policies.is_empty() {
        errors.push(policies.invalid("must not be set for init containers"));
    }
}

/// See upstream: pod.hasRestartableInitContainerResizePolicy
fn sidecar_has_resize_policy(spec: &FieldValue<'_>) -> bool {
    spec.value().items_at(&["initContainers"]).iter().any(|container| {
        container.text_at(&["restartPolicy"]) == "Always" && !container.items_at(&["resizePolicy"]).is_empty()
    })
}

/// Init containers that are not sidecars cannot restart to be resized, unless the old pod has one that does.
pub(super) fn forbid_restart_on_resize(
    container: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    if !UngatedChange::InitContainerResizeCannotRestart.applies(options.gates) {
        return;
    }

    for policy in container.get("resizePolicy").items() {
        let restart_policy = policy.get("restartPolicy");
        if restart_policy.text() == "RestartContainer"
            && !options.old_matches(init_container_restarts_on_resize)
        {
            let detail = "must not be set to 'RestartContainer' for non-sidecar initContainers";
            errors.push(restart_policy.invalid(detail));
        }
    }
}

fn init_container_restarts_on_resize(spec: &FieldValue<'_>) -> bool {
    let is_not_sidecar = |container: &&Value| !is_sidecar(container);
    let containers = spec.value().items_at(&["initContainers"]).iter().filter(is_not_sidecar);
    let mut policies = containers.flat_map(|container| container.items_at(&["resizePolicy"]));
    policies.any(|policy| policy.text_at(&["restartPolicy"]) == "RestartContainer")
}
