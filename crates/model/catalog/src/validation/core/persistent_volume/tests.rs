//! Tests of the validation of persistent volumes.

use crate::validation::testing::{check_create, check_update, create_warnings};
use pintle_testkit::{json_text, quoted};

const KIND: &str = "v1/PersistentVolume";

/// Valid volume with `more` in its spec.
fn volume(more: &str) -> String {
    json_text!({"spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], ..more}})
}

#[test]
fn exactly_one_source_is_required() {
    check_create(KIND, &volume(r#""hostPath":{"path":"/a"}"#), &[]);

    check_create(
        KIND,
        &volume(r#""storageClassName":"""#),
        &["spec: Required value: must specify a volume type"],
    );

    check_create(
        KIND,
        &volume(r#""hostPath":{"path":"/a"},"cephfs":{"monitors":[]},"flexVolume":{}"#),
        &[
            "spec.cephFS: Forbidden: may not specify more than 1 volume type",
            "spec.flexVolume.driver: Required value",
        ],
    );

    check_create(
        KIND,
        &volume(r#""hostPath":{"path":"/a/.."},"persistentVolumeReclaimPolicy":"Recycle""#),
        &[
            "spec.hostPath.path: Invalid value: \"/a/..\": must not contain '..'",
            "spec.persistentVolumeReclaimPolicy: Forbidden: may not be 'recycle' for a hostPath mount of '/'",
        ],
    );
}

#[test]
fn secret_references_need_namespaces() {
    check_create(
        KIND,
        &volume(
            r#""csi":{"driver":"d","volumeHandle":"h","nodePublishSecretRef":{"name":"a"}},"volumeAttributesClassName":"""#,
        ),
        &[
            "spec.csi.nodePublishSecretRef.namespace: Required value",
            "spec.volumeAttributesClassName: Required value: an empty string is disallowed",
        ],
    );

    check_create(
        KIND,
        &volume(r#""cinder":{"volumeID":"v","secretRef":{"name":"a"}}"#),
        &["spec.cinder.secretRef.namespace: Required value"],
    );

    check_create(
        KIND,
        &volume(r#""local":{"path":"/a"}"#),
        &["spec.nodeAffinity: Required value: Local volume requires node affinity"],
    );

    check_create(
        KIND,
        &volume(
            r#""iscsi":{"targetPortal":"p","iqn":"x","lun":0,"secretRef":{},"initiatorName":"iqn.2001-04.com.example:a"}"#,
        ),
        &[
            "spec.iscsi.iqn: Invalid value: \"x\": must be valid format",
            "spec.iscsi.secretRef.name: Required value",
        ],
    );
}

#[test]
fn capacity_must_be_storage() {
    check_create(
        KIND,
        r#"{"spec":{"accessModes":["ReadWriteOnce"],"nfs":{"server":"s","path":"/"},"capacity":{"storage":"-1"}}}"#,
        &[
            "spec.capacity[storage]: Invalid value: -1: must be a valid resource quantity",
            "spec.capacity[storage]: Invalid value: \"-1\": must be greater than zero",
        ],
    );
}

#[test]
fn mount_options_need_supported_source() {
    let annotations = r#"{"metadata":{"annotations":{"volume.beta.kubernetes.io/mount-options":"ro"}},"#;
    check_create(
        KIND,
        &volume(r#""hostPath":{"path":"/a"}"#).replacen('{', annotations, 1),
        &[
            "metadata.annotations.volume.beta.kubernetes.io/mount-options: Forbidden: may not specify mount options for this volume type",
        ],
    );
}

#[test]
fn source_is_immutable() {
    let csi = |more: &str| volume(&json_text!("csi": {"driver": "d", "volumeHandle": "h", ..more}));
    let secret = r#","controllerExpandSecretRef":{"name":"a","namespace":"b"}"#;
    check_update(KIND, "", &csi(""), &csi(secret), &[]);

    check_update(
        KIND,
        "",
        &volume(r#""hostPath":{"path":"/a"}"#),
        &volume(r#""hostPath":{"path":"/b"}"#),
        &[
            "spec.persistentvolumesource: Forbidden: spec.persistentvolumesource is immutable after creation\n\
             @@ -2,7 +2,7 @@\n  \"GCEPersistentDisk\": null,\n  \"AWSElasticBlockStore\": null,\n  \"HostPath\": {\n\
             -  \"Path\": \"/a\",\n+  \"Path\": \"/b\",\n   \"Type\": \"\"\n  },\n  \"Glusterfs\": null,\n",
        ],
    );
}

#[test]
fn node_affinity_changes_only_beta_labels() {
    let with_affinity = |key: &str| {
        let term = json_text!({"matchExpressions": [{"key": quoted!("{key}"), "operator": "Exists"}]});
        volume(&json_text!(
            "hostPath": {"path": "/a"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}
        ))
    };

    check_update(
        KIND,
        "",
        &with_affinity("beta.kubernetes.io/arch"),
        &with_affinity("kubernetes.io/arch"),
        &[],
    );
    check_update(
        KIND,
        "",
        &with_affinity("a"),
        &with_affinity("b"),
        &[
            "nodeAffinity: Invalid value: {\"Required\":{\"NodeSelectorTerms\":[{\"MatchExpressions\":[{\"Key\":\"b\",\"Operator\":\"Exists\",\"Values\":null}],\"MatchFields\":null}]}}: field is immutable, except for updating from beta label to GA",
        ],
    );

    assert_eq!(
        create_warnings(KIND, &with_affinity("beta.kubernetes.io/arch")),
        [
            "spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].key: beta.kubernetes.io/arch is deprecated since v1.14; use \"kubernetes.io/arch\" instead"
        ]
    );
}
