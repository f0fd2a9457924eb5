//! Secrets and config maps that pods and volumes reference. Kubelets may read those of their pods.

use crate::cells::{is_set, non_empty_or};
use pintle_meta::Value;
use pintle_schema::FieldMask::{self, At, Whole};

/// The fields of a pod that decide which objects its node may read.
pub const POD_REFERENCES: FieldMask = At(&[
    ("metadata", At(&[("name", Whole), ("namespace", Whole), ("annotations", Whole)])),
    (
        "spec",
        At(&[
            ("volumes", Whole),
            ("initContainers", CONTAINER_REFERENCES),
            ("containers", CONTAINER_REFERENCES),
            ("ephemeralContainers", CONTAINER_REFERENCES),
            ("serviceAccountName", Whole),
            ("serviceAccount", Whole),
            ("nodeName", Whole),
            ("imagePullSecrets", Whole),
            ("resourceClaims", Whole),
        ]),
    ),
    ("status", At(&[("resourceClaimStatuses", Whole), ("extendedResourceClaimStatus", Whole)])),
]);
const CONTAINER_REFERENCES: FieldMask = At(&[("env", At(&[("valueFrom", Whole)])), ("envFrom", Whole)]);

/// Lists of containers in a pod.
const CONTAINERS: [&str; 3] = ["initContainers", "containers", "ephemeralContainers"];

/// Secret names in a volume of a pod, apart from those of projected volumes.
const VOLUME_SECRETS: [&[&str]; 10] = [
    &["azureFile", "secretName"],
    &["cephfs", "secretRef", "name"],
    &["cinder", "secretRef", "name"],
    &["csi", "nodePublishSecretRef", "name"],
    &["flexVolume", "secretRef", "name"],
    &["iscsi", "secretRef", "name"],
    &["rbd", "secretRef", "name"],
    &["scaleIO", "secretRef", "name"],
    &["secret", "secretName"],
    &["storageos", "secretRef", "name"],
];

/// Secrets in a PersistentVolume that kubelets read, and whether their namespace defaults to that of the claim. The
/// other secrets of `csi` are for controllers.
const PERSISTENT_VOLUME_SECRETS: [(&[&str], bool); 10] = [
    (&["cephfs", "secretRef"], true),
    (&["cinder", "secretRef"], false),
    (&["csi", "nodeExpandSecretRef"], false),
    (&["csi", "nodePublishSecretRef"], false),
    (&["csi", "nodeStageSecretRef"], false),
    (&["flexVolume", "secretRef"], true),
    (&["iscsi", "secretRef"], true),
    (&["rbd", "secretRef"], true),
    (&["scaleIO", "secretRef"], true),
    (&["storageos", "secretRef"], false),
];

/// The service account of a pod, also if the pod lacks its defaults and has only the deprecated field.
pub fn pod_service_account(pod: &Value) -> &str {
    non_empty_or(pod, &["spec", "serviceAccountName"], pod.text_at(&["spec", "serviceAccount"]))
}

/// Names of all secrets that a pod references, except through claims. A name can occur more than once.
///
/// Upstream: pod.VisitPodSecretNames
pub fn pod_secrets(pod: &Value) -> impl Iterator<Item = &str> {
    let pull_secrets =
        pod.items_at(&["spec", "imagePullSecrets"]).iter().map(|secret| secret.text_at(&["name"]));
    let volumes = pod.items_at(&["spec", "volumes"]).iter().flat_map(|volume| {
        VOLUME_SECRETS.iter().map(|path| volume.text_at(path)).chain(projected(volume, "secret"))
    });

    let names = pull_secrets.chain(environment(pod, "secretKeyRef", "secretRef")).chain(volumes);
    names.filter(|name| !name.is_empty())
}

/// Names of all config maps that a pod references. A name can occur more than once.
///
/// Upstream: pod.VisitPodConfigmapNames
pub fn pod_config_maps(pod: &Value) -> impl Iterator<Item = &str> {
    let volumes = pod.items_at(&["spec", "volumes"]).iter().flat_map(|volume| {
        std::iter::once(volume.text_at(&["configMap", "name"])).chain(projected(volume, "configMap"))
    });
    environment(pod, "configMapKeyRef", "configMapRef").chain(volumes).filter(|name| !name.is_empty())
}

/// Names in the environment variables of all containers: references to one key, and to a whole object.
fn environment<'a>(pod: &'a Value, key: &'static str, whole: &'static str) -> impl Iterator<Item = &'a str> {
    let containers = CONTAINERS.iter().flat_map(|list| pod.items_at(&["spec", list]));
    containers.flat_map(move |container| {
        let keys =
            container.items_at(&["env"]).iter().map(move |env| env.text_at(&["valueFrom", key, "name"]));
        keys.chain(container.items_at(&["envFrom"]).iter().map(move |from| from.text_at(&[whole, "name"])))
    })
}

fn projected<'a>(volume: &'a Value, source: &'static str) -> impl Iterator<Item = &'a str> {
    volume.items_at(&["projected", "sources"]).iter().map(move |from| from.text_at(&[source, "name"]))
}

/// Namespaces and names of the secrets in a PersistentVolume that kubelets read.
///
/// Upstream: persistentvolume.VisitPVSecretNames
pub fn persistent_volume_secrets(volume: &Value) -> impl Iterator<Item = (&str, &str)> {
    let claim_namespace = volume.text_at(&["spec", "claimRef", "namespace"]);
    let spec = volume.get("spec");

    let secrets = PERSISTENT_VOLUME_SECRETS.iter().filter_map(move |(path, has_default)| {
        let secret = spec?.at(path)?;
        let default = if *has_default { claim_namespace } else { "" };
        Some((non_empty_or(secret, &["namespace"], default), secret.text_at(&["name"])))
    });

    let azure = spec.filter(|spec| is_set(spec, &["azureFile"])).map(|spec| {
        let namespace = non_empty_or(spec, &["azureFile", "secretNamespace"], claim_namespace);
        (namespace, spec.text_at(&["azureFile", "secretName"]))
    });

    secrets.chain(azure).filter(|(_, name)| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::definition;
    use pintle_meta::value::parse;
    use pintle_schema::protobuf;
    use pintle_schema::types::{Struct, Type};
    use pintle_testkit::json_text;

    /// Calls `found` with an object for each text field below `ty` that names a secret or config map (`kind`, in lower
    /// case). Only this field is set, to `x`.
    fn references(ty: &Struct, is_reference: bool, kind: &str, found: &mut dyn FnMut(Value)) {
        for field in ty.fields() {
            let is_reference = is_reference || field.name.to_lowercase().contains(kind);
            let mut with_field = |value: Value| {
                found([(field.name.clone(), value)].into_iter().collect::<pintle_meta::Map>().into());
            };
            // A volume can also have the namespace of its secret, or a file on the node.
            let is_other = ["Namespace", "File"].iter().any(|end| field.name.ends_with(end));
            let is_name = field.name == "name" || (field.name.to_lowercase().contains(kind) && !is_other);

            match &field.ty {
                Type::String if is_reference && is_name => with_field("x".into()),
                Type::Struct(inner) => references(inner, is_reference, kind, &mut with_field),
                Type::List(list) => {
                    let mut in_list = |value| with_field([value].into_iter().collect());
                    if let Type::Struct(inner) = &list.item {
                        references(inner, is_reference, kind, &mut in_list);
                    }
                }
                _ => {}
            }
        }
    }

    fn text(value: &Value) -> String {
        String::from_utf8(pintle_meta::value::to_json(value)).unwrap()
    }

    /// What the node authorizer reads of a pod after it was stored.
    fn masked(pod: &Value) -> Value {
        let schema = definition("io.k8s.api.core.v1.Pod");
        let message = protobuf::encode(schema, pod).unwrap().to_vec();
        protobuf::decode_part(schema, &message, &POD_REFERENCES).unwrap()
    }

    #[test]
    fn service_account_defaults_to_the_deprecated_field() {
        for spec in [r#""serviceAccount":"a""#, r#""serviceAccountName":"a","serviceAccount":"b""#] {
            let pod = parse(json_text!({"spec": {..spec}}).as_bytes()).unwrap();
            assert_eq!(pod_service_account(&masked(&pod)), "a");
        }
    }

    #[test]
    fn every_secret_and_config_map_in_schema_of_pod_is_found() {
        let pod = definition("io.k8s.api.core.v1.Pod");

        let mut secrets = 0;
        references(pod, false, "secret", &mut |pod| {
            assert_eq!(pod_secrets(&masked(&pod)).collect::<Vec<_>>(), ["x"], "{}", text(&pod));
            secrets += 1;
        });

        let mut config_maps = 0;
        references(pod, false, "configmap", &mut |pod| {
            assert_eq!(pod_config_maps(&masked(&pod)).collect::<Vec<_>>(), ["x"], "{}", text(&pod));
            config_maps += 1;
        });

        // Two in each kind of container, and those of volumes; one pull secret.
        assert_eq!((secrets, config_maps), (6 + 11 + 1, 6 + 2));
    }

    #[test]
    fn every_secret_in_schema_of_persistent_volume_is_found_unless_for_controllers() {
        let volume = definition("io.k8s.api.core.v1.PersistentVolume");
        let mut for_controllers = Vec::new();
        references(volume, false, "secret", &mut |volume| {
            if persistent_volume_secrets(&volume).next().is_none() {
                for_controllers.push(text(&volume));
            }
        });

        assert_eq!(
            for_controllers,
            [
                r#"{"spec":{"csi":{"controllerPublishSecretRef":{"name":"x"}}}}"#,
                r#"{"spec":{"csi":{"controllerExpandSecretRef":{"name":"x"}}}}"#,
            ]
        );
    }

    #[test]
    fn namespace_of_a_volume_secret_defaults_to_that_of_the_claim() {
        for (source, namespace) in [
            (r#""rbd":{"secretRef":{"name":"s"}}"#, "claims"),
            (r#""rbd":{"secretRef":{"name":"s","namespace":"own"}}"#, "own"),
            (r#""azureFile":{"secretName":"s"}"#, "claims"),
            (r#""azureFile":{"secretName":"s","secretNamespace":"own"}"#, "own"),
            (r#""cinder":{"secretRef":{"name":"s"}}"#, ""),
        ] {
            let volume = json_text!({"spec": {"claimRef": {"namespace": "claims"}, ..source}});
            let volume = parse(volume.as_bytes()).unwrap();
            assert_eq!(
                persistent_volume_secrets(&volume).collect::<Vec<_>>(),
                [(namespace, "s")],
                "{source}"
            );
        }
    }
}
