//! Tests of `pintle-load soak` with a server. They are too short for a trend: the long suite `soak` judges that.

use crate::load;
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_testkit::process;
use pintle_tests::program;
use pintle_tests::{Directory, Identity, Protocol, Server};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tokio::process::Child;
use tokio::time::{sleep, timeout};

const RUN_MAX: Duration = Duration::from_secs(240);
const NODES: &str = "/api/v1/nodes";
const NAMESPACES: &str = "/api/v1/namespaces";
const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
const OTHER_COLLECTIONS: [&str; 12] = [
    "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
    "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations",
    "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies",
    "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings",
    "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies",
    "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings",
    "/apis/rbac.authorization.k8s.io/v1/roles",
    "/apis/rbac.authorization.k8s.io/v1/rolebindings",
    "/api/v1/configmaps",
    "/api/v1/events",
    "/api/v1/pods",
    "/api/v1/serviceaccounts",
];

fn with_controllers() -> Server {
    Server::start_with(Arc::new(Directory::new()), &["--in-memory"])
}

async fn list(server: &Server, collection: &str) -> Vec<Value> {
    let response = server.connect(Identity::Admin, Protocol::H2).await.get(collection, &[]).await;
    assert_eq!(response.status, 200, "{collection}");
    parse(&response.body).unwrap().items_at(&["items"]).to_vec()
}

/// Objects whose name or namespace looks like that of a soak test.
async fn soak_objects(server: &Server) -> Vec<String> {
    let mut names = Vec::new();
    for collection in [NODES, NAMESPACES, WEBHOOKS].into_iter().chain(OTHER_COLLECTIONS) {
        for object in list(server, collection).await {
            names.push(format!("{collection}/{}/{}", object.namespace(), object.name()));
        }
    }
    names.retain(|name| name.contains("soak"));
    names
}

/// Starts a long test, and waits until it has a Pod.
async fn start_soak(server: &Server) -> Child {
    let mut command = load(server, "soak --rate 1000");
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();

    let has_pod = async {
        while list(server, "/api/v1/pods").await.is_empty() {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(RUN_MAX, has_pod).await.unwrap();
    child
}

#[tokio::test]
async fn short_run_is_unknown_and_deletes_only_its_objects_without_controllers() {
    let server = Server::in_memory();
    let mut connection = server.connect(Identity::Admin, Protocol::H2).await;
    let of_another_run = r#"{"metadata":{"name":"load-soak-other",
        "labels":{"app.kubernetes.io/managed-by":"pintle-load","pintle-load/run":"other"}}}"#;
    for collection in [NODES, NAMESPACES, WEBHOOKS] {
        assert_eq!(connection.post(collection, of_another_run).await.status, 201);
    }
    let before = soak_objects(&server).await;

    let json = server.kubeconfig().with_file_name("soak.json");
    let plot = server.kubeconfig().with_file_name("soak.html");
    let mut command = load(&server, "soak --rounds 6 --rate 1000 --webhook-address 127.0.0.1");
    command.arg("--json-file").arg(&json).arg("--plot").arg(&plot);
    let ended = program::run(command, "", RUN_MAX).await;

    assert_eq!(ended.code, Some(4), "{ended:#?}");
    assert!(ended.stdout.ends_with("verdict: unknown: the run is too short\n"), "{ended:#?}");
    assert!(!ended.stdout.contains("level") && !ended.stdout.contains(" 0 webhook calls"), "{ended:#?}");
    assert_eq!(soak_objects(&server).await, before);
    assert_eq!(std::fs::read_to_string(plot).unwrap().matches("<svg").count(), 7);

    // Without --pid, the server's metrics have all but the bytes written.
    let results = parse(&std::fs::read(json).unwrap()).unwrap();
    let samples = |name| results.items_at(&["quantities", name, "samples"]).len();
    assert_eq!(["memory", "descriptors", "tasks", "series", "latency"].map(samples), [6; 5]);
    assert_eq!(samples("written"), 0);
    server.stop().await;
}

#[tokio::test]
async fn interrupted_run_reports_and_leaves_nothing() {
    let server = with_controllers();
    let soak = start_soak(&server).await;

    for node in list(&server, NODES).await {
        assert_eq!(node.items_at(&["spec", "taints"])[0].text_at(&["effect"]), "NoSchedule");
    }
    for pod in list(&server, "/api/v1/pods").await {
        assert!(pod.text_at(&["spec", "nodeName"]).starts_with("load-soak-"), "{pod:?}");
    }

    process::signal(soak.id().unwrap(), process::Signal::INT);
    let output = timeout(RUN_MAX, soak.wait_with_output()).await.unwrap().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("verdict: unknown"), "{output:?}");
    assert_eq!(soak_objects(&server).await, [""; 0]);
    server.stop().await;
}

#[tokio::test]
async fn webhooks_and_policies_of_a_killed_run_match_nothing_else_and_clean_deletes_them() {
    let server = with_controllers();
    start_soak(&server).await.kill().await.unwrap();
    assert!(!list(&server, WEBHOOKS).await.is_empty());

    let mut connection = server.connect(Identity::Admin, Protocol::H2).await;
    let config_map = r#"{"metadata":{"name":"other"},"data":{"denied":""}}"#;
    let created = connection.post("/api/v1/namespaces/default/configmaps", config_map).await;
    assert_eq!(parse(&created.body).unwrap()["data"], parse(br#"{"denied":""}"#).unwrap());

    let cleaned = program::run(load(&server, "clean"), "", RUN_MAX).await;
    assert_eq!(cleaned.code, Some(0), "{cleaned:#?}");
    let is_clean = async {
        while !soak_objects(&server).await.is_empty() {
            sleep(Duration::from_millis(200)).await;
        }
    };
    timeout(RUN_MAX, is_clean).await.unwrap();
    server.stop().await;
}
