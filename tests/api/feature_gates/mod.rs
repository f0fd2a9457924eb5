//! `--feature-gates`. The text files have requests, and the responses of a kube-apiserver with the same gates. It is
//! 1.36, unless the file names another version:
//!
//! ```text
//! # Gate                            the server has this gate switched; the requests below show it
//! $NAME = text                      replaces `$NAME` in later lines
//! $NAME := /pointer                 the same, with a text of the last response
//! [as USER] METHOD PATH [JSON]      a request of the administrator or of another user; PATCH is a merge patch
//! TABLE PATH                        a GET of a table
//!   CODE /pointer JSON              its status code, and one value of its response: null if there is none
//! ```

use crate::fixtures::CONFIG_MAPS;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_testkit::pki::private_key;
use pintle_tests::{Apiserver, Connection, Directory, MEMORY, Protocol, TOKEN, request};
use serde_json::json;
use std::cmp::Reverse;

#[tokio::test]
async fn gates_can_be_enabled_and_stored_values_survive_a_restart_without_them() {
    let data = Directory::new();
    let storage = format!("--embedded-storage={}", data.path().display());

    replay(include_str!("enabled.txt"), true, &[&storage]).await;
    replay(include_str!("stored.txt"), false, &[&storage]).await;
}

#[tokio::test]
async fn gates_that_are_on_by_default_can_be_disabled() {
    replay(include_str!("disabled.txt"), false, &[MEMORY]).await;
}

#[tokio::test]
async fn groups_have_the_rules_and_tables_of_1_37() {
    replay(include_str!("as_1_37_groups.txt"), true, &[MEMORY, "--emulated-version=1.37"]).await;
}

#[tokio::test]
async fn features_that_1_37_promotes_respond_as_in_1_36_with_their_gates() {
    const PROMOTED: [&str; 9] = [
        "ClusterTrustBundle",
        "ClusterTrustBundleProjection",
        "DRADeviceTaintRules",
        "HPAScaleToZero",
        "MaxUnavailableStatefulSet",
        "PodCertificateRequest",
        "SELinuxMount",
        "StorageVersionMigrator",
        "VolumeLimitScaling",
    ];
    const CHANGES: [(&str, &str); 3] = [
        // Errors show the new field `user` of a projection.
        (r#"\"Path\":\"p\"}"#, r#"\"Path\":\"p\",\"User\":null}"#),
        // The migrator can no longer create objects.
        (r#"["create","list","patch"]"#, r#"["list","patch"]"#),
        // A kubelet can request a certificate only of a signer that the pod names.
        (
            r#""serviceAccountName":"s"}}"#,
            r#""serviceAccountName":"s","volumes":[{"name":"v","projected":{"sources":[$SOURCE]}}]}}"#,
        ),
    ];
    const SOURCE: &str =
        r#"$SOURCE = {"podCertificate":{"signerName":"a.io/b","keyType":"ED25519","keyPath":"k"}}"#;

    // Without their headings, the sections switch no gate.
    let (variables, sections) = include_str!("enabled.txt").split_once("\n# ").unwrap();
    let mut file = format!("{SOURCE}\n{variables}");
    for (gate, requests) in sections.split("\n# ").filter_map(|section| section.split_once('\n')) {
        if PROMOTED.contains(&gate) {
            file.extend(requests.split_inclusive('\n').map(through_v1));
        }
    }
    for (before, after) in CHANGES {
        file = file.replace(before, after);
    }

    replay(&file, true, &[MEMORY, "--emulated-version=1.37"]).await;
}

/// A line with v1 in place of a beta version, unless it has a field that v1 lacks.
fn through_v1(line: &str) -> String {
    if line.contains(r#""pkixPublicKey":"#) {
        return line.to_owned();
    }
    line.replace("/v1beta1/", "/v1/").replace("/v1beta2/", "/v1/")
}

#[tokio::test]
async fn gates_can_be_disabled_without_those_that_they_depend_on() {
    replay(include_str!("disabled_alone.txt"), false, &[MEMORY]).await;
}

#[tokio::test]
async fn earlier_version_has_its_defaults_and_can_disable_gates_that_are_locked_later() {
    replay(include_str!("as_1_34.txt"), false, &[MEMORY, "--emulated-version=1.34"]).await;
}

#[tokio::test]
async fn gate_that_can_not_be_honored_stops_the_start() {
    let ended = Apiserver::run(&[MEMORY, "--feature-gates=ProcMountType=false"]).await;

    assert_ne!(ended.code, Some(0));
    assert!(ended.stderr.contains("ProcMountType=false can not be honored"), "{}", ended.stderr);
}

#[tokio::test]
async fn log_metrics_and_http_show_which_gates_are_in_effect() {
    let server = Apiserver::in_memory(&[
        "--feature-gates=kube:HPAScaleToZero=true,EnvFiles=false,MemoryQoS=true,APIServingWithRoutine=true",
        "--feature-gates=APIResponseCompression=false,UnauthenticatedHTTP2DOSMitigation=false,WatchList=false",
    ])
    .await;

    metrics_have_the_gates(&server).await;
    log_names_gates_without_effect(&server);
    large_response_is_not_compressed(&server).await;
    unauthenticated_connection_stays_open(&server).await;
    initial_events_have_no_end(&server).await;
    server.stop().await;
}

async fn metrics_have_the_gates(server: &Apiserver) {
    let metrics = server.get("/metrics").await;
    for series in [
        r#"kubernetes_feature_enabled{name="HPAScaleToZero",stage="ALPHA"} 1"#,
        r#"kubernetes_feature_enabled{name="EnvFiles",stage="BETA"} 0"#,
        r#"kubernetes_feature_enabled{name="MemoryQoS",stage="ALPHA"} 1"#,
        r#"kubernetes_feature_enabled{name="CBORServingAndStorage",stage="ALPHA"} 0"#,
        r#"kubernetes_feature_enabled{name="SidecarContainers",stage=""} 1"#,
    ] {
        assert!(metrics.text().lines().any(|line| line == series), "{series}");
    }
}

fn log_names_gates_without_effect(server: &Apiserver) {
    let log = server.log();
    let warnings: Vec<&str> = log.lines().filter(|line| line.contains("--feature-gates: ")).collect();
    assert!(
        matches!(warnings[..], [only] if only.contains("APIServingWithRoutine=true has no effect")),
        "{log}"
    );
}

async fn large_response_is_not_compressed(server: &Apiserver) {
    let object = json!({"metadata": {"name": "large"}, "data": {"a": "a".repeat(200_000)}}).to_string();
    let headers =
        [("authorization", TOKEN), ("content-type", "application/json"), ("accept-encoding", "gzip")];
    let create = request("POST", CONFIG_MAPS, &headers, object);

    let reply = server.connect(Protocol::H2).await.send(create).await.unwrap();
    assert_eq!(reply.status, 201);
    assert!(!reply.headers.contains_key("content-encoding"));
}

async fn unauthenticated_connection_stays_open(server: &Apiserver) {
    let mut connection = server.connect(Protocol::H2).await;
    for _ in 0..5 {
        assert_eq!(connection.get("/version", &[]).await.status, 200);
    }
}

/// With `WatchList`, an annotated bookmark follows the existing objects.
async fn initial_events_have_no_end(server: &Apiserver) {
    let events = server.get("/api/v1/namespaces?watch=true&allowWatchBookmarks=true&timeoutSeconds=1").await;
    assert_eq!(events.status, 200);
    assert!(!events.text().contains("k8s.io/initial-events-end"), "{}", events.text());
}

/// Sends the requests of a file to a new server, and reports all responses that differ.
async fn replay(file: &str, is_enabled: bool, flags: &[&str]) {
    let files = Directory::new();
    let server = start(file, is_enabled, flags, &files).await;
    let mut connection = server.connect(Protocol::H2).await;
    let mut variables: Vec<(String, String)> = Vec::new();
    let mut differences = Vec::new();
    let mut last = Exchange::default();

    for line in file.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if line.starts_with('$') {
            variables.push(variable(line, &last.response));
            // `$C` must not replace the start of `$CA`.
            variables.sort_by_key(|(name, _)| Reverse(name.len()));
            continue;
        }

        let line = variables.iter().fold(line.to_owned(), |line, (name, text)| line.replace(name, text));
        match line.strip_prefix("  ") {
            Some(expected) => differences.extend(last.difference(expected)),
            None => last = send(&mut connection, &line).await,
        }
    }

    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
    server.stop().await;
}

async fn start(file: &str, is_enabled: bool, flags: &[&str], files: &Directory) -> Apiserver {
    let gates = file.lines().filter_map(|line| line.strip_prefix("# ")).filter(|name| !name.contains(' '));
    let gates: Vec<String> = gates.map(|name| format!("{name}={is_enabled}")).collect();
    let key = files.write("tokens.key", &private_key());

    let common: [&str; 8] = [
        &format!("--feature-gates={}", gates.join(",")),
        "--runtime-config=api/all=true",
        "--authorization-mode=Node,RBAC",
        "--enable-admission-plugins=NodeRestriction",
        "--disable-admission-plugins=ServiceAccount",
        "--service-account-issuer=https://kubernetes.test",
        &format!("--service-account-key-file={}", key.display()),
        &format!("--service-account-signing-key-file={}", key.display()),
    ];
    Apiserver::ready(&[&common[..], flags].concat()).await
}

fn variable(line: &str, response: &Value) -> (String, String) {
    let (name, definition) = line.split_once(' ').unwrap();
    let text = match definition.strip_prefix(":= ") {
        Some(pointer) => at(response, pointer).as_str().unwrap(),
        None => definition.strip_prefix("= ").unwrap(),
    };
    (name.to_owned(), text.to_owned())
}

/// Value at a JSON pointer; null if there is none.
fn at<'a>(document: &'a Value, pointer: &str) -> &'a Value {
    pointer.split('/').skip(1).fold(document, |value, step| match step.parse::<usize>() {
        Ok(index) => value.items_at(&[]).get(index).unwrap_or(&Value::Null),
        Err(_) => &value[step],
    })
}

/// A request and its response.
#[derive(Debug, Default)]
struct Exchange {
    request: String,
    code: u16,
    response: Value,
}

async fn send(connection: &mut Connection, line: &str) -> Exchange {
    let mut headers = vec![("authorization", TOKEN)];
    let mut rest = line;
    if let Some((user, after)) = line.strip_prefix("as ").and_then(|rest| rest.split_once(' ')) {
        let group = if user.starts_with("system:node:") { "system:nodes" } else { "system:authenticated" };
        headers.extend([("impersonate-user", user), ("impersonate-group", group)]);
        rest = after;
    }

    let (mut method, rest) = rest.split_once(' ').unwrap();
    if method == "TABLE" {
        method = "GET";
        headers.push(("accept", "application/json;as=Table;v=v1;g=meta.k8s.io"));
    }

    let (path, body) = rest.split_once(' ').unwrap_or((rest, ""));
    let content_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    headers.push(("content-type", content_type));

    let reply = connection.send(request(method, path, &headers, body.to_owned())).await.unwrap();
    Exchange { request: line.to_owned(), code: reply.status, response: reply.json() }
}

impl Exchange {
    /// Description of the difference from `CODE /pointer JSON`, if there is one.
    fn difference(&self, expected: &str) -> Option<String> {
        let (code, rest) = expected.split_once(' ').unwrap();
        let (pointer, json) = rest.split_once(' ').unwrap();
        let value = parse(json.as_bytes()).unwrap();

        let found = at(&self.response, pointer);
        if code == self.code.to_string() && *found == value {
            return None;
        }
        Some(format!("{}\nexpected: {expected}\nfound: {} {:?}", self.request, self.code, self.response))
    }
}
