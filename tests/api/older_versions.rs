//! Requests that tell 1.34, 1.35 and 1.36 apart although no gate decides them. The responses were read from the
//! sources of each version.

use pintle_tests::Cluster;
use serde_json::json;

const SLICES: &str = "/apis/resource.k8s.io/v1/resourceslices";

#[tokio::test]
async fn responses_are_those_of_the_version() {
    for minor in [34, 35, 36] {
        let mut cluster = Cluster::in_memory(&[
            &format!("--emulated-version=1.{minor}"),
            "--disable-admission-plugins=ServiceAccount",
        ])
        .await;

        upper_case_driver(&mut cluster, minor).await;
    }
}

async fn upper_case_driver(cluster: &mut Cluster, minor: u8) {
    let pool = json!({"name": "p", "resourceSliceCount": 1});
    let slice =
        json!({"metadata": {"name": "upper"}, "spec": {"driver": "GPU", "nodeName": "n", "pool": pool}});

    let reply = cluster.send_once("POST", SLICES, &slice).await;
    assert_eq!(reply.status, 201, "{}", reply.text());
    assert_eq!(reply.headers.contains_key("warning"), minor >= 35, "as 1.{minor}");
}
