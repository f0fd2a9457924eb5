//! Loopback: writes and reads that the server makes itself, through the same stages as those of clients.
//! Bootstrap objects and background loops use it. Policies and webhooks see them, except in
//! [`without_webhooks`].
//!
//! Upstream: the loopback client (genericapiserver.Config.LoopbackClientConfig)

use crate::request::respond::{As, Format, Negotiated};
use crate::request::write::attempt;
use crate::request::write::context::options::WriteOptions;
use crate::request::write::context::{Origin, WriteContext};
use crate::request::write::stages::commit::CommitOptions;
use crate::request::write::stages::{field_manager, live, metadata, mutating_admission};
use crate::request::write::verbs::apply::ApplyConfiguration;
use crate::request::write::verbs::delete;
use crate::request::write::verbs::update::Replacement;
use crate::server::{LoopbackClient, Server};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::HeaderValue;
use pintle_context::{Query, RequestInfo, Warnings};
use pintle_identity::{AUTHENTICATED, MASTERS, User};
use pintle_meta::value::to_json;
use pintle_meta::{Object, ObjectMut, Status, Str, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::{decode, form, object_meta};
use pintle_sources::Sources;
use std::sync::{Arc, LazyLock, OnceLock};
use tokio::time::Instant;

/// User name of the server's own writes, for admission and validation.
const SERVER: &str = "system:apiserver";
/// Field manager of the server's own writes: kube-apiserver's name, because both may run in one cluster.
const MANAGER: &str = "kube-apiserver";

/// User of the server's own writes.
///
/// Upstream: server.AuthorizeClientBearerToken
static USER: LazyLock<Arc<User>> = LazyLock::new(|| {
    Arc::new(User {
        name: SERVER.to_owned(),
        uid: Sources.uuid(),
        groups: vec![AUTHENTICATED.to_owned(), MASTERS.to_owned()],
        ..User::default()
    })
});

tokio::task_local! {
    /// Set in [`without_webhooks`].
    static SKIPS_WEBHOOKS: ();
}

/// Runs `work`, whose loopback writes skip policies and webhooks. It is for the start of the server, which a
/// dead webhook must not block, and for what kube-apiserver deletes directly in storage. Those of admission
/// manifests still see the start.
pub async fn without_webhooks<T>(work: impl Future<Output = T>) -> T {
    SKIPS_WEBHOOKS.scope((), work).await
}

/// An object that has only a name, for a request about it.
pub fn named(namespace: &str, name: &str) -> Value {
    Value::from([("metadata", Value::from([("name", name.into()), ("namespace", namespace.into())]))])
}

/// Loopback client for the stages of writes, which can't import the functions of this module.
#[derive(Debug)]
pub struct Loopback;

impl LoopbackClient for Loopback {
    fn create<'a>(
        &self,
        server: &'a Arc<Server>,
        endpoint: &'a ResourceEndpoint,
        object: Value,
    ) -> BoxFuture<'a, Result<Value, Status>> {
        // The IPAddress of the Service `kubernetes` belongs to the start, whichever task allocates it.
        let parent = ["namespace", "name"].map(|field| object.text_at(&["spec", "parentRef", field]));
        if parent == ["default", "kubernetes"] && !server.is_bootstrapped() {
            return without_webhooks(create(server, endpoint, object)).boxed();
        }
        create(server, endpoint, object).boxed()
    }

    fn get<'a>(
        &self,
        server: &'a Arc<Server>,
        endpoint: &'a ResourceEndpoint,
        named: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Value>, Status>> {
        get_stored(server, endpoint, named).boxed()
    }

    fn delete<'a>(
        &self,
        server: &'a Arc<Server>,
        endpoint: &'a ResourceEndpoint,
        object: &'a Value,
    ) -> BoxFuture<'a, Result<(), Status>> {
        // kube-apiserver deletes the Endpoints of a Service directly in storage.
        if endpoint.resource.names.plural == "endpoints" {
            return without_webhooks(delete(server, endpoint, object)).boxed();
        }
        delete(server, endpoint, object).boxed()
    }
}

/// Creates an object. Kind and version are optional.
///
/// # Errors
/// Those that a client would get.
pub async fn create(
    server: &Arc<Server>,
    endpoint: &ResourceEndpoint,
    object: Value,
) -> Result<Value, Status> {
    create_in(&WriteContext::loopback(server, endpoint, &object)?, object).await
}

pub(crate) async fn create_in(ctx: &WriteContext, object: Value) -> Result<Value, Status> {
    let mut object = normalize(ctx, object)?;
    object_meta::wipe_system(&mut object);
    metadata::set_namespace(ctx, &mut object)?;
    field_manager::track_create(ctx, &mut object);

    let mutated = mutating_admission::create(ctx, object, false).await?;
    let created = attempt::create(ctx, mutated, CommitOptions::default()).await?;
    Ok(created.object)
}

/// The object with the name and namespace of `named`, read from storage.
///
/// # Errors
/// Those that a client would get.
pub async fn get_stored(
    server: &Arc<Server>,
    endpoint: &ResourceEndpoint,
    named: &Value,
) -> Result<Option<Value>, Status> {
    let ctx = WriteContext::loopback(server, endpoint, named)?;
    let live = live::get_stored(&ctx, &ctx.name).await?;
    Ok(live.map(|live| live.object))
}

/// The object with the name and namespace of `named`, read from the watch cache, which may be behind.
///
/// # Errors
/// Those that a client would get.
pub async fn get_cached(
    server: &Arc<Server>,
    endpoint: &ResourceEndpoint,
    named: &Value,
) -> Result<Option<Value>, Status> {
    let ctx = WriteContext::loopback(server, endpoint, named)?;
    let live = live::get_cached(&ctx, &ctx.name).await?;
    Ok(live.map(|live| live.object))
}

/// Deletes the object with this UID, if it still exists.
///
/// # Errors
/// Those that a client would get.
pub async fn delete(server: &Arc<Server>, endpoint: &ResourceEndpoint, object: &Value) -> Result<(), Status> {
    let ctx = WriteContext::loopback(server, endpoint, object)?;
    match delete::delete_exact(&ctx, object).await {
        Err(status) if !matches!(status.code, 404 | 409) => Err(status),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Deletes the object with this name, if it still exists.
///
/// # Errors
/// Those that a client would get.
pub async fn delete_named(
    server: &Arc<Server>,
    endpoint: &ResourceEndpoint,
    namespace: &str,
    name: &str,
) -> Result<(), Status> {
    let ctx = WriteContext::loopback(server, endpoint, &named(namespace, name))?;
    match delete::delete_object(&ctx, name, &delete::DeleteOptions::default()).await {
        Err(status) if status.code != 404 => Err(status),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Replaces an object, or the part of it that the subresource covers.
///
/// # Errors
/// Those that a client would get.
pub async fn update(
    server: &Arc<Server>,
    endpoint: &ResourceEndpoint,
    object: Value,
) -> Result<Value, Status> {
    update_in(&WriteContext::loopback(server, endpoint, &object)?, object).await
}

pub(crate) async fn update_in(ctx: &WriteContext, object: Value) -> Result<Value, Status> {
    let object = normalize(ctx, object)?;
    let updated = attempt::update(ctx, &Replacement(object), &WriteOptions::default()).await?;
    Ok(updated.written.object)
}

impl WriteContext {
    /// Context of a loopback write to the object with the name and namespace of `object`.
    pub(crate) fn loopback(
        server: &Arc<Server>,
        endpoint: &ResourceEndpoint,
        object: &Value,
    ) -> Result<WriteContext, Status> {
        let prefix = endpoint.storage_prefix().cloned().ok_or_else(Status::method_not_allowed)?;

        let (mut head, ()) = http::Request::new(()).into_parts();
        head.headers.insert(http::header::USER_AGENT, HeaderValue::from_static(MANAGER));

        let namespace = if endpoint.is_namespaced() { Str::from(object.namespace()) } else { Str::new() };
        let skips_webhooks = SKIPS_WEBHOOKS.try_with(|()| ()).is_ok();

        Ok(WriteContext {
            view: Some(server.storage.cache.resource(&prefix)),
            query: Query::default(),
            head: Arc::new(head),
            deadline: Some(Instant::now() + server.config.request_timeout),
            evaluator: pintle_context::Evaluator::Unlimited,
            target_namespace: OnceLock::new(),
            name: object.name().into(),
            user: Arc::clone(&USER),
            caller: Arc::clone(&USER),
            audit_id: String::new(),
            origin: if skips_webhooks { Origin::Loopback } else { Origin::Controller },
            urgency: pintle_storage::Urgency::Normal,
            listed_key: None,
            conditions: Vec::new(),
            info: RequestInfo { namespace: namespace.clone(), ..RequestInfo::default() },
            negotiated: Negotiated { format: Format::Json, pretty: false, shape: As::Object },
            warnings: Arc::new(Warnings::default()),
            audit: None,
            annotations: Arc::default(),
            stages: Arc::default(),
            conversions: Arc::default(),
            server: Arc::clone(server),
            endpoint: endpoint.clone(),
            namespace,
        })
    }

    /// Whether the server itself writes, in [`without_webhooks`].
    pub(crate) fn is_loopback(&self) -> bool {
        self.origin == Origin::Loopback
    }
}

/// Decodes the object and sets its defaults.
fn normalize(ctx: &WriteContext, object: Value) -> Result<Value, Status> {
    let version = ctx.endpoint.version();
    let decoded =
        decode::value(object, &version.schema).map_err(|error| Status::bad_request(error.to_string()))?;

    let mut object = decoded.value;
    form::default(&ctx.endpoint.resource, version, &mut object);
    object.set_group_version_kind(&version.kind);
    Ok(object)
}

/// Client of the server itself, as one field manager. It is for the loops that have a field manager of their own in
/// kube-apiserver.
#[derive(Clone, Copy, Debug)]
pub struct ManagedLoopback<'a> {
    /// Server whose stages the writes pass.
    pub server: &'a Arc<Server>,
    /// Resource or subresource that is written.
    pub endpoint: &'a ResourceEndpoint,
    /// Name in `metadata.managedFields`. It is put in a query without escaping.
    pub manager: &'static str,
}

impl ManagedLoopback<'_> {
    /// Creates an object.
    ///
    /// # Errors
    /// Those that a client would get.
    pub async fn create(&self, object: Value) -> Result<Value, Status> {
        let ctx = self.context(&object, "")?;
        Box::pin(create_in(&ctx, object)).await
    }

    /// Replaces an object.
    ///
    /// # Errors
    /// Those that a client would get.
    pub async fn update(&self, object: Value) -> Result<Value, Status> {
        let ctx = self.context(&object, "")?;
        Box::pin(update_in(&ctx, object)).await
    }

    /// Applies a configuration with force. Kind and version are added.
    ///
    /// # Errors
    /// Those that a client would get.
    pub async fn apply(&self, mut configuration: Value) -> Result<(), Status> {
        let ctx = self.context(&configuration, "&force=true")?;
        configuration.set_group_version_kind(self.endpoint.document_kind());

        let body = to_json(&configuration);
        let configuration = ApplyConfiguration::read(&body, &ctx.query);
        Box::pin(attempt::update(&ctx, &configuration, &WriteOptions::default())).await.map(drop)
    }

    fn context(&self, object: &Value, parameters: &str) -> Result<WriteContext, Status> {
        let query = Query::parse(&format!("fieldManager={}{parameters}", self.manager));
        Ok(WriteContext { query, ..WriteContext::loopback(self.server, self.endpoint, object)? })
    }
}
