//! HTTP paths of an Ingress rule and their backends.

use super::reference;
use pintle_meta::names::{self, NameRule};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Text that paths of type Exact and Prefix cannot contain.
const NOT_WITHIN: [&str; 5] = ["//", "/./", "/../", "%2f", "%2F"];
/// Text that they cannot end with.
const NOT_AT_END: [&str; 2] = ["/..", "/."];

/// Validates the paths of a rule.
///
/// Upstream: networking.validateIngressRuleValue, networking.validateHTTPIngressRuleValue
pub(super) fn rule_value(rule: &FieldValue<'_>, service_name: NameRule, errors: &mut ErrorList) {
    let http = rule.get("http");
    if !http.is_set() {
        return;
    }
    let paths = http.get("paths");
    if paths.is_empty() {
        errors.push(paths.required(""));
    }
    paths.items().for_each(|path| http_path(&path, service_name, errors));
}

/// Upstream: networking.validateHTTPIngressPath
fn http_path(item: &FieldValue<'_>, service_name: NameRule, errors: &mut ErrorList) {
    let path = item.get("path");
    let kind = item.get("pathType");
    if !kind.is_set() {
        errors.push(kind.required("pathType must be specified"));
        return;
    }
    let text = path.text();
    match kind.text() {
        "Exact" | "Prefix" => {
            if !text.starts_with('/') {
                errors.push(path.invalid("must be an absolute path"));
            }
            let within = NOT_WITHIN.iter().filter(|bad| text.contains(**bad));
            errors.extend(within.map(|bad| path.invalid(format!("must not contain '{bad}'"))));
            let at_end = NOT_AT_END.iter().filter(|bad| text.ends_with(**bad));
            errors.extend(at_end.map(|bad| path.invalid(format!("cannot end with '{bad}'"))));
        }
        "ImplementationSpecific" => {
            if !text.is_empty() && !text.starts_with('/') {
                errors.push(path.invalid("must be an absolute path"));
            }
        }
        _ => errors.push(kind.not_supported(&["Exact", "ImplementationSpecific", "Prefix"])),
    }
    backend(&item.get("backend"), service_name, errors);
}

/// Port of a service, or a resource.
///
/// Upstream: networking.validateIngressBackend
pub(super) fn backend(backend: &FieldValue<'_>, service_name: NameRule, errors: &mut ErrorList) {
    let resource = backend.get("resource");
    let service = backend.get("service");
    let invalid = |detail: &str| backend.with_value(&"".into()).invalid(detail);
    match (resource.is_set(), service.is_set()) {
        (true, true) => errors.push(invalid("cannot set both resource and service backends")),
        (true, false) => reference::typed_reference(&resource, errors),
        (false, false) => errors.push(invalid("resource or service backend is required")),
        (false, true) => {
            let name = service.get("name");
            if name.text().is_empty() {
                errors.push(name.required(""));
            } else {
                errors.extend(name.each_invalid(service_name(name.text(), false)));
            }
            let port = service.get("port.name");
            let number = service.get("port.number");
            match (port.text(), number.int()) {
                ("", 0) => errors.push(backend.required("port name or number is required")),
                ("", value) => errors.extend(number.each_invalid(names::port_number(value))),
                (text, 0) => errors.extend(port.each_invalid(names::port_name(text))),
                _ => errors.push(invalid("cannot set both port name & port number")),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::check_create;

    const KIND: &str = "networking.k8s.io/v1/Ingress";

    #[test]
    fn rejects_relative_paths_and_dot_segments() {
        let paths = |paths: &str| format!(r#"{{"spec":{{"rules":[{{"http":{{"paths":[{paths}]}}}}]}}}}"#);
        let path = |path: &str, kind: &str| {
            format!(
                r#"{{"path":"{path}","pathType":"{kind}","backend":{{"service":{{"name":"1s","port":{{"number":80}}}}}}}}"#
            )
        };
        check_create(KIND, &paths(&path("/a/b", "Exact")), &[]);
        check_create(KIND, &paths(&path("", "ImplementationSpecific")), &[]);
        check_create(
            KIND,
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
            check_create(KIND, &format!(r#"{{"spec":{{"defaultBackend":{backend}}}}}"#), &[error]);
        }
    }
}
