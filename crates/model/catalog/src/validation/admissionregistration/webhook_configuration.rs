//! ValidatingWebhookConfiguration and MutatingWebhookConfiguration.

use super::matching::{MATCH_POLICIES, validate_rule_with_operations};
use super::{FAILURE_POLICIES, REINVOCATION_POLICIES, conditions};
use crate::feature_gates::Gate;
use crate::validation::expressions::compatibility;
use crate::validation::field_rules::optional_enum;
use crate::validation::webhook;
use pintle_cel::Compatibility;
use pintle_meta::{GroupResource, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_label_selector,
    validate_object_meta_with_any_finalizer,
};

const WITHOUT_SIDE_EFFECTS: [&str; 2] = ["None", "NoneOnDryRun"];
const SIDE_EFFECTS: [&str; 4] = ["None", "NoneOnDryRun", "Some", "Unknown"];
/// Timeout of a webhook call in seconds.
const TIMEOUT: std::ops::RangeInclusive<i64> = 1..=30;

/// ValidatingWebhookConfiguration and MutatingWebhookConfiguration.
#[derive(Debug)]
pub(super) struct WebhookConfiguration;

impl Validation for WebhookConfiguration {
    /// Upstream: admissionregistration.ValidateValidatingWebhookConfiguration
    /// Upstream: admissionregistration.ValidateMutatingWebhookConfiguration
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        let options =
            ValidationOptions { compatibility: compatibility(ctx.gates, None), ..Default::default() };
        validate_webhook_configuration(object, ctx, &options, errors);
    }

    /// Upstream: admissionregistration.ValidateValidatingWebhookConfigurationUpdate
    /// Upstream: admissionregistration.ValidateMutatingWebhookConfigurationUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_webhook_configuration(object, ctx, &ValidationOptions::for_update(old, ctx), errors);
    }
}

/// Errors that an update may keep because the old configuration has them.
#[derive(Default)]
struct ValidationOptions {
    allow_side_effects: bool,
    allow_unknown_review_versions: bool,
    allow_duplicate_names: bool,
    allow_invalid_selectors: bool,
    compatibility: Compatibility,
}

impl ValidationOptions {
    /// Upstream: admissionregistration.validatingWebhookHasInvalidLabelValueInSelector
    /// Upstream: admissionregistration.mutatingWebhookHasInvalidLabelValueInSelector
    fn for_update(old: &FieldValue<'_>, ctx: &ValidationContext<'_>) -> ValidationOptions {
        let webhooks = old.get("webhooks");
        let compatibility = compatibility(ctx.gates, Some(old.value()));
        let mut options = ValidationOptions { compatibility, ..Default::default() };
        let mut seen = Lookup::new();
        for (hook, value) in webhooks.items().zip(webhooks.list()) {
            options.allow_side_effects |= !WITHOUT_SIDE_EFFECTS.contains(&hook.get("sideEffects").text());

            let review_versions = hook.get("admissionReviewVersions");
            options.allow_unknown_review_versions |=
                !review_versions.is_empty() && !webhook::has_known_review(review_versions.value());

            options.allow_duplicate_names |= !seen.add(value.text_at(&["name"]));

            let mut selector_errors = ErrorList::new();
            validate_selectors(&hook, false, &mut selector_errors);
            options.allow_invalid_selectors |= !selector_errors.is_empty();
        }
        options
    }
}

/// Upstream: admissionregistration.validateValidatingWebhookConfiguration
/// Upstream: admissionregistration.validateMutatingWebhookConfiguration
fn validate_webhook_configuration(
    object: &FieldValue<'_>,
    ctx: &ValidationContext<'_>,
    options: &ValidationOptions,
    errors: &mut ErrorList,
) {
    validate_object_meta_with_any_finalizer(object, ctx, errors);

    let webhooks = object.get("webhooks");
    let mut seen = Lookup::new();
    for (hook, value) in webhooks.items().zip(webhooks.list()) {
        validate_webhook(&hook, options, errors);
        validate_admission_review_versions(&hook.get("admissionReviewVersions"), options, errors);

        let name = value.text_at(&["name"]);
        if !options.allow_duplicate_names && !name.is_empty() && !seen.add(name) {
            errors.push(hook.get("name").duplicate());
        }
    }

    // Not in `Validation::warnings`, which knows no gates.
    if errors.is_empty() && ctx.gates.is_enabled(Gate::ExcludeAdmissionWebhookVirtualResources) {
        warn_of_excluded_rules(&webhooks, errors);
    }
}

/// Upstream: admissionregistration.validateValidatingWebhook, admissionregistration.validateMutatingWebhook
fn validate_webhook(hook: &FieldValue<'_>, options: &ValidationOptions, errors: &mut ErrorList) {
    let name = hook.get("name");
    errors.extend(names::fully_qualified_name(&name.path(), name.text()));
    hook.get("rules").items().for_each(|rule| validate_rule_with_operations(&rule, errors));
    optional_enum(&hook.get("failurePolicy"), &FAILURE_POLICIES, errors);
    optional_enum(&hook.get("matchPolicy"), &MATCH_POLICIES, errors);
    validate_side_effects(&hook.get("sideEffects"), options, errors);

    let timeout = hook.get("timeoutSeconds");
    if timeout.is_set() && !TIMEOUT.contains(&timeout.int()) {
        errors.push(timeout.invalid("the timeout value must be between 1 and 30 seconds"));
    }

    validate_selectors(hook, options.allow_invalid_selectors, errors);
    optional_enum(&hook.try_get("reinvocationPolicy"), &REINVOCATION_POLICIES, errors);
    webhook::validate_client_config(&hook.get("clientConfig"), errors);
    conditions::validate_match_conditions(
        &hook.get("matchConditions"),
        false,
        &options.compatibility,
        errors,
    );
}

fn validate_selectors(hook: &FieldValue<'_>, allow_invalid_values: bool, errors: &mut ErrorList) {
    validate_label_selector(&hook.get("namespaceSelector"), allow_invalid_values, errors);
    validate_label_selector(&hook.get("objectSelector"), allow_invalid_values, errors);
}

fn validate_side_effects(field: &FieldValue<'_>, options: &ValidationOptions, errors: &mut ErrorList) {
    let allowed: &[&str] = if options.allow_side_effects { &SIDE_EFFECTS } else { &WITHOUT_SIDE_EFFECTS };
    if !field.is_set() {
        errors.push(field.required(format!("must specify one of {}", allowed.join(", "))));
    }
    optional_enum(field, allowed, errors);
}

/// Upstream: admissionregistration.validateAdmissionReviewVersions
fn validate_admission_review_versions(
    versions: &FieldValue<'_>,
    options: &ValidationOptions,
    errors: &mut ErrorList,
) {
    if versions.is_empty() {
        let known = webhook::REVIEW_VERSIONS.join(", ");
        errors.push(versions.required(format!("must specify one of {known}")));
        return;
    }
    webhook::validate_review_versions(versions, !options.allow_unknown_review_versions, errors);
}

/// See upstream: exclusion.excluded
const EXCLUDED: [(&str, &str); 6] = [
    ("authentication.k8s.io", "selfsubjectreviews"),
    ("authentication.k8s.io", "tokenreviews"),
    ("authorization.k8s.io", "localsubjectaccessreviews"),
    ("authorization.k8s.io", "selfsubjectaccessreviews"),
    ("authorization.k8s.io", "selfsubjectrulesreviews"),
    ("authorization.k8s.io", "subjectaccessreviews"),
];

/// Whether a resource is one of the reviews that are excluded from dynamic admission. Admission policies never see
/// them, nor do webhooks with `ExcludeAdmissionWebhookVirtualResources`: a broken one could lock everybody out of
/// authentication and authorization.
pub fn is_excluded_resource(resource: &GroupResource) -> bool {
    EXCLUDED.contains(&(resource.group.as_str(), resource.resource.as_str()))
}

/// The excluded resources that a rule of a webhook names, each once and in its order. A rule with a wildcard names
/// none.
///
/// Upstream: admissionregistration.excludedResourcesNamedByRule
pub fn excluded_resources_named_by_rule(rule: &Value) -> Vec<GroupResource> {
    let groups = rule.texts_at(&["apiGroups"]);
    let resources = rule.texts_at(&["resources"]);
    if groups.clone().chain(resources.clone()).any(|name| name == "*") {
        return Vec::new();
    }

    let mut named = Vec::new();
    // Each group counts once, so that two long lists don't take quadratic time.
    let mut seen_groups = Vec::new();
    for group in groups {
        if seen_groups.contains(&group) || !EXCLUDED.iter().any(|(excluded, _)| *excluded == group) {
            continue;
        }
        seen_groups.push(group);

        for resource in resources.clone() {
            let resource = GroupResource::new(group, resource);
            if is_excluded_resource(&resource) && !named.contains(&resource) {
                named.push(resource);
            }
        }
    }
    named
}

/// Warns of each excluded resource in the rules of these webhooks.
///
/// Upstream: admissionregistration.WarningsForValidatingWebhookRules
/// Upstream: admissionregistration.WarningsForMutatingWebhookRules
fn warn_of_excluded_rules(webhooks: &FieldValue<'_>, errors: &mut ErrorList) {
    for hook in webhooks.items() {
        let rules = hook.get("rules");
        for rule in rules.items() {
            for resource in excluded_resources_named_by_rule(rule.value()) {
                let path = rule.path();
                errors.warn(format!(
                    "{path}: {resource} is excluded from admission webhooks; this rule will have no effect"
                ));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::validation::testing::{check_create, check_update};
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    const KIND: &str = "admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration";

    fn configuration(members: &str) -> String {
        let rules =
            r#""rules":[{"operations":["*"],"apiGroups":[""],"apiVersions":["v1"],"resources":["pods"]}]"#;
        json_text!({"webhooks": [{
            "name": "a.b.c", "admissionReviewVersions": ["v1"], "sideEffects": "None", ..rules,
            "clientConfig": {"url": "https://a.b/c"}, ..members
        }]})
    }

    #[test]
    fn reports_webhook_errors_in_order() {
        check_create(KIND, &configuration(""), &[]);
        check_create(
            KIND,
            r#"{"webhooks":[{"name":"a","rules":[{"operations":["*","CREATE"],"apiGroups":[],"apiVersions":["v1",""],
                "resources":["pods/*","pods/status","*","nodes"],"scope":"Odd"}],"timeoutSeconds":31,"clientConfig":{}}]}"#,
            &[
                r#"webhooks[0].name: Invalid value: "a": should be a domain with at least three segments separated by dots"#,
                r#"webhooks[0].rules[0].operations: Invalid value: ["*","CREATE"]: if '*' is present, must not specify other operations"#,
                "webhooks[0].rules[0].apiGroups: Required value",
                "webhooks[0].rules[0].apiVersions[1]: Required value",
                r#"webhooks[0].rules[0].resources[1]: Invalid value: "pods/status": if 'pods/*' is present, must not specify pods/status"#,
                r#"webhooks[0].rules[0].resources: Invalid value: ["pods/*","pods/status","*","nodes"]: if '*' is present, must not specify other resources without subresources"#,
                r#"webhooks[0].rules[0].scope: Unsupported value: "Odd": supported values: "*", "Cluster", "Namespaced""#,
                "webhooks[0].sideEffects: Required value: must specify one of None, NoneOnDryRun",
                "webhooks[0].timeoutSeconds: Invalid value: 31: the timeout value must be between 1 and 30 seconds",
                "webhooks[0].clientConfig: Required value: exactly one of url or service is required",
                "webhooks[0].admissionReviewVersions: Required value: must specify one of v1, v1beta1",
            ],
        );
    }

    #[test]
    fn rejects_url_with_query_and_service_without_name() {
        let with_client_config =
            |config: &str| configuration("").replace(r#"{"url":"https://a.b/c"}"#, config);

        check_create(
            KIND,
            &with_client_config(r#"{"url":"http://u@h/?q#f"}"#),
            &[
                r#"webhooks[0].clientConfig.url: Invalid value: "http": 'https' is the only allowed URL scheme; desired format: https://host[/path]"#,
                r#"webhooks[0].clientConfig.url: Invalid value: "u": user information is not permitted in the URL"#,
                r#"webhooks[0].clientConfig.url: Invalid value: "f": fragments are not permitted in the URL"#,
                r#"webhooks[0].clientConfig.url: Invalid value: "q": query parameters are not permitted in the URL"#,
            ],
        );
        check_create(
            KIND,
            &with_client_config(r#"{"service":{"name":"","namespace":"a","path":"/a//b","port":70000}}"#),
            &[
                // The name is missing, but kube-apiserver reports the namespace.
                "webhooks[0].clientConfig.service.namespace: Required value",
                "webhooks[0].clientConfig.service.port: Invalid value: 70000: port is not valid: must be between 1 and 65535, inclusive",
                r#"webhooks[0].clientConfig.service.path: Invalid value: "/a//b": segment[1] may not be empty"#,
            ],
        );
    }

    #[test]
    fn update_keeps_errors_of_old_configuration() {
        let old = configuration("").replace(r#""sideEffects":"None""#, r#""sideEffects":"Some""#);
        check_update(KIND, "", &old, &old, &[]);
        check_update(
            KIND,
            "",
            &configuration(""),
            &old,
            &[
                r#"webhooks[0].sideEffects: Unsupported value: "Some": supported values: "None", "NoneOnDryRun""#,
            ],
        );
    }

    #[test]
    fn rule_names_excluded_resources_only_without_wildcards() {
        let named = |groups: &str, resources: &str| {
            let rule = format!(r#"{{"apiGroups":{groups},"apiVersions":["*"],"resources":{resources}}}"#);
            let named = excluded_resources_named_by_rule(&parse(rule.as_bytes()).unwrap());
            Vec::from_iter(named.iter().map(ToString::to_string)).join(" ")
        };

        assert_eq!(
            named(
                r#"["authorization.k8s.io","apps","authentication.k8s.io","authorization.k8s.io"]"#,
                r#"["tokenreviews","pods","subjectaccessreviews","tokenreviews"]"#
            ),
            "subjectaccessreviews.authorization.k8s.io tokenreviews.authentication.k8s.io"
        );
        assert_eq!(named(r#"["*"]"#, r#"["tokenreviews"]"#), "");
        assert_eq!(named(r#"["authentication.k8s.io"]"#, r#"["tokenreviews","*"]"#), "");
        assert_eq!(named(r#"["example.com"]"#, r#"["tokenreviews"]"#), "");
    }
}
