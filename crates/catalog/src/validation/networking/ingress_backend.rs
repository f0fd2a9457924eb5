//! HTTP paths of an Ingress rule and their backends.

use super::reference;
use pintle_meta::names::{self, NameRule};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Text that paths of type Exact and Prefix cannot contain.
const INVALID_SEQUENCES: [&str; 5] = ["//", "/./", "/../", "%2f", "%2F"];
/// Text that they cannot end with.
const INVALID_SUFFIXES: [&str; 2] = ["/..", "/."];

/// Validates the paths of a rule.
///
/// Upstream: networking.validateIngressRuleValue, networking.validateHTTPIngressRuleValue
pub(super) fn validate_ingress_rule_value(
    rule: &FieldValue<'_>,
    service_name_rule: NameRule,
    errors: &mut ErrorList,
) {
    let http = rule.get("http");
    if !http.is_set() {
        return;
    }

    let paths = http.get("paths");
    if paths.is_empty() {
        errors.push(paths.required(""));
    }
    paths.items().for_each(|path| validate_http_ingress_path(&path, service_name_rule, errors));
}

/// Upstream: networking.validateHTTPIngressPath
fn validate_http_ingress_path(item: &FieldValue<'_>, service_name_rule: NameRule, errors: &mut ErrorList) {
    let path = item.get("path");
    let path_type = item.get("pathType");
    if !path_type.is_set() {
        errors.push(path_type.required("pathType must be specified"));
        return;
    }

    let text = path.text();
    match path_type.text() {
        "Exact" | "Prefix" => {
            if !text.starts_with('/') {
                errors.push(path.invalid("must be an absolute path"));
            }
            let sequences = INVALID_SEQUENCES.iter().filter(|sequence| text.contains(**sequence));
            errors.extend(sequences.map(|sequence| path.invalid(format!("must not contain '{sequence}'"))));
            let suffixes = INVALID_SUFFIXES.iter().filter(|suffix| text.ends_with(**suffix));
            errors.extend(suffixes.map(|suffix| path.invalid(format!("cannot end with '{suffix}'"))));
        }
        "ImplementationSpecific" => {
            if !text.is_empty() && !text.starts_with('/') {
                errors.push(path.invalid("must be an absolute path"));
            }
        }
        _ => errors.push(path_type.not_supported(&["Exact", "ImplementationSpecific", "Prefix"])),
    }

    validate_ingress_backend(&item.get("backend"), service_name_rule, errors);
}

/// Port of a service, or a resource.
///
/// Upstream: networking.validateIngressBackend
pub(super) fn validate_ingress_backend(
    backend: &FieldValue<'_>,
    service_name_rule: NameRule,
    errors: &mut ErrorList,
) {
    let resource = backend.get("resource");
    let service = backend.get("service");
    let invalid = |detail: &str| backend.with_value(&"".into()).invalid(detail);
    match (resource.is_set(), service.is_set()) {
        (true, true) => errors.push(invalid("cannot set both resource and service backends")),
        (true, false) => reference::validate_typed_reference(&resource, errors),
        (false, false) => errors.push(invalid("resource or service backend is required")),
        (false, true) => {
            let name = service.get("name");
            if name.text().is_empty() {
                errors.push(name.required(""));
            } else {
                errors.extend(name.each_invalid(service_name_rule(name.text(), false)));
            }

            let port_name = service.get("port.name");
            let port_number = service.get("port.number");
            match (port_name.text(), port_number.int()) {
                ("", 0) => errors.push(backend.required("port name or number is required")),
                ("", value) => errors.extend(port_number.each_invalid(names::port_number(value))),
                (text, 0) => errors.extend(port_name.each_invalid(names::port_name(text))),
                _ => errors.push(invalid("cannot set both port name & port number")),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::check_create;
    use pintle_testkit::{json_text, quoted};

    const INGRESS: &str = "networking.k8s.io/v1/Ingress";

    #[test]
    fn rejects_relative_paths_and_dot_segments() {
        let paths = |paths: &str| json_text!({"spec": {"rules": [{"http": {"paths": [paths]}}]}});
        let path = |path: &str, path_type: &str| {
            json_text!({
                "path": quoted!("{path}"), "pathType": quoted!("{path_type}"),
                "backend": {"service": {"name": "1s", "port": {"number": 80}}}
            })
        };

        check_create(INGRESS, &paths(&path("/a/b", "Exact")), &[]);
        check_create(INGRESS, &paths(&path("", "ImplementationSpecific")), &[]);
        check_create(
            INGRESS,
            &paths(
                &[
                    path("", "Prefix"),
                    path("/a//b/..", "Exact"),
                    path("/", "Odd"),
                    r#"{"backend":{}}"#.to_owned(),
                ]
                .join(","),
            ),
            &[
                "spec.rules[0].http.paths[0].path: Invalid value: \"\": must be an absolute path",
                "spec.rules[0].http.paths[1].path: Invalid value: \"/a//b/..\": must not contain '//'",
                "spec.rules[0].http.paths[1].path: Invalid value: \"/a//b/..\": cannot end with '/..'",
                "spec.rules[0].http.paths[2].pathType: Unsupported value: \"Odd\": supported values: \"Exact\", \"ImplementationSpecific\", \"Prefix\"",
                "spec.rules[0].http.paths[3].pathType: Required value: pathType must be specified",
            ],
        );
    }

    #[test]
    fn backend_is_service_or_resource() {
        for (backend, error) in [
            ("{}", "spec.defaultBackend: Invalid value: \"\": resource or service backend is required"),
            (
                r#"{"service":{"name":"s"},"resource":{"kind":"K","name":"n"}}"#,
                "spec.defaultBackend: Invalid value: \"\": cannot set both resource and service backends",
            ),
            (
                r#"{"service":{"name":"s"}}"#,
                "spec.defaultBackend: Required value: port name or number is required",
            ),
            (
                r#"{"service":{"name":"s","port":{"name":"a","number":1}}}"#,
                "spec.defaultBackend: Invalid value: \"\": cannot set both port name & port number",
            ),
            (
                r#"{"service":{"name":"s","port":{"number":70000}}}"#,
                "spec.defaultBackend.service.port.number: Invalid value: 70000: must be between 1 and 65535, inclusive",
            ),
            (r#"{"resource":{"kind":"K","name":""}}"#, "spec.defaultBackend.resource.name: Required value"),
        ] {
            check_create(INGRESS, &json_text!({"spec": {"defaultBackend": backend}}), &[error]);
        }
    }
}
