//! NetworkPolicy.

use crate::feature_gates::FeatureGates;
use crate::validation::addresses::legacy_cidr_errors;
use crate::validation::field_rules::optional_enum;
use crate::validation::selectors;
use pintle_meta::net::Cidr;
use pintle_meta::{UngatedChange, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_label_selector, validate_object_meta,
    validate_object_meta_update,
};
use std::cell::OnceCell;

/// Rules of each direction, and the name of their peers.
const DIRECTIONS: [(&str, &str); 2] = [("ingress", "from"), ("egress", "to")];

/// networking.k8s.io NetworkPolicy.
#[derive(Debug)]
pub(super) struct NetworkPolicy;

impl Validation for NetworkPolicy {
    /// Upstream: networking.ValidateNetworkPolicy
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        let options = ValidationOptions { gates: ctx.gates, ..ValidationOptions::default() };
        validate_network_policy_spec(&object.get("spec"), &options, errors);
    }

    /// Upstream: networking.ValidateNetworkPolicyUpdate, networking.ValidationOptionsForNetworking
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        let old_spec = old.get("spec");
        let allow_invalid_label_values = selectors::is_invalid(&old_spec.get("podSelector"));

        validate_object_meta_update(object, old, errors);
        let options = ValidationOptions {
            allow_invalid_label_values,
            old: Some(old_spec.value()),
            old_cidrs: OnceCell::new(),
            gates: ctx.gates,
        };
        validate_network_policy_spec(&object.get("spec"), &options, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        let mut warnings = Vec::new();
        let spec = object.get("spec");
        for (direction, peers) in DIRECTIONS {
            for rule in spec.get(direction).items() {
                for peer in rule.get(peers).items() {
                    let cidr = peer.get("ipBlock.cidr");
                    let except = peer.get("ipBlock.except");
                    warnings.extend(names::cidr_warnings(&cidr.path(), cidr.text()));
                    let except_warnings =
                        except.items().flat_map(|cidr| names::cidr_warnings(&cidr.path(), cidr.text()));
                    warnings.extend(except_warnings);
                }
            }
        }
        warnings
    }
}

/// Errors that an update may keep because the old policy has them.
#[derive(Debug, Default)]
struct ValidationOptions<'a> {
    /// Selectors may have invalid label values.
    allow_invalid_label_values: bool,
    /// Old spec, whose CIDRs are always valid.
    old: Option<&'a Value>,
    /// These CIDRs, collected on first use.
    old_cidrs: OnceCell<Lookup<&'a str>>,
    gates: FeatureGates,
}

impl ValidationOptions<'_> {
    fn had_cidr(&self, cidr: &str) -> bool {
        self.old.is_some_and(|old| self.old_cidrs.get_or_init(|| cidrs(old)).has(cidr))
    }
}

/// Upstream: networking.ValidateNetworkPolicySpec
fn validate_network_policy_spec(
    spec: &FieldValue<'_>,
    options: &ValidationOptions<'_>,
    errors: &mut ErrorList,
) {
    validate_label_selector(&spec.get("podSelector"), options.allow_invalid_label_values, errors);

    for (direction, peers) in DIRECTIONS {
        for rule in spec.get(direction).items() {
            rule.get("ports")
                .items()
                .for_each(|port| validate_network_policy_port(&port, options.gates, errors));
            rule.get(peers).items().for_each(|peer| validate_network_policy_peer(&peer, options, errors));
        }
    }

    let types = spec.get("policyTypes");
    if types.len() > 2 {
        errors.push(types.invalid("may not specify more than two policyTypes"));
        return;
    }
    for ty in types.items().filter(|ty| !matches!(ty.text(), "Ingress" | "Egress")) {
        errors.push(ty.not_supported(&["Ingress", "Egress"]));
    }
}

/// Upstream: networking.ValidateNetworkPolicyPort
fn validate_network_policy_port(policy_port: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    let protocol = policy_port.get("protocol");
    let port = policy_port.get("port");
    let end_port = policy_port.get("endPort");
    optional_enum(&protocol, &["TCP", "UDP", "SCTP"], errors);

    match port.value() {
        Value::Int(number) => {
            errors.extend(port.each_invalid(names::port_number(*number)));
            if end_port.is_set() && end_port.int() < *number {
                // Before 1.37, kube-apiserver shows `port` here.
                let shown = if UngatedChange::EndPortErrorShowsEndPort.applies(gates) {
                    end_port.value()
                } else {
                    port.value()
                };
                errors.push(end_port.with_value(shown).invalid("must be greater than or equal to `port`"));
            }
            if end_port.is_set() {
                errors.extend(end_port.each_invalid(names::port_number(end_port.int())));
            }
        }
        Value::Null if end_port.is_set() => {
            errors.push(end_port.invalid("may not be specified when `port` is not specified"));
        }
        Value::Null => {}
        _ => {
            if end_port.is_set() {
                errors.push(end_port.invalid("may not be specified when `port` is non-numeric"));
            }
            errors.extend(port.each_invalid(names::port_name(port.text())));
        }
    }
}

/// Upstream: networking.ValidateNetworkPolicyPeer
fn validate_network_policy_peer(
    peer: &FieldValue<'_>,
    options: &ValidationOptions<'_>,
    errors: &mut ErrorList,
) {
    let pods = peer.get("podSelector");
    let namespaces = peer.get("namespaceSelector");
    let block = peer.get("ipBlock");

    validate_label_selector(&pods, options.allow_invalid_label_values, errors);
    validate_label_selector(&namespaces, options.allow_invalid_label_values, errors);
    if block.is_set() {
        validate_ip_block(&block, options, errors);
    }

    match (pods.is_set() || namespaces.is_set(), block.is_set()) {
        (false, false) => errors.push(peer.required("must specify a peer")),
        (true, true) => errors.push(peer.forbidden("may not specify both ipBlock and another peer")),
        _ => {}
    }
}

/// Upstream: networking.ValidateIPBlock
fn validate_ip_block(block: &FieldValue<'_>, options: &ValidationOptions<'_>, errors: &mut ErrorList) {
    let cidr = block.get("cidr");
    if cidr.text().is_empty() {
        errors.push(cidr.required(""));
        return;
    }

    validate_cidr(&cidr, options, errors);
    let Some(network) = Cidr::parse(cidr.text()) else { return };
    for except in block.get("except").items() {
        validate_cidr(&except, options, errors);
        if Cidr::parse(except.text()).is_some_and(|subnet| !is_strict_subset(subnet, network)) {
            errors.push(except.invalid("must be a strict subset of `cidr`"));
        }
    }
}

fn validate_cidr(cidr: &FieldValue<'_>, options: &ValidationOptions<'_>, errors: &mut ErrorList) {
    let messages = legacy_cidr_errors(cidr.text(), options.gates);
    if !messages.is_empty() && !options.had_cidr(cidr.text()) {
        errors.extend(cidr.each_invalid(messages));
    }
}

/// All CIDRs of a spec.
fn cidrs(spec: &Value) -> Lookup<&str> {
    let mut all_cidrs = Lookup::new();
    for (direction, peers) in DIRECTIONS {
        let all_peers = spec.items_at(&[direction]).iter().flat_map(|rule| rule.items_at(&[peers]));
        for block in all_peers.filter_map(|peer| peer.get("ipBlock")).filter(|block| !block.is_null()) {
            all_cidrs.add(block.text_at(&["cidr"]));
            for cidr in block.items_at(&["except"]) {
                all_cidrs.add(cidr.as_str().unwrap_or_default());
            }
        }
    }
    all_cidrs
}

/// Whether `subnet` is a smaller network within `network`.
fn is_strict_subset(subnet: Cidr, network: Cidr) -> bool {
    // kube-apiserver compares the lengths as they are written, also those of IPv4-mapped ranges.
    if subnet.prefix <= network.prefix {
        return false;
    }

    let subnet = subnet.network().to_canonical();
    let network = network.network().to_canonical();
    subnet.is_ipv6() == network.is_ipv6() && Cidr { prefix: network.prefix, ..subnet }.network() == network
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, create_warnings};
    use pintle_testkit::json_text;

    const KIND: &str = "networking.k8s.io/v1/NetworkPolicy";

    fn with_peers(peer: &str) -> String {
        json_text!({"spec": {"podSelector": {}, "ingress": [{"from": [peer]}]}})
    }

    #[test]
    fn peer_is_selector_or_ip_block() {
        check_create(KIND, &with_peers(r#"{"podSelector":{},"namespaceSelector":{}}"#), &[]);
        check_create(KIND, &with_peers(r#"{"ipBlock":{"cidr":"10.0.0.0/8","except":["10.1.0.0/16"]}}"#), &[]);
        check_create(
            KIND,
            &with_peers(
                r#"{},{"podSelector":{},"ipBlock":{"cidr":"10.0.0.0/8","except":["10.0.0.0/8","11.0.0.0/16","fd00::/16","x"]}},{"ipBlock":{"cidr":""}}"#,
            ),
            &[
                "spec.ingress[0].from[0]: Required value: must specify a peer",
                "spec.ingress[0].from[1].ipBlock.except[0]: Invalid value: \"10.0.0.0/8\": must be a strict subset of `cidr`",
                "spec.ingress[0].from[1].ipBlock.except[1]: Invalid value: \"11.0.0.0/16\": must be a strict subset of `cidr`",
                "spec.ingress[0].from[1].ipBlock.except[2]: Invalid value: \"fd00::/16\": must be a strict subset of `cidr`",
                "spec.ingress[0].from[1].ipBlock.except[3]: Invalid value: \"x\": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)",
                "spec.ingress[0].from[1]: Forbidden: may not specify both ipBlock and another peer",
                "spec.ingress[0].from[2].ipBlock.cidr: Required value",
            ],
        );
    }

    #[test]
    fn exception_is_longer_than_an_ipv4_mapped_range_as_written() {
        let old = with_peers(r#"{"ipBlock":{"cidr":"::ffff:1.1.1.0/120"}}"#);
        let new = with_peers(r#"{"ipBlock":{"cidr":"::ffff:1.1.1.0/120","except":["1.1.1.0/25"]}}"#);
        let error = "spec.ingress[0].from[0].ipBlock.except[0]: Invalid value: \"1.1.1.0/25\": must be a strict subset of `cidr`";
        check_update(KIND, "", &old, &new, &[error]);
    }

    #[test]
    fn port_is_number_or_name() {
        check_create(
            KIND,
            r#"{"spec":{"podSelector":{},"policyTypes":["Odd"],"egress":[{"ports":[{"port":80,"endPort":79},{"port":"http","endPort":1},
                {"endPort":1},{"protocol":"ICMP","port":"A"}]}]}}"#,
            &[
                "spec.egress[0].ports[0].endPort: Invalid value: 80: must be greater than or equal to `port`",
                "spec.egress[0].ports[1].endPort: Invalid value: 1: may not be specified when `port` is non-numeric",
                "spec.egress[0].ports[2].endPort: Invalid value: 1: may not be specified when `port` is not specified",
                "spec.egress[0].ports[3].protocol: Unsupported value: \"ICMP\": supported values: \"TCP\", \"UDP\", \"SCTP\"",
                "spec.egress[0].ports[3].port: Invalid value: \"A\": must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)",
                "spec.egress[0].ports[3].port: Invalid value: \"A\": must contain at least one letter (a-z)",
                "spec.policyTypes[0]: Unsupported value: \"Odd\": supported values: \"Ingress\", \"Egress\"",
            ],
        );
    }

    #[test]
    fn update_keeps_cidrs_of_old_policy() {
        let non_canonical = with_peers(r#"{"ipBlock":{"cidr":"10.0.0.1/8"}}"#);
        let error = "spec.ingress[0].from[0].ipBlock.cidr: Invalid value: \"10.0.0.1/8\": must not have bits set beyond the prefix length";
        check_update(KIND, "", &non_canonical, &non_canonical, &[]);
        check_update(KIND, "", &with_peers(r#"{"podSelector":{}}"#), &non_canonical, &[error]);
    }

    #[test]
    fn warns_about_non_canonical_cidrs() {
        assert_eq!(
            create_warnings(KIND, &with_peers(r#"{"ipBlock":{"cidr":"FD00::/8"}}"#)),
            [
                "spec.ingress[0].from[0].ipBlock.cidr: IPv6 CIDR value \"FD00::/8\" should be in RFC 5952 canonical format (\"fd00::/8\")"
            ]
        );
    }
}
