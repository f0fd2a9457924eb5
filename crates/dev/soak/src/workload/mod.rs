//! Objects with ever new names come and go in generations, while their number stays the same.
//!
//! ```text
//! round n:  create generation n > use n-2 > delete n-4 > wait until n-12 is gone > change the CRD that stays
//! ```
//!
//! The distances give the server time to apply a policy or to finish a deletion, so that a round seldom waits.

mod api;
mod objects;

pub use api::{ADMISSION_COLLECTIONS, Error};

use crate::Call;
use crate::media_type::{JSON_PATCH, MERGE_PATCH};
use api::{Api, CORE, CRDS, NAMESPACES, NODES, RBAC, Reply};
use http::StatusCode;
use objects::{DENIED_KEY, NAME, Objects, run_selector, schema_patch, widget_patch};
use pintle_guarantees::{Body, Connection};
use pintle_telemetry::Scrape;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Age in rounds at which a generation is used, is deleted, and must be gone.
const USED_AT: usize = 2;
const DELETED_AT: usize = 4;
const GONE_AT: u64 = 12;
/// Time in which a namespace controller deletes an empty namespace. That of Kubernetes first waits for 5 s.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(15);

/// What the workload creates in a namespace, apart from Pods and custom resources.
const CONTENTS: [(&str, &str); 5] = [
    (CORE, "configmaps"),
    (CORE, "events"),
    (CORE, "serviceaccounts"),
    (RBAC, "rolebindings"),
    (RBAC, "roles"),
];

/// Returns a new connection, which closes when it is dropped.
pub type Connect = Box<dyn Fn() -> Arc<dyn Connection>>;

/// Settings of a run.
#[derive(Clone, Debug)]
pub struct Options {
    /// Part of all names and labels, which no other run may have.
    pub run: u32,
    /// Without one, each call of a webhook fails before it connects, and is ignored.
    pub webhook: Option<WebhookServer>,
}

/// An admission webhook that allows everything, on every path.
#[derive(Clone, Debug)]
pub struct WebhookServer {
    /// `https://HOST:PORT`.
    pub url: String,
    /// PEM in base64.
    pub ca_bundle: String,
}

/// The clients of a soak test. Their user must be allowed to do everything.
pub struct Workload {
    options: Options,
    connect: Connect,
    api: Api,
    run: String,
    /// A namespace, a CRD and a custom resource that stay until the end.
    base: Objects,
    /// The newest is first.
    live: VecDeque<Generation>,
    rounds: u64,
    has_namespace_controller: bool,
    has_mutating_policies: bool,
    is_ending: bool,
}

impl Workload {
    /// Sends no request yet.
    pub fn new(connect: Connect, options: Options) -> Workload {
        let run = format!("{:08x}", options.run);
        Workload {
            options,
            api: Api::new(connect()),
            connect,
            base: Objects::new(&run, "base"),
            run,
            live: VecDeque::new(),
            rounds: 0,
            has_namespace_controller: false,
            has_mutating_policies: false,
            is_ending: false,
        }
    }

    /// Finds out what the cluster has, and creates the objects that stay.
    ///
    /// # Errors
    /// If the server rejects a request, or does not respond in time. Call [`clean`](Workload::clean) even then.
    pub async fn start(&mut self) -> Result<(), Error> {
        let policies = self.api.send(&Call::get(api::MUTATING_POLICIES)).await?;
        self.has_mutating_policies = policies.status.is_success();
        self.has_namespace_controller = self.probe_namespace_controller().await?;

        self.api.must(&Call::create(NAMESPACES, &self.base.global(json!({})))).await?;
        self.api.must(&Call::create(CRDS, &self.base.large_crd())).await?;
        let widgets = self.base.path(&self.base.custom_api(), "widgets");
        self.api.eventually(&Call::create(widgets, &self.base.widget())).await.map(drop)
    }

    /// Replaces the oldest generation by a new one.
    ///
    /// # Errors
    /// Same as [`start`](Workload::start).
    pub async fn round(&mut self) -> Result<(), Error> {
        let newest = Generation::create(self.generation(self.rounds), self).await?;
        self.live.push_front(newest);

        if let Some(generation) = self.live.get_mut(USED_AT) {
            generation.exercise().await?;
        }
        // Its watches are still open while its objects are deleted.
        if let Some(oldest) = self.live.remove(DELETED_AT) {
            self.delete(&oldest.objects.selector()).await?;
        }
        if let Some(number) = self.rounds.checked_sub(GONE_AT) {
            self.wait_until_deleted(&self.generation(number).selector()).await?;
        }

        self.change_crd().await?;
        self.rounds += 1;
        Ok(())
    }

    /// Number of completed rounds.
    pub fn rounds(&self) -> u64 {
        self.rounds
    }

    /// Reads `/metrics`. They are empty if the server rejects the request.
    ///
    /// # Errors
    /// If the server does not respond in time, or in another format.
    pub async fn metrics(&self) -> Result<Scrape, Error> {
        let reply = self.api.send(&Call::get("/metrics")).await?;
        if !reply.status.is_success() {
            return Ok(Scrape::default());
        }
        String::from_utf8_lossy(&reply.body)
            .parse::<Scrape>()
            .map_err(|error| Error { request: "GET /metrics".to_owned(), reason: error.to_string() })
    }

    /// Deletes all objects of this run, and waits until they are gone.
    ///
    /// # Errors
    /// If that does not happen in time.
    pub async fn clean(mut self) -> Result<(), Error> {
        self.is_ending = true;
        self.live.clear();

        self.delete(&run_selector(&self.run)).await?;
        self.wait_until_deleted(&run_selector(&self.run)).await
    }

    /// All names have the same length, so that the size of the data is constant too.
    fn generation(&self, number: u64) -> Objects {
        Objects::new(&self.run, &format!("{number:08}"))
    }

    async fn probe_namespace_controller(&self) -> Result<bool, Error> {
        let probe = Objects::new(&self.run, "probe");
        self.api.must(&Call::create(NAMESPACES, &probe.global(json!({})))).await?;
        self.api.must(&Call::delete(format!("{NAMESPACES}/{}", probe.name))).await?;

        match timeout(CONTROLLER_TIMEOUT, self.wait_until_deleted(&probe.selector())).await {
            Ok(deleted) => deleted.map(|()| true),
            Err(_) => self.delete(&probe.selector()).await.map(|()| false),
        }
    }

    async fn change_crd(&self) -> Result<(), Error> {
        let crd = format!("{CRDS}/{}", self.base.crd_name());
        self.api.must(&Call::patch(crd, JSON_PATCH, schema_patch(self.rounds).to_string())).await?;

        let widget = self.base.path(&self.base.custom_api(), &format!("widgets/{NAME}"));
        let patch = widget_patch(self.rounds).to_string();
        self.api.must(&Call::patch(widget, MERGE_PATCH, patch)).await.map(drop)
    }

    /// Deletes what has the labels of a generation or of a run, and nothing else. Namespaces and CRDs may still
    /// be terminating afterwards.
    async fn delete(&self, selector: &str) -> Result<(), Error> {
        for name in self.names(NAMESPACES, selector).await? {
            self.delete_namespace(&name).await?;
        }
        for collection in ADMISSION_COLLECTIONS.into_iter().chain([NODES]) {
            self.delete_collection(&format!("{collection}?{selector}")).await?;
        }

        // A delete of the collection skips their finalizer, and so leaves their custom resources in storage.
        for name in self.names(CRDS, selector).await? {
            self.api.eventually(&Call::delete(format!("{CRDS}/{name}"))).await?;
        }
        Ok(())
    }

    async fn wait_until_deleted(&self, selector: &str) -> Result<(), Error> {
        for collection in [NAMESPACES, CRDS] {
            let list = Call::get(format!("{collection}?{selector}"));
            self.api.until(&list, |reply| reply.status.is_success() && items(reply).is_empty()).await?;
        }
        Ok(())
    }

    async fn names(&self, collection: &str, selector: &str) -> Result<Vec<String>, Error> {
        let list = self.api.must(&Call::get(format!("{collection}?{selector}"))).await?;
        let name = |item: &Value| Some(item["metadata"]["name"].as_str()?.to_owned());
        Ok(items(&list).iter().filter_map(name).collect())
    }

    async fn delete_namespace(&self, name: &str) -> Result<(), Error> {
        let path = format!("{NAMESPACES}/{name}");

        // No kubelet will confirm that the Pods have stopped.
        self.delete_collection(&format!("{path}/pods?gracePeriodSeconds=0")).await?;
        self.api.eventually(&Call::delete(&path)).await?;
        if self.has_namespace_controller {
            return Ok(());
        }

        for (api, resource) in CONTENTS {
            self.delete_collection(&format!("{api}/namespaces/{name}/{resource}")).await?;
        }
        self.finalize(&path).await
    }

    /// Removes the finalizer, as the namespace controller would.
    async fn finalize(&self, path: &str) -> Result<(), Error> {
        let current = self.api.send(&Call::get(path)).await?;
        if current.status == StatusCode::NOT_FOUND {
            return Ok(());
        }

        let mut metadata = current.json()["metadata"].clone();
        if let Some(metadata) = metadata.as_object_mut() {
            metadata.remove("resourceVersion");
        }
        let update = Call::update(format!("{path}/finalize"), &json!({"metadata": metadata, "spec": {}}));
        let is_done = |reply: &Reply| reply.status.is_success() || reply.status == StatusCode::NOT_FOUND;
        self.api.until(&update, is_done).await.map(drop)
    }

    /// A user who may not delete a collection has not filled it. That must not keep the others from being deleted.
    async fn delete_collection(&self, path: &str) -> Result<(), Error> {
        let call = Call::delete(path);
        let is_done = |reply: &Reply| {
            call.is_done(reply.status) || (self.is_ending && reply.status == StatusCode::FORBIDDEN)
        };
        self.api.until(&call, is_done).await.map(drop)
    }
}

fn items(list: &Reply) -> Vec<Value> {
    list.json()["items"].as_array().cloned().unwrap_or_default()
}

/// Objects that exist, and the connection and watches that end with them.
struct Generation {
    objects: Objects,
    client: Api,
    watches: Vec<Body>,
}

impl Generation {
    async fn create(objects: Objects, workload: &Workload) -> Result<Generation, Error> {
        let webhook = objects.webhook(workload.options.webhook.as_ref(), &workload.base.name);
        let mut creates: Vec<(String, Value)> = vec![
            (api::NAMESPACES.into(), objects.global(json!({}))),
            (api::CRDS.into(), objects.crd()),
            (api::NODES.into(), objects.node()),
            (api::MUTATING_WEBHOOKS.into(), webhook.clone()),
            (api::VALIDATING_WEBHOOKS.into(), webhook),
            (api::VALIDATING_POLICIES.into(), objects.validating_policy()),
            (api::VALIDATING_BINDINGS.into(), objects.validating_binding()),
            (objects.path(CORE, "serviceaccounts"), objects.local(json!({}))),
            (objects.path(RBAC, "roles"), objects.role()),
            (objects.path(RBAC, "rolebindings"), objects.role_binding()),
        ];
        if workload.has_mutating_policies {
            creates.push((api::MUTATING_POLICIES.into(), objects.mutating_policy()));
            creates.push((api::MUTATING_BINDINGS.into(), objects.mutating_binding()));
        }

        for (path, object) in creates {
            workload.api.must(&Call::create(path, &object)).await?;
        }
        Ok(Generation { objects, client: Api::new((workload.connect)()), watches: Vec::new() })
    }

    /// Uses each object, so that the server fills its caches and metrics for it.
    async fn exercise(&mut self) -> Result<(), Error> {
        self.open_watches().await?;
        self.pass_admission().await?;
        self.use_crd().await?;
        self.run_pod().await?;
        self.use_token().await
    }

    async fn open_watches(&mut self) -> Result<(), Error> {
        let Generation { objects, client, watches } = self;
        let account = client.impersonate(format!("system:serviceaccount:{}:{NAME}", objects.name));
        let on_node = format!("fieldSelector=spec.nodeName%3D{}", objects.name);
        let widgets = objects.path(&objects.custom_api(), "widgets");

        watches.push(account.watch(&objects.path(CORE, "configmaps"), &objects.selector()).await?);
        watches.push(client.watch(&format!("{CORE}/pods"), &on_node).await?);
        watches.push(client.watch(&widgets, "resourceVersion=0").await?);
        // Unless the generation is deleted sooner, the server ends this one.
        watches.push(client.watch(&objects.path(CORE, "events"), "timeoutSeconds=1").await?);
        Ok(())
    }

    async fn pass_admission(&self) -> Result<(), Error> {
        let config_maps = self.objects.path(CORE, "configmaps");

        let denied = self.objects.local(json!({"data": {DENIED_KEY: ""}}));
        let create = Call::create(format!("{config_maps}?dryRun=All"), &denied);
        self.client.until(&create, |reply| reply.status == StatusCode::UNPROCESSABLE_ENTITY).await?;

        let allowed = self.objects.local(json!({"data": {"mode": "serve"}}));
        self.client.must(&Call::create(config_maps, &allowed)).await.map(drop)
    }

    async fn use_crd(&self) -> Result<(), Error> {
        let api = self.objects.custom_api();
        let widgets = self.objects.path(&api, "widgets");

        for call in [
            Call::get(&api),
            Call::get(format!("/openapi/v3{api}")),
            Call::create(&widgets, &self.objects.widget()),
            Call::get(&widgets),
        ] {
            self.client.eventually(&call).await?;
        }
        Ok(())
    }

    async fn run_pod(&self) -> Result<(), Error> {
        let pods = self.objects.path(CORE, "pods");

        for call in [
            Call::create(&pods, &self.objects.pod()),
            Call::patch(format!("{pods}/{NAME}/status"), MERGE_PATCH, r#"{"status":{"phase":"Running"}}"#),
            Call::create(self.objects.path(CORE, "events"), &self.objects.event()),
        ] {
            self.client.must(&call).await?;
        }
        Ok(())
    }

    /// A review authenticates the token. In a request, a client certificate would take precedence over it.
    async fn use_token(&self) -> Result<(), Error> {
        let path = self.objects.path(CORE, &format!("serviceaccounts/{NAME}/token"));
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "name": NAME});
        let request = json!({"spec": {"expirationSeconds": 600, "boundObjectRef": pod}});
        let issued = self.client.eventually(&Call::create(path, &request)).await?.json();

        let review = Call::create(api::TOKEN_REVIEWS, &json!({"spec": {"token": issued["status"]["token"]}}));
        self.client.until(&review, |reply| reply.json()["status"]["authenticated"] == true).await.map(drop)
    }
}
