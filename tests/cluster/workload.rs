//! The Deployment of `manifests/web.yaml`, which must outlast whatever happens to the control plane.

use crate::cluster::Cluster;
use crate::progress::step;
use std::collections::BTreeSet;

pub(crate) struct Workload<'a> {
    cluster: &'a Cluster,
    /// Names of its Pods.
    pub(crate) pods: Vec<String>,
    /// The containers of the cluster when the Deployment became available.
    containers: BTreeSet<String>,
}

impl<'a> Workload<'a> {
    pub(crate) async fn deploy(cluster: &'a Cluster) -> Workload<'a> {
        step("Running a Deployment");
        let gateway = &cluster.gateway;
        gateway.run("kubectl apply --filename /opt/manifests/web.yaml").await;
        gateway.run("kubectl rollout status deployment/web --timeout 4m").await;

        let get = "kubectl get pods --selector app=web --output jsonpath={.items[*].metadata.name}";
        let pods: Vec<_> = gateway.run(get).await.split(' ').map(str::to_owned).collect();
        let containers = running_containers(cluster).await;

        let web_servers = containers.iter().filter(|container| container.ends_with(" default web"));
        assert_eq!(web_servers.count(), pods.len(), "{containers:#?}");
        Workload { cluster, pods, containers }
    }

    /// Changes the ConfigMap, and waits until all Pods have the new text.
    pub(crate) async fn publish(&self, message: &str) {
        let patch = format!("kubectl patch configmap web --patch 'data: {{message: {message}}}'");
        self.cluster.gateway.until(&patch).await;
        self.wait_for_message(message).await;
    }

    pub(crate) async fn wait_for_message(&self, message: &str) {
        for pod in &self.pods {
            let grep = format!("kubectl exec {pod} -- grep -x {message} /pages/message");
            self.cluster.gateway.until(&grep).await;
        }
    }

    /// Asserts that controllers, scheduler and kubelets act on new writes, and that no container has restarted,
    /// other than API servers and storage. `event` becomes the message, and the name of a Job.
    pub(crate) async fn assert_survived(&self, event: &str) {
        step("Checking that new Pods start, and that no container has restarted");
        // First, so that all components have had the chance to react to the event.
        self.publish(event).await;
        let gateway = &self.cluster.gateway;
        gateway.run(&format!("kubectl create job {event} --image stand-in.test/busybox:1 -- true")).await;
        gateway.run(&format!("kubectl wait job/{event} --for condition=complete --timeout 4m")).await;

        let running = running_containers(self.cluster).await;
        let ended: Vec<_> = self.containers.difference(&running).collect();
        assert!(ended.is_empty(), "these containers have ended: {ended:#?}");
    }
}

/// Node, ID, namespace and name of all containers but those that may restart. They come from containerd,
/// because the status of a Pod may be stale.
async fn running_containers(cluster: &Cluster) -> BTreeSet<String> {
    let mut containers = BTreeSet::new();
    for node in &cluster.nodes {
        for line in node.run("running-containers").await.lines() {
            if !cluster.restarting_containers().iter().any(|name| line.ends_with(name)) {
                containers.insert(format!("{} {line}", node.name));
            }
        }
    }
    containers
}
