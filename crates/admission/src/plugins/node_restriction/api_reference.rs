//! References of a pod to other objects of the API. A mirror pod must have none, because a kubelet could
//! create one to read any object.

use pintle_catalog::references::{pod_config_maps, pod_secrets};
use pintle_meta::Value;
use pintle_meta::field::go_quote;

/// Volumes that reference no object.
const LOCAL_VOLUMES: [&str; 22] = [
    "awsElasticBlockStore",
    "azureDisk",
    "cephfs",
    "cinder",
    "downwardAPI",
    "emptyDir",
    "fc",
    "flexVolume",
    "flocker",
    "gcePersistentDisk",
    "gitRepo",
    "hostPath",
    "image",
    "iscsi",
    "nfs",
    "photonPersistentDisk",
    "portworxVolume",
    "quobyte",
    "rbd",
    "scaleIO",
    "storageos",
    "vsphereVolume",
];

struct Reference {
    /// Field of the volume, or of the projected source.
    source: &'static str,
    /// What it references, in the words of the error.
    resource: &'static str,
}

/// Volumes that reference an object.
const VOLUMES: [Reference; 7] = [
    Reference { source: "configMap", resource: "configmaps (via configmap volumes)" },
    Reference { source: "secret", resource: "secrets (via secret volumes)" },
    Reference { source: "csi", resource: "csidrivers (via CSI volumes)" },
    Reference { source: "glusterfs", resource: "endpoints (via glusterFS volumes)" },
    Reference { source: "persistentVolumeClaim", resource: "persistentvolumeclaims" },
    Reference { source: "ephemeral", resource: "persistentvolumeclaims (via ephemeral volumes)" },
    Reference { source: "azureFile", resource: "secrets (via azureFile volumes)" },
];

/// Sources of projected volumes that reference an object.
const PROJECTED: [Reference; 5] = [
    Reference { source: "configMap", resource: "configmaps (via projected volumes)" },
    Reference { source: "secret", resource: "secrets (via projected volumes)" },
    Reference { source: "serviceAccountToken", resource: "serviceaccounts (via projected volumes)" },
    Reference { source: "clusterTrustBundle", resource: "clustertrustbundles" },
    Reference { source: "podCertificate", resource: "podcertificates" },
];

/// Volume that could reference an object.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnknownVolume {
    /// The two spaces are those of kube-apiserver.
    #[error("unknown volume type for volume  {}", go_quote(.0))]
    Type(String),
    #[error("unknown source for projected volume {}", go_quote(.0))]
    ProjectedSource(String),
}

/// Describes the first reference of a pod to an object.
///
/// Upstream: pod.HasAPIObjectReference
///
/// # Errors
/// For a volume of an unknown type, which could reference one.
pub(super) fn find_api_reference(pod: &Value) -> Result<Option<&'static str>, UnknownVolume> {
    if !pod.text_at(&["spec", "serviceAccountName"]).is_empty() {
        return Ok(Some("serviceaccounts"));
    }
    if pod_secrets(pod).next().is_some() {
        return Ok(Some("secrets"));
    }
    if pod_config_maps(pod).next().is_some() {
        return Ok(Some("configmaps"));
    }
    if !pod.items_at(&["spec", "resourceClaims"]).is_empty() {
        return Ok(Some("resourceclaims"));
    }

    for volume in pod.items_at(&["spec", "volumes"]) {
        if let Some(resource) = volume_reference(volume)? {
            return Ok(Some(resource));
        }
    }
    Ok(None)
}

fn volume_reference(volume: &Value) -> Result<Option<&'static str>, UnknownVolume> {
    if LOCAL_VOLUMES.iter().any(|source| has(volume, source)) {
        return Ok(None);
    }
    if let Some(reference) = VOLUMES.iter().find(|reference| has(volume, reference.source)) {
        return Ok(Some(reference.resource));
    }

    let name = volume.text_at(&["name"]);
    if !has(volume, "projected") {
        return Err(UnknownVolume::Type(name.to_owned()));
    }

    for source in volume.items_at(&["projected", "sources"]) {
        if let Some(reference) = PROJECTED.iter().find(|reference| has(source, reference.source)) {
            return Ok(Some(reference.resource));
        }
        if !has(source, "downwardAPI") {
            return Err(UnknownVolume::ProjectedSource(name.to_owned()));
        }
    }
    Ok(None)
}

fn has(object: &Value, member: &str) -> bool {
    object.get(member).is_some_and(|value| !value.is_null())
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_catalog::fields::definition;
    use pintle_meta::value::parse;
    use pintle_schema::types::Type;

    fn of(spec: &str) -> Result<Option<&'static str>, String> {
        let pod = Value::from([("spec", parse(spec.as_bytes()).unwrap())]);
        find_api_reference(&pod).map_err(|error| error.to_string())
    }

    #[test]
    fn references_are_found_in_order() {
        for (spec, found) in [
            (r#"{"containers":[{"name":"c"}]}"#, Ok(None)),
            (r#"{"serviceAccountName":"a"}"#, Ok(Some("serviceaccounts"))),
            (r#"{"ephemeralContainers":[{"envFrom":[{"secretRef":{"name":"s"}}]}]}"#, Ok(Some("secrets"))),
            (r#"{"containers":[{"envFrom":[{"configMapRef":{"name":"s"}}]}]}"#, Ok(Some("configmaps"))),
            (r#"{"resourceClaims":[{"name":"a"}]}"#, Ok(Some("resourceclaims"))),
            (r#"{"volumes":[{"emptyDir":{}},{"csi":{}}]}"#, Ok(Some("csidrivers (via CSI volumes)"))),
            (r#"{"volumes":[{"projected":{"sources":[{"downwardAPI":{}}]}}]}"#, Ok(None)),
            (
                r#"{"volumes":[{"projected":{"sources":[{"downwardAPI":{}},{"serviceAccountToken":{}}]}}]}"#,
                Ok(Some("serviceaccounts (via projected volumes)")),
            ),
            (
                r#"{"volumes":[{"name":"v","projected":{"sources":[{}]}}]}"#,
                Err("unknown source for projected volume \"v\"".to_owned()),
            ),
            (r#"{"volumes":[{"name":"v"}]}"#, Err("unknown volume type for volume  \"v\"".to_owned())),
        ] {
            assert_eq!(of(spec), found, "{spec}");
        }
    }

    #[test]
    fn every_volume_and_projected_source_in_schema_is_known() {
        let names = |definition: &str, other: &str| -> Vec<String> {
            let fields = pintle_catalog::fields::definition(definition).fields().iter();
            let fields = fields.filter(|field| matches!(field.ty, Type::Struct(_)) && field.name != other);
            fields.map(|field| field.name.to_string()).collect()
        };

        assert!(!definition("io.k8s.api.core.v1.Volume").fields().is_empty());
        for volume in names("io.k8s.api.core.v1.Volume", "projected") {
            let is_known = LOCAL_VOLUMES.contains(&volume.as_str())
                || VOLUMES.iter().any(|reference| reference.source == volume);
            assert!(is_known, "{volume}");
        }
        for source in names("io.k8s.api.core.v1.VolumeProjection", "downwardAPI") {
            assert!(PROJECTED.iter().any(|reference| reference.source == source), "{source}");
        }
    }
}
