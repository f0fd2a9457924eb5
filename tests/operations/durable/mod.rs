//! Durability: objects in a directory, API servers on shared storage, elections, storage outages and
//! restores.

mod directory;
mod elections;
mod etcd_tls;
mod killed;
mod outage;
mod replaced;
mod several_clusters;
mod shared_storage;

use pintle_tests::Apiserver;
use std::time::Duration;

/// Waits until the log of the server has this text so many times.
async fn until_logged(server: &Apiserver, text: &str, times: usize) {
    let logged = async {
        while server.log().matches(text).count() < times {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), logged).await.expect(text);
}

/// ConfigMap with this name.
fn config_map(name: &str) -> String {
    format!(r#"{{"apiVersion":"v1","kind":"ConfigMap","metadata":{{"name":"{name}"}},"data":{{"a":"1"}}}}"#)
}

/// Collection of ConfigMaps.
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// First resource version in a JSON text: that of the object or the list.
fn resource_version(text: &str) -> u64 {
    let (_, after) = text.split_once(r#""resourceVersion":""#).unwrap();
    after.split('"').next().unwrap().parse().unwrap()
}
