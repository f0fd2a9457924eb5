//! Two API servers on the same storage: each watches the CRDs that the other stores.

use super::{crd, custom_object};
use crate::fixtures::CRDS;
use pintle_tests::{Cluster, Directory, member};

const FOOS: &str = "/apis/example.com/v1/namespaces/default/foos";
const ROUNDS: usize = 5;

#[tokio::test]
async fn crd_has_its_effect_on_all_servers_at_once() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let flag = storage.etcd_servers();
    let mut first = Cluster::start_with(&[&flag]).await;
    let mut second = Cluster::start_with(&[&flag]).await;

    let schema = r#"{"type":"object","properties":{"size":{"type":"integer","default":1}}}"#;
    let path = format!("{CRDS}/foos.example.com");
    for round in 0..ROUNDS {
        first.ok("POST", CRDS, &crd("foos", "Namespaced", schema)).await;
        let created = second.ok("POST", FOOS, &custom_object("Foos", "one")).await;
        assert_eq!(created["size"].as_int(), Some(1), "round {round}");
        assert_eq!(first.names(FOOS).await, ["one"], "round {round}: an object of the deleted CRD is back");

        second.ok("DELETE", &path, "").await;
        // Never stored: nobody would delete it.
        let late = first.status("POST", FOOS, &custom_object("Foos", "late")).await;
        assert!(matches!(late, 403 | 404), "round {round}: {late}");
        first.server.until(&path, 404).await;
        second.server.until(&path, 404).await;
    }
    first.server.stop().await;
    second.server.stop().await;
}
