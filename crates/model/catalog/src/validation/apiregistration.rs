//! Validation of APIService (apiregistration.k8s.io), which names the server of an API group version.

use super::field_rules::validate_enum;
use pintle_meta::field::go_quote;
use pintle_meta::{base64, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, object_meta,
    validate_object_meta_update_with_any_finalizer,
};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "APIService" => Box::new(ApiService),
        _ => return None,
    })
}

/// Highest `groupPriorityMinimum`.
const GROUP_PRIORITY_MAX: i64 = 20_000;
/// Highest `versionPriority`.
const VERSION_PRIORITY_MAX: i64 = 1000;

/// apiregistration.k8s.io APIService.
#[derive(Debug)]
struct ApiService;

impl Validation for ApiService {
    /// Upstream: kube-aggregator/apis/apiregistration.ValidateAPIService
    fn validate(&self, object: &FieldValue<'_>, _ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        let spec = object.get("spec");
        let group = spec.get("group");
        let version = spec.get("version");
        let validate_name = |name: &str, _prefix: bool| name_errors(name, group.text(), version.text());
        errors.extend(object_meta::validate(object.value(), false, validate_name, errors.version()));

        if !group.text().is_empty() {
            errors.extend(group.each_invalid(names::dns1123_subdomain(group.text())));
        } else if version.text() != "v1" {
            errors.push(group.required("only v1 may have an empty group and it better be legacy kube"));
        }
        errors.extend(version.each_invalid(names::dns1035_label(version.text())));

        validate_priority(&spec.get("groupPriorityMinimum"), GROUP_PRIORITY_MAX, errors);
        validate_priority(&spec.get("versionPriority"), VERSION_PRIORITY_MAX, errors);
        validate_service(&spec, errors);
    }

    /// Upstream: kube-aggregator/apis/apiregistration.ValidateAPIServiceUpdate
    /// Upstream: kube-aggregator/apis/apiregistration.ValidateAPIServiceStatusUpdate
    /// Upstream: kube-aggregator/apis/apiregistration.ValidateAPIServiceStatus
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update_with_any_finalizer(object, old, errors);
        if ctx.subresource != "status" {
            self.validate(object, ctx, errors);
            return;
        }

        for condition in object.get("status.conditions").items() {
            validate_enum(&condition.get("status"), &["True", "False", "Unknown"], errors);
        }
    }
}

/// The name must be `VERSION.GROUP`.
fn name_errors(name: &str, group: &str, version: &str) -> Vec<String> {
    let errors = names::path_segment_name(name);
    let is_expected = name.strip_prefix(version).and_then(|rest| rest.strip_prefix('.')) == Some(group);
    if !errors.is_empty() || is_expected {
        return errors;
    }

    let required_name = go_quote(&format!("{version}.{group}"));
    vec![format!("must be `spec.version+\".\"+spec.group`: {required_name}")]
}

fn validate_priority(field: &FieldValue<'_>, max: i64, errors: &mut ErrorList) {
    if !(1..=max).contains(&field.int()) {
        errors.push(field.invalid(format!("must be positive and less than {max}")));
    }
}

/// Service of an extension API server. Without one the API is served locally.
fn validate_service(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let service = spec.get("service");
    let bundle = spec.get("caBundle");
    let insecure = spec.get("insecureSkipTLSVerify");
    if !service.is_set() {
        if !bundle.text().is_empty() {
            let size = base64::decode(bundle.text().as_bytes()).map_or(0, |bytes| bytes.len());
            let summary = format!("{size} bytes").into();
            errors.push(bundle.with_value(&summary).invalid("local APIServices may not have a caBundle"));
        }
        if insecure.flag() {
            errors.push(insecure.invalid("local APIServices may not have insecureSkipTLSVerify"));
        }
        return;
    }

    for member in ["namespace", "name"] {
        if service.get(member).text().is_empty() {
            errors.push(service.get(member).required(""));
        }
    }

    let port = service.get("port");
    let messages = names::port_number(port.int());
    if !messages.is_empty() {
        errors.push(port.invalid(format!("port is not valid: {}", messages.join(", "))));
    }

    if insecure.flag() && !bundle.text().is_empty() {
        errors.push(insecure.invalid("may not be true if caBundle is present"));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::{json_text, quoted};

    const KIND: &str = "apiregistration.k8s.io/v1/APIService";

    #[test]
    fn name_is_version_and_group() {
        let named = |name: &str| {
            json_text!({
                "metadata": {"name": quoted!("{name}")},
                "spec": {"group": "a.b", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}
            })
        };

        check_create(KIND, &named("v1.a.b"), &[]);
        check_create(
            KIND,
            &named("v1.a"),
            &["metadata.name: Invalid value: \"v1.a\": must be `spec.version+\".\"+spec.group`: \"v1.a.b\""],
        );
    }

    #[test]
    fn extension_server_needs_service() {
        let with_spec = |more: &str| {
            json_text!({
                "metadata": {"name": "v2."},
                "spec": {"version": "v2", "groupPriorityMinimum": 20001, "versionPriority": 0, ..more}
            })
        };

        let common = [
            "spec.group: Required value: only v1 may have an empty group and it better be legacy kube",
            "spec.groupPriorityMinimum: Invalid value: 20001: must be positive and less than 20000",
            "spec.versionPriority: Invalid value: 0: must be positive and less than 1000",
        ];

        let local = [
            "spec.caBundle: Invalid value: \"1 bytes\": local APIServices may not have a caBundle",
            "spec.insecureSkipTLSVerify: Invalid value: true: local APIServices may not have insecureSkipTLSVerify",
        ];
        let both = r#""caBundle":"YQ==","insecureSkipTLSVerify":true"#;
        check_create(KIND, &with_spec(both), &[&common[..], &local[..]].concat());

        let remote = [
            "spec.service.namespace: Required value",
            "spec.service.port: Invalid value: 70000: port is not valid: must be between 1 and 65535, inclusive",
            "spec.insecureSkipTLSVerify: Invalid value: true: may not be true if caBundle is present",
        ];
        let service = json_text!(..both, "service": {"name": "s", "port": 70000});
        check_create(KIND, &with_spec(&service), &[&common[..], &remote[..]].concat());
    }

    #[test]
    fn condition_status_is_true_false_or_unknown() {
        check_update(
            KIND,
            "status",
            "{}",
            r#"{"status":{"conditions":[{"type":"Available","status":"Odd"}]}}"#,
            &[
                "status.conditions[0].status: Unsupported value: \"Odd\": supported values: \"True\", \"False\", \"Unknown\"",
            ],
        );
    }
}
