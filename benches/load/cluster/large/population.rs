//! The objects of a large cluster. Its Pods belong to apps, which differ in their labels, images and environments. Each app has a
//! ConfigMap, and its Pods are on different nodes.

use crate::client::Pool;
use crate::encoding::Encoding::Protobuf;
use crate::failure::Failure;
use crate::manifests::status::{self, Container};
use crate::manifests::{self, set};
use crate::metadata;
use crate::namespaces::create_namespace;
use crate::progress::for_each;
use pintle_meta::Value;
use pintle_transport::ApiEndpoint;
use rand::distr::{Alphanumeric, SampleString};

const PODS_PER_APP: usize = 100;
const APPS_PER_NAMESPACE: usize = 30;
const NODES_PER_HUNDRED_PODS: usize = 3;
/// One of this many Pods gets the status of a running Pod, which nearly doubles its size.
const RUNNING_ONE_IN: usize = 4;
const VARIABLES_MAX: usize = 4;
const CONNECTIONS: usize = 4;
pub(super) const CONCURRENT_WRITES: usize = 128;

/// Pods, nodes and apps are numbered. A node has the Pod with its own number, and more.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Population {
    pub(crate) pods: usize,
}

impl Population {
    pub(crate) fn nodes(self) -> usize {
        self.apps() * NODES_PER_HUNDRED_PODS
    }

    /// Each kubelet watches its Pods, and the ConfigMap of each of them.
    pub(crate) fn watches(self) -> usize {
        self.nodes() + self.pods
    }

    pub(super) fn apps(self) -> usize {
        self.pods.div_ceil(PODS_PER_APP)
    }

    pub(crate) async fn create(self, endpoint: &ApiEndpoint) -> Result<(), Failure> {
        let pool = Pool::open(endpoint, CONNECTIONS).await?;
        for app in (0..self.apps()).step_by(APPS_PER_NAMESPACE) {
            create_namespace(&mut pool.client(0), &namespace_of(app)).await?;
        }

        let create = async |number, path: String, object: Value| {
            pool.client(number).must(&Protobuf.create(path, &object)?).await
        };
        let create_node = async |node| {
            create(node, "/api/v1/nodes".to_owned(), manifests::node(&node_name(node))).await.map(drop)
        };
        for_each(self.nodes(), CONCURRENT_WRITES, "Nodes", create_node).await?;

        let create_config_map = async |app| {
            create(app, path(app, "configmaps"), manifests::config_map(&app_name(app))).await.map(drop)
        };
        for_each(self.apps(), CONCURRENT_WRITES, "ConfigMaps", create_config_map).await?;

        let create_pod = async |pod: usize| {
            let created = create(pod, path(app_of(pod), "pods"), self.pod(pod)).await?;
            if !pod.is_multiple_of(RUNNING_ONE_IN) {
                return Ok(());
            }

            let patch = status::pod(metadata::uid(&created)?, Container::Ready, pod, None);
            pool.client(pod).discard(&Protobuf.patch(format!("{}/status", pod_path(pod)), patch)).await
        };
        for_each(self.pods, CONCURRENT_WRITES, "Pods", create_pod).await.map(drop)
    }

    fn pod(self, number: usize) -> Value {
        let app = app_of(number);
        let mut pod = manifests::pod(&pod_name(number));

        let variable = |index: usize| {
            let value = Alphanumeric.sample_string(&mut rand::rng(), 8 + app % 40);
            Value::from([("name", format!("SETTING_{index}").into()), ("value", value.into())])
        };
        let mut container = pod.items_at(&["spec", "containers"])[0].clone();
        set(&mut container, &["image"], format!("registry.example.com/team/app-{app}:1.{}", app % 17));
        set(&mut container, &["env"], (0..=app % VARIABLES_MAX).map(variable).collect::<Value>());

        let mut volume = pod.items_at(&["spec", "volumes"])[0].clone();
        set(&mut volume, &["configMap", "name"], app_name(app));

        set(&mut pod, &["metadata", "labels", "app"], app_name(app));
        set(&mut pod, &["spec", "containers"], Value::from_iter([container]));
        set(&mut pod, &["spec", "volumes"], Value::from_iter([volume]));
        set(&mut pod, &["spec", "nodeName"], node_name(number % self.nodes()));
        pod
    }
}

pub(super) fn app_of(pod: usize) -> usize {
    pod / PODS_PER_APP
}

pub(super) fn app_name(app: usize) -> String {
    format!("app-{app}")
}

pub(super) fn node_name(node: usize) -> String {
    format!("load-node-{node}")
}

/// The path of a resource in the namespace of an app.
pub(super) fn path(app: usize, resource: &str) -> String {
    format!("/api/v1/namespaces/{}/{resource}", namespace_of(app))
}

pub(super) fn pod_path(pod: usize) -> String {
    format!("{}/{}", path(app_of(pod), "pods"), pod_name(pod))
}

fn pod_name(pod: usize) -> String {
    format!("app-{}-{pod}", app_of(pod))
}

fn namespace_of(app: usize) -> String {
    format!("load-{}", app / APPS_PER_NAMESPACE)
}
