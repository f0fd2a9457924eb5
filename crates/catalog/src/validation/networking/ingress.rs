//! Ingress. An update may keep errors of the old object.

use super::ingress_backend::{validate_ingress_backend, validate_ingress_rule_value};
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::addresses::{load_balancer_warnings, validate_legacy_ip};
use pintle_meta::net::parse_ip;
use pintle_meta::{FieldError, Value, names};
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
            let secret = entry.get("secretName");
            errors.extend(secret.each_invalid(secret_name_errors(secret.text())));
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

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, create_warnings};
    use pintle_testkit::json_text;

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
}
