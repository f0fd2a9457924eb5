//! The creation and the use of one generation of objects.

use super::Workload;
use super::api::{Api, Error};
use super::objects::{DENIED_KEY, NAME, Objects};
use super::paths::{self, CORE, RBAC};
use crate::Call;
use crate::media_type::MERGE_PATCH;
use http::StatusCode;
use pintle_guarantees::Body;
use serde_json::{Value, json};

/// Objects that exist, and the connection and watches that end with them.
pub(super) struct Generation {
    pub(super) objects: Objects,
    client: Api,
    watches: Vec<Body>,
}

impl Generation {
    pub(super) async fn create(objects: Objects, workload: &Workload) -> Result<Generation, Error> {
        let webhook = objects.webhook(workload.options.webhook.as_ref(), &workload.base.name);
        let mut creates: Vec<(String, Value)> = vec![
            (paths::NAMESPACES.into(), objects.global(json!({}))),
            (paths::CRDS.into(), objects.crd()),
            (paths::NODES.into(), objects.node()),
            (paths::MUTATING_WEBHOOKS.into(), webhook.clone()),
            (paths::VALIDATING_WEBHOOKS.into(), webhook),
            (paths::VALIDATING_POLICIES.into(), objects.validating_policy()),
            (paths::VALIDATING_BINDINGS.into(), objects.validating_binding()),
            (objects.path(CORE, "serviceaccounts"), objects.local(json!({}))),
            (objects.path(RBAC, "roles"), objects.role()),
            (objects.path(RBAC, "rolebindings"), objects.role_binding()),
        ];
        if workload.has_mutating_policies {
            creates.push((paths::MUTATING_POLICIES.into(), objects.mutating_policy()));
            creates.push((paths::MUTATING_BINDINGS.into(), objects.mutating_binding()));
        }

        for (path, object) in creates {
            workload.api.must(&Call::create(path, &object)).await?;
        }
        Ok(Generation { objects, client: Api::new((workload.connect)()), watches: Vec::new() })
    }

    /// Uses each object, so that the server fills its caches and metrics for it.
    pub(super) async fn exercise(&mut self) -> Result<(), Error> {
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

        let review =
            Call::create(paths::TOKEN_REVIEWS, &json!({"spec": {"token": issued["status"]["token"]}}));
        self.client.until(&review, |reply| reply.json()["status"]["authenticated"] == true).await.map(drop)
    }
}
