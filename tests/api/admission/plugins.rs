//! Plugins that read the file of `--admission-control-config-file`, and the errors of that file.

use super::start;
use crate::fixtures::{PODS, plain_pod, pod_spec, with};
use pintle_tests::{Apiserver, Directory, MEMORY, Planned, Protocol, TOKEN, WebhookServer, request};
use serde_json::{Value as Json, json};

/// Writes the file with the settings of one plugin, and returns its flag.
fn settings(directory: &Directory, plugin: &str, configuration: &Json) -> String {
    let plugins = json!([{"name": plugin, "configuration": configuration}]);
    let file = json!({
        "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration", "plugins": plugins,
    });
    directory.write_flag("--admission-control-config-file", "admission.json", &file.to_string())
}

fn pod_security(more: &Json) -> Json {
    let api_version = "pod-security.admission.config.k8s.io/v1";
    with(json!({"apiVersion": api_version, "kind": "PodSecurityConfiguration"}), more)
}

#[tokio::test]
async fn pod_security_has_defaults_and_exemptions() {
    let directory = Directory::new();
    let configuration =
        json!({"defaults": {"enforce": "restricted"}, "exemptions": {"namespaces": ["kube-system"]}});
    let mut cluster = start(&[&settings(&directory, "PodSecurity", &pod_security(&configuration))]).await;

    let message = cluster.error(403, "POST", PODS, &plain_pod("p")).await;
    let violation = r#"violates PodSecurity "restricted:latest": allowPrivilegeEscalation != false"#;
    assert!(message.contains(violation), "{message}");
    cluster.ok("POST", "/api/v1/namespaces/kube-system/pods", &plain_pod("p")).await;

    let labels = json!({
        "pod-security.kubernetes.io/enforce": "baseline", "pod-security.kubernetes.io/warn": "restricted",
    });
    cluster.ok("PATCH", "/api/v1/namespaces/default", &json!({"metadata": {"labels": labels}})).await;
    let reply = cluster.send("POST", PODS, &plain_pod("p")).await;
    assert_eq!(reply.status, 201);
    assert!(reply.header("warning").contains("would violate PodSecurity"), "{reply:?}");
}

/// Kubernetes publishes the pods; without them the test is skipped.
#[tokio::test]
async fn pod_security_judges_the_sample_pods() {
    let Some(samples) = pintle_tests::external_data("kubernetes/pod-security") else { return };
    let mut cluster = start(&["--allow-privileged"]).await;
    for level in ["baseline", "restricted"] {
        let namespace =
            json!({"metadata": {"name": level, "labels": {"pod-security.kubernetes.io/enforce": level}}});
        cluster.ok("POST", "/api/v1/namespaces", &namespace).await;

        let mut connection = cluster.server.connect(Protocol::H2).await;
        for outcome in ["pass", "fail"] {
            for entry in std::fs::read_dir(samples.join(level).join(outcome)).unwrap() {
                let file = entry.unwrap().path();
                // The names are those of the checks, which are no valid names of objects.
                let name = file.file_stem().unwrap().to_str().unwrap();
                let pod =
                    std::fs::read_to_string(&file).unwrap().replace(&format!("name: {name}"), "name: sample");
                let headers = [("authorization", TOKEN), ("content-type", "application/yaml")];
                let path = format!("/api/v1/namespaces/{level}/pods?dryRun=All");
                let reply = connection.send(request("POST", &path, &headers, pod)).await.unwrap();

                // Validation comes first, and allows an unmasked /proc only in a user namespace.
                let is_invalid = reply.text().contains("`hostUsers` must be false");
                let is_expected = if outcome == "pass" {
                    reply.status == 201
                } else {
                    reply.text().contains("violates PodSecurity") || is_invalid
                };
                assert!(is_expected, "{}: {}", file.display(), reply.text());
            }
        }
    }
}

#[tokio::test]
async fn image_policy_sees_every_list_of_containers() {
    let deny_bad = |review: &str| {
        let status = json!({"allowed": !review.contains("bad:1"), "reason": "not signed"});
        json!({"apiVersion": "imagepolicy.k8s.io/v1alpha1", "kind": "ImageReview", "status": status})
            .to_string()
    };

    let directory = Directory::new();
    let backend = WebhookServer::start(Planned::Computed(deny_bad)).await;
    let policy =
        json!({"imagePolicy": {"kubeConfigFile": backend.kubeconfig(directory.path(), "kubeconfig")}});
    let flag = settings(&directory, "ImagePolicyWebhook", &policy);
    let mut cluster = start(&[&flag, "--enable-admission-plugins=ImagePolicyWebhook"]).await;

    cluster.ok("POST", PODS, &plain_pod("good")).await;
    let bad = json!([{"name": "other", "image": "bad:1"}]);
    for list in ["containers", "initContainers"] {
        let spec = with(pod_spec(), &json!({list: bad}));
        let pod = json!({"metadata": {"name": "p"}, "spec": spec});
        let message = cluster.error(403, "POST", PODS, &pod).await;
        assert!(message.ends_with("denied one or more images: not signed"), "{list}: {message}");
    }

    let ephemeral = json!({"spec": {"ephemeralContainers": bad}}).to_string();
    cluster.error(403, "PATCH", &format!("{PODS}/good/ephemeralcontainers"), &ephemeral).await;
}

#[tokio::test]
async fn invalid_settings_stop_the_start() {
    let first = Directory::new();
    let second = Directory::new();
    for (flag, problem) in [
        ("--enable-admission-plugins=Nothing".to_owned(), "Nothing"),
        ("--admission-control-config-file=missing.yaml".to_owned(), "cannot read missing.yaml"),
        ("--enable-admission-plugins=ImagePolicyWebhook".to_owned(), "imagePolicy.kubeConfigFile is missing"),
        (
            settings(&first, "PodSecurity", &pod_security(&json!({"defaults": {"enforce": "strict"}}))),
            "defaults.enforce",
        ),
        (
            settings(&second, "PodSecurity", &pod_security(&json!({"default": {}}))),
            r#"unknown field "default""#,
        ),
    ] {
        Apiserver::run(&[MEMORY, &flag]).await.assert_failure(problem);
    }
}
