//! Subjects of a FlowSchema's rules: user, group or service account.

use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Kinds of subjects and their fields, in the order of kube-apiserver's errors.
const MEMBERS: [(&str, &str); 3] =
    [("ServiceAccount", "serviceAccount"), ("User", "user"), ("Group", "group")];

/// One subject of a flow schema's rules.
///
/// Upstream: flowcontrol.ValidateFlowSchemaSubject, flowcontrol.ValidateUserSubject, flowcontrol.ValidateGroupSubject
pub(super) fn subject(subject: &FieldValue<'_>, errors: &mut ErrorList) {
    let kind = subject.get("kind");
    let Some((_, own)) = MEMBERS.iter().find(|(known, _)| *known == kind.text()) else {
        errors.push(kind.not_supported(&["Group", "ServiceAccount", "User"]));
        return;
    };
    let member = subject.get(own);
    if !member.is_set() {
        errors.push(member.required(format!("{own} is required when subject kind is '{}'", kind.text())));
    } else if *own == "serviceAccount" {
        service_account(&member, errors);
    } else if member.get("name").text().is_empty() {
        errors.push(member.get("name").required(""));
    }
    for (other, name) in MEMBERS.iter().filter(|(_, name)| name != own) {
        let field = subject.get(name);
        if field.is_set() {
            errors.push(field.forbidden(format!("{name} is forbidden when subject kind is not '{other}'")));
        }
    }
}

/// Upstream: flowcontrol.ValidateServiceAccountSubject
fn service_account(account: &FieldValue<'_>, errors: &mut ErrorList) {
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
