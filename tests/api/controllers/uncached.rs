//! The server's own reads of a custom resource that is not cached, because it does not fit into memory.

use super::{bind_policy, create};
use crate::fixtures::{CRDS, SECRETS, core_rule, crd_with_schema, named, open_schema};
use pintle_storage::{Op, Storage, Txn};
use pintle_tests::{Cluster, Directory, member};
use serde_json::{Value as Json, json};

const OBJECTS: u64 = 240;
const OBJECT_KIB: u64 = 1000;
const RETRIES_AFTER_TIMEOUT: usize = 5;

mod long {
    use super::*;

    #[tokio::test]
    async fn no_reader_loads_all_objects() {
        let directory = Directory::new();
        let (storage, _member) = member::start_single(&directory).await;
        let flags =
            ["--controllers", "--watch-cache-sizes=foos.example.com#0", "--watch-history-bytes=8000000"];

        // Before the server starts, so that their events don't raise its peak.
        let text = "x".repeat(usize::try_from(OBJECT_KIB << 10).unwrap());
        for number in 0..OBJECTS {
            let name = format!("foo{number:03}");
            let metadata = json!({"namespace": "large", "name": name, "uid": name});
            let object = format!(
                r#"{{"apiVersion":"example.com/v1","kind":"Foo","metadata":{metadata},"text":"{text}"}}"#
            );
            let put = Op::put(format!("/registry/example.com/foos/large/{name}"), object);
            storage.storage().txn(Txn::new().then(put)).await.unwrap();
        }

        let mut cluster = Cluster::start_with(&[&flags[..], &[&storage.etcd_servers()]].concat()).await;
        create(&mut cluster, "/api/v1/namespaces", json!({"name": "large"}), Json::Null).await;
        let Some(before) = cluster.server.peak_resident() else { return };
        let assert_small = |cluster: &Cluster, reader: &str| {
            let growth = cluster.server.peak_resident().unwrap() - before;
            assert!(growth < OBJECTS * OBJECT_KIB * 3 / 4, "{reader}: {growth} KiB");
        };

        cluster.ok("POST", CRDS, &crd_with_schema("foos", "Namespaced", "Foo", &open_schema())).await;
        let quotas = "/api/v1/namespaces/large/resourcequotas";
        let count = "count/foos.example.com";
        create(&mut cluster, quotas, json!({"name": "q"}), json!({"hard": {count: "1000"}})).await;
        let is_counted =
            |quota: &pintle_meta::Value| quota.text_at(&["status", "used", count]) == OBJECTS.to_string();
        cluster.until(&format!("{quotas}/q"), is_counted).await;
        assert_small(&cluster, "quota");

        cluster.ok("GET", "/debug/encryption", "").await;
        assert_small(&cluster, "inventory of encryption keys");

        let policy = json!({
            "paramKind": {"apiVersion": "example.com/v1", "kind": "Foo"},
            "matchConstraints": {"resourceRules": [core_rule("CREATE", "secrets")]},
            "validations": [{"expression": "object.metadata.name != params.metadata.name"}],
        });
        let param_ref = json!({"namespace": "large", "selector": {}, "parameterNotFoundAction": "Allow"});
        bind_policy(
            &mut cluster,
            "validating",
            policy,
            json!({"validationActions": ["Deny"], "paramRef": param_ref}),
        )
        .await;
        // On a busy machine, a debug build may need more time for 200 MB of parameters than a write has.
        let mut reply = cluster.send("POST", SECRETS, &named("foo200")).await;
        for _ in 0..RETRIES_AFTER_TIMEOUT {
            if reply.status == 504 {
                reply = cluster.send("POST", SECRETS, &named("foo200")).await;
            }
        }
        assert_eq!(reply.status, 422, "{}", reply.text());
        assert!(reply.message().contains("failed expression"));
        assert_small(&cluster, "parameters");

        cluster.ok("DELETE", "/api/v1/namespaces/large", "").await;
        cluster.server.until("/api/v1/namespaces/large", 404).await;
        assert_small(&cluster, "namespace");
    }
}
