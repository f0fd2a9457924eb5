//! Tests of the allocation of cluster IPs and node ports in single-stack and dual-stack clusters.

use super::*;
use IpFamily::{V4, V6};
use pintle_meta::value::parse;
use pintle_testkit::{json_text, quoted};

fn service(spec: &str) -> Value {
    Value::from([("spec", parse(spec.as_bytes()).unwrap())])
}

/// Policy, families, cluster IPs, requested and released IPs of a service; or the errors.
fn allocation(cluster: &[IpFamily], old: Option<&str>, spec: &str) -> String {
    let mut actual = service(spec);
    let old = old.map(service);
    if let Err(errors) = default_allocated(&mut actual, old.as_ref(), cluster, FeatureGates::default()) {
        return errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
    }

    let list = |values: &[Value]| values.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(",");
    let ClusterIpChange { requested, released } = cluster_ip_change(&actual, old.as_ref());
    let requested: Vec<String> = requested
        .into_iter()
        .map(|request| {
            request.address.map_or_else(|| request.family.as_str().to_owned(), |ip| ip.to_string())
        })
        .collect();
    let released: Vec<String> = released.into_iter().map(|ip| ip.to_string()).collect();

    let policy = actual.text_at(&POLICY);
    format!(
        "{policy} {} {} +{} -{}",
        list(families(&actual)),
        list(ips(&actual)),
        requested.join(","),
        released.join(",")
    )
}

#[test]
fn ambiguous_cluster_ips_are_allocated_as_ipv4_and_keep_their_spelling() {
    let address = std::net::IpAddr::from([10, 0, 0, 7]);
    for text in ["10.0.0.007", "::ffff:10.0.0.7"] {
        let sent = service(&json_text!({
            "clusterIP": quoted!("{text}"), "clusterIPs": [quoted!("{text}")], "ipFamilies": ["IPv4"]
        }));
        assert_eq!(cluster_ip_change(&sent, None).requested[0].address, Some(address));
        assert_eq!(allocated_cluster_ips(&sent), [address]);

        let mut actual = sent.clone();
        set_cluster_ip(&mut actual, 0, address);
        assert_eq!(actual, sent);
    }
}

#[test]
fn new_services_get_configured_ip_families() {
    for (cluster, spec, expected) in [
        (&[V4][..], r#"{"type":"ClusterIP"}"#, "SingleStack IPv4  +IPv4 -"),
        (&[V6, V4], r#"{"type":"ClusterIP"}"#, "SingleStack IPv6  +IPv6 -"),
        (
            &[V4],
            r#"{"type":"ClusterIP","ipFamilyPolicy":"PreferDualStack"}"#,
            "PreferDualStack IPv4  +IPv4 -",
        ),
        (
            &[V4, V6],
            r#"{"type":"NodePort","ipFamilyPolicy":"PreferDualStack","ipFamilies":["IPv6"]}"#,
            "PreferDualStack IPv6,IPv4  +IPv6,IPv4 -",
        ),
        (&[V4], r#"{"type":"ClusterIP","clusterIP":"10.0.0.9"}"#, "SingleStack IPv4 10.0.0.9 +10.0.0.9 -"),
        (
            &[V4, V6],
            r#"{"type":"ClusterIP","clusterIP":"fd00::1","ipFamilyPolicy":"RequireDualStack"}"#,
            "RequireDualStack IPv6,IPv4 fd00::1 +fd00::1,IPv4 -",
        ),
        (&[V4], r#"{"type":"ClusterIP","clusterIP":"None"}"#, "RequireDualStack IPv4,IPv6 None + -"),
        (
            &[V4],
            r#"{"type":"ClusterIP","clusterIP":"None","selector":{"a":"b"}}"#,
            "SingleStack IPv4 None + -",
        ),
        (&[V4], r#"{"type":"ExternalName"}"#, "   + -"),
        (
            &[V4],
            r#"{"type":"ClusterIP","ipFamilyPolicy":"RequireDualStack","ipFamilies":["IPv6"]}"#,
            r#"spec.ipFamilyPolicy: Invalid value: "RequireDualStack": this cluster is not configured for dual-stack services; spec.ipFamilies[0]: Invalid value: "IPv6": not configured on this cluster"#,
        ),
        (
            &[V4],
            r#"{"type":"ClusterIP","clusterIP":"fd00::1"}"#,
            r#"spec.clusterIPs[0]: Invalid value: ["fd00::1"]: IPv6 is not configured on this cluster"#,
        ),
        (
            &[V4, V6],
            r#"{"type":"ClusterIP","ipFamilies":["IPv4","IPv6"]}"#,
            r#"spec.ipFamilyPolicy: Invalid value: "SingleStack": must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families are specified"#,
        ),
        (
            &[V4],
            r#"{"type":"ClusterIP","clusterIP":"nope"}"#,
            r#"spec.clusterIPs[0]: Invalid value: "nope": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"#,
        ),
    ] {
        assert_eq!(allocation(cluster, None, spec), expected, "{spec}");
    }
}

#[test]
fn updates_request_and_release_cluster_ips() {
    const SINGLE: &str = r#"{"type":"ClusterIP","clusterIP":"10.0.0.9","clusterIPs":["10.0.0.9"],"ipFamilies":["IPv4"],"ipFamilyPolicy":"SingleStack"}"#;
    const DUAL: &str = r#"{"type":"ClusterIP","clusterIP":"10.0.0.9","clusterIPs":["10.0.0.9","fd00::9"],"ipFamilies":["IPv4","IPv6"],"ipFamilyPolicy":"RequireDualStack"}"#;
    const PREFERS: &str = r#"{"type":"ClusterIP","clusterIP":"10.0.0.9","clusterIPs":["10.0.0.9"],"ipFamilies":["IPv4"],"ipFamilyPolicy":"PreferDualStack"}"#;
    const EXTERNAL_NAME: &str = r#"{"type":"ExternalName"}"#;

    for (old, spec, expected) in [
        // The same document from clients with and without `clusterIPs`.
        (SINGLE, r#"{"type":"ClusterIP"}"#, "SingleStack IPv4 10.0.0.9 + -"),
        (SINGLE, r#"{"type":"NodePort","clusterIP":"10.0.0.9"}"#, "SingleStack IPv4 10.0.0.9 + -"),
        (
            SINGLE,
            r#"{"type":"ClusterIP","ipFamilyPolicy":"PreferDualStack"}"#,
            "PreferDualStack IPv4,IPv6 10.0.0.9 +IPv6 -",
        ),
        // An unchanged service gets no second IP when the cluster becomes dual-stack.
        (PREFERS, PREFERS, "PreferDualStack IPv4 10.0.0.9 + -"),
        (
            DUAL,
            r#"{"type":"ClusterIP","ipFamilyPolicy":"SingleStack","ipFamilies":["IPv4","IPv6"]}"#,
            "SingleStack IPv4 10.0.0.9 + -fd00::9",
        ),
        (
            DUAL,
            r#"{"type":"ClusterIP","clusterIP":"10.0.0.9","clusterIPs":["10.0.0.9"],"ipFamilies":["IPv4"]}"#,
            r#"spec.ipFamilyPolicy: Invalid value: "RequireDualStack": must be 'SingleStack' to release the secondary cluster IP; spec.ipFamilyPolicy: Invalid value: "RequireDualStack": must be 'SingleStack' to release the secondary IP family"#,
        ),
        (DUAL, EXTERNAL_NAME, "   + -10.0.0.9,fd00::9"),
        (EXTERNAL_NAME, r#"{"type":"ClusterIP"}"#, "SingleStack IPv4  +IPv4 -"),
        (
            SINGLE,
            r#"{"type":"ClusterIP","clusterIP":"10.0.0.8"}"#,
            // Validation rejects this change.
            "SingleStack IPv4 10.0.0.8 + -",
        ),
        (
            r#"{"type":"ClusterIP","clusterIP":"None","clusterIPs":["None"],"ipFamilies":["IPv4"],"ipFamilyPolicy":"SingleStack"}"#,
            r#"{"type":"ClusterIP","selector":{"a":"b"}}"#,
            "SingleStack IPv4 None + -",
        ),
    ] {
        assert_eq!(allocation(&[V4, V6], Some(old), spec), expected, "{spec}");
    }
}

#[test]
fn services_without_ip_families_are_defaulted() {
    for (spec, expected) in [
        (r#"{"type":"ClusterIP","clusterIP":"fd00::1"}"#, "SingleStack IPv6 fd00::1"),
        (r#"{"type":"ClusterIP","clusterIP":"None"}"#, "RequireDualStack IPv6,IPv4 None"),
        (r#"{"type":"ClusterIP","clusterIP":"None","selector":{"a":"b"}}"#, "SingleStack IPv6 None"),
        (r#"{"type":"ExternalName"}"#, "  "),
    ] {
        let mut actual = service(spec);
        default_on_read_ip_families(&mut actual, Some(V6));
        let list = |values: &[Value]| values.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(",");
        let text = format!("{} {} {}", actual.text_at(&POLICY), list(families(&actual)), list(ips(&actual)));
        assert_eq!(text, expected, "{spec}");
    }
}

#[test]
fn cluster_ips_are_set_by_index() {
    let mut actual = service(r#"{"clusterIPs":["10.0.0.1"],"clusterIP":"10.0.0.1"}"#);
    set_cluster_ip(&mut actual, 1, "fd00::1".parse().unwrap());
    set_cluster_ip(&mut actual, 0, "10.0.0.2".parse().unwrap());
    assert_eq!(
        actual["spec"],
        parse(br#"{"clusterIPs":["10.0.0.2","fd00::1"],"clusterIP":"10.0.0.2"}"#).unwrap()
    );
}

/// Allocated and released node ports of a service, with the range 30000-30019 of which 30000 and 30001 are in use.
fn node_ports(old: Option<&str>, spec: &str, dry_run: bool) -> String {
    let mut ports = NodePortRange::new(30_000, 30_019);
    for port in [30_000, 30_001] {
        ports.allocate(port).unwrap();
    }

    let mut actual = service(spec);
    let old = old.map(service);
    let mut allocation =
        NodePortAllocation { ports: &mut ports, random: &mut |_| 0, dry_run: dry_run.then(Default::default) };

    match allocate_node_ports(&mut actual, old.as_ref(), &mut allocation) {
        Ok(released) => {
            let ports: Vec<i64> = actual
                .items_at(&["spec", "ports"])
                .iter()
                .map(|port| port["nodePort"].as_int().unwrap_or(0))
                .collect();
            format!("{ports:?} {} -{released:?}", actual["spec"]["healthCheckNodePort"].as_int().unwrap_or(0))
        }
        Err(AllocationError::Invalid(errors)) => errors[0].to_string(),
        Err(AllocationError::Internal(message) | AllocationError::Unclassified(message)) => message,
    }
}

#[test]
fn node_ports_are_allocated_and_released() {
    const NODE_PORT: &str = r#"{"type":"NodePort","ports":[{"port":80,"nodePort":30000,"protocol":"TCP"}]}"#;
    const LOCAL: &str = r#"{"type":"LoadBalancer","externalTrafficPolicy":"Local","healthCheckNodePort":30001,"ports":[{"port":80,"nodePort":30000}]}"#;

    for (old, spec, expected) in [
        (None, r#"{"type":"ClusterIP","ports":[{"port":80}]}"#, "[0] 0 -[]"),
        (None, r#"{"type":"NodePort","ports":[{"port":80},{"port":81}]}"#, "[30016, 30017] 0 -[]"),
        // TCP and UDP of one port share a node port.
        (
            None,
            r#"{"type":"NodePort","ports":[{"port":53},{"port":53,"nodePort":30005}]}"#,
            "[30005, 30005] 0 -[]",
        ),
        (
            None,
            r#"{"type":"LoadBalancer","allocateLoadBalancerNodePorts":false,"ports":[{"port":80},{"port":81,"nodePort":30005}]}"#,
            "[0, 30005] 0 -[]",
        ),
        (
            None,
            r#"{"type":"LoadBalancer","externalTrafficPolicy":"Local","ports":[{"port":80}]}"#,
            "[30016] 30017 -[]",
        ),
        (
            None,
            r#"{"type":"LoadBalancer","externalTrafficPolicy":"Local","healthCheckNodePort":30000}"#,
            "failed to allocate requested HealthCheck NodePort 30000: provided port is already allocated",
        ),
        (
            None,
            r#"{"type":"NodePort","ports":[{"port":80},{"port":81,"nodePort":30000}]}"#,
            "spec.ports[1].nodePort: Invalid value: 30000: provided port is already allocated",
        ),
        (
            None,
            r#"{"type":"NodePort","ports":[{"port":81,"nodePort":99999}]}"#,
            "spec.ports[0].nodePort: Invalid value: 99999: provided port is not in the valid range. The range of valid ports is 30000-30019",
        ),
        (Some(NODE_PORT), r#"{"type":"ClusterIP","ports":[{"port":80}]}"#, "[0] 0 -[30000]"),
        (
            Some(NODE_PORT),
            r#"{"type":"NodePort","ports":[{"port":80,"nodePort":30000},{"port":81}]}"#,
            "[30000, 30016] 0 -[]",
        ),
        (
            Some(NODE_PORT),
            r#"{"type":"NodePort","ports":[{"port":80,"nodePort":30003}]}"#,
            "[30003] 0 -[30000]",
        ),
        (
            Some(NODE_PORT),
            r#"{"type":"NodePort","ports":[{"port":80,"nodePort":30003,"protocol":"TCP"},{"port":81,"nodePort":30003,"protocol":"TCP"}]}"#,
            "duplicate nodePort: {TCP 30003}",
        ),
        (Some(LOCAL), r#"{"type":"ClusterIP","ports":[{"port":80}]}"#, "[0] 0 -[30000, 30001]"),
        (
            Some(NODE_PORT),
            r#"{"type":"LoadBalancer","externalTrafficPolicy":"Local","ports":[{"port":80,"nodePort":30000}]}"#,
            "[30000] 30016 -[]",
        ),
    ] {
        assert_eq!(node_ports(old, spec, false), expected, "{spec}");
    }

    assert_eq!(allocated_node_ports(&service(LOCAL)), [30_000, 30_001]);
}

#[test]
fn dry_run_makes_up_node_ports_outside_of_the_range() {
    let dry_run = |ports: &str| node_ports(None, &json_text!({"type": "NodePort", "ports": ports}), true);

    assert_eq!(dry_run(r#"[{"port":80},{"port":81}]"#), "[32769, 32770] 0 -[]");
    assert_eq!(dry_run(r#"[{"port":80,"nodePort":99},{"port":81}]"#), "[99, 100] 0 -[]");
    assert!(dry_run(r#"[{"port":80,"nodePort":30000}]"#).contains("already allocated"));
    assert!(
        dry_run(r#"[{"port":80,"nodePort":99},{"port":81,"nodePort":99}]"#).contains("already allocated")
    );
}

#[test]
fn dry_run_makes_up_the_health_check_node_port() {
    let dry_run = |ports: &str| {
        let spec = json_text!({"type": "LoadBalancer", "externalTrafficPolicy": "Local", "ports": ports});
        node_ports(None, &spec, true)
    };

    assert_eq!(dry_run(r#"[{"port":80}]"#), "[32769] 32770 -[]");
    assert_eq!(dry_run(r#"[{"port":80,"nodePort":1}]"#), "[1] 2 -[]");
}

#[test]
fn updates_keep_allocated_node_ports() {
    let old = r#"{"type":"LoadBalancer","externalTrafficPolicy":"Local","healthCheckNodePort":30009,
        "ports":[{"name":"a","port":80,"nodePort":30001},{"name":"b","port":81,"nodePort":30002}]}"#;
    let mut actual = service(
        r#"{"type":"LoadBalancer","externalTrafficPolicy":"Local","ports":[{"name":"b","port":80},
            {"name":"a","port":81},{"name":"c","port":82,"nodePort":30002}]}"#,
    );

    default_allocated(&mut actual, Some(&service(old)), &[V4], FeatureGates::default()).unwrap();

    let ports: Vec<i64> = actual
        .items_at(&["spec", "ports"])
        .iter()
        .map(|port| port["nodePort"].as_int().unwrap_or(0))
        .collect();
    assert_eq!(ports, [0, 30_001, 30_002]);
    assert_eq!(actual["spec"]["healthCheckNodePort"], Value::Int(30_009));
}
