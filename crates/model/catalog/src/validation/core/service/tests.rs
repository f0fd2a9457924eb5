//! Tests of the validation and warnings of services.

use super::Service;
use crate::fields::definition;
use crate::validation::testing::{check_create, check_update, create_warnings};
use pintle_meta::value::parse;
use pintle_schema::validation::{FieldValue, Validation};
use pintle_testkit::json_text;

const KIND: &str = "v1/Service";

fn service(spec: &str) -> String {
    json_text!({"spec": {..spec}})
}

#[test]
fn duplicate_ports_are_rejected() {
    check_create(KIND, &service(r#""ports":[{"port":80}]"#), &[]);
    check_create(KIND, &service(r#""clusterIP":"None","clusterIPs":["None"]"#), &[]);
    check_create(KIND, &service(""), &["spec.ports: Required value"]);

    check_create(
        KIND,
        &service(
            r#""ports":[{"name":"a","port":80,"nodePort":1},{"name":"a","port":80,"targetPort":"-"},{"port":81,"nodePort":1,"protocol":"UDP"}]"#,
        ),
        &[
            "spec.ports[1].name: Duplicate value: \"a\"",
            "spec.ports[1].targetPort: Invalid value: \"-\": must contain at least one letter (a-z)",
            "spec.ports[1].targetPort: Invalid value: \"-\": must not begin or end with a hyphen",
            "spec.ports[2].name: Required value",
            "spec.ports[0].nodePort: Forbidden: may not be used when `type` is 'ClusterIP'",
            "spec.ports[2].nodePort: Forbidden: may not be used when `type` is 'ClusterIP'",
            "spec.ports[1]: Duplicate value: {\"Name\":\"\",\"Protocol\":\"TCP\",\"AppProtocol\":null,\"Port\":80,\"TargetPort\":0,\"NodePort\":0}",
        ],
    );
}

#[test]
fn fields_must_match_service_type() {
    check_create(
        KIND,
        &service(
            r#""type":"ExternalName","externalName":"Bad_Name.","clusterIP":"1.2.3.4","clusterIPs":["1.2.3.4"]"#,
        ),
        &[
            "spec.clusterIPs: Forbidden: may not be set for ExternalName services",
            "spec.externalName: Invalid value: \"Bad_Name\": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')",
        ],
    );

    check_create(
        KIND,
        &service(
            r#""ports":[{"port":80}],"loadBalancerSourceRanges":["10.0.0.0/8"," 10.0.0.1/8"],"allocateLoadBalancerNodePorts":false,
                "externalTrafficPolicy":"Local","healthCheckNodePort":30100,"internalTrafficPolicy":"Both","loadBalancerClass":"x",
                "sessionAffinity":"Sticky","trafficDistribution":"Odd""#,
        ),
        &[
            "spec.sessionAffinity: Unsupported value: \"Sticky\": supported values: \"ClientIP\", \"None\"",
            "spec.LoadBalancerSourceRanges: Forbidden: may only be used when `type` is 'LoadBalancer'",
            "spec.LoadBalancerSourceRanges[1]: Invalid value: \"10.0.0.1/8\": must not have bits set beyond the prefix length",
            "spec.allocateLoadBalancerNodePorts: Forbidden: may only be used when `type` is 'LoadBalancer'",
            "spec.loadBalancerClass: Forbidden: may only be used when `type` is 'LoadBalancer'",
            "spec.externalTrafficPolicy: Invalid value: \"Local\": may only be set for externally-accessible services",
            "spec.healthCheckNodePort: Invalid value: 30100: may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'",
            "spec.internalTrafficPolicy: Unsupported value: \"Both\": supported values: \"Cluster\", \"Local\"",
            "spec.trafficDistribution: Unsupported value: \"Odd\": supported values: \"PreferClose\", \"PreferSameZone\", \"PreferSameNode\"",
        ],
    );
}

#[test]
fn cluster_ips_have_different_families() {
    let both = r#""clusterIP":"10.0.0.1","clusterIPs":["10.0.0.1","fd00::1"]"#;
    check_create(
        KIND,
        &service(&json_text!("ports": [{"port": 80}], ..both, "ipFamilies": ["IPv4", "IPv6"])),
        &[],
    );

    check_create(
        KIND,
        &service(&json_text!(
            "ports": [{"port": 80}], ..both, "ipFamilies": ["IPv6"], "externalIPs": ["127.0.0.1"]
        )),
        &[
            "spec.clusterIPs[0]: Invalid value: \"10.0.0.1\": expected an IPv6 value as indicated by `ipFamilies[0]`",
            "spec.externalIPs[0]: Invalid value: \"127.0.0.1\": may not be in the loopback range (127.0.0.0/8, ::1/128)",
        ],
    );

    check_create(
        KIND,
        &service(r#""ports":[{"port":80}],"clusterIPs":["10.96.5.5","10.96.5.6"]"#),
        &[
            "spec.clusterIPs: Invalid value: [\"10.96.5.5\",\"10.96.5.6\"]: must be empty when `clusterIP` is not specified",
            "spec.clusterIPs: Invalid value: [\"10.96.5.5\",\"10.96.5.6\"]: may specify no more than one IP for each IP family",
        ],
    );
}

#[test]
fn primary_cluster_ip_is_immutable() {
    let with_cluster_ips = |addresses: &str, more: &str| {
        let first = addresses.split(',').next().unwrap_or_default();
        service(&json_text!("ports": [{"port": 80}], "clusterIP": first, "clusterIPs": [addresses], ..more))
    };
    let dual_stack = r#""10.0.0.1","fd00::1""#;

    check_update(KIND, "", &with_cluster_ips(r#""10.0.0.1""#, ""), &with_cluster_ips(dual_stack, ""), &[]);
    check_update(
        KIND,
        "",
        &with_cluster_ips(r#""10.0.0.1""#, ""),
        &with_cluster_ips(r#""10.0.0.2""#, ""),
        &["spec.clusterIPs[0]: Invalid value: [\"10.0.0.2\"]: may not change once set"],
    );

    check_update(
        KIND,
        "",
        &with_cluster_ips(dual_stack, ""),
        &with_cluster_ips(r#""10.0.0.1""#, r#","ipFamilyPolicy":"PreferDualStack""#),
        &[
            "spec.ipFamilyPolicy: Invalid value: \"PreferDualStack\": must be set to 'SingleStack' when releasing the secondary clusterIP",
        ],
    );
}

#[test]
fn load_balancer_status_is_validated() {
    let load_balancer = |ingress: &str| {
        json_text!({
            "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]},
            "status": {"loadBalancer": {"ingress": [ingress]}}
        })
    };

    check_update(
        KIND,
        "status",
        &load_balancer(r#"{"ip":"01.2.3.4"}"#),
        &load_balancer(
            r#"{"ip":"01.2.3.4"},{"ip":"1.2.3.04","ipMode":"Odd"},{"hostname":"1.2.3.4","ipMode":"VIP"}"#,
        ),
        &[
            "status.loadBalancer.ingress[1].ip: Invalid value: \"1.2.3.04\": must not have leading 0s",
            "status.loadBalancer.ingress[1].ipMode: Unsupported value: \"Odd\": supported values: \"Proxy\", \"VIP\"",
            "status.loadBalancer.ingress[2].ipMode: Forbidden: may not be specified when `ip` is not set",
            "status.loadBalancer.ingress[2].hostname: Invalid value: \"1.2.3.4\": must be a DNS name, not an IP address",
        ],
    );
}

#[test]
fn fields_without_effect_cause_warnings() {
    let load_balancer = r#""type":"LoadBalancer","externalIPs":["2001:db8:0::1"],"externalName":"x.com","loadBalancerIP":"2001:db8:0::5",
        "clusterIP":"10.96.0.7","clusterIPs":["10.96.0.7"],"ports":[{"port":80}],"trafficDistribution":"PreferClose""#;
    assert_eq!(
        create_warnings(KIND, &service(load_balancer)),
        [
            "spec.externalIPs[0]: IPv6 address \"2001:db8:0::1\" should be in RFC 5952 canonical format (\"2001:db8::1\")",
            "spec.externalIPs is deprecated and may no longer be implemented in some clusters",
            "spec.loadBalancerIP: IPv6 address \"2001:db8:0::5\" should be in RFC 5952 canonical format (\"2001:db8::5\")",
            "spec.externalName is ignored when spec.type is not \"ExternalName\"",
            "spec.trafficDistribution: \"PreferClose\" is deprecated; use \"PreferSameZone\"",
        ]
    );

    let headless = r#""clusterIP":"None","clusterIPs":["None"],"externalIPs":["1.2.3.4"],"loadBalancerIP":"1.2.3.5",
        "sessionAffinity":"ClientIP""#;
    assert_eq!(
        create_warnings(KIND, &service(headless)),
        [
            "spec.loadBalancerIP is ignored for headless services",
            "spec.externalIPs is ignored for headless services",
            "spec.SessionAffinity is ignored for headless services",
        ]
    );
}

#[test]
fn ambiguous_address_of_a_load_balancer_causes_a_warning() {
    let text = br#"{"status":{"loadBalancer":{"ingress":[{"hostname":"h"},{"ip":"010.1.1.1"}]}}}"#;
    let service = parse(text).unwrap();
    let service = FieldValue::root(&service, definition("io.k8s.api.core.v1.Service"));

    assert_eq!(
        Service.subresource_warnings(&service, &service, "status"),
        [r#"status.loadBalancer.ingress[1]: non-standard IP address "010.1.1.1" is invalid: use "10.1.1.1""#]
    );
}
