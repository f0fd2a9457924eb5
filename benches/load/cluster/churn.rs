//! The replacement of a Pod: 16 requests of a controller, the scheduler and a kubelet. Each actor begins when its watch
//! has shown the change of the one before.

use super::Cluster;
use super::actor::{Actor, Role};
use super::objectives::Scope;
use crate::args::Encoding::Protobuf;
use crate::call::Call;
use crate::failure::Failure;
use crate::frames::Stamp;
use crate::manifests::status::{self, Container};
use crate::manifests::{self, manifest, set};
use crate::objects::STAMP;
use bytes::Bytes;
use pintle_meta::{Object, Value};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Time after which an event counts as lost.
const EVENT_TIMEOUT: Duration = Duration::from_secs(60);
/// A [`Stamp`] has seven digits for the number of its object.
const STAMPED_OBJECTS: usize = 10_000_000;

/// A Pod, and the actors that deal with it.
struct Pod<'a> {
    cluster: &'a Cluster,
    kubelet: &'a Actor,
    number: usize,
    node: usize,
}

/// Starts a new Pod on the node of the Pod `old`, and then deletes that.
pub(super) async fn replace_pod(cluster: Arc<Cluster>, old: usize) {
    let node = cluster.layout.node_of(old);
    let kubelet = &cluster.kubelets[node];
    let pod = |number| Pod { cluster: &cluster, kubelet: &kubelet.actor, number, node };

    let _replacing = kubelet.replacing.lock().await;
    cluster.recorder.note(pod(old + cluster.layout.pods).start().await);
    cluster.recorder.note(pod(old).delete().await);
}

impl Pod<'_> {
    async fn start(&self) -> Result<(), Failure> {
        let start = Instant::now();
        let pod = self.create().await?;
        self.bind(&pod).await?;

        self.request_token(&pod).await?;
        self.report_status(Container::Waiting).await?;

        let stamp = self.stamp();
        let patch = self.status_patch(Container::Ready, Some(&stamp.text())).await?;
        self.send_to_watch(self.kubelet, "patch a Pod's status", &patch, Role::ControllerManager, stamp)
            .await?;
        self.cluster.recorder.record("start of a Pod", Scope::PodStartup, start.elapsed(), 0);

        // Real actors record Events in the background, so these don't count towards the start.
        self.record_event(&self.cluster.scheduler, &pod, "Scheduled").await?;
        for reason in ["Pulled", "Created", "Started"] {
            self.record_event(self.kubelet, &pod, reason).await?;
        }
        Ok(())
    }

    async fn create(&self) -> Result<Value, Failure> {
        let Cluster { layout, controller, .. } = self.cluster;
        let stamp = self.stamp();
        let mut pod = manifests::pod(&layout.pod_name(self.number));
        set(&mut pod, &["metadata", "annotations", STAMP], stamp.text());

        let create = Call::create(layout.pods_path(self.node), Protobuf, &pod)?;
        let created = self.send_to_watch(controller, "create a Pod", &create, Role::Scheduler, stamp).await?;
        Protobuf.decode(&created)
    }

    async fn bind(&self, pod: &Value) -> Result<(), Failure> {
        let Cluster { layout, scheduler, .. } = self.cluster;
        let stamp = self.stamp();

        // The server copies the annotations of a Binding to its Pod.
        let mut binding = manifests::named("Binding", pod.name());
        set(&mut binding, &["metadata", "uid"], pod.uid());
        set(&mut binding, &["metadata", "annotations", STAMP], stamp.text());
        set(&mut binding, &["target", "name"], layout.node_name(self.node));

        let bind = Call::create(format!("{}/binding", self.path()), Protobuf, &binding)?;
        self.send_to_watch(scheduler, "bind a Pod", &bind, self.kubelet.role.clone(), stamp).await.map(drop)
    }

    async fn request_token(&self, pod: &Value) -> Result<(), Failure> {
        let mut request = manifest(
            r#"{"apiVersion":"authentication.k8s.io/v1","kind":"TokenRequest",
                "spec":{"expirationSeconds":3607,"boundObjectRef":{"apiVersion":"v1","kind":"Pod"}}}"#,
        );
        set(&mut request, &["spec", "boundObjectRef", "name"], pod.name());
        set(&mut request, &["spec", "boundObjectRef", "uid"], pod.uid());

        let path = format!("{}/serviceaccounts/default/token", self.cluster.layout.namespace_path(self.node));
        let create = Call::create(path, Protobuf, &request)?;
        self.kubelet.send("request a token", Scope::Object, &create).await.map(drop)
    }

    async fn delete(&self) -> Result<(), Failure> {
        let graceful = Call::delete(self.path(), Protobuf);
        let terminating = self.cluster.controller.send("delete a Pod", Scope::Object, &graceful).await?;

        self.record_event(self.kubelet, &Protobuf.decode(&terminating)?, "Killing").await?;
        self.report_status(Container::Terminated).await?;

        let immediate = Call::delete(format!("{}?gracePeriodSeconds=0", self.path()), Protobuf);
        self.kubelet.send("delete a Pod", Scope::Object, &immediate).await.map(drop)
    }

    async fn report_status(&self, container: Container) -> Result<(), Failure> {
        let patch = self.status_patch(container, None).await?;
        self.kubelet.send("patch a Pod's status", Scope::Object, &patch).await.map(drop)
    }

    /// A kubelet gets the Pod before each patch.
    async fn status_patch(&self, container: Container, stamp: Option<&str>) -> Result<Call, Failure> {
        let response =
            self.kubelet.send("get a Pod", Scope::Object, &Call::get(self.path(), Protobuf)).await?;
        let pod = Protobuf.decode(&response)?;

        let patch = status::pod(pod.uid(), container, self.number, stamp);
        Ok(Call::patch(format!("{}/status", self.path()), Protobuf, patch))
    }

    async fn record_event(&self, actor: &Actor, pod: &Value, reason: &str) -> Result<(), Failure> {
        let events = format!("{}/events", self.cluster.layout.namespace_path(self.node));
        let create = Call::create(events, Protobuf, &manifests::event(pod, reason))?;
        actor.send("create an Event", Scope::Object, &create).await.map(drop)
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
        let response = writer.send(name, Scope::Object, call).await?;

        let Ok(Ok(arrived)) = timeout(EVENT_TIMEOUT, arrival).await else {
            return Err(Failure::Wrong(format!("{name}: no event within {EVENT_TIMEOUT:?}")));
        };
        self.cluster.recorder.record("from a write to its event", Scope::Event, arrived - sent, 0);
        Ok(response)
    }

    fn stamp(&self) -> Stamp {
        let object = (self.number % STAMPED_OBJECTS) as u32;
        Stamp { object, change: 0, sent: self.cluster.recorder.meter.now() }
    }

    fn path(&self) -> String {
        self.cluster.layout.pod_path(self.number)
    }
}
