//! Subjects of a FlowSchema's rules: user, group or service account.

use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Kinds of subjects and their fields, in the order of kube-apiserver's errors.
const MEMBERS: [(&str, &str); 3] =
    [("ServiceAccount", "serviceAccount"), ("User", "user"), ("Group", "group")];

/// One subject of a flow schema's rules.
///
/// Upstream: flowcontrol.ValidateFlowSchemaSubject, flowcontrol.ValidateUserSubject, flowcontrol.ValidateGroupSubject
pub(super) fn validate_flow_schema_subject(subject: &FieldValue<'_>, errors: &mut ErrorList) {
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
