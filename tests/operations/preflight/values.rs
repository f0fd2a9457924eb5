//! Stored values, in a running etcd and in its snapshot.

use super::{Installation, SECRET, assert_messages, config_map, messages, report};
use pintle_tests::member::start_single;
use pintle_tests::{Cluster, Directory, Etcd};
use serde_json::{Value, json};

/// More than a page of etcd.
const CONFIG_MAPS: usize = 600;

/// Its key is after those of its objects.
const CRD: &str = r#"{"kind": "CustomResourceDefinition", "apiVersion": "apiextensions.k8s.io/v1",
    "metadata": {"name": "widgets.acme.io"},
    "spec": {"group": "acme.io", "scope": "Cluster", "names": {"plural": "widgets", "kind": "Widget"}, "versions": [
        {"name": "v1", "served": true, "storage": false, "schema": {"openAPIV3Schema": {"type": "object"}}},
        {"name": "v2", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}
    ]},
    "status": {
        "acceptedNames": {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"},
        "conditions": [{"type": "NamesAccepted", "status": "True"}, {"type": "Established", "status": "True"}],
        "storedVersions": ["v1", "v2"]
    }}"#;

fn object(api_version: &str, kind: &str) -> String {
    object_with(api_version, kind, json!({"metadata": {"name": "a"}}))
}

fn object_with(api_version: &str, kind: &str, mut fields: Value) -> String {
    fields["apiVersion"] = json!(api_version);
    fields["kind"] = json!(kind);
    fields.to_string()
}

fn node(version: &str) -> String {
    let status = json!({"nodeInfo": {"kubeletVersion": version}});
    object_with("v1", "Node", json!({"metadata": {"name": "a"}, "status": status}))
}

fn unusual_values() -> Vec<(String, String)> {
    let invalid_time = json!({"metadata": {"creationTimestamp": SECRET}});
    let unknown_field = json!({"metadata": {"name": "a"}, "future": true});
    let values = [
        ("/registry/acme.io/widgets/current", object("acme.io/v2", "Widget")),
        ("/registry/acme.io/widgets/old", object("acme.io/v1", "Widget")),
        ("/registry/acme.io/widgets/removed", object("acme.io/v0", "Widget")),
        ("/registry/apiextensions.k8s.io/customresourcedefinitions/widgets.acme.io", CRD.to_owned()),
        ("/registry/cronjobs/default/beta", object("batch/v1beta1", "CronJob")),
        ("/registry/cronjobs/default/alpha", object("batch/v2alpha1", "CronJob")),
        ("/registry/cronjobs/default/newer", object_with("batch/v1beta1", "CronJob", unknown_field.clone())),
        ("/registry/flowschemas/own", object("flowcontrol.apiserver.k8s.io/v1", "FlowSchema")),
        ("/registry/masterleases/192.0.2.1", object("v1", "Endpoints")),
        ("/registry/minions/current", node("v1.36.0")),
        ("/registry/minions/old", node("v1.32.0")),
        ("/registry/minions/unknown", node("devel")),
        ("/registry/podsecuritypolicy/left", object("policy/v1beta1", "PodSecurityPolicy")),
        ("/registry/secrets/default/encrypted", format!("k8s:enc:aescbc:v1:lost:{SECRET}")),
        // The error of the decoder quotes this value.
        ("/registry/secrets/default/time", object_with("v1", "Secret", invalid_time)),
        ("/registry/services/specs/default/newer", object_with("v1", "Service", unknown_field)),
        ("/calico/config", SECRET.to_owned()),
        ("compact_rev_key", "1".to_owned()),
    ];
    values.map(|(key, value)| (key.to_owned(), value)).into()
}

#[tokio::test]
async fn etcd_and_its_snapshot_have_the_same_findings() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    let usual = |number| (format!("/registry/configmaps/default/{number}"), config_map(&format!("{number}")));
    installation.put(&(0..CONFIG_MAPS).map(usual).collect::<Vec<_>>()).await;
    // Only the current value of a key counts.
    installation.put(&[("/registry/acme.io/widgets/current".to_owned(), "replaced".to_owned())]).await;
    installation.put(&unusual_values()).await;
    installation.save_snapshot("etcd.db").await;

    for arguments in [&["--output=json"][..], &["--output=json", "--snapshot=etcd.db"]] {
        let report = report(&installation.preflight(arguments, &[]).await);

        let errors = [
            "cronjobs.batch (1): can't be decoded: no kind \"CronJob\" is registered for version \"batch/v2alpha1\"",
            "secrets (1): can't be decrypted",
            "secrets (1): can't be decoded",
            "widgets.acme.io (1): can't be decoded: the CRD has no version \"acme.io/v0\"",
        ];
        assert_messages(&report, "error", &errors);

        let warnings = [
            "keys outside of /registry/: 1",
            "/registry/podsecuritypolicy (1): no built-in resource or CRD",
            "nodes (1): the kubelet is 1.32",
            "nodes (1): the version of the kubelet is not known",
            "cronjobs.batch (1): the next write drops fields",
            // It is stored as JSON, and the server writes protobuf.
            "services (1): the next write drops fields",
        ];
        assert_messages(&report, "warning", &warnings);

        let notes = [
            "cronjobs.batch (2): stored as batch/v1beta1",
            // As in kube-apiserver, their storage version is v1beta1.
            "customresourcedefinitions.apiextensions.k8s.io (1): stored as apiextensions.k8s.io/v1",
            "widgets.acme.io (1): stored as acme.io/v1",
            "kube-apiserver runs as the user of its image",
            "the flags of etcd were not checked",
        ];
        assert_messages(&report, "note", &notes);

        let first = &report.items_at(&["findings"])[0];
        assert_eq!(first.texts_at(&["keys"]).collect::<Vec<_>>(), ["/registry/cronjobs/default/alpha"]);
        // With the first ConfigMap, and without the two keys outside of the prefix.
        let count = i64::try_from(CONFIG_MAPS + unusual_values().len() - 1).unwrap();
        assert_eq!(report.get("values"), Some(&count.into()));
    }

    incomplete_checks_are_not_safe(&installation).await;
}

async fn incomplete_checks_are_not_safe(installation: &Installation) {
    let cases = [
        ("--snapshot=ca.crt", "--v=0", "is not a backup of Pintle or etcd"),
        ("--snapshot=etcd.db", "--etcd-cafile=missing.crt", "missing.crt"),
        ("--snapshot=etcd.db", "--etcd-prefix=/other", "no key begins with /other/"),
        ("--snapshot=etcd.db", "--etcd-servers-overrides=/events#https://127.0.0.1:1", "number of snapshots"),
    ];
    for (snapshot, flag, expected) in cases {
        let ended = installation.preflight(&[snapshot, "--allow-warnings"], &[flag]).await;
        ended.assert_failure("the move is not safe");
        assert!(ended.stdout.contains(expected), "{ended:#?}");
    }
}

#[tokio::test]
async fn encrypted_values_need_their_key() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    let configuration = |name: &str, keys: &[char]| {
        let key = |key: &char| {
            let secret = format!("{SECRET}{}", key.to_string().repeat(25));
            json!({"name": format!("key-{key}"), "secret": secret})
        };
        let keys: Vec<Value> = keys.iter().map(key).collect();
        let config = json!({
            "apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration",
            "resources": [{"resources": ["secrets"], "providers": [{"aesgcm": {"keys": keys}}]}],
        });
        let file = installation.files.write(name, &config.to_string());
        format!("--encryption-provider-config={}", file.display())
    };
    let writing = configuration("writing.yaml", &['a']);

    let mut flags = installation.etcd_flags();
    flags.push(writing.clone());
    let mut cluster = Cluster::start_with(&flags.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let secret = json!({"metadata": {"name": "key"}, "stringData": {"password": SECRET}});
    cluster.ok("POST", "/api/v1/namespaces/default/secrets", &secret.to_string()).await;

    let check = async |flag: &str| report(&installation.preflight(&["--output=json"], &[flag]).await);
    let same = check(&writing).await;
    assert_eq!(same.get("safe"), Some(&true.into()), "{same:?}");

    let rotated = check(&configuration("rotated.yaml", &['b', 'a'])).await;
    assert_eq!(rotated.get("safe"), Some(&true.into()), "{rotated:?}");
    assert!(messages(&rotated, "note").iter().any(|note| note.starts_with("secrets (1): not written with")));

    let dropped = check(&configuration("dropped.yaml", &['b'])).await;
    assert_messages(&dropped, "error", &["secrets (1): can't be decrypted"]);
    assert!(messages(&dropped, "error")[0].contains("key-a"), "{dropped:?}");
}

#[tokio::test]
async fn objects_that_an_override_leaves_behind_are_listed() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    let directory = Directory::new();
    let (second, _member) = start_single(&directory).await;
    second
        .ctl(&format!("put /registry/configmaps/default/served {}", config_map("served")))
        .await
        .assert_success();
    second.ctl(&format!("put /registry/secrets/default/a {}", object("v1", "Secret"))).await.assert_success();
    installation.save_snapshot("main.db").await;
    second.ctl(&format!("snapshot save {}", installation.path("second.db"))).await.assert_success();

    let flag = format!("--etcd-servers-overrides=/configmaps#{}", second.clients[0]);
    for arguments in
        [&["--output=json"][..], &["--output=json", "--snapshot=main.db", "--snapshot=second.db"]]
    {
        let report = report(&installation.preflight(arguments, &[&flag]).await);
        assert_messages(&report, "warning", &["left behind (1)"; 2]);

        let keys: Vec<&str> =
            report.items_at(&["findings"]).iter().flat_map(|finding| finding.texts_at(&["keys"])).collect();
        assert_eq!(keys, ["/registry/configmaps/default/first", "/registry/secrets/default/a"]);
    }

    let arguments = ["--output=json", "--snapshot=main.db", "--snapshot=main.db"];
    let twice = installation.preflight(&arguments, &[&flag]).await;
    assert_messages(&report(&twice), "error", &["main.db is the snapshot of two clusters"]);

    second.ctl("del /registry/configmaps/default/served").await.assert_success();
    let hidden = installation.preflight(&["--output=json"], &[&flag]).await;
    assert_messages(
        &report(&hidden),
        "error",
        &["the objects of /configmaps are in the main storage cluster"],
    );

    // Another list of servers for the main cluster.
    let url = installation.etcd.url();
    installation
        .preflight(&[], &[&format!("--etcd-servers-overrides=/configmaps#{url};{url}")])
        .await
        .assert_success();
}
