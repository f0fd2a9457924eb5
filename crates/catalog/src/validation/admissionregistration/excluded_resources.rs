//! Reviews that admission policies never see, nor webhooks with `ExcludeAdmissionWebhookVirtualResources`: a broken one
//! could lock everybody out of authentication and authorization.

use pintle_meta::{GroupResource, Value};
use pintle_schema::validation::{ErrorList, FieldValue};

/// See upstream: exclusion.excluded
const EXCLUDED: [(&str, &str); 6] = [
    ("authentication.k8s.io", "selfsubjectreviews"),
    ("authentication.k8s.io", "tokenreviews"),
    ("authorization.k8s.io", "localsubjectaccessreviews"),
    ("authorization.k8s.io", "selfsubjectaccessreviews"),
    ("authorization.k8s.io", "selfsubjectrulesreviews"),
    ("authorization.k8s.io", "subjectaccessreviews"),
];

/// Whether a resource is one of the reviews that are excluded from dynamic admission.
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
pub(super) fn warn_of_excluded_rules(webhooks: &FieldValue<'_>, errors: &mut ErrorList) {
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
    use pintle_meta::value::parse;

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
