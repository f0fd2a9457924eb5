//! No part of a configuration file is dropped silently: it applies, stops the start, or is named in a
//! warning.

use super::start;
use crate::fixtures::{PODS, plain_pod};
use pintle_tests::{Apiserver, Directory, MEMORY};
use serde_json::json;

const ADMISSION: &str = "apiVersion: apiserver.config.k8s.io/v1\nkind: AdmissionConfiguration\n";
const EMPTY_DOCUMENT: &str = "---\n# Licence\n---\n";
const SECOND_DOCUMENT: &str = "\n---\npassword: hunter2\n";

/// Writes a file that is named after its flag, and returns the flag.
fn file_flag(directory: &Directory, flag: &str, text: &str) -> String {
    directory.write_flag(&format!("--{flag}"), flag, text)
}

fn assert_warning(log: &str, file: &str, text: &str) {
    assert!(log.lines().any(|line| line.contains(file) && line.contains(text)), "{file}: {text}\n{log}");
}

#[tokio::test]
async fn ignored_admission_settings_are_named_and_the_others_apply() {
    let directory = Directory::new();
    let selectors =
        "PodNodeSelectorPluginConfig: {clusterDefaultNodeSelector: zone=a, clusterDefault: zone=b}";
    directory.write("selectors.yaml", &format!("{EMPTY_DOCUMENT}{selectors}\nother: hunter2"));

    let limits = json!({
        "apiVersion": "eventratelimit.admission.k8s.io/v1alpha1", "kind": "Configuration", "metadata": {},
        "limits": [{"type": "Server", "qps": 50, "burst": 50}],
    });
    let tolerations = json!({
        "apiVersion": "podtolerationrestriction.admission.k8s.io/v1alpha1", "kind": "Configuration",
        "whitelist": [{"operator": "Exists", "Key": "a"}],
    });
    let plugins = json!([
        {"name": "PodNodeSelector", "path": "selectors.yaml"},
        {"name": "PodNodeSelector", "path": "second.yaml"},
        {"name": "EventRateLimit", "path": "limits.yaml", "configuration": limits},
        {"name": "PodTolerationRestriction", "configuration": tolerations},
        {"name": "ImagePolicyWebhook", "path": "images.yaml"},
        {"name": "LimitRanger", "configuration": {}},
        {"name": "PodSecurityPolicy"},
    ]);

    let text = format!("{ADMISSION}plugins: {plugins}{SECOND_DOCUMENT}");
    let enabled = "--enable-admission-plugins=PodNodeSelector,EventRateLimit,PodTolerationRestriction";
    let mut cluster = start(&[&file_flag(&directory, "admission-control-config-file", &text), enabled]).await;

    let created = cluster.ok("POST", PODS, &plain_pod("p")).await;
    assert_eq!(created.text_at(&["spec", "nodeSelector", "zone"]), "a");

    let log = cluster.server.log().replace('\\', "");
    for warning in [
        "ignoring all from line 4",
        r#""PodNodeSelector": only the first entry"#,
        r#""EventRateLimit": path is not read"#,
        r#"unknown field "metadata""#,
        r#"toleration in whitelist: unknown field "Key""#,
        r#""ImagePolicyWebhook": the plugin is not enabled"#,
        r#""LimitRanger": the plugin has no settings"#,
        r#""PodSecurityPolicy": the plugin is unknown"#,
    ] {
        assert_warning(&log, "admission-control-config-file", warning);
    }
    assert_warning(&log, "selectors.yaml", r#"unknown field "other""#);
    assert_warning(&log, "selectors.yaml", "clusterDefault is neither");
    assert!(!log.contains("hunter2"), "{log}");
}

#[tokio::test]
async fn first_document_that_is_not_empty_is_read_and_later_ones_are_named() {
    let directory = Directory::new();
    let head = "apiVersion: apiserver.config.k8s.io/v1\nkind: ";
    let files = [
        ("authentication-config", format!("{head}AuthenticationConfiguration")),
        (
            "authorization-config",
            format!("{head}AuthorizationConfiguration\nauthorizers: [{{type: RBAC, name: rbac}}]"),
        ),
        ("tracing-config-file", format!("{head}TracingConfiguration\nendpoint: 127.0.0.1:1")),
        ("audit-policy-file", "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: None}]".to_owned()),
    ];
    let flags = files
        .each_ref()
        .map(|(flag, text)| file_flag(&directory, flag, &format!("{EMPTY_DOCUMENT}{text}{SECOND_DOCUMENT}")));
    let mut flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    flags.push("--audit-log-path=-");

    let log = start(&flags).await.server.log();
    for (flag, _) in files {
        assert_warning(&log, flag, "only the first document is read");
    }
    assert!(!log.contains("hunter2"), "{log}");
}

#[tokio::test]
async fn restrictions_that_would_not_apply_stop_the_start() {
    let settings = |plugin: &str, kind: &str, field: &str| {
        let configuration =
            json!({"apiVersion": "apiserver.config.k8s.io/v1", "kind": kind, field: "/manifests"});
        format!("{ADMISSION}plugins: {}", json!([{"name": plugin, "configuration": configuration}]))
    };
    let static_manifests = |plugin, kind| {
        let problem = "requires the ManifestBasedAdmissionControlConfig feature gate";
        (settings(plugin, kind, "staticManifestsDir"), problem)
    };
    let misspelled =
        settings("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyConfiguration", "staticManifests");
    let object = json!({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration"});

    for (text, problem) in [
        static_manifests("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyConfiguration"),
        static_manifests("MutatingAdmissionPolicy", "MutatingAdmissionPolicyConfiguration"),
        static_manifests("ValidatingAdmissionWebhook", "WebhookAdmissionConfiguration"),
        (misspelled, r#"unknown field "staticManifests""#),
        (
            format!("{ADMISSION}plugins: [{{name: PodSecurity}}]\nimagePolicy: {{}}"),
            r#"unknown field "imagePolicy""#,
        ),
        (format!("{object}, \"plugins\": []}}"), "more settings follow the end of the JSON object"),
    ] {
        let directory = Directory::new();
        let flag = file_flag(&directory, "admission-control-config-file", &text);
        Apiserver::run(&[MEMORY, &flag]).await.assert_failure(problem);
    }
}
