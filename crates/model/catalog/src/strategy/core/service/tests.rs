//! Tests of the defaults and table cells of services.

use super::*;
use crate::cells::tests::{check, check_default};
use pintle_meta::value::parse;

#[test]
fn traffic_policies_default_by_type() {
    check_default(
        &Service,
        "v1",
        &[
            (
                r#"{"spec":{"type":"ClusterIP","sessionAffinity":"None","sessionAffinityConfig":{},"ports":[{"port":80}]}}"#,
                r#"{"spec":{"type":"ClusterIP","sessionAffinity":"None","internalTrafficPolicy":"Cluster",
                    "ports":[{"port":80,"targetPort":80}]}}"#,
            ),
            (
                r#"{"spec":{"type":"ClusterIP","externalIPs":["1.1.1.1"],"ports":[{"port":80,"targetPort":"web"}]}}"#,
                r#"{"spec":{"type":"ClusterIP","externalIPs":["1.1.1.1"],"externalTrafficPolicy":"Cluster",
                    "internalTrafficPolicy":"Cluster","ports":[{"port":80,"targetPort":"web"}]}}"#,
            ),
            (
                r#"{"spec":{"type":"LoadBalancer","sessionAffinity":"ClientIP","sessionAffinityConfig":{"clientIP":{}}},
                    "status":{"loadBalancer":{"ingress":[{"ip":"1.1.1.1"},{"hostname":"h"}]}}}"#,
                r#"{"spec":{"type":"LoadBalancer","sessionAffinity":"ClientIP","allocateLoadBalancerNodePorts":true,
                    "sessionAffinityConfig":{"clientIP":{"timeoutSeconds":10800}},
                    "externalTrafficPolicy":"Cluster","internalTrafficPolicy":"Cluster"},
                    "status":{"loadBalancer":{"ingress":[{"ip":"1.1.1.1","ipMode":"VIP"},{"hostname":"h"}]}}}"#,
            ),
            (
                r#"{"spec":{"type":"ExternalName","externalName":"e"}}"#,
                r#"{"spec":{"type":"ExternalName","externalName":"e"}}"#,
            ),
        ],
    );
}

#[test]
fn cells_match_kube_apiserver() {
    check(
        &Service,
        &[
            (r#"{"spec":{"type":"ClusterIP"}}"#, r#"["<none>","<none>","<none>"]"#),
            (
                r#"{"spec":{"type":"NodePort","clusterIPs":["10.0.0.1","fd00::1"],"externalIPs":["1.1.1.1","2.2.2.2"],
                    "ports":[{"port":80,"nodePort":30080,"protocol":"TCP"},{"port":53,"protocol":"UDP"}]}}"#,
                r#"["10.0.0.1","1.1.1.1,2.2.2.2","80:30080/TCP,53/UDP"]"#,
            ),
            (r#"{"spec":{"type":"LoadBalancer"}}"#, r#"["<none>","<pending>","<none>"]"#),
            (
                r#"{"spec":{"type":"LoadBalancer","externalIPs":["9.9.9.9"]},
                    "status":{"loadBalancer":{"ingress":[{"hostname":"h"},{"ip":"1.1.1.1"},{}]}}}"#,
                r#"["<none>","1.1.1.1,h,9.9.9.9","<none>"]"#,
            ),
            (r#"{"spec":{"type":"ExternalName","externalName":"e"}}"#, r#"["<none>","e","<none>"]"#),
            (r#"{"spec":{"type":"Odd"}}"#, r#"["<none>","<unknown>","<none>"]"#),
        ],
    );
}

#[test]
fn type_change_drops_unchanged_fields() {
    let old = r#"{"type":"LoadBalancer","clusterIP":"a","clusterIPs":["a"],"ipFamilies":["IPv4"],"ports":[{"port":1,"nodePort":3}],
            "externalTrafficPolicy":"Local","healthCheckNodePort":4,"allocateLoadBalancerNodePorts":true}"#;
    for (spec, expected) in [
        (
            r#"{"type":"ClusterIP","clusterIP":"a","clusterIPs":["a"],"ipFamilies":["IPv4"],"ports":[{"port":1,"nodePort":3}],
                    "externalTrafficPolicy":"Local","healthCheckNodePort":4,"allocateLoadBalancerNodePorts":true}"#,
            r#"{"type":"ClusterIP","clusterIP":"a","clusterIPs":["a"],"ipFamilies":["IPv4"],"ports":[{"port":1}]}"#,
        ),
        (
            r#"{"type":"ExternalName","clusterIP":"b","clusterIPs":["a"],"ipFamilies":["IPv4"],"ports":[{"port":1,"nodePort":9}],
                    "externalTrafficPolicy":"Cluster"}"#,
            r#"{"type":"ExternalName","clusterIP":"b","clusterIPs":["a"],"ports":[{"port":1,"nodePort":9}],
                    "externalTrafficPolicy":"Cluster"}"#,
        ),
    ] {
        let object = |spec: &str| {
            let status = parse(br#"{"loadBalancer":{"ingress":[{"ip":"1.1.1.1"}]}}"#).unwrap();
            Value::from([("spec", parse(spec.as_bytes()).unwrap()), ("status", status)])
        };
        let mut service = object(spec);

        drop_type_dependent_fields(&mut service, &object(old));
        assert_eq!(service["spec"], parse(expected.as_bytes()).unwrap());
        assert_eq!(service["status"], parse(br#"{"loadBalancer":{}}"#).unwrap());
    }
}
