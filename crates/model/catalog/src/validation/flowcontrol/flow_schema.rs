//! FlowSchema and its rules: subjects, resources and non-resource URLs.

use super::{mandatory_spec, validate_conditions};
use pintle_meta::{Object, Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta};

/// Highest `matchingPrecedence`.
const PRECEDENCE_MAX: i64 = 10_000;

/// flowcontrol.apiserver.k8s.io FlowSchema.
#[derive(Debug)]
pub(super) struct FlowSchema;

impl Validation for FlowSchema {
    /// Upstream: flowcontrol.ValidateFlowSchema, flowcontrol.ValidateFlowSchemaSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let name = object.value().name();
        let spec = object.get("spec");
        validate_matching_precedence(&spec.get("matchingPrecedence"), name, errors);
        validate_distinguisher_method(&spec.get("distinguisherMethod"), errors);

        let priority_level = spec.get("priorityLevelConfiguration.name");
        if priority_level.text().is_empty() {
            errors.push(priority_level.required("must reference a priority level"));
        } else {
            errors.extend(priority_level.each_invalid(names::dns1123_subdomain(priority_level.text())));
        }

        spec.get("rules").items().for_each(|rule| validate_rules_with_subjects(&rule, errors));

        if mandatory_spec("flowschemas", name).is_some_and(|fixed| fixed != spec.value()) {
            errors.push(spec.invalid(format!("spec of '{name}' must equal the fixed value")));
        }
        validate_conditions(&object.get("status.conditions"), errors);
    }

    /// Upstream: flowcontrol.ValidateFlowSchemaUpdate, flowcontrol.ValidateFlowSchemaStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_conditions(&object.get("status.conditions"), errors);
        } else {
            self.validate(object, ctx, errors);
        }
    }
}

fn validate_matching_precedence(field: &FieldValue<'_>, name: &str, errors: &mut ErrorList) {
    match field.int() {
        ..=0 => errors.push(field.invalid("must be a positive value")),
        1 if name != "exempt" => {
            errors.push(field.invalid("only the schema named 'exempt' may have matchingPrecedence 1"));
        }
        1..=PRECEDENCE_MAX => {}
        _ => errors.push(field.invalid(format!("must not be greater than {PRECEDENCE_MAX}"))),
    }
}

fn validate_distinguisher_method(method: &FieldValue<'_>, errors: &mut ErrorList) {
    let ty = method.get("type");
    if method.is_set() && !matches!(ty.text(), "ByNamespace" | "ByUser") {
        // kube-apiserver shows the struct that has the type.
        let method_value: Value = [("Type", ty.text().into())].into();
        errors.push(ty.with_value(&method_value).not_supported(&["ByNamespace", "ByUser"]));
    }
}

/// The verbs that requests have.
const VERBS: [&str; 9] =
    ["create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch"];

/// One rule with its subjects.
///
/// Upstream: flowcontrol.ValidateFlowSchemaPolicyRulesWithSubjects
fn validate_rules_with_subjects(rule: &FieldValue<'_>, errors: &mut ErrorList) {
    let subjects = rule.get("subjects");
    if subjects.is_empty() {
        errors.push(subjects.required("subjects must contain at least one value"));
    }
    subjects.items().for_each(|subject| validate_flow_schema_subject(&subject, errors));

    let resource_rules = rule.get("resourceRules");
    let non_resource_rules = rule.get("nonResourceRules");
    if resource_rules.len() + non_resource_rules.len() == 0 {
        errors.push(rule.required("at least one of resourceRules and nonResourceRules has to be non-empty"));
    }
    resource_rules.items().for_each(|rule| validate_resource_policy_rule(&rule, errors));
    non_resource_rules.items().for_each(|rule| validate_non_resource_policy_rule(&rule, errors));
}

/// Upstream: flowcontrol.ValidateFlowSchemaResourcePolicyRule
fn validate_resource_policy_rule(rule: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_verbs(&rule.get("verbs"), errors);

    let groups = rule.get("apiGroups");
    let resources = rule.get("resources");
    let namespaces = rule.get("namespaces");
    validate_non_empty(&groups, "resource rules must supply at least one api group", errors);
    validate_wildcard_alone(&groups, "api groups", errors);
    validate_non_empty(&resources, "resource rules must supply at least one resource", errors);
    validate_wildcard_alone(&resources, "resources", errors);

    if !rule.get("clusterScope").flag() {
        let detail = "resource rules that are not cluster scoped must supply at least one namespace";
        validate_non_empty(&namespaces, detail, errors);
    }
    if has_wildcard(&namespaces) {
        validate_wildcard_alone(&namespaces, "namespaces", errors);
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
fn validate_non_resource_policy_rule(rule: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_verbs(&rule.get("verbs"), errors);
    let urls = rule.get("nonResourceURLs");
    validate_non_empty(&urls, "nonResourceURLs must contain at least one value", errors);
    if has_wildcard(&urls) {
        validate_wildcard_alone(&urls, "non-resource URLs", errors);
        return;
    }

    for url in urls.items() {
        if let Some(detail) = url_path_error(url.text()) {
            errors.push(url.invalid(detail));
        }
    }
}

fn validate_verbs(verbs: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_non_empty(verbs, "verbs must contain at least one value", errors);
    if has_wildcard(verbs) {
        validate_wildcard_alone(verbs, "verbs", errors);
    } else if verbs.items().any(|verb| !VERBS.contains(&verb.text())) {
        errors.push(verbs.not_supported(&VERBS));
    }
}

/// Absolute path, which may end in `*`.
///
/// Upstream: flowcontrol.ValidateNonResourceURLPath
fn url_path_error(path: &str) -> Option<&'static str> {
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

fn validate_non_empty(list: &FieldValue<'_>, detail: &str, errors: &mut ErrorList) {
    if list.is_empty() {
        errors.push(list.required(detail));
    }
}

/// `*` excludes other items.
fn validate_wildcard_alone(list: &FieldValue<'_>, what: &str, errors: &mut ErrorList) {
    if list.len() > 1 && has_wildcard(list) {
        errors.push(list.invalid(format!("if '*' is present, must not specify other {what}")));
    }
}

fn has_wildcard(list: &FieldValue<'_>) -> bool {
    list.items().any(|item| item.text() == "*")
}

/// Kinds of subjects and their fields, in the order of kube-apiserver's errors.
const MEMBERS: [(&str, &str); 3] =
    [("ServiceAccount", "serviceAccount"), ("User", "user"), ("Group", "group")];

/// One subject of a flow schema's rules: a user, a group or a service account.
///
/// Upstream: flowcontrol.ValidateFlowSchemaSubject, flowcontrol.ValidateUserSubject, flowcontrol.ValidateGroupSubject
fn validate_flow_schema_subject(subject: &FieldValue<'_>, errors: &mut ErrorList) {
    let kind = subject.get("kind");
    let Some((_, member_name)) = MEMBERS.iter().find(|(known, _)| *known == kind.text()) else {
        errors.push(kind.not_supported(&["Group", "ServiceAccount", "User"]));
        return;
    };

    let member = subject.get(member_name);
    if !member.is_set() {
        errors.push(
            member.required(format!("{member_name} is required when subject kind is '{}'", kind.text())),
        );
    } else if *member_name == "serviceAccount" {
        validate_service_account_subject(&member, errors);
    } else if member.get("name").text().is_empty() {
        errors.push(member.get("name").required(""));
    }

    for (other_kind, name) in MEMBERS.iter().filter(|(_, name)| name != member_name) {
        let field = subject.get(name);
        if field.is_set() {
            errors.push(
                field.forbidden(format!("{name} is forbidden when subject kind is not '{other_kind}'")),
            );
        }
    }
}

/// Upstream: flowcontrol.ValidateServiceAccountSubject
fn validate_service_account_subject(account: &FieldValue<'_>, errors: &mut ErrorList) {
    let name = account.get("name");
    let namespace = account.get("namespace");
    match name.text() {
        "" => errors.push(name.required("")),
        "*" => {}
        text => errors.extend(name.each_invalid(names::dns1123_subdomain(text))),
    }

    if namespace.text().is_empty() {
        errors.push(namespace.required("must specify namespace for service account"));
    } else {
        errors.extend(namespace.each_invalid(names::dns1123_label(namespace.text())));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::json_text;

    const KIND: &str = "flowcontrol.apiserver.k8s.io/v1/FlowSchema";

    #[test]
    fn schema_needs_priority_level() {
        check_create(KIND, r#"{"spec":{"priorityLevelConfiguration":{"name":"a"}}}"#, &[]);
        check_create(
            KIND,
            r#"{"spec":{"matchingPrecedence":10001,"distinguisherMethod":{"type":"Odd"},"priorityLevelConfiguration":{"name":""}}}"#,
            &[
                "spec.matchingPrecedence: Invalid value: 10001: must not be greater than 10000",
                "spec.distinguisherMethod.type: Unsupported value: {\"Type\":\"Odd\"}: supported values: \"ByNamespace\", \"ByUser\"",
                "spec.priorityLevelConfiguration.name: Required value: must reference a priority level",
            ],
        );
    }

    #[test]
    fn catch_all_schema_is_fixed() {
        let object = r#"{"metadata":{"name":"exempt"},"spec":{"matchingPrecedence":1,"priorityLevelConfiguration":{"name":"exempt"}}}"#;
        check_create(
            KIND,
            object,
            &[
                "spec: Invalid value: {\"PriorityLevelConfiguration\":{\"Name\":\"exempt\"},\"MatchingPrecedence\":1,\"DistinguisherMethod\":null,\"Rules\":null}: spec of 'exempt' must equal the fixed value",
            ],
        );

        let fixed = super::mandatory_spec("flowschemas", "catch-all").expect("there is one");
        let json = String::from_utf8(pintle_meta::value::to_json(fixed)).expect("JSON is text");
        check_create(KIND, &json_text!({"metadata": {"name": "catch-all"}, "spec": json}), &[]);
    }

    #[test]
    fn condition_types_are_unique() {
        check_update(
            KIND,
            "status",
            "{}",
            r#"{"status":{"conditions":[{"type":"a"},{"type":"a"},{}]}}"#,
            &[
                "status.conditions[1].type: Duplicate value: \"a\"",
                "status.conditions[2].type: Required value",
            ],
        );
    }

    const FLOW_SCHEMA: &str = "flowcontrol.apiserver.k8s.io/v1/FlowSchema";

    fn rules(rules: &str) -> String {
        json_text!({"spec": {"priorityLevelConfiguration": {"name": "a"}, "rules": [rules]}})
    }

    #[test]
    fn rule_needs_subjects_and_resources_or_urls() {
        check_create(
            FLOW_SCHEMA,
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
            FLOW_SCHEMA,
            &rules(&json_text!({
                ..subjects,
                "resourceRules": [
                    {"verbs": ["*", "get"], "apiGroups": ["*", ""], "resources": ["*"], "clusterScope": true},
                    {"verbs": ["get"], "apiGroups": [""], "resources": ["pods"], "namespaces": ["A"]}
                ],
                "nonResourceRules": [
                    {"verbs": ["Odd"], "nonResourceURLs": ["/a/*", "/a*", "x", "/a b", "/a//b"]}
                ]
            })),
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
