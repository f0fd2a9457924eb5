//! Values that can't be decrypted: they stop only their resource, are named, come back, and can be deleted.

use super::{ConfigFile, RELOAD, SECRETS, UNSAFE, encryption, key, object, rows, start_unready};
use crate::support::CONFIG_MAPS;
use pintle_tests::member::ctl;
use pintle_tests::{Apiserver, Cluster, Directory, TOKEN, request};

const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";

#[tokio::test]
async fn missing_key_stops_only_its_resource_until_it_is_back() {
    let directory = Directory::new();
    let storage = format!("--embedded-storage={}", directory.path().join("data").display());
    let endpoints = format!("--endpoints=unix://{}", directory.path().join("data/etcd.sock").display());
    let config = ConfigFile::new(directory.path().join("keys.yaml"), &[&key("aesgcm", "first")]);

    let mut api = Cluster::start_with(&[&storage, &config.flag()]).await;
    corrupt_object_is_deleted_with_the_option(&mut api, &endpoints).await;
    api.ok("POST", SECRETS, &object("a")).await;
    api.ok("POST", SECRETS, &object("b")).await;
    drop(api);

    config.set(&[&key("aesgcm", "second")]);
    let gate = "--feature-gates=AllowUnsafeMalformedObjectDeletion=true";
    let mut api = start_unready(&[&storage, &config.flag(), RELOAD, gate], "informer-sync").await;

    let message = api.error(500, "GET", SECRETS, "").await;
    for part in ["/registry/secrets/default/a", r#"the aesgcm key "first""#, "/registry/secrets/default/b"] {
        assert!(message.contains(part), "{message}");
    }
    api.error(500, "PATCH", &format!("{SECRETS}/a"), "{}").await;
    api.ok("POST", CONFIG_MAPS, &object("a")).await;
    assert_eq!(api.names(CONFIG_MAPS).await, ["a"]);

    let status = encryption(&api.server, "status").await;
    status.assert_failure("stored values that can't be decrypted: 2");
    assert_eq!(rows(&status.stdout), ["secrets aesgcm first unreadable 2"]);

    config.set(&[&key("aesgcm", "first")]);
    api.server.until("/readyz", 200).await;
    assert_eq!(api.names(SECRETS).await, ["a", "b"]);
    gate_rejects_the_option_for_other_objects(&mut api).await;
}

async fn corrupt_object_is_deleted_with_the_option(api: &mut Cluster, endpoints: &str) {
    let path = format!("{SECRETS}/corrupt");
    for value in ["k8s:enc:aescbc:v1:lost:0123456789abcdef0123456789abcdef", "k8s:enc:aesgcm:v1:first:short"]
    {
        ctl(&[endpoints, "put", "/registry/secrets/default/corrupt", value]).await.assert_success();
        let message = api.error(500, "DELETE", &path, "").await;
        let expected = "unable to decrypt the value of /registry/secrets/default/corrupt";
        assert!(message.contains(expected), "{message}");
    }

    let role = r#"{"metadata": {"name": "a"},
        "rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["delete"]}]}"#;
    let binding = r#"{"metadata": {"name": "a"},
        "roleRef": {"kind": "Role", "name": "a"}, "subjects": [{"kind": "User", "name": "bob"}]}"#;
    api.ok("POST", &format!("{RBAC}/roles"), role).await;
    api.ok("POST", &format!("{RBAC}/rolebindings"), binding).await;

    let as_bob =
        [("authorization", TOKEN), ("impersonate-user", "bob"), ("content-type", "application/json")];
    let denied = api.client.send(request("DELETE", &path, &as_bob, UNSAFE)).await.unwrap();
    assert_eq!(denied.status, 403);
    assert!(denied.text().contains("unsafe-delete-ignore-read-errors"), "{}", denied.text());
    for method in ["GET", "POST"] {
        let denied = api.client.send(request(method, "/debug/encryption", &as_bob, "")).await.unwrap();
        assert_eq!(denied.status, 403);
    }

    api.error(422, "DELETE", &path, &UNSAFE.replace('}', r#", "dryRun": ["All"]}"#)).await;
    let status =
        api.ok("DELETE", &format!("{path}?ignoreStoreReadErrorWithClusterBreakingPotential=true"), "").await;
    assert_eq!(status.text_at(&["details", "kind"]), "Secret");
    assert!(api.names(SECRETS).await.is_empty());

    // Without the gate, kube-apiserver ignores the option.
    api.ok("POST", SECRETS, &object("corrupt")).await;
    api.ok("DELETE", &path, UNSAFE).await;
}

async fn gate_rejects_the_option_for_other_objects(api: &mut Cluster) {
    assert_eq!(
        api.error(422, "DELETE", &format!("{SECRETS}/a"), UNSAFE).await,
        "secrets \"a\" is invalid: ignoreStoreReadErrorWithClusterBreakingPotential: Invalid value: true: is \
         exclusively used to delete corrupt object(s), try again by removing this option"
    );
    let message = api.error(422, "DELETE", SECRETS, UNSAFE).await;
    assert!(message.contains("is not allowed with DELETECOLLECTION"), "{message}");
    assert_eq!(api.names(SECRETS).await, ["a", "b"]);
}

#[tokio::test]
async fn invalid_file_stops_the_start() {
    let directory = Directory::new();
    let config = ConfigFile::new(directory.path().join("keys.yaml"), &[]);
    let ended = Apiserver::run(&["--embedded-storage=memory", &config.flag()]).await;

    ended.assert_failure("keys.yaml: resources[0].providers: Required value");
}
