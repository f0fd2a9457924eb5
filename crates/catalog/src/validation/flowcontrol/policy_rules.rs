//! Rules of a FlowSchema: subjects, resources and non-resource URLs.

use super::subject::subject;
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// The verbs that requests have.
const VERBS: [&str; 9] =
    ["create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch"];

/// One rule and whom it is about.
///
/// Upstream: flowcontrol.ValidateFlowSchemaPolicyRulesWithSubjects
pub(super) fn with_subjects(rule: &FieldValue<'_>, errors: &mut ErrorList) {
    let subjects = rule.get("subjects");
    if subjects.is_empty() {
        errors.push(subjects.required("subjects must contain at least one value"));
    }
    subjects.items().for_each(|item| subject(&item, errors));
    let resources = rule.get("resourceRules");
    let paths = rule.get("nonResourceRules");
    if resources.len() + paths.len() == 0 {
        errors.push(rule.required("at least one of resourceRules and nonResourceRules has to be non-empty"));
    }
    resources.items().for_each(|item| for_resources(&item, errors));
    paths.items().for_each(|item| for_paths(&item, errors));
}

/// Upstream: flowcontrol.ValidateFlowSchemaResourcePolicyRule
fn for_resources(rule: &FieldValue<'_>, errors: &mut ErrorList) {
    verbs(&rule.get("verbs"), errors);
    let groups = rule.get("apiGroups");
    let resources = rule.get("resources");
    let namespaces = rule.get("namespaces");
    non_empty(&groups, "resource rules must supply at least one api group", errors);
    wildcard_alone(&groups, "api groups", errors);
    non_empty(&resources, "resource rules must supply at least one resource", errors);
    wildcard_alone(&resources, "resources", errors);
    if !rule.get("clusterScope").flag() {
        let detail = "resource rules that are not cluster scoped must supply at least one namespace";
        non_empty(&namespaces, detail, errors);
    }
    if has_wildcard(&namespaces) {
        wildcard_alone(&namespaces, "namespaces", errors);
        return;
    }
    for namespace in namespaces.items() {
        let messages = names::dns1123_label(namespace.text()).into_iter();
        let messages =
            messages.map(|text| format!("each member of this list must be '*' or a DNS-1123 label; {text}"));
        errors.extend(namespace.each_invalid(messages.collect()));
    }
}

/// Upstream: flowcontrol.ValidateFlowSchemaNonResourcePolicyRule
fn for_paths(rule: &FieldValue<'_>, errors: &mut ErrorList) {
    verbs(&rule.get("verbs"), errors);
    let urls = rule.get("nonResourceURLs");
    non_empty(&urls, "nonResourceURLs must contain at least one value", errors);
    if has_wildcard(&urls) {
        wildcard_alone(&urls, "non-resource URLs", errors);
        return;
    }
    for url in urls.items() {
        errors.extend(path_problem(url.text()).map(|detail| url.invalid(detail)));
    }
}

fn verbs(verbs: &FieldValue<'_>, errors: &mut ErrorList) {
    non_empty(verbs, "verbs must contain at least one value", errors);
    if has_wildcard(verbs) {
        wildcard_alone(verbs, "verbs", errors);
    } else if verbs.items().any(|verb| !VERBS.contains(&verb.text())) {
        errors.push(verbs.not_supported(&VERBS));
    }
}

/// Absolute path, which may end in `*`.
///
/// Upstream: flowcontrol.ValidateNonResourceURLPath
fn path_problem(path: &str) -> Option<&'static str> {
    match path {
        "" => Some("must not be empty"),
        "/" => None,
        _ if !path.starts_with('/') => Some("must start with slash"),
        _ if path.contains(' ') => Some("must not contain white-space"),
        _ if path.contains("//") => Some("must not contain double slash"),
        _ if path.strip_suffix("/*").unwrap_or(path).contains('*') => {
            Some("wildcard can only do suffix matching")
        }
        _ => None,
    }
}

fn non_empty(list: &FieldValue<'_>, detail: &str, errors: &mut ErrorList) {
    if list.is_empty() {
        errors.push(list.required(detail));
    }
}

/// `*` excludes other items.
fn wildcard_alone(list: &FieldValue<'_>, what: &str, errors: &mut ErrorList) {
    if list.len() > 1 && has_wildcard(list) {
        errors.push(list.invalid(format!("if '*' is present, must not specify other {what}")));
    }
}

fn has_wildcard(list: &FieldValue<'_>) -> bool {
    list.items().any(|item| item.text() == "*")
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::check_create;

    const KIND: &str = "flowcontrol.apiserver.k8s.io/v1/FlowSchema";

    fn rules(rules: &str) -> String {
        format!(r#"{{"spec":{{"priorityLevelConfiguration":{{"name":"a"}},"rules":[{rules}]}}}}"#)
    }

    #[test]
    fn rule_needs_subjects_and_resources_or_urls() {
        check_create(
            KIND,
            &rules(
                r#"{"subjects":[{"kind":"User","group":{"name":"g"}},{"kind":"ServiceAccount","serviceAccount":{"name":"*","namespace":""}},{"kind":"Group","group":{"name":""}}]},{}"#,
            ),
            &[
                "spec.rules[0].subjects[0].user: Required value: user is required when subject kind is 'User'",
                "spec.rules[0].subjects[0].group: Forbidden: group is forbidden when subject kind is not 'Group'",
                "spec.rules[0].subjects[1].serviceAccount.namespace: Required value: must specify namespace for service account",
                "spec.rules[0].subjects[2].group.name: Required value",
                "spec.rules[0]: Required value: at least one of resourceRules and nonResourceRules has to be non-empty",
                "spec.rules[1].subjects: Required value: subjects must contain at least one value",
                "spec.rules[1]: Required value: at least one of resourceRules and nonResourceRules has to be non-empty",
            ],
        );
    }

    #[test]
    fn wildcard_excludes_other_items() {
        let subjects = r#""subjects":[{"kind":"User","user":{"name":"u"}}]"#;
        check_create(
            KIND,
            &rules(&format!(
                r#"{{{subjects},"resourceRules":[{{"verbs":["*","get"],"apiGroups":["*",""],"resources":["*"],"clusterScope":true}},
                    {{"verbs":["get"],"apiGroups":[""],"resources":["pods"],"namespaces":["A"]}}],
                    "nonResourceRules":[{{"verbs":["Odd"],"nonResourceURLs":["/a/*","/a*","x","/a b","/a//b"]}}]}}"#
            )),
            &[
                "spec.rules[0].resourceRules[0].verbs: Invalid value: [\"*\",\"get\"]: if '*' is present, must not specify other verbs",
                "spec.rules[0].resourceRules[0].apiGroups: Invalid value: [\"*\",\"\"]: if '*' is present, must not specify other api groups",
                "spec.rules[0].resourceRules[1].namespaces[0]: Invalid value: \"A\": each member of this list must be '*' or a DNS-1123 label; a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')",
                "spec.rules[0].nonResourceRules[0].verbs: Unsupported value: [\"Odd\"]: supported values: \"create\", \"delete\", \"deletecollection\", \"get\", \"list\", \"patch\", \"proxy\", \"update\", \"watch\"",
                "spec.rules[0].nonResourceRules[0].nonResourceURLs[1]: Invalid value: \"/a*\": wildcard can only do suffix matching",
                "spec.rules[0].nonResourceRules[0].nonResourceURLs[2]: Invalid value: \"x\": must start with slash",
                "spec.rules[0].nonResourceRules[0].nonResourceURLs[3]: Invalid value: \"/a b\": must not contain white-space",
                "spec.rules[0].nonResourceRules[0].nonResourceURLs[4]: Invalid value: \"/a//b\": must not contain double slash",
            ],
        );
    }
}
