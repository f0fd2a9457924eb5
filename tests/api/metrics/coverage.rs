//! Every metric of kube-apiserver is served or listed in `docs/metrics.md` with a reason.

use crate::ready;
use crate::scrape::Scrape;
use pintle_apiserver::metrics::{DEFINITIONS, Definition, MetricType, Stability};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Metrics of kube-apiserver 1.36, beside this repository. The comparison is skipped without it.
const PUBLISHED: &str = "../shared/kubernetes/metrics.tsv";
/// Heading of the list.
const NOT_SERVED: &str = "## Metrics that are not served";

/// Row of the table: name, type, stability, labels, buckets, and whether a new server has it.
struct Published {
    name: String,
    metric_type: String,
    stability: String,
    labels: BTreeSet<String>,
    buckets: Vec<f64>,
}

fn top() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

fn published() -> Option<Vec<Published>> {
    let places = [top().join(PUBLISHED), top().join("..").join(PUBLISHED)];
    let text = places.iter().find_map(|place| std::fs::read_to_string(place).ok())?;
    let read = |line: &str| {
        let fields: Vec<&str> = line.split('\t').collect();
        let buckets = fields[4].split(',').filter(|bound| !matches!(*bound, "" | "+Inf"));
        Published {
            name: fields[0].to_owned(),
            metric_type: fields[1].to_owned(),
            stability: fields[2].to_owned(),
            labels: fields[3].split(',').filter(|label| !label.is_empty()).map(str::to_owned).collect(),
            buckets: buckets.map(|bound| bound.parse().unwrap()).collect(),
        }
    };
    Some(text.lines().skip(1).map(read).collect())
}

/// Names in the first column of the list, with `*` for any suffix.
fn not_served() -> Vec<String> {
    let page = std::fs::read_to_string(top().join("docs/metrics.md")).unwrap();
    let (_, list) = page.split_once(NOT_SERVED).unwrap();
    let rows = list.lines().filter_map(|line| line.strip_prefix("| `"));
    let names = rows.flat_map(|row| row.split(" | ").next().unwrap().split(", "));
    names.map(|name| name.trim_matches('`').to_owned()).collect()
}

fn matches(pattern: &str, name: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix))
}

fn definition(name: &str) -> Option<&'static Definition> {
    DEFINITIONS.iter().find(|definition| definition.name == name)
}

#[test]
fn every_metric_is_served_or_listed() {
    let patterns = not_served();
    for definition in DEFINITIONS {
        let listed = patterns.iter().find(|pattern| matches(pattern, definition.name));
        assert_eq!(listed, None, "{} is served", definition.name);
    }
    let Some(published) = published() else { return };
    for row in &published {
        let listed: Vec<_> = patterns.iter().filter(|pattern| matches(pattern, &row.name)).collect();
        let served = definition(&row.name);
        assert_eq!(listed.len() + usize::from(served.is_some()), 1, "{}: {listed:?}", row.name);
        let Some(served) = served else { continue };
        let stability = match served.stability {
            Some(Stability::Stable) => "STABLE",
            Some(Stability::Beta) => "BETA",
            Some(Stability::Alpha) => "ALPHA",
            None => "",
        };
        assert_eq!(stability, row.stability, "{}", row.name);
        let (metric_type, buckets) = match served.metric_type {
            MetricType::Counter | MetricType::CounterFromStart => ("counter", &[][..]),
            MetricType::Gauge => ("gauge", &[][..]),
            MetricType::Histogram(bounds) => ("histogram", bounds),
        };
        // Metrics with a collector of their own are gauges.
        assert_eq!(metric_type, row.metric_type.replace("custom", "gauge"), "{}", row.name);
        assert_eq!(buckets, row.buckets, "{}", row.name);
    }
    for pattern in patterns {
        assert!(published.iter().any(|row| matches(&pattern, &row.name)), "kube-apiserver has no {pattern}");
    }
}

/// Sends requests that reach policies, pod security, and webhooks and an extension server that are down.
async fn use_extensions(server: &pintle_tests::Apiserver) {
    let create = async |path: &str, name: &str, members: &str, status: u16| {
        let reply = server.post(path, format!(r#"{{"metadata":{{"name":"{name}"}},{members}}}"#)).await;
        assert_eq!(reply.status, status, "{path}: {}", reply.text());
    };
    let dead = r#""clientConfig":{"url":"https://127.0.0.1:1/"}"#;
    let rules = r#"[{"apiGroups":[""],"apiVersions":["v1"],"operations":["CREATE"],"resources":["pods"]}]"#;
    let webhook = |name: &str, policy: &str, condition: &str| {
        let settings =
            format!(r#""failurePolicy":"{policy}","sideEffects":"None","admissionReviewVersions":["v1"]"#);
        format!(
            r#"{{"name":"{name}.example.com",{dead},"rules":{rules},{settings},"matchConditions":[{{"name":"c","expression":"{condition}"}}]}}"#
        )
    };
    let webhooks = [
        webhook("a", "Ignore", "true"),
        webhook("b", "Ignore", "false"),
        webhook("c", "Ignore", "object.absent == 1"),
        webhook("d", "Fail", "true"),
    ];
    let constraints = format!(r#""matchConstraints":{{"resourceRules":{rules}}}"#);
    let mutation = r#""reinvocationPolicy":"Never","mutations":[{"patchType":"ApplyConfiguration","applyConfiguration":{"expression":"Object{}"}}]"#;
    for (resource, members) in [
        ("validatingwebhookconfigurations", format!(r#""webhooks":[{}]"#, webhooks.join(","))),
        (
            "validatingadmissionpolicies",
            format!(r#""spec":{{{constraints},"validations":[{{"expression":"false"}}]}}"#),
        ),
        (
            "validatingadmissionpolicybindings",
            r#""spec":{"policyName":"a","validationActions":["Warn"]}"#.to_owned(),
        ),
        ("mutatingadmissionpolicies", format!(r#""spec":{{{constraints},{mutation}}}"#)),
        ("mutatingadmissionpolicybindings", r#""spec":{"policyName":"a"}"#.to_owned()),
    ] {
        create(&format!("/apis/admissionregistration.k8s.io/v1/{resource}"), "a", &members, 201).await;
    }
    create("/api/v1/namespaces/default/serviceaccounts", "default", r#""secrets":[]"#, 201).await;
    create(
        "/api/v1/namespaces/default/pods",
        "a",
        r#""spec":{"containers":[{"name":"a","image":"a"}]}"#,
        500,
    )
    .await;

    let version = |name: &str| {
        format!(
            r#"{{"name":"{name}","served":true,"storage":{},"schema":{{"openAPIV3Schema":{{"type":"object"}}}}}}"#,
            name == "v1"
        )
    };
    let conversion = format!(
        r#""conversion":{{"strategy":"Webhook","webhook":{{"conversionReviewVersions":["v1"],{dead}}}}}"#
    );
    let names = r#""group":"example.com","scope":"Cluster","names":{"plural":"foos","kind":"Foo"}"#;
    let definition =
        format!(r#""spec":{{{names},"versions":[{},{}],{conversion}}}"#, version("v1"), version("v2"));
    create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "foos.example.com", &definition, 201)
        .await;
    create("/apis/example.com/v2/foos", "a", r#""apiVersion":"example.com/v2","kind":"Foo""#, 500).await;

    let extension = r#""spec":{"group":"a.io","version":"v1","groupPriorityMinimum":1,"versionPriority":1,"service":{"namespace":"a","name":"a"}}"#;
    create("/apis/apiregistration.k8s.io/v1/apiservices", "v1.a.io", extension, 201).await;
    server.until("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/pintle-api-services", 200).await;
}

#[tokio::test]
async fn scrape_has_the_published_types_and_labels() {
    let server = ready(&[]).await;
    let object = r#"{"metadata":{"name":"a"}}"#;
    assert_eq!(server.post("/api/v1/namespaces/default/configmaps", object).await.status, 201);
    server.get("/api/v1/namespaces/default/endpoints").await;
    server.get("/api/v1/namespaces/default/configmaps?watch=1&timeoutSeconds=1&resourceVersion=1").await;
    server
        .get(
            "/api/v1/namespaces?watch=1&timeoutSeconds=1&sendInitialEvents=true&allowWatchBookmarks=true\
             &resourceVersionMatch=NotOlderThan",
        )
        .await;
    use_extensions(&server).await;
    let mut scrape = Scrape::of(&server).await;
    let health = Scrape::at(&server, "/metrics/slis").await;
    assert_eq!(
        health.types.keys().collect::<Vec<_>>(),
        ["kubernetes_healthcheck", "kubernetes_healthchecks_total"]
    );
    assert!(scrape.types.keys().all(|name| !health.types.contains_key(name)));
    scrape.types.extend(health.types);
    scrape.helped.extend(health.helped);
    scrape.samples.extend(health.samples);
    // These need a configuration file, audit policy, invalid stored label, timeout, or slow client.
    let conditional = [
        "apiserver_audit_error_total",
        "apiserver_audit_level_total",
        "apiserver_authentication_config_controller_automatic_reload_last_timestamp_seconds",
        "apiserver_authentication_config_controller_automatic_reloads_total",
        "apiserver_authorization_config_controller_automatic_reload_last_timestamp_seconds",
        "apiserver_authorization_config_controller_automatic_reloads_total",
        "apiserver_authorization_match_condition_evaluation_errors_total",
        "apiserver_authorization_match_condition_evaluation_seconds",
        "apiserver_authorization_match_condition_exclusions_total",
        "apiserver_client_certificate_expiration_seconds",
        "apiserver_request_terminations_total",
        "apiserver_terminated_watchers_total",
        "pintle_watch_latency_seconds",
        "pod_security_errors_total",
        "pod_security_exemptions_total",
    ];
    let missing: Vec<_> =
        DEFINITIONS.iter().map(|known| known.name).filter(|name| !scrape.types.contains_key(*name)).collect();
    assert!(missing.iter().all(|name| conditional.contains(name)), "{missing:?}");
    for name in scrape.types.keys() {
        assert!(scrape.helped.contains(name), "{name} has no help text");
        let is_of_process = name.starts_with("process_") || name.starts_with("go_");
        assert!(is_of_process || definition(name).is_some(), "{name} is not defined");
    }
    for row in published().unwrap_or_default() {
        let wanted: BTreeSet<_> = row.labels.iter().map(String::as_str).collect();
        for sample in scrape.of_metric(&row.name) {
            let labels = sample.labels.keys().map(String::as_str).filter(|label| *label != "le");
            assert_eq!(labels.collect::<BTreeSet<_>>(), wanted, "{}", row.name);
        }
    }
    server.stop().await;
}
