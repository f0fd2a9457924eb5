//! Tests of the validation of volumes.

use super::{check, check_ratcheted, check_with, template};
use crate::feature_gates::Gate;
use crate::validation::testing::{check_update_with, context_as};
use pintle_testkit::json_text;

/// [`check`] of one volume. Paths are relative to the volume.
#[track_caller]
fn check_volume(source: &str, wanted: &[&str]) {
    let wanted: Vec<String> = wanted.iter().map(|error| format!("volumes[0].{error}")).collect();
    let wanted: Vec<&str> = wanted.iter().map(String::as_str).collect();
    check(&json_text!({"volumes": [{"name": "v", ..source}]}), &wanted);
}

#[test]
fn volumes_need_unique_name_and_one_source() {
    check(
        r#"{"volumes":[{"name":""},{"name":"a"},{"name":"a"},{"name":"A"},
            {"name":"b","emptyDir":{"sizeLimit":"-1"},"hostPath":{"path":"/"},"cephfs":{},"downwardAPI":{}}]}"#,
        &[
            "volumes[0].name: Required value",
            r#"volumes[2].name: Duplicate value: "a""#,
            r#"volumes[3].name: Invalid value: "A": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character"#,
            "volumes[4].emptyDir.sizeLimit: Forbidden: SizeLimit field must be a valid resource quantity",
            "volumes[4].hostPath: Forbidden: may not specify more than 1 volume type",
            "volumes[4].cephFS: Forbidden: may not specify more than 1 volume type",
            "volumes[4].downwarAPI: Forbidden: may not specify more than 1 volume type",
        ],
    );
}

#[test]
fn invalid_volume_sources_are_rejected() {
    for (source, wanted) in [
        (r#""hostPath":{}"#, &["hostPath.path: Required value"][..]),
        (
            r#""hostPath":{"path":"/a/../b","type":"Odd"}"#,
            &[
                r#"hostPath.path: Invalid value: "/a/../b": must not contain '..'"#,
                r#"hostPath.type: Unsupported value: "Odd": supported values: "", "BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate", "File", "FileOrCreate", "Socket""#,
            ],
        ),
        (
            r#""gitRepo":{"directory":"/a"}"#,
            &[
                "gitRepo.repository: Required value",
                r#"gitRepo.directory: Invalid value: "/a": must be a relative path"#,
            ],
        ),
        (
            r#""gcePersistentDisk":{"partition":256}"#,
            &[
                "persistentDisk.pdName: Required value",
                "persistentDisk.partition: Invalid value: 256: must be between 1 and 255, inclusive",
            ],
        ),
        (r#""awsElasticBlockStore":{}"#, &["awsElasticBlockStore.volumeID: Required value"]),
        (r#""glusterfs":{}"#, &["glusterfs.endpoints: Required value", "glusterfs.path: Required value"]),
        (r#""rbd":{}"#, &["rbd.monitors: Required value", "rbd.image: Required value"]),
        (
            r#""cinder":{"secretRef":{}}"#,
            &["cinder.volumeID: Required value", "cinder.secretRef.name: Required value"],
        ),
        (r#""vsphereVolume":{}"#, &["vsphereVolume.volumePath: Required value"]),
        (
            r#""scaleIO":{}"#,
            &[
                "scaleIO.gateway: Required value",
                "scaleIO.system: Required value",
                "scaleIO.volumeName: Required value",
            ],
        ),
        (
            r#""nfs":{"path":"a"}"#,
            &["nfs.server: Required value", r#"nfs.path: Invalid value: "a": must be an absolute path"#],
        ),
        (
            r#""flocker":{"datasetName":"a/b","datasetUUID":"c"}"#,
            &[
                r#"flocker: Invalid value: "resource": datasetName and datasetUUID can not be specified simultaneously"#,
                r#"flocker.datasetName: Invalid value: "a/b": must not contain '/'"#,
            ],
        ),
        (
            r#""quobyte":{"registry":"a,b:1"}"#,
            &[
                r#"quobyte.registry: Invalid value: "a,b:1": must be a host:port pair or multiple pairs separated by commas"#,
                "quobyte.volume: Required value",
            ],
        ),
        (
            r#""fc":{"targetWWNs":["a"]}"#,
            &["fc.lun: Required value: lun is required if targetWWNs is specified"],
        ),
        (
            r#""fc":{}"#,
            &["fc.targetWWNs: Required value: must specify either targetWWNs or wwids, but not both"],
        ),
        (
            r#""azureDisk":{"diskName":"a","diskURI":"b","kind":"Managed"}"#,
            &[
                r#"azureDisk.diskURI: Unsupported value: "b": supported values: "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}""#,
            ],
        ),
        (
            r#""flexVolume":{"options":{"a.k8s.io/b":"c"}}"#,
            &[
                "flexVolume.driver: Required value",
                r#"flexVolume.options[a.k8s.io/b]: Invalid value: "a.k8s.io/b": kubernetes.io and k8s.io namespaces are reserved"#,
            ],
        ),
        (
            r#""iscsi":{"targetPortal":"p","iqn":"odd","lun":256,"chapAuthSession":true,"initiatorName":"iqn"}"#,
            &[
                r#"iscsi.iqn: Invalid value: "odd": must be valid format starting with iqn, eui, or naa"#,
                "iscsi.lun: Invalid value: 256: must be between 0 and 255, inclusive",
                "iscsi.secretRef: Required value",
                r#"iscsi.initiatorname: Invalid value: "iqn": must be valid format"#,
            ],
        ),
        (
            r#""csi":{"driver":"_","nodePublishSecretRef":{"name":"B"}}"#,
            &[
                r#"csi.driver: Invalid value: "_": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character"#,
                r#"csi.name: Invalid value: "B": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character"#,
            ],
        ),
    ] {
        check_volume(source, wanted);
    }
}

#[test]
fn file_paths_and_modes_are_validated() {
    check_volume(
        r#""secret":{"defaultMode":512,"items":[{"key":"","path":"../a"},{"key":"a","path":"..a","mode":-1}]}"#,
        &[
            "secret.secretName: Required value",
            "secret.defaultMode: Invalid value: 512: must be a number between 0 and 0777 (octal), both inclusive",
            "secret.items[0].key: Required value",
            r#"secret.items[0].path: Invalid value: "../a": must not contain '..'"#,
            r#"secret.items[1].path: Invalid value: "..a": must not start with '..'"#,
            "secret.items[1].mode: Invalid value: -1: must be a number between 0 and 0777 (octal), both inclusive",
        ],
    );

    check_volume(
        r#""downwardAPI":{"items":[{"path":"a"},{"path":"b","resourceFieldRef":{"resource":"limits.cpu"}},
            {"path":"/c","fieldRef":{"fieldPath":"metadata.name"},"resourceFieldRef":{"resource":"limits.cpu"}}]}"#,
        &[
            "downwardAPI: Required value: one of fieldRef and resourceFieldRef is required",
            "downwardAPI.resourceFieldRef.containerName: Required value",
            r#"downwardAPI.path: Invalid value: "/c": must be a relative path"#,
            r#"downwardAPI: Invalid value: "resource": fieldRef and resourceFieldRef can not be specified simultaneously"#,
        ],
    );
}

#[test]
fn projected_paths_must_be_unique() {
    let volume = r#""projected":{"sources":[{"secret":{"name":"s","items":[{"key":"a","path":"x"}]}},
        {"configMap":{"items":[{"key":"a","path":"x"}]},"secret":{"name":"s"}},
        {"downwardAPI":{"items":[{"path":"x","fieldRef":{"fieldPath":"metadata.name"}}]}},
        {"serviceAccountToken":{"path":"../t","expirationSeconds":5}}]}"#;
    check_volume(
        volume,
        &[
            "projected.sources[1].configMap.name: Required value",
            r#"projected: Invalid value: "": conflicting duplicate paths"#,
            "projected.sources[1]: Forbidden: may not specify more than 1 volume type per source",
            r#"projected: Invalid value: "x": conflicting duplicate paths"#,
            "projected.sources[3].serviceAccountToken.expirationSeconds: Invalid value: 5: may not specify a duration less than 10 minutes",
            r#"projected.path: Invalid value: "../t": must not contain '..'"#,
        ],
    );

    check_ratcheted(
        r#"{"volumes":[{"name":"v","projected":{"sources":[{"serviceAccountToken":{"path":"../t"}}]}}]}"#,
    );
}

#[test]
fn claim_templates_are_validated() {
    check_volume(r#""ephemeral":{}"#, &["ephemeral.volumeClaimTemplate: Required value"]);

    check_volume(
        r#""ephemeral":{"volumeClaimTemplate":{"metadata":{"name":"a","uid":"u","labels":{"a":"b"}},"spec":{
            "accessModes":["ReadWriteOncePod","ReadWriteOnce","Odd"],"volumeMode":"Odd","storageClassName":"A",
            "resources":{"requests":{"storage":"0"}},"dataSource":{"kind":"Odd","name":""}}}}"#,
        &[
            "ephemeral.volumeClaimTemplate.metadata.name: Forbidden: cannot be set",
            "ephemeral.volumeClaimTemplate.metadata.uID: Forbidden: cannot be set",
            r#"ephemeral.volumeClaimTemplate.spec.accessModes: Unsupported value: "Odd": supported values: "ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod""#,
            "ephemeral.volumeClaimTemplate.spec.accessModes: Forbidden: may not use ReadWriteOncePod with other access modes",
            r#"ephemeral.volumeClaimTemplate.spec.resources[storage]: Invalid value: "0": must be greater than zero"#,
            r#"ephemeral.volumeClaimTemplate.spec.storageClassName: Invalid value: "A": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character"#,
            r#"ephemeral.volumeClaimTemplate.spec.volumeMode: Unsupported value: "Odd": supported values: "Block", "Filesystem""#,
            "ephemeral.volumeClaimTemplate.spec.dataSource.name: Required value",
            r#"ephemeral.volumeClaimTemplate.spec.dataSource: Invalid value: "Odd": must be 'PersistentVolumeClaim' when referencing the default apiGroup"#,
        ],
    );

    check_volume(
        r#""ephemeral":{"volumeClaimTemplate":{"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1"}},
            "dataSource":{"kind":"PersistentVolumeClaim","name":"a"},"dataSourceRef":{"kind":"PersistentVolumeClaim","name":"b"}}}}"#,
        &["ephemeral.volumeClaimTemplate.spec: Invalid value: {}: must match dataSourceRef"],
    );
}

#[test]
fn image_reference_is_optional_in_templates() {
    check_volume(r#""image":{}"#, &[]);
}

#[test]
fn new_templates_need_image_reference_as_1_37() {
    let spec = r#"{"volumes":[{"name":"v","image":{}}]}"#;
    check(spec, &[]);
    check_with(context_as(37), spec, &["volumes[0].image.reference: Required value"]);
    check_update_with(context_as(37), "v1/PodTemplate", &template(spec), &template(spec), &[]);
}

#[test]
fn alpha_fields_of_volumes_mounts_and_probes_are_validated() {
    let mut ctx = context_as(37);
    for gate in [
        Gate::AtomicWriteVolumeUserFields,
        Gate::EmptyDirVolumeMode,
        Gate::GRPCContainerProbeTLS,
        Gate::VolumeBindMountOptions,
    ] {
        ctx.gates = ctx.gates.with(gate, true);
    }

    check_with(
        ctx,
        r#"{"volumes":[{"name":"a","emptyDir":{"mode":1024}},{"name":"b","image":{"reference":"r"}},
            {"name":"c","secret":{"secretName":"s","defaultUser":-1,"items":[{"key":"k","path":"p","user":-2}]}},
            {"name":"d","projected":{"sources":[{"serviceAccountToken":{"path":"t","user":-3}}]}}],
            "containers":[{"name":"c","image":"i","readinessProbe":{"grpc":{"port":1,"mode":"Odd"}},
            "volumeMounts":[{"name":"b","mountPath":"/b","bindMountOptions":["nodev","nodev","ro"]}]}]}"#,
        &[
            "volumes[0].emptyDir.mode: Invalid value: 1024: must be a number between 0 and 01777 (octal), both inclusive",
            "volumes[2].secret.defaultUser: Invalid value: -1: must be between 0 and 2147483647, inclusive",
            "volumes[2].secret.items[0].user: Invalid value: -2: must be between 0 and 2147483647, inclusive",
            "volumes[3].projected.sources[0].serviceAccountToken.user: Invalid value: -3: must be between 0 and 2147483647, inclusive",
            r#"containers[0].volumeMounts[0].bindMountOptions[1]: Duplicate value: "nodev""#,
            r#"containers[0].volumeMounts[0].bindMountOptions[2]: Unsupported value: "ro": supported values: "nodev", "noexec", "nosuid""#,
            r#"containers[0].volumeMounts[0].bindMountOptions: Invalid value: ["nodev","nodev","ro"]: bindMountOptions may not be used with image volumes"#,
            r#"containers[0].readinessProbe.grpc.mode: Unsupported value: "Odd": supported values: "Plaintext", "TLS""#,
        ],
    );
}
