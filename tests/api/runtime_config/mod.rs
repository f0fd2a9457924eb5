//! `--runtime-config`: API versions and resources that are turned off or on.

mod disabled;
mod prerelease;

use crate::fixtures::AGGREGATED;
use pintle_meta::Value;
use pintle_tests::{Cluster, TOKEN};

async fn start(runtime_config: &[&str], flags: &[&str]) -> Cluster {
    let runtime_config = format!("--runtime-config={}", runtime_config.join(","));
    Cluster::in_memory(&[&[runtime_config.as_str()], flags].concat()).await
}

/// Versions of a group, after a check that both forms of discovery list the same.
async fn listed_versions(cluster: &mut Cluster, group: &str) -> Vec<String> {
    let versions = |groups: &[Value], name_path: &[&str]| -> Vec<String> {
        let found = groups.iter().filter(|listed| listed.text_at(name_path) == group);
        let versions = found.flat_map(|listed| listed.items_at(&["versions"]));
        versions.map(|version| version.text_at(&["version"]).to_owned()).collect()
    };

    let unaggregated = cluster.ok("GET", "/apis", "").await;
    let reply = cluster.client.get("/apis", &[("authorization", TOKEN), ("accept", AGGREGATED)]).await;
    let aggregated = reply.json();

    let listed = versions(unaggregated.items_at(&["groups"]), &["name"]);
    assert_eq!(versions(aggregated.items_at(&["items"]), &["metadata", "name"]), listed);
    listed
}

/// Resources and subresources in the discovery document at `path`.
async fn listed_resources(cluster: &mut Cluster, path: &str) -> Vec<String> {
    let document = cluster.ok("GET", path, "").await;
    document.items_at(&["resources"]).iter().map(|resource| resource.text_at(&["name"]).to_owned()).collect()
}
