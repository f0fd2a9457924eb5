//! Writes of the server's controllers. They pass all stages as the service accounts of
//! kube-controller-manager. [`ControllerAuthorizer`] decides the authorization checks of these stages,
//! whatever the authorization mode is, and [`is_allowed_on_extension`] those of extension servers.

use super::delete::{DeleteOptions, Deleted, delete_object};
use super::{Origin, WriteContext, live, loopback};
use crate::server::Server;
use futures_util::future::BoxFuture;
use http::HeaderValue;
use pintle_auth::{Attributes, Authorizer, Evaluation, PolicyRule, UserRules};
use pintle_config::{User, service_account};
use pintle_meta::{Object, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_storage::Compare;
use std::collections::HashMap;
use std::future::ready;
use std::sync::{Arc, LazyLock};

const MANAGER: &str = "kube-controller-manager";

/// Extra attribute that tells a controller from a client with the token of its ServiceAccount. The key has
/// no domain, so that neither a claim mapping nor constrained impersonation can set it.
const BUILT_IN: &str = "pintle-controller";

/// Rules of the default ClusterRole of each controller, by the name of its ServiceAccount.
static DEFAULT_RULES: LazyLock<HashMap<String, Vec<PolicyRule>>> = LazyLock::new(|| {
    let mut rules = HashMap::new();
    for role in pintle_catalog::bootstrap().iter().filter(|default| default.resource == "clusterroles") {
        if let Some(name) = role.object.name().strip_prefix("system:controller:") {
            rules.insert(name.to_owned(), PolicyRule::of_role(&role.object));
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
    /// The server.
    pub server: &'a Arc<Server>,
    /// Name of the controller's ServiceAccount in `kube-system`.
    pub name: &'static str,
}

impl ControllerClient<'_> {
    /// Creates an object.
    ///
    /// # Errors
    /// Those that a client would get.
    pub async fn create(&self, endpoint: &ResourceEndpoint, object: Value) -> Result<Value, Status> {
        let ctx = self.context(endpoint, &object)?;
        self.write(Box::pin(loopback::create_in(&ctx, object))).await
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
        self.write(Box::pin(loopback::update_in(&ctx, object))).await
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

        match self.write(Box::pin(loopback::update_in(&ctx, changed))).await {
            Err(status) if status.code != 404 => Err(status),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Removes a finalizer from the object with the name and UID of `object`.
    ///
    /// # Errors
    /// As for [`change`](Self::change).
    pub async fn remove_finalizer(
        &self,
        endpoint: &ResourceEndpoint,
        object: &Value,
        finalizer: &str,
    ) -> Result<(), Status> {
        let remove = |stored: &mut Value| {
            if let Some(Value::List(all)) = stored.entry_at(&["metadata", "finalizers"]) {
                *all = all.iter().filter(|other| other.as_str() != Some(finalizer)).cloned().collect();
            }
        };
        self.change(endpoint, object, remove).await
    }

    /// Deletes the object with the name of `object`. Its UID and resourceVersion, if it has them, are
    /// preconditions. Returns the object if it still waits for its grace period or for finalizers.
    ///
    /// # Errors
    /// Those that a client would get, except 404.
    pub async fn delete(
        &self,
        endpoint: &ResourceEndpoint,
        object: &Value,
        propagation: &str,
    ) -> Result<Option<Value>, Status> {
        let preconditions =
            Value::from(["uid", "resourceVersion"].map(|key| (key, object["metadata"][key].clone())));
        let document =
            Value::from([("preconditions", preconditions), ("propagationPolicy", propagation.into())]);
        let (options, invalid) = DeleteOptions::of(&document);
        if let Some(status) = invalid {
            return Err(status);
        }

        let ctx = self.context(endpoint, object)?;
        match self.write(Box::pin(delete_object(&ctx, object.name(), &options))).await {
            Ok(Deleted::Pending(object)) => Ok(Some(object)),
            Err(status) if status.code != 404 => Err(status),
            Ok(Deleted::Gone(_)) | Err(_) => Ok(None),
        }
    }

    /// User of the controller's requests to extension servers.
    pub fn extension_user(&self) -> User {
        let extra = vec![(BUILT_IN.to_owned(), vec![self.name.to_owned()])];
        User { extra, ..service_account::controller(self.name) }
    }

    fn write<F: Future>(&self, stages: F) -> impl Future<Output = F::Output> + use<F> {
        WRITER.scope(self.name, stages)
    }

    fn context(&self, endpoint: &ResourceEndpoint, object: &Value) -> Result<WriteContext, Status> {
        let mut ctx = WriteContext::loopback(self.server, endpoint, object)?;
        let head = Arc::make_mut(&mut ctx.head);
        head.headers.insert(http::header::USER_AGENT, HeaderValue::from_static(MANAGER));
        Ok(WriteContext { user: service_account::controller(self.name), origin: Origin::Controller, ..ctx })
    }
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
        let is_allowed = WRITER.try_with(|controller| has_default_right(controller, attributes));
        let evaluation =
            if is_allowed.unwrap_or(false) { Evaluation::allow("") } else { Evaluation::default() };
        Box::pin(ready(evaluation))
    }

    fn rules<'a>(&'a self, _: &'a User, _: &'a str) -> BoxFuture<'a, UserRules> {
        Box::pin(ready(UserRules::default()))
    }
}

/// Whether a SubjectAccessReview is about a request of a controller to an extension server, and the default
/// ClusterRole of the controller allows it.
pub(super) fn is_allowed_on_extension(server: &Server, attributes: &Attributes<'_>) -> bool {
    let Some((_, names)) = attributes.user.extra.iter().find(|(key, _)| key == BUILT_IN) else {
        return false;
    };
    let [controller] = &names[..] else { return false };
    let Some(api_services) = server.aggregation.api_services() else { return false };

    api_services.extension(attributes.group, attributes.version).is_some()
        && has_default_right(controller, attributes)
}

/// Whether the user is this controller, and its default ClusterRole allows the action.
fn has_default_right(controller: &str, attributes: &Attributes<'_>) -> bool {
    // A policy may check the rights of another user.
    if attributes.user.name != service_account::controller(controller).name {
        return false;
    }

    let resource = attributes.combined_resource();
    DEFAULT_RULES.get(controller).into_iter().flatten().any(|rule| rule.allows(attributes, &resource))
}
