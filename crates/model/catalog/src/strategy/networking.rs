//! Strategies of Ingress, IngressClass, IPAddress, NetworkPolicy and ServiceCIDR, in networking.k8s.io.

use crate::cells::{age, annotated, joined, load_balancer_addresses, text_or};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{bump_when_unequal, definition};
use pintle_meta::Value;
use pintle_schema::{FieldMask, Strategy, ValidationContext};

/// Hosts that a cell lists.
const HOSTS_MAX: usize = 3;

/// Annotation of the default class.
const DEFAULT_CLASS: &str = "ingressclass.kubernetes.io/is-default-class";

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "IPAddress" => Some(Box::new(IpAddress)),
        "Ingress" => Some(Box::new(Ingress)),
        "IngressClass" => Some(Box::new(IngressClass)),
        "NetworkPolicy" => Some(Box::new(NetworkPolicy)),
        "ServiceCIDR" => Some(Box::new(ServiceCidr::default())),
        _ => None,
    }
}

/// networking.k8s.io Ingress.
#[derive(Debug)]
struct Ingress;

impl Strategy for Ingress {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let ports = if object.items_at(&["spec", "tls"]).is_empty() { "80" } else { "80, 443" };
        vec![
            text_or(object, &["spec", "ingressClassName"], "<none>").into(),
            format_hosts(object.items_at(&["spec", "rules"])).into(),
            load_balancer_addresses(object.items_at(&["status", "loadBalancer", "ingress"])).into(),
            ports.into(),
        ]
    }
}

/// The first hosts. All rules after them are counted, even without a host.
fn format_hosts(rules: &[Value]) -> String {
    let mut hosts = Vec::new();
    let mut has_more = false;
    for rule in rules {
        has_more |= hosts.len() == HOSTS_MAX;
        let host = rule.text_at(&["host"]);
        if !has_more && !host.is_empty() {
            hosts.push(host);
        }
    }

    match (hosts.is_empty(), has_more) {
        (true, _) => "*".to_owned(),
        (false, false) => hosts.join(","),
        (false, true) => format!("{} + {} more...", hosts.join(","), rules.len() - HOSTS_MAX),
    }
}

/// networking.k8s.io IngressClass.
#[derive(Debug)]
struct IngressClass;

impl Strategy for IngressClass {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let mut name = object.text_at(&["metadata", "name"]).to_owned();
        if annotated(object, DEFAULT_CLASS, "true") {
            name.push_str(" (default)");
        }

        vec![name.into(), parameters(object.at(&["spec", "parameters"])).into()]
    }
}

/// `Kind.group/name`
fn parameters(reference: Option<&Value>) -> String {
    let Some(reference) = reference.filter(|value| !value.is_null()) else { return "<none>".to_owned() };

    let kind = reference.text_at(&["kind"]);
    let name = reference.text_at(&["name"]);
    match reference.get("apiGroup").and_then(Value::as_str) {
        Some(group) => format!("{kind}.{group}/{name}"),
        None => format!("{kind}/{name}"),
    }
}

/// networking.k8s.io IPAddress.
#[derive(Debug)]
struct IpAddress;

impl Strategy for IpAddress {
    /// Like kube-apiserver, this returns one cell more than there are columns.
    fn table_cells(&self, object: &Value, now_unix_seconds: i64) -> Vec<Value> {
        let parent = parent(object.at(&["spec", "parentRef"]));
        vec![parent.into(), age(object.at(&["metadata", "creationTimestamp"]), now_unix_seconds).into()]
    }
}

/// `resource.group/namespace/name`
fn parent(reference: Option<&Value>) -> String {
    let Some(reference) = reference.filter(|value| !value.is_null()) else { return "<none>".to_owned() };

    let mut text = reference.text_at(&["resource"]).to_lowercase();
    let group = reference.text_at(&["group"]);
    if !group.is_empty() {
        text.push('.');
        text.push_str(&group.to_lowercase());
    }

    let namespace = reference.text_at(&["namespace"]);
    if !namespace.is_empty() {
        text.push('/');
        text.push_str(namespace);
    }

    text.push('/');
    text.push_str(reference.text_at(&["name"]));
    text
}

/// networking.k8s.io NetworkPolicy.
#[derive(Debug)]
struct NetworkPolicy;

impl Strategy for NetworkPolicy {
    /// `policyTypes` defaults to Ingress, and Egress if there are egress rules.
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        if !object.items_at(&["spec", "policyTypes"]).is_empty() {
            return;
        }

        let mut types = vec![Value::from("Ingress")];
        if !object.items_at(&["spec", "egress"]).is_empty() {
            types.push("Egress".into());
        }
        if let Some(entry) = object.entry_at(&["spec", "policyTypes"]) {
            *entry = types.into_iter().collect();
        }
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        bump_when_unequal(definition("io.k8s.api.networking.v1.NetworkPolicy"), object, old, "spec");
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("spec", FieldMask::At(&[("policyTypes", FieldMask::Whole)]))])
    }
}

/// networking.k8s.io ServiceCIDR.
#[derive(Debug, Default)]
pub(in crate::strategy) struct ServiceCidr {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for ServiceCidr {
    /// Without the gate, a write of the whole object sets the status too.
    fn resets_field(&self, subresource: &str, _member: &str) -> bool {
        !subresource.is_empty() || self.gates.is_enabled(Gate::ServiceCIDRStatusFieldWiping)
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![joined(object.items_at(&["spec", "cidrs"]), ",").into()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::{check, check_default};
    use pintle_meta::Object;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    #[test]
    fn ingress_cells_match_kube_apiserver() {
        check(
            &Ingress,
            &[
                (r#"{"spec":{},"status":{"loadBalancer":{}}}"#, r#"["<none>","*","","80"]"#),
                (
                    r#"{"spec":{"ingressClassName":"c","tls":[{}],"rules":[{"host":"b"},{},{"host":"a"}]},
                        "status":{"loadBalancer":{"ingress":[{"ip":"2.2.2.2"},{"hostname":"a.example.com"},
                        {"ip":"1.1.1.1","hostname":"x"},{"ip":"2.2.2.2"}]}}}"#,
                    r#"["c","b,a","1.1.1.1,2.2.2.2,a.example.com","80, 443"]"#,
                ),
                (
                    r#"{"spec":{"rules":[{"host":"a"},{"host":"b"},{"host":"c"}]}}"#,
                    r#"["<none>","a,b,c","","80"]"#,
                ),
                (
                    r#"{"spec":{"rules":[{},{"host":"a"},{"host":"b"},{"host":"c"},{},{"host":"d"}]}}"#,
                    r#"["<none>","a,b,c + 3 more...","","80"]"#,
                ),
            ],
        );
    }

    #[test]
    fn ingress_class_cells_match_kube_apiserver() {
        check(
            &IngressClass,
            &[
                (r#"{"metadata":{"name":"a"},"spec":{}}"#, r#"["a","<none>"]"#),
                (
                    r#"{"metadata":{"name":"a","annotations":{"ingressclass.kubernetes.io/is-default-class":"true"}},
                        "spec":{"parameters":{"apiGroup":"k.example.com","kind":"P","name":"n","scope":"Cluster"}}}"#,
                    r#"["a (default)","P.k.example.com/n"]"#,
                ),
                (
                    r#"{"metadata":{"name":"a","annotations":{"ingressclass.kubernetes.io/is-default-class":"yes"}},
                        "spec":{"parameters":{"kind":"P","name":"n"}}}"#,
                    r#"["a","P/n"]"#,
                ),
            ],
        );
    }

    #[test]
    fn ip_address_cells_match_kube_apiserver() {
        check(
            &IpAddress,
            &[
                (r#"{"spec":{"parentRef":null}}"#, r#"["<none>","<unknown>"]"#),
                (
                    r#"{"metadata":{"creationTimestamp":"1970-01-01T00:16:30Z"},
                        "spec":{"parentRef":{"resource":"services","namespace":"ns","name":"s"}}}"#,
                    r#"["services/ns/s","10s"]"#,
                ),
                (
                    r#"{"metadata":{"creationTimestamp":"1970-01-01T00:16:40Z"},
                        "spec":{"parentRef":{"group":"X.example.com","resource":"Gates","name":"N"}}}"#,
                    r#"["gates.x.example.com/N","0s"]"#,
                ),
            ],
        );
    }

    #[test]
    fn policy_types_default_by_rules() {
        check_default(
            &NetworkPolicy,
            "v1",
            &[
                (r#"{"spec":{}}"#, r#"{"spec":{"policyTypes":["Ingress"]}}"#),
                (
                    r#"{"spec":{"egress":[{}]}}"#,
                    r#"{"spec":{"egress":[{}],"policyTypes":["Ingress","Egress"]}}"#,
                ),
                (
                    r#"{"spec":{"egress":[{}],"policyTypes":["Ingress"]}}"#,
                    r#"{"spec":{"egress":[{}],"policyTypes":["Ingress"]}}"#,
                ),
            ],
        );
    }

    #[test]
    fn empty_list_increments_generation() {
        let generation = |spec: &str| {
            let old = parse(br#"{"metadata":{"generation":3},"spec":{"podSelector":{}}}"#).unwrap();
            let text = json_text!({"metadata": {"generation": 3}, "spec": spec});
            let mut object = parse(text.as_bytes()).unwrap();
            NetworkPolicy.prepare_for_update(&mut object, &old, &ValidationContext::default());
            object.generation()
        };

        assert_eq!(generation(r#"{"podSelector":{}}"#), 3);
        assert_eq!(generation(r#"{"podSelector":{},"ingress":[]}"#), 4);
    }

    #[test]
    fn service_cidr_cells_match_kube_apiserver() {
        check(
            &ServiceCidr::default(),
            &[
                (r#"{"spec":{}}"#, r#"[""]"#),
                (r#"{"spec":{"cidrs":["10.0.0.0/8","fd00::/64"]}}"#, r#"["10.0.0.0/8,fd00::/64"]"#),
            ],
        );
    }
}
