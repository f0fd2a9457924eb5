//! Writes of the server's controllers. They pass all stages as the service accounts of
//! kube-controller-manager. [`ControllerAuthorizer`] decides the authorization checks of these stages,
//! whatever the authorization mode is, and [`is_allowed_on_extension`] those of extension servers.

use super::loopback;
use crate::request::respond;
use crate::request::write::attempt;
use crate::request::write::context::options::WriteOptions;
use crate::request::write::context::{Origin, WriteContext};
use crate::request::write::stages::live;
use crate::request::write::verbs::apply::ApplyConfiguration;
use crate::request::write::verbs::delete::{DeleteOptions, Deleted, delete_object};
use crate::server::Server;
use futures_util::future::BoxFuture;
use http::{HeaderValue, Method};
use pintle_audit::{AuditRecord, AuditedRequest};
use pintle_auth::{Attributes, Authorizer, Evaluation, PolicyRule, UserRules};
use pintle_context::{AuditAnnotations, Query, RequestInfo};
use pintle_identity::{AUTHENTICATED, User, service_account};
use pintle_meta::value::to_json;
use pintle_meta::{Map, Object, ObjectMut, Status, Str, Value};
use pintle_resources::ResourceEndpoint;
use pintle_storage::Compare;
use std::collections::HashMap;
use std::future::ready;
use std::net::Ipv4Addr;
use std::sync::{Arc, LazyLock};

/// Field manager of all writes but applies.
const MANAGER: &str = "kube-controller-manager";
/// User of kube-controller-manager itself, and name of its default ClusterRole.
const MANAGER_USER: &str = "system:kube-controller-manager";

/// Extra attribute that tells a controller from a client with the token of its ServiceAccount. The key has
/// no domain, so that neither a claim mapping nor constrained impersonation can set it.
const BUILT_IN: &str = "pintle-controller";

/// Rules of the default ClusterRole of each controller, by the name of its ServiceAccount.
static DEFAULT_RULES: LazyLock<HashMap<String, Vec<PolicyRule>>> = LazyLock::new(|| {
    let mut rules = HashMap::new();
    for role in pintle_catalog::bootstrap().iter().filter(|default| default.resource == "clusterroles") {
        if let Some(name) = role.object.name().strip_prefix("system:controller:") {
            rules.insert(name.to_owned(), PolicyRule::of_role(&role.object));
        } else if role.object.name() == MANAGER_USER {
            rules.insert(ControllerClient::TOKENS.to_owned(), PolicyRule::of_role(&role.object));
        }
    }
    rules
});

tokio::task_local! {
    /// Controller whose write is running. The user name does not tell: a client can have the same.
    static WRITER: &'static str;
}

/// Client of one controller.
#[derive(Clone, Copy, Debug)]
pub struct ControllerClient<'a> {
    /// Server whose stages the writes pass.
    pub server: &'a Arc<Server>,
    /// Name of the controller's ServiceAccount in `kube-system`.
    pub name: &'static str,
}

impl ControllerClient<'_> {
    /// Name of the controller of tokens. It has no ServiceAccount, and acts as kube-controller-manager.
    pub const TOKENS: &'static str = "tokens-controller";

    /// Creates an object.
    ///
    /// # Errors
    /// Those that a client would get.
    pub async fn create(&self, endpoint: &ResourceEndpoint, object: Value) -> Result<Value, Status> {
        let mut ctx = self.context(endpoint, &object)?;
        let audited = AuditedWrite::begin(&mut ctx, &Method::POST, "").await?;
        ctx.record(|audit| audit.record_object(&object));

        let created = self.write(Box::pin(loopback::create_in(&ctx, object))).await;
        audited.end(&ctx, created).await
    }

    /// Replaces an object, or the part of it that the subresource covers, if all conditions hold in storage.
    ///
    /// # Errors
    /// Those that a client would get, and 409 for a condition.
    pub async fn update_if(
        &self,
        endpoint: &ResourceEndpoint,
        object: Value,
        conditions: Vec<Compare>,
    ) -> Result<Value, Status> {
        let ctx = WriteContext { conditions, ..self.context(endpoint, &object)? };
        self.update_in(ctx, object).await
    }

    async fn update_in(&self, mut ctx: WriteContext, object: Value) -> Result<Value, Status> {
        let audited = AuditedWrite::begin(&mut ctx, &Method::PUT, object.name()).await?;
        ctx.record(|audit| audit.record_object(&object));

        let updated = self.write(Box::pin(loopback::update_in(&ctx, object))).await;
        audited.end(&ctx, updated).await
    }

    /// Applies a configuration with force, as the field manager `manager`. It has the name and UID of
    /// `object`, and the top-level `field`.
    ///
    /// # Errors
    /// Those that a client would get; 409 if the object is gone.
    pub async fn apply(
        &self,
        endpoint: &ResourceEndpoint,
        manager: &str,
        object: &Value,
        field: Option<(&str, Value)>,
    ) -> Result<(), Status> {
        let mut configuration = Map::new();
        if let Some((key, value)) = field {
            configuration.insert(key, value);
        }

        let mut configuration = Value::Map(configuration);
        configuration.set_group_version_kind(endpoint.document_kind());
        configuration.set_meta("name", object.name());
        configuration.set_meta("uid", object.uid());
        let body = to_json(&configuration);

        let query = Query::parse(&format!("fieldManager={manager}&force=true"));
        let configuration = ApplyConfiguration::read(&body, &query);
        let mut ctx = WriteContext { query, ..self.context(endpoint, object)? };

        let audited = AuditedWrite::begin(&mut ctx, &Method::PATCH, object.name()).await?;
        ctx.record(|audit| audit.record_patch(&body));

        let applied =
            self.write(Box::pin(attempt::update(&ctx, &configuration, &WriteOptions::default()))).await;
        audited.end(&ctx, applied.map(|updated| updated.written.object)).await.map(drop)
    }

    /// Whether a controller has written the object with an update, as earlier releases did where this one
    /// applies. An apply that omits such a field does not remove it.
    pub fn has_updated(object: &Value) -> bool {
        object.meta_list("managedFields").iter().any(|entry| entry.text_at(&["manager"]) == MANAGER)
    }

    /// Applies `change` to the stored object with the name and UID of `object`, if it exists.
    ///
    /// # Errors
    /// Those that a client would get; 409 if the object changes meanwhile.
    pub async fn change(
        &self,
        endpoint: &ResourceEndpoint,
        object: &Value,
        change: impl FnOnce(&mut Value),
    ) -> Result<(), Status> {
        let ctx = self.context(endpoint, object)?;
        let stored = live::get_stored(&ctx, &ctx.name).await?.map(|live| live.object);
        let Some(stored) = stored.filter(|stored| stored.uid() == object.uid()) else { return Ok(()) };

        let mut changed = stored.clone();
        change(&mut changed);
        if changed == stored {
            return Ok(());
        }

        match self.update_in(ctx, changed).await {
            Err(status) if status.code != 404 => Err(status),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Deletes the object with the name of `object`. Its UID and resourceVersion, if it has them, are
    /// preconditions.
    ///
    /// # Errors
    /// Those that a client would get, except 404.
    pub async fn delete(
        &self,
        endpoint: &ResourceEndpoint,
        object: &Value,
        propagation: Option<&str>,
    ) -> Result<(), Status> {
        self.delete_in(self.context(endpoint, object)?, object, propagation).await
    }

    /// Like [`delete`](Self::delete), as a step of the delete of a collection: admission sees no name.
    ///
    /// # Errors
    /// Those that a client would get, except 404.
    pub async fn delete_in_collection(
        &self,
        endpoint: &ResourceEndpoint,
        object: &Value,
        propagation: Option<&str>,
    ) -> Result<(), Status> {
        let ctx = WriteContext { name: Str::new(), ..self.context(endpoint, object)? };
        self.delete_in(ctx, object, propagation).await
    }

    async fn delete_in(
        &self,
        mut ctx: WriteContext,
        object: &Value,
        propagation: Option<&str>,
    ) -> Result<(), Status> {
        let document = ControllerClient::delete_options(object, propagation);
        let (options, invalid) = DeleteOptions::of(&document);
        if let Some(status) = invalid {
            return Err(status);
        }

        let audited = AuditedWrite::begin(&mut ctx, &Method::DELETE, object.name()).await?;
        ctx.record(|audit| audit.record_document(&document));

        let deleted = self.write(Box::pin(delete_object(&ctx, object.name(), &options))).await;
        let deleted = deleted.map(|(Deleted::Gone(last) | Deleted::Pending(last))| last.object);
        match audited.end(&ctx, deleted).await {
            Err(status) if status.code != 404 => Err(status),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// DeleteOptions whose preconditions are the UID and resourceVersion of `object`, if it has them.
    pub fn delete_options(object: &Value, propagation: Option<&str>) -> Value {
        let mut preconditions = Map::new();
        for key in ["uid", "resourceVersion"] {
            if !object.meta_text(key).is_empty() {
                preconditions.insert(key, object.meta_text(key));
            }
        }

        let mut options = Map::new();
        options.insert("kind", "DeleteOptions");
        options.insert("apiVersion", "v1");
        if !preconditions.is_empty() {
            options.insert("preconditions", preconditions);
        }
        if let Some(policy) = propagation {
            options.insert("propagationPolicy", policy);
        }
        Value::Map(options)
    }

    /// User of the controller's requests to extension servers.
    pub fn extension_user(&self) -> User {
        let extra = vec![(BUILT_IN.to_owned(), vec![self.name.to_owned()])];
        User { extra, ..user(self.name) }
    }

    fn write<F: Future>(&self, stages: F) -> impl Future<Output = F::Output> + use<F> {
        WRITER.scope(self.name, stages)
    }

    fn context(&self, endpoint: &ResourceEndpoint, object: &Value) -> Result<WriteContext, Status> {
        let mut ctx = WriteContext::loopback(self.server, endpoint, object)?;
        let head = Arc::make_mut(&mut ctx.head);
        head.headers.insert(http::header::USER_AGENT, HeaderValue::from_static(MANAGER));
        let user = Arc::new(user(self.name));
        Ok(WriteContext { caller: Arc::clone(&user), user, origin: Origin::Controller, ..ctx })
    }
}

fn user(controller: &str) -> User {
    if controller == ControllerClient::TOKENS {
        let groups = vec![AUTHENTICATED.to_owned()];
        return User { name: MANAGER_USER.to_owned(), groups, ..User::default() };
    }
    service_account::controller(controller)
}

/// Authorizer that gives a built-in controller the rights of its default ClusterRole, during its own writes.
/// It has no opinion on requests of clients.
#[derive(Debug)]
pub struct ControllerAuthorizer;

impl ControllerAuthorizer {
    /// This authorizer, followed by the configured ones.
    pub fn before(mut configured: Vec<Arc<dyn Authorizer>>) -> Vec<Arc<dyn Authorizer>> {
        configured.insert(0, Arc::new(ControllerAuthorizer));
        configured
    }
}

impl Authorizer for ControllerAuthorizer {
    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        let is_allowed =
            WRITER.try_with(|controller| has_default_right(controller, attributes)).unwrap_or(false);
        let evaluation = if is_allowed { Evaluation::allow("") } else { Evaluation::default() };
        Box::pin(ready(evaluation))
    }

    fn rules<'a>(&'a self, _: &'a User, _: &'a str) -> BoxFuture<'a, UserRules> {
        Box::pin(ready(UserRules::default()))
    }
}

/// Whether a SubjectAccessReview is about a request of a controller to an extension server, and the default
/// ClusterRole of the controller allows it.
pub(crate) fn is_allowed_on_extension(server: &Server, attributes: &Attributes<'_>) -> bool {
    let Some((_, names)) = attributes.user.extra.iter().find(|(key, _)| key == BUILT_IN) else {
        return false;
    };
    let [controller] = &names[..] else { return false };
    let Some(api_services) = server.apis.aggregation.api_services() else { return false };

    api_services.extension(attributes.group, attributes.version).is_some()
        && has_default_right(controller, attributes)
}

/// Whether the user is this controller, and its default ClusterRole allows the action.
fn has_default_right(controller: &str, attributes: &Attributes<'_>) -> bool {
    // A policy may check the rights of another user.
    if attributes.user.name != user(controller).name {
        return false;
    }

    let resource = attributes.combined_resource();
    DEFAULT_RULES.get(controller).into_iter().flatten().any(|rule| rule.allows(attributes, &resource))
}

/// Write between its first and its last audit event. The events look as if kube-controller-manager had sent the write
/// from this host.
struct AuditedWrite {
    /// `None` if the write is not audited.
    record: Option<Box<AuditRecord>>,
    /// Status code of a success.
    code: u16,
}

impl AuditedWrite {
    /// Emits the first event, and lets the stages of `ctx` record data. `name` is "" for a create.
    ///
    /// # Errors
    /// 500 if a backend in the mode `blocking-strict` does not store the event, or the deadline passes.
    async fn begin(ctx: &mut WriteContext, method: &Method, name: &str) -> Result<AuditedWrite, Status> {
        let code = if method == Method::POST { 201 } else { 200 };
        let Some(mut record) = open(ctx, method, name)? else {
            return Ok(AuditedWrite { record: None, code });
        };

        ctx.audit = Some(record.context());
        record.request_received().await.map_err(|error| Status::internal(error.to_string()))?;
        Ok(AuditedWrite { record: Some(record), code })
    }

    /// Emits the last event, and returns `outcome`.
    async fn end(self, ctx: &WriteContext, outcome: Result<Value, Status>) -> Result<Value, Status> {
        if let Some(record) = self.record {
            let response = outcome.clone().and_then(|object| ctx.respond(self.code, object));
            let response = response.unwrap_or_else(|status| respond::status(&ctx.head, status));
            record.responded(response).await;
        }
        outcome
    }
}

fn open(ctx: &mut WriteContext, method: &Method, name: &str) -> Result<Option<Box<AuditRecord>>, Status> {
    if !ctx.server.access.audit.is_enabled() {
        return Ok(None);
    }
    ctx.annotations = Arc::new(AuditAnnotations::enabled());

    let path = path(ctx, name);
    let request = AuditedRequest {
        audit_id: &ctx.server.sources.uuid(),
        info: &RequestInfo::of(method, &path, &ctx.query).map_err(Status::internal)?,
        target: path.as_str().into(),
        headers: &ctx.head.headers,
        peer: Ipv4Addr::LOCALHOST.into(),
        arrived: ctx.server.sources.since_epoch(),
        deadline: ctx.deadline,
        annotations: &ctx.annotations,
        latency: None,
    };
    Ok(ctx.server.access.audit.open_request(&request, Some(&ctx.user)))
}

fn path(ctx: &WriteContext, name: &str) -> String {
    let resource = &ctx.endpoint.resource;
    let prefix = if resource.group.is_empty() { "api" } else { "apis" };
    let namespaces = if ctx.namespace.is_empty() { "" } else { "namespaces" };
    let segments: [&str; 8] = [
        prefix,
        &resource.group,
        &ctx.endpoint.version().name,
        namespaces,
        &ctx.namespace,
        &resource.names.plural,
        name,
        ctx.subresource(),
    ];

    let mut path = String::new();
    for segment in segments.into_iter().filter(|segment| !segment.is_empty()) {
        path.push('/');
        path.push_str(segment);
    }
    path
}
