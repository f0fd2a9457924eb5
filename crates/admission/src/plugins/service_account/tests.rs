//! Accounts, tokens and secrets of new pods.

use super::*;
use crate::testing::{FakeLister, TestRequest};

const POD: &str = r#""containers":[{"name":"c"}]"#;

fn accounts() -> FakeLister {
    FakeLister::default()
        .with(
            WatchedResource::ServiceAccounts,
            r#"{"metadata":{"name":"default"},"imagePullSecrets":[{"name":"pull"}]}"#,
        )
        .with(
            WatchedResource::ServiceAccounts,
            r#"{"metadata":{"name":"still"},"automountServiceAccountToken":false}"#,
        )
        .with(
            WatchedResource::ServiceAccounts,
            r#"{"metadata":{"name":"strict","annotations":{"kubernetes.io/enforce-mountable-secrets":"true"}},
                "automountServiceAccountToken":false,"secrets":[{"name":"mine"}]}"#,
        )
}

fn request(spec: &str) -> TestRequest {
    TestRequest::create("v1/Pod", &format!(r#"{{"metadata":{{"name":"p"}},"spec":{{{spec}}}}}"#))
}

fn mutated_pod(spec: &str) -> Result<Value, String> {
    request(spec).mutated(&ServiceAccount::new(), &accounts())
}

fn forbidden(why: &str) -> String {
    format!("pods \"p\" is forbidden: {why}")
}

#[test]
fn create_sets_account_and_its_pull_secrets() {
    let pod = mutated_pod(POD).unwrap();
    assert_eq!((pod.text_at(&NAME), pod.text_at(&["spec", "serviceAccount"])), (DEFAULT, DEFAULT));
    assert_eq!(pod.items_at(&["spec", PULL_SECRETS])[0].text_at(&["name"]), "pull");

    let own = mutated_pod(r#""serviceAccountName":"default","imagePullSecrets":[{"name":"own"}]"#).unwrap();
    assert_eq!(own.items_at(&["spec", PULL_SECRETS])[0].text_at(&["name"]), "own");

    let message = "error looking up service account ns/ghost: serviceaccount \"ghost\" not found";
    assert_eq!(mutated_pod(r#""serviceAccountName":"ghost""#), Err(forbidden(message)));
}

#[test]
fn token_is_mounted_unless_path_is_in_use() {
    const PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
    let pod = mutated_pod(&format!(
        r#""initContainers":[{{"name":"i","volumeMounts":[{{"name":"x","mountPath":"/x"}}]}}],
           "containers":[{{"name":"c"}},{{"name":"d","volumeMounts":[{{"name":"own","mountPath":"{PATH}"}}]}}]"#
    ))
    .unwrap();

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
        mutated_pod(&format!(r#""volumes":[{{"name":"kube-api-access-x","emptyDir":{{}}}}],{POD}"#)).unwrap();
    assert_eq!(again.items_at(&["spec", "volumes"]).len(), 1);
}

#[test]
fn automount_setting_of_pod_overrides_account() {
    let volumes = |spec: &str| mutated_pod(spec).unwrap().items_at(&["spec", "volumes"]).len();
    assert_eq!(volumes(&format!(r#""automountServiceAccountToken":false,{POD}"#)), 0);
    assert_eq!(volumes(&format!(r#""serviceAccountName":"still",{POD}"#)), 0);
    let own = format!(r#""automountServiceAccountToken":true,"serviceAccountName":"still",{POD}"#);
    assert_eq!(volumes(&own), 1);
}

#[test]
fn enforced_account_rejects_unlisted_secrets() {
    let tail = "is not allowed because service account strict does not reference that secret";
    for (spec, why) in [
        (r#""volumes":[{"name":"v","secret":{"secretName":"mine"}}]"#, None),
        (
            r#""volumes":[{"name":"v","secret":{"secretName":"other"}}]"#,
            Some(format!("volume with secret.secretName=\"other\" {tail}")),
        ),
        (
            r#""containers":[{"name":"c","env":[{"name":"E","valueFrom":{"secretKeyRef":{"name":"other","key":"k"}}}]}]"#,
            Some(format!("container c with envVar E referencing secret.secretName=\"other\" {tail}")),
        ),
        (
            r#""initContainers":[{"name":"i","envFrom":[{"secretRef":{"name":"other"}}]}]"#,
            Some(format!("init container i with envFrom referencing secret.secretName=\"other\" {tail}")),
        ),
        (
            r#""imagePullSecrets":[{"name":"other"}]"#,
            Some(
                "imagePullSecrets[0].name=\"other\" is not allowed because service account strict does not reference \
                 that imagePullSecret"
                    .to_owned(),
            ),
        ),
    ] {
        let outcome = mutated_pod(&format!(r#""serviceAccountName":"strict",{spec}"#)).map(drop);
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
    for (spec, why) in [
        (POD, None),
        (r#""serviceAccountName":"default""#, Some("a mirror pod may not reference service accounts")),
        (
            r#""volumes":[{"name":"v","azureFile":{"secretName":"s","shareName":"x"}}]"#,
            Some("a mirror pod may not reference secrets"),
        ),
        (
            r#""volumes":[{"name":"v","projected":{"sources":[{"serviceAccountToken":{"path":"t"}}]}}]"#,
            Some("a mirror pod may not use ServiceAccountToken volume projections"),
        ),
    ] {
        let metadata = r#"{"name":"p","annotations":{"kubernetes.io/config.mirror":"x"}}"#;
        let pod = TestRequest::create("v1/Pod", &format!(r#"{{"metadata":{metadata},"spec":{{{spec}}}}}"#));
        let outcome = pod.mutated(&ServiceAccount::new(), &accounts());
        match why {
            None => assert!(outcome.unwrap().text_at(&NAME).is_empty()),
            Some(why) => assert_eq!(outcome, Err(forbidden(why))),
        }
    }
}
