//! The replacement of a Pod: 23 requests of the ReplicaSet controller, the scheduler and a kubelet. Each actor begins
//! when its watch has shown the change of the one before.

use super::Cluster;
use super::actor::{Actor, Role};
use super::objectives::Scope;
use crate::encoding::Encoding::Protobuf;
use crate::failure::Failure;
use crate::frames::Stamp;
use crate::manifests::status::{self, Container};
use crate::manifests::{self, Reference, STAMP, manifest, set};
use crate::metadata;
use bytes::Bytes;
use http::StatusCode;
use pintle_soak::Call;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Time after which an event counts as lost.
const EVENT_TIMEOUT: Duration = Duration::from_secs(60);
/// The numbers of Pods in a [`Stamp`] start again after this one.
const STAMPED_OBJECTS: usize = 10_000_000;

/// A Pod, and the actors that deal with it.
struct Pod<'a> {
    cluster: &'a Cluster,
    kubelet: &'a Actor,
    number: usize,
    replica_set: usize,
}

/// How far a replacement is, as the status of the ReplicaSet shows it.
#[derive(Clone, Copy, Debug)]
enum Progress {
    NewPodCreated,
    NewPodReady,
    OldPodDeleted,
}

/// Starts a new Pod on the node of the Pod `old`, and then deletes that.
pub(super) async fn replace_pod(cluster: Arc<Cluster>, old: usize) {
    let kubelet = &cluster.kubelets[cluster.layout.node_of(old)];
    let replica_set = cluster.layout.replica_set_of(old);
    let pod = |number| Pod { cluster: &cluster, kubelet: &kubelet.actor, number, replica_set };

    let _replacing = kubelet.replacing.lock().await;
    cluster.recorder.note(pod(old + cluster.layout.pods).start().await);
    cluster.recorder.note(pod(old).delete().await);
}

impl Pod<'_> {
    async fn start(&self) -> Result<(), Failure> {
        let start = Instant::now();
        let created = self.create().await?;
        let uid = metadata::uid(&created)?;
        self.bind(uid).await?;

        self.request_token(uid).await?;
        self.report_status(Container::Waiting).await?;
        self.report_status(Container::Running).await?;

        let stamp = self.stamp();
        let patch = self.status_patch(Container::Ready, Some(&stamp.text())).await?;
        self.send_to_watch(self.kubelet, "patch a Pod's status", &patch, Role::ControllerManager, stamp)
            .await?;
        self.cluster.recorder.record("start of a Pod", Scope::PodStartup, start.elapsed(), 0);

        // Real actors send these in the background, so they don't count towards the start.
        self.record_replica_set_event("SuccessfulCreate").await?;
        self.update_replica_set(Progress::NewPodCreated).await?;
        self.record_pod_event(&self.cluster.scheduler, uid, "Scheduled").await?;
        for reason in ["Pulled", "Created", "Started"] {
            self.record_pod_event(self.kubelet, uid, reason).await?;
        }
        self.update_replica_set(Progress::NewPodReady).await
    }

    async fn create(&self) -> Result<Bytes, Failure> {
        let Cluster { layout, controller, .. } = self.cluster;
        let stamp = self.stamp();
        let mut pod = layout.pod(self.number);
        set(&mut pod, &["metadata", "annotations", STAMP], stamp.text());

        let create = Protobuf.create(layout.path(self.replica_set, "pods"), &pod)?;
        self.send_to_watch(controller, "create a Pod", &create, Role::Scheduler, stamp).await
    }

    async fn bind(&self, uid: &str) -> Result<(), Failure> {
        let Cluster { layout, scheduler, .. } = self.cluster;
        let stamp = self.stamp();

        // The server copies the annotations of a Binding to its Pod.
        let mut binding = manifests::named("Binding", &self.name());
        set(&mut binding, &["metadata", "uid"], uid);
        set(&mut binding, &["metadata", "annotations", STAMP], stamp.text());
        set(&mut binding, &["target", "name"], layout.node_name(layout.node_of(self.number)));

        let bind = Protobuf.create(format!("{}/binding", self.path()), &binding)?;
        self.send_to_watch(scheduler, "bind a Pod", &bind, self.kubelet.role.clone(), stamp).await.map(drop)
    }

    async fn request_token(&self, uid: &str) -> Result<(), Failure> {
        let mut request = manifest(
            r#"{"apiVersion":"authentication.k8s.io/v1","kind":"TokenRequest",
                "spec":{"expirationSeconds":3607,"boundObjectRef":{"apiVersion":"v1","kind":"Pod"}}}"#,
        );
        set(&mut request, &["spec", "boundObjectRef", "name"], self.name());
        set(&mut request, &["spec", "boundObjectRef", "uid"], uid);

        let path = self.cluster.layout.path(self.replica_set, "serviceaccounts/default/token");
        let create = Protobuf.create(path, &request)?;

        // In kube-apiserver, NodeRestriction reads an informer that may not have the Pod or its binding yet.
        let transient = [StatusCode::NOT_FOUND, StatusCode::FORBIDDEN];
        self.kubelet.send_with_retries("request a token", &create, &transient).await.map(drop)
    }

    async fn delete(&self) -> Result<(), Failure> {
        let graceful = Protobuf.delete(self.path());
        let terminating = self.cluster.controller.send("delete a Pod", &graceful).await?;
        self.record_replica_set_event("SuccessfulDelete").await?;
        self.update_replica_set(Progress::OldPodDeleted).await?;

        self.record_pod_event(self.kubelet, metadata::uid(&terminating)?, "Killing").await?;
        self.report_status(Container::Terminated).await?;

        let immediate = Protobuf.delete(format!("{}?gracePeriodSeconds=0", self.path()));
        self.kubelet.send("delete a Pod", &immediate).await.map(drop)
    }

    async fn report_status(&self, container: Container) -> Result<(), Failure> {
        let patch = self.status_patch(container, None).await?;
        self.kubelet.send("patch a Pod's status", &patch).await.map(drop)
    }

    /// A kubelet gets the Pod before each patch.
    async fn status_patch(&self, container: Container, stamp: Option<&str>) -> Result<Call, Failure> {
        // The graph of kube-apiserver's Node authorizer may not have the Pod yet.
        let get = Protobuf.get(self.path());
        let pod = self.kubelet.send_with_retries("get a Pod", &get, &[StatusCode::FORBIDDEN]).await?;

        let patch = status::pod(metadata::uid(&pod)?, container, self.number, stamp);
        Ok(Protobuf.patch(format!("{}/status", self.path()), patch))
    }

    async fn update_replica_set(&self, progress: Progress) -> Result<(), Failure> {
        let Cluster { layout, controller, .. } = self.cluster;
        let usual = layout.replicas(self.replica_set);
        let status = match progress {
            Progress::NewPodCreated => status::replica_set(usual + 1, usual),
            Progress::NewPodReady => status::replica_set(usual + 1, usual + 1),
            Progress::OldPodDeleted => status::replica_set(usual, usual),
        };
        let mut replica_set = layout.replica_set(self.replica_set);
        set(&mut replica_set, &["status"], status);

        let name = layout.replica_set_name(self.replica_set);
        let path = format!("{}/{name}/status", layout.replica_sets_path(self.replica_set));
        let update = Protobuf.update(path, &replica_set)?;
        controller.send("update a ReplicaSet's status", &update).await.map(drop)
    }

    async fn record_pod_event(&self, actor: &Actor, uid: &str, reason: &str) -> Result<(), Failure> {
        let pod = Reference { api_version: "v1", kind: "Pod", name: &self.name(), uid };
        let create = self.cluster.layout.event(self.replica_set, &pod, reason)?;
        actor.send("create an Event", &create).await.map(drop)
    }

    async fn record_replica_set_event(&self, reason: &str) -> Result<(), Failure> {
        let create = self.cluster.layout.replica_set_event(self.replica_set, reason)?;
        self.cluster.controller.send("create an Event", &create).await.map(drop)
    }

    /// Sends a write that contains the stamp, and waits until the watcher has its event.
    async fn send_to_watch(
        &self,
        writer: &Actor,
        name: &'static str,
        call: &Call,
        watcher: Role,
        stamp: Stamp,
    ) -> Result<Bytes, Failure> {
        let arrival = self.cluster.arrivals.expect(watcher, stamp);
        let sent = Instant::now();
        let response = writer.send(name, call).await?;

        let Ok(Ok(arrived)) = timeout(EVENT_TIMEOUT, arrival).await else {
            return Err(Failure::Wrong(format!("{name}: no event within {EVENT_TIMEOUT:?}")));
        };
        self.cluster.recorder.record("from a write to its event", Scope::Other, arrived - sent, 0);
        Ok(response)
    }

    fn stamp(&self) -> Stamp {
        let object = (self.number % STAMPED_OBJECTS) as u32;
        Stamp { object, change: 0, sent: self.cluster.recorder.meter.now() }
    }

    fn name(&self) -> String {
        self.cluster.layout.pod_name(self.number)
    }

    fn path(&self) -> String {
        self.cluster.layout.pod_path(self.number)
    }
}
