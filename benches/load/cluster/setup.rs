//! Creation and deletion of the objects that a cluster has before the test.

use super::args::ClusterArgs;
use super::layout::{Layout, NODES_PER_NAMESPACE};
use crate::client::{Client, Pool};
use crate::encoding::Encoding::{Json, Protobuf};
use crate::failure::Failure;
use crate::manifests::status::{self, Container};
use crate::manifests::{self, POD_CONFIG_MAP, set};
use crate::metadata;
use crate::namespaces::make_namespaces;
use crate::progress::for_each;
use pintle_transport::ApiEndpoint;

const CONNECTIONS: usize = 4;
const CONCURRENT_CREATES: usize = 64;

/// Creates namespaces, Nodes, ReplicaSets, Events and running Pods.
pub(super) async fn create_objects(args: &ClusterArgs, endpoint: &ApiEndpoint) -> Result<Layout, Failure> {
    let Some(pods) = args.nodes.checked_mul(args.pods_per_node) else {
        return Err(Failure::Wrong("too many Pods\nhelp: lower --nodes or --pods-per-node".to_owned()));
    };

    let pool = Pool::open(endpoint, CONNECTIONS).await?;
    let namespaces = make_namespaces(&mut pool.client(0), args.nodes.div_ceil(NODES_PER_NAMESPACE)).await?;
    for namespace in &namespaces {
        let config_maps = format!("/api/v1/namespaces/{namespace}/configmaps");
        let create = Json.create(config_maps, &manifests::config_map(POD_CONFIG_MAP))?;
        pool.client(0).ensure(&create).await?;
    }

    let namespaces_per_node = args.namespaces_per_node.min(args.pods_per_node).min(namespaces.len());
    let mut layout = Layout {
        nodes: args.nodes,
        pods,
        replica_sets: args.nodes * namespaces_per_node,
        replica_set_uids: Vec::new(),
        namespaces,
        run: rand::random(),
    };

    let create_node = async |node| {
        let object = manifests::node(&layout.node_name(node));
        pool.client(node).ensure(&Protobuf.create("/api/v1/nodes", &object)?).await
    };
    for_each(layout.nodes, CONCURRENT_CREATES, "Nodes", create_node).await?;

    let create_set = async |number| create_replica_set(&mut pool.client(number), &layout, number).await;
    layout.replica_set_uids =
        for_each(layout.replica_sets, CONCURRENT_CREATES, "ReplicaSets", create_set).await?;

    let create_event = async |number| create_event(&mut pool.client(number), &layout, number).await;
    for_each(args.events, CONCURRENT_CREATES, "Events", create_event).await?;

    let create_pod = async |pod| create_running_pod(&mut pool.client(pod), &layout, pod).await;
    for_each(layout.pods, CONCURRENT_CREATES, "Pods", create_pod).await?;
    Ok(layout)
}

/// Returns its UID.
async fn create_replica_set(client: &mut Client, layout: &Layout, number: usize) -> Result<String, Failure> {
    let create = Protobuf.create(layout.replica_sets_path(number), &layout.replica_set(number))?;
    let created = client.must(&create).await?;
    Ok(metadata::uid(&created)?.to_owned())
}

async fn create_event(client: &mut Client, layout: &Layout, number: usize) -> Result<(), Failure> {
    client.discard(&layout.replica_set_event(number % layout.replica_sets, "SuccessfulCreate")?).await
}

async fn create_running_pod(client: &mut Client, layout: &Layout, pod: usize) -> Result<(), Failure> {
    let mut object = layout.pod(pod);
    set(&mut object, &["spec", "nodeName"], layout.node_name(layout.node_of(pod)));
    let create = Protobuf.create(layout.path(layout.replica_set_of(pod), "pods"), &object)?;
    let created = client.must(&create).await?;

    let patch = status::pod(metadata::uid(&created)?, Container::Ready, pod, None);
    let call = Protobuf.patch(format!("{}/status?fieldManager=kubelet", layout.pod_path(pod)), patch);
    client.must(&call).await.map(drop)
}
