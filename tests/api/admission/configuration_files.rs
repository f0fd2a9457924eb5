//! No part of a configuration file is dropped silently: it applies, or stops the start.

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

#[tokio::test]
async fn first_document_that_is_not_empty_is_read() {
    let directory = Directory::new();
    let selectors = "PodNodeSelectorPluginConfig: {clusterDefaultNodeSelector: zone=a}";
    directory.write("selectors.yaml", &format!("{EMPTY_DOCUMENT}{selectors}"));

    let head = "apiVersion: apiserver.config.k8s.io/v1\nkind: ";
    let files = [
        (
            "admission-control-config-file",
            format!("{ADMISSION}plugins: [{{name: PodNodeSelector, path: selectors.yaml}}]"),
        ),
        ("authentication-config", format!("{head}AuthenticationConfiguration")),
        (
            "authorization-config",
            format!("{head}AuthorizationConfiguration\nauthorizers: [{{type: RBAC, name: rbac}}]"),
        ),
        ("audit-policy-file", "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: None}]".to_owned()),
        // Only a file that protects nothing may have a second document.
        (
            "tracing-config-file",
            format!("{head}TracingConfiguration\nendpoint: 127.0.0.1:1{SECOND_DOCUMENT}"),
        ),
    ];
    let flags = files.map(|(flag, text)| file_flag(&directory, flag, &format!("{EMPTY_DOCUMENT}{text}")));
    let mut flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    flags.extend(["--audit-log-path=-", "--enable-admission-plugins=PodNodeSelector"]);
    let mut cluster = start(&flags).await;

    let created = cluster.ok("POST", PODS, &plain_pod("p")).await;
    assert_eq!(created.text_at(&["spec", "nodeSelector", "zone"]), "a");

    let log = cluster.server.log();
    assert!(log.contains("only the first document is read") && !log.contains("hunter2"), "{log}");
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
        (format!("{object}, \"plugins\": []}}"), "the invalid text after the first document"),
        (format!("{ADMISSION}{SECOND_DOCUMENT}"), "a second document begins in line 4"),
        (format!("{ADMISSION}plugins: [{{name: ImagePolicyWebhook, path: a}}]"), "the plugin is not enabled"),
    ] {
        let directory = Directory::new();
        let flag = file_flag(&directory, "admission-control-config-file", &text);
        Apiserver::run(&[MEMORY, &flag]).await.assert_failure(problem);
    }
}
