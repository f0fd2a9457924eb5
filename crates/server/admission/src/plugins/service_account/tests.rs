//! Accounts, tokens and secrets of new pods.

use super::*;
use crate::WatchedResource::ServiceAccounts;
use crate::testing::{FakeLister, Json, TestRequest, json};

fn accounts() -> FakeLister {
    FakeLister::default()
        .with(ServiceAccounts, r#"{"metadata":{"name":"default"},"imagePullSecrets":[{"name":"pull"}]}"#)
        .with(ServiceAccounts, r#"{"metadata":{"name":"still"},"automountServiceAccountToken":false}"#)
        .with(
            ServiceAccounts,
            r#"{"metadata":{"name":"strict","annotations":{"kubernetes.io/enforce-mountable-secrets":"true"}},
                "automountServiceAccountToken":false,"secrets":[{"name":"mine"}]}"#,
        )
}

fn mutated_pod(spec: &Json) -> Result<Value, String> {
    TestRequest::pod(spec).mutated(&ServiceAccount::new(), &accounts())
}

fn forbidden(why: &str) -> String {
    format!("pods \"p\" is forbidden: {why}")
}

#[test]
fn create_sets_account_and_its_pull_secrets() {
    let pod = mutated_pod(&json!({"containers": [{"name": "c"}]})).unwrap();
    assert_eq!((pod.text_at(&NAME), pod.text_at(&["spec", "serviceAccount"])), (DEFAULT, DEFAULT));
    assert_eq!(pod.items_at(&["spec", PULL_SECRETS])[0].text_at(&["name"]), "pull");

    let own = mutated_pod(&json!({"serviceAccountName": "default", "imagePullSecrets": [{"name": "own"}]}))
        .unwrap();
    assert_eq!(own.items_at(&["spec", PULL_SECRETS])[0].text_at(&["name"]), "own");

    let message = "error looking up service account ns/ghost: serviceaccount \"ghost\" not found";
    assert_eq!(mutated_pod(&json!({"serviceAccountName": "ghost"})), Err(forbidden(message)));
}

#[test]
fn token_is_mounted_unless_path_is_in_use() {
    const PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
    let mounting =
        |name, volume, path| json!({"name": name, "volumeMounts": [{"name": volume, "mountPath": path}]});
    let containers = [json!({"name": "c"}), mounting("d", "own", PATH)];
    let spec = json!({"initContainers": [mounting("i", "x", "/x")], "containers": containers});
    let pod = mutated_pod(&spec).unwrap();

    let volume = &pod.items_at(&["spec", "volumes"])[0];
    let name = volume.text_at(&["name"]);
    assert!(name.starts_with("kube-api-access-") && name.len() == 21, "{name}");

    let mounts = |list, at: usize| {
        let container = &pod.items_at(&["spec", list])[at];
        container.items_at(&["volumeMounts"]).iter().map(|mount| mount.text_at(&["name"])).collect::<Vec<_>>()
    };
    assert_eq!(mounts("initContainers", 0), ["x", name]);
    assert_eq!(mounts("containers", 0), [name]);
    assert_eq!(mounts("containers", 1), ["own"]);

    let again =
        json!({"volumes": [{"name": "kube-api-access-x", "emptyDir": {}}], "containers": [{"name": "c"}]});
    assert_eq!(mutated_pod(&again).unwrap().items_at(&["spec", "volumes"]).len(), 1);
}

#[test]
fn automount_setting_of_pod_overrides_account() {
    for (mut spec, volumes) in [
        (json!({"automountServiceAccountToken": false}), 0),
        (json!({"serviceAccountName": "still"}), 0),
        (json!({"automountServiceAccountToken": true, "serviceAccountName": "still"}), 1),
    ] {
        spec["containers"] = json!([{"name": "c"}]);
        assert_eq!(mutated_pod(&spec).unwrap().items_at(&["spec", "volumes"]).len(), volumes, "{spec}");
    }
}

#[test]
fn enforced_account_rejects_unlisted_secrets() {
    let tail = "is not allowed because service account strict does not reference that secret";
    let variable = json!({"name": "E", "valueFrom": {"secretKeyRef": {"name": "other", "key": "k"}}});
    for (mut spec, why) in [
        (json!({"volumes": [{"name": "v", "secret": {"secretName": "mine"}}]}), None),
        (
            json!({"volumes": [{"name": "v", "secret": {"secretName": "other"}}]}),
            Some(format!("volume with secret.secretName=\"other\" {tail}")),
        ),
        (
            json!({"containers": [{"name": "c", "env": [variable]}]}),
            Some(format!("container c with envVar E referencing secret.secretName=\"other\" {tail}")),
        ),
        (
            json!({"initContainers": [{"name": "i", "envFrom": [{"secretRef": {"name": "other"}}]}]}),
            Some(format!("init container i with envFrom referencing secret.secretName=\"other\" {tail}")),
        ),
        (
            json!({"imagePullSecrets": [{"name": "other"}]}),
            Some(
                "imagePullSecrets[0].name=\"other\" is not allowed because service account strict does not reference \
                 that imagePullSecret"
                    .to_owned(),
            ),
        ),
    ] {
        spec["serviceAccountName"] = json!("strict");
        let outcome = mutated_pod(&spec).map(drop);
        assert_eq!(outcome, why.map_or(Ok(()), |why| Err(forbidden(&why))), "{spec}");
    }

    let pod = r#"{"spec":{"serviceAccountName":"strict","ephemeralContainers":[{"name":"e","envFrom":[{"secretRef":{"name":"other"}}]}]}}"#;
    let request = TestRequest::update("v1/Pod", pod, pod).through("ephemeralcontainers");
    let message =
        format!("ephemeral container e with envFrom referencing secret.secretName=\"other\" {tail}");
    assert_eq!(request.validated(&ServiceAccount::new(), &accounts()), Err(message));
}

#[test]
fn mirror_pods_are_not_changed() {
    let metadata = json!({"name": "p", "annotations": {"kubernetes.io/config.mirror": "x"}});
    let token = json!({"serviceAccountToken": {"path": "t"}});

    for (spec, why) in [
        (json!({"containers": [{"name": "c"}]}), None),
        (json!({"serviceAccountName": "default"}), Some("a mirror pod may not reference service accounts")),
        (
            json!({"volumes": [{"name": "v", "azureFile": {"secretName": "s", "shareName": "x"}}]}),
            Some("a mirror pod may not reference secrets"),
        ),
        (
            json!({"volumes": [{"name": "v", "projected": {"sources": [token]}}]}),
            Some("a mirror pod may not use ServiceAccountToken volume projections"),
        ),
    ] {
        let pod = TestRequest::create("v1/Pod", &json!({"metadata": metadata, "spec": spec}));
        let outcome = pod.mutated(&ServiceAccount::new(), &accounts());
        match why {
            None => assert!(outcome.unwrap().text_at(&NAME).is_empty()),
            Some(why) => assert_eq!(outcome, Err(forbidden(why))),
        }
    }
}
