//! Projected volume for access to the API: service account token, CA bundle and namespace.

use crate::plugins::with_item;
use pintle_catalog::fields::{definition, items_mut, set_at};
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_schema::Struct;
use pintle_sources::Sources;

/// Mount path. Client libraries read it from here.
const PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// Prefix of the volume's name.
const PREFIX: &str = "kube-api-access-";

const VOLUMES: [&str; 2] = ["spec", "volumes"];
const MOUNTS: &str = "volumeMounts";

/// Volume source. The token expires after an hour and 7 seconds. This value identifies tokens from this
/// plugin, whose lifetime is extended for clients that don't reload them.
const SOURCE: &str = r#"{
    "sources": [
        {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
        {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
        {"downwardAPI": {"items": [
            {"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}}
        ]}}
    ],
    "defaultMode": 420
}"#;

/// Token volume; its source is parsed once.
#[derive(Debug)]
pub(super) struct TokenVolume {
    source: Value,
    sources: Sources,
}

impl TokenVolume {
    pub(super) fn new() -> TokenVolume {
        let source = parse(SOURCE.as_bytes()).expect("it is JSON");
        TokenVolume { source, sources: Sources }
    }

    /// Mounts the volume in every container that has no other mount at its path. Uses the pod's existing
    /// volume with the name prefix, if there is one.
    pub(super) fn mount(&self, schema: &Struct, pod: &mut Value) {
        let mut names = pod.items_at(&VOLUMES).iter().map(|volume| volume.text_at(&["name"]));
        let found = names.find(|name| name.starts_with(PREFIX)).map(str::to_owned);
        let is_new = found.is_none();
        let name = found.unwrap_or_else(|| format!("{PREFIX}{}", self.sources.name_suffix()));

        let mount = [("name", name.as_str().into()), ("readOnly", true.into()), ("mountPath", PATH.into())];
        let mount = Value::from(mount);
        let mut is_mounted = false;
        for list in ["initContainers", "containers"] {
            if pod.items_at(&["spec", list]).iter().all(has_mount) {
                continue;
            }

            let schema_of_container = definition("io.k8s.api.core.v1.Container");
            for container in items_mut(pod, &["spec", list]) {
                if has_mount(container) {
                    continue;
                }

                let mounts = with_item(container, &[MOUNTS], mount.clone());
                set_at(schema_of_container, container, &[MOUNTS], mounts);
                is_mounted = true;
            }
        }

        if is_new && is_mounted {
            let volume = Value::from([("name", name.into()), ("projected", self.source.clone())]);
            let volumes = with_item(pod, &VOLUMES, volume);
            set_at(schema, pod, &VOLUMES, volumes);
        }
    }
}

fn has_mount(container: &Value) -> bool {
    container.items_at(&[MOUNTS]).iter().any(|mount| mount.text_at(&["mountPath"]) == PATH)
}

/// Whether the pod has a projected volume with a service account token.
pub(super) fn projects_token(pod: &Value) -> bool {
    let has_token = |source: &Value| source.get("serviceAccountToken").is_some_and(|token| !token.is_null());
    pod.items_at(&VOLUMES)
        .iter()
        .any(|volume| volume.items_at(&["projected", "sources"]).iter().any(has_token))
}
