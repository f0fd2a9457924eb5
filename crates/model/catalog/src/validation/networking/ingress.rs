//! Ingress, with the HTTP paths of its rules and their backends. An update may keep errors of the old object.

use super::validate_typed_reference;
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::addresses::{load_balancer_warnings, validate_legacy_ip};
use crate::validation::field_rules::{matches_rule, required};
use pintle_meta::names::{self, NameRule};
use pintle_meta::net::parse_ip;
use pintle_meta::{FieldError, Value};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// Annotation that `ingressClassName` replaced.
const CLASS: &str = "kubernetes.io/ingress.class";

/// networking.k8s.io Ingress.
#[derive(Debug)]
pub(super) struct Ingress;

impl Validation for Ingress {
    /// Upstream: networking.ValidateIngressCreate, networking.validateIngress
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_ingress_spec(&object.get("spec"), None, ctx.gates, errors);

        let annotation = class_annotation(object);
        let class = object.get("spec.ingressClassName");
        if annotation.is_set() && class.is_set() && annotation.value() != class.value() {
            let field = object.error_path("annotations");
            let detail = "must match `ingressClassName` when both are specified";
            errors.push(field.get(CLASS).with_value(annotation.value()).invalid(detail));
        }
    }

    /// Upstream: networking.ValidateIngressUpdate, networking.ValidateIngressStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            validate_load_balancer_status(
                &object.get("status.loadBalancer"),
                &old.get("status.loadBalancer"),
                ctx.gates,
                errors,
            );
        } else {
            validate_object_meta(object, ctx, errors);
            validate_ingress_spec(&object.get("spec"), Some(&old.get("spec")), ctx.gates, errors);
        }
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        if old.is_some() || !class_annotation(object).is_set() || object.get("spec.ingressClassName").is_set()
        {
            return Vec::new();
        }
        vec![format!("annotation {CLASS:?} is deprecated, please use 'spec.ingressClassName' instead")]
    }

    fn subresource_warnings(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        _subresource: &str,
    ) -> Vec<String> {
        load_balancer_warnings(object)
    }
}

fn class_annotation<'a>(object: &'a FieldValue<'a>) -> FieldValue<'a> {
    let annotation = object.value().at(&["metadata", "annotations", CLASS]);
    object.with_value(annotation.unwrap_or(&Value::Null))
}

/// Upstream: networking.ValidateIngressSpec, networking.validateIngressRules
fn validate_ingress_spec(
    spec: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let default_backend = spec.get("defaultBackend");
    let rules = spec.get("rules");
    let class = spec.get("ingressClassName");
    if rules.is_empty() && !default_backend.is_set() {
        let error = rules.invalid("either `defaultBackend` or `rules` must be specified");
        errors.push(FieldError { path: spec.path(), ..error });
    }

    let is_relaxed =
        gates.is_enabled(Gate::RelaxedServiceNameValidation) || old.is_some_and(has_relaxed_service_name);
    let service_name_rule = if is_relaxed { names::name_is_dns_label } else { names::name_is_dns1035_label };
    if default_backend.is_set() {
        validate_ingress_backend(&default_backend, service_name_rule, errors);
    }

    let allow_invalid_wildcard_host_rule = old.is_some_and(has_invalid_wildcard_host_rule);
    for rule in rules.items() {
        let host = rule.get("host");
        let is_wildcard = host.text().contains('*');
        validate_host(&host, errors);
        if !(is_wildcard && allow_invalid_wildcard_host_rule) {
            validate_ingress_rule_value(&rule, service_name_rule, errors);
        }
    }

    validate_ingress_tls(&spec.get("tls"), old, errors);
    if class.is_set() {
        errors.extend(class.each_invalid(names::dns1123_subdomain(class.text())));
    }
}

/// Whether the name of a backend is only valid by the relaxed rule: it starts with a digit.
///
/// See upstream: networking.allowRelaxedServiceNameValidation
fn has_relaxed_service_name(spec: &FieldValue<'_>) -> bool {
    let paths = spec.value().items_at(&["rules"]).iter().flat_map(|rule| rule.items_at(&["http", "paths"]));
    let mut backends = paths.map(|path| &path["backend"]).chain(spec.value().get("defaultBackend"));
    backends.any(|backend| {
        let name = backend.text_at(&["service", "name"]);
        names::dns1123_label(name).is_empty() && !names::dns1035_label(name).is_empty()
    })
}

fn validate_host(host: &FieldValue<'_>, errors: &mut ErrorList) {
    if host.text().is_empty() {
        return;
    }
    if parse_ip(host.text()).is_some() {
        errors.push(host.invalid("must be a DNS name, not an IP address"));
    }
    errors.extend(host.each_invalid(host_errors(host.text())));
}

fn host_errors(host: &str) -> Vec<String> {
    if host.contains('*') { names::wildcard_dns1123_subdomain(host) } else { names::dns1123_subdomain(host) }
}

/// Service names are validated by their older rule here, as in kube-apiserver.
///
/// Upstream: networking.allowInvalidWildcardHostRule
fn has_invalid_wildcard_host_rule(spec: &FieldValue<'_>) -> bool {
    let mut errors = ErrorList::new();
    for rule in spec.get("rules").items().filter(|rule| rule.get("host").text().contains('*')) {
        validate_ingress_rule_value(&rule, names::name_is_dns1035_label, &mut errors);
    }
    !errors.is_empty()
}

/// Upstream: networking.validateIngressTLS, networking.allowInvalidSecretName
fn validate_ingress_tls(entries: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    let allow_invalid_secret_name = old.is_some_and(|old| {
        old.get("tls").items().any(|entry| !secret_name_errors(entry.get("secretName").text()).is_empty())
    });

    for entry in entries.items() {
        for host in entry.get("hosts").items() {
            errors.extend(host.each_invalid(host_errors(host.text())));
        }
        if !allow_invalid_secret_name {
            matches_rule(&entry.get("secretName"), secret_name_errors, errors);
        }
    }
}

fn secret_name_errors(name: &str) -> Vec<String> {
    if name.is_empty() { Vec::new() } else { names::dns1123_subdomain(name) }
}

/// Load balancer status. Addresses of the old one are always valid.
///
/// Upstream: networking.ValidateIngressLoadBalancerStatus
fn validate_load_balancer_status(
    balancer: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let old_ingress = old.get("ingress");
    let old_ips = Lookup::of(old_ingress.list().iter().map(|ingress| ingress.text_at(&["ip"])));
    for ingress in balancer.get("ingress").items() {
        let ip = ingress.get("ip");
        let hostname = ingress.get("hostname");
        if !ip.text().is_empty() {
            validate_legacy_ip(&ip, &old_ips, gates, errors);
        }
        if !hostname.text().is_empty() {
            errors.extend(hostname.each_invalid(names::dns1123_subdomain(hostname.text())));
            if parse_ip(hostname.text()).is_some() {
                errors.push(hostname.invalid("must be a DNS name, not an IP address"));
            }
        }
    }
}

/// Text that paths of type Exact and Prefix cannot contain.
const INVALID_SEQUENCES: [&str; 5] = ["//", "/./", "/../", "%2f", "%2F"];
/// Text that they cannot end with.
const INVALID_SUFFIXES: [&str; 2] = ["/..", "/."];

/// Validates the paths of a rule.
///
/// Upstream: networking.validateIngressRuleValue, networking.validateHTTPIngressRuleValue
fn validate_ingress_rule_value(rule: &FieldValue<'_>, service_name_rule: NameRule, errors: &mut ErrorList) {
    let http = rule.get("http");
    if !http.is_set() {
        return;
    }

    let paths = http.get("paths");
    required(&paths, errors);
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
fn validate_ingress_backend(backend: &FieldValue<'_>, service_name_rule: NameRule, errors: &mut ErrorList) {
    let resource = backend.get("resource");
    let service = backend.get("service");
    let invalid = |detail: &str| backend.with_value(&"".into()).invalid(detail);
    match (resource.is_set(), service.is_set()) {
        (true, true) => errors.push(invalid("cannot set both resource and service backends")),
        (true, false) => validate_typed_reference(&resource, errors),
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
    use crate::validation::testing::{check_create, check_update, create_warnings};
    use pintle_testkit::{json_text, quoted};

    const KIND: &str = "networking.k8s.io/v1/Ingress";
    const SUBDOMAIN: &str = r"a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')";

    #[test]
    fn ingress_needs_backend() {
        check_create(
            KIND,
            r#"{"spec":{}}"#,
            &["spec: Invalid value: null: either `defaultBackend` or `rules` must be specified"],
        );
        check_create(KIND, r#"{"spec":{"rules":[{"host":"*.a"},{}],"tls":[{"hosts":["*.a","b"]}]}}"#, &[]);
        check_create(
            KIND,
            r#"{"metadata":{"name":"a","annotations":{"kubernetes.io/ingress.class":"d"}},
                "spec":{"ingressClassName":"c","rules":[{"host":"1.2.3.4"}],"tls":[{"secretName":"A"}]}}"#,
            &[
                "spec.rules[0].host: Invalid value: \"1.2.3.4\": must be a DNS name, not an IP address",
                &format!("spec.tls[0].secretName: Invalid value: \"A\": {SUBDOMAIN}"),
                "annotations.kubernetes.io/ingress.class: Invalid value: \"d\": must match `ingressClassName` when both are specified",
            ],
        );
    }

    #[test]
    fn update_keeps_errors_of_old_ingress() {
        let invalid = r#"{"spec":{"rules":[{"host":"*.a","http":{"paths":[]}}],"tls":[{"secretName":"A"}]}}"#;
        check_update(KIND, "", invalid, invalid, &[]);
        check_update(
            KIND,
            "",
            r#"{"spec":{"rules":[{"host":"*.a"}]}}"#,
            invalid,
            &[
                "spec.rules[0].http.paths: Required value",
                &format!("spec.tls[0].secretName: Invalid value: \"A\": {SUBDOMAIN}"),
            ],
        );
    }

    #[test]
    fn rejects_invalid_load_balancer_addresses() {
        let old = r#"{"spec":{},"status":{"loadBalancer":{"ingress":[{"ip":"01.2.3.4"}]}}}"#;
        check_update(
            KIND,
            "status",
            old,
            r#"{"spec":{},"status":{"loadBalancer":{"ingress":[{"ip":"01.2.3.4"},{"ip":"02.2.3.4"},{"hostname":"1.2.3.4"}]}}}"#,
            &[
                "status.loadBalancer.ingress[1].ip: Invalid value: \"02.2.3.4\": must not have leading 0s",
                "status.loadBalancer.ingress[2].hostname: Invalid value: \"1.2.3.4\": must be a DNS name, not an IP address",
            ],
        );
    }

    #[test]
    fn warns_about_class_annotation() {
        let with_spec = |spec: &str| {
            json_text!({
                "metadata": {"name": "a", "annotations": {"kubernetes.io/ingress.class": "c"}}, "spec": spec
            })
        };

        assert_eq!(
            create_warnings(KIND, &with_spec("{}")),
            [
                "annotation \"kubernetes.io/ingress.class\" is deprecated, please use 'spec.ingressClassName' instead"
            ]
        );
        assert!(create_warnings(KIND, &with_spec(r#"{"ingressClassName":"c"}"#)).is_empty());
    }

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
