//! Writes of the server's controllers. They pass all stages, and admission sees the users of kube-controller-manager,
//! for which policies and webhooks often make exceptions.

use super::delete::{DeleteOptions, Deleted, delete_object};
use super::{Origin, WriteContext, live, loopback};
use crate::served::ResourceEndpoint;
use crate::server::Server;
use http::HeaderValue;
use pintle_meta::{Object, Status, Value};
use pintle_storage::Compare;
use std::sync::Arc;

const MANAGER: &str = "kube-controller-manager";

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
    pub async fn create(&self, target: &ResourceEndpoint, object: Value) -> Result<Value, Status> {
        Box::pin(loopback::create_in(&self.context(target, &object)?, object)).await
    }

    /// Replaces an object, or the part of it that the subresource covers, if all conditions hold in storage.
    ///
    /// # Errors
    /// Those that a client would get, and 409 for a condition.
    pub async fn update_if(
        &self,
        target: &ResourceEndpoint,
        object: Value,
        conditions: Vec<Compare>,
    ) -> Result<Value, Status> {
        let ctx = WriteContext { conditions, ..self.context(target, &object)? };
        Box::pin(loopback::update_in(&ctx, object)).await
    }

    /// Applies `change` to the stored object with the name and UID of `object`, if it exists.
    ///
    /// # Errors
    /// Those that a client would get; 409 if the object changes meanwhile.
    pub async fn change(
        &self,
        target: &ResourceEndpoint,
        object: &Value,
        change: impl FnOnce(&mut Value),
    ) -> Result<(), Status> {
        let ctx = self.context(target, object)?;
        let stored = live::get_stored(&ctx, &ctx.name).await?.map(|live| live.object);
        let Some(stored) = stored.filter(|stored| stored.uid() == object.uid()) else { return Ok(()) };
        let mut changed = stored.clone();
        change(&mut changed);
        if changed == stored {
            return Ok(());
        }
        match Box::pin(loopback::update_in(&ctx, changed)).await {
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
        target: &ResourceEndpoint,
        object: &Value,
        finalizer: &str,
    ) -> Result<(), Status> {
        let remove = |stored: &mut Value| {
            if let Some(Value::List(all)) = stored.entry_at(&["metadata", "finalizers"]) {
                *all = all.iter().filter(|other| other.as_str() != Some(finalizer)).cloned().collect();
            }
        };
        self.change(target, object, remove).await
    }

    /// Deletes the object with the name of `object`. Its UID and resourceVersion, if it has them, are preconditions.
    /// Returns the object if it still waits for its grace period or for finalizers.
    ///
    /// # Errors
    /// Those that a client would get, except 404.
    pub async fn delete(
        &self,
        target: &ResourceEndpoint,
        object: &Value,
        propagation: &str,
    ) -> Result<Option<Value>, Status> {
        let preconditions =
            Value::from(["uid", "resourceVersion"].map(|key| (key, object["metadata"][key].clone())));
        let (options, problem) = DeleteOptions::of(&Value::from([
            ("preconditions", preconditions),
            ("propagationPolicy", propagation.into()),
        ]));
        problem.map_or(Ok(()), Err)?;
        match Box::pin(delete_object(&self.context(target, object)?, object.name(), &options)).await {
            Ok(Deleted::Pending(object)) => Ok(Some(object)),
            Err(status) if status.code != 404 => Err(status),
            Ok(Deleted::Gone(_)) | Err(_) => Ok(None),
        }
    }

    fn context(&self, target: &ResourceEndpoint, object: &Value) -> Result<WriteContext, Status> {
        let mut ctx = WriteContext::loopback(self.server, target, object)?;
        Arc::make_mut(&mut ctx.head)
            .headers
            .insert(http::header::USER_AGENT, HeaderValue::from_static(MANAGER));
        ctx.user.name = format!("system:serviceaccount:kube-system:{}", self.name);
        ctx.user
            .groups
            .extend(["system:serviceaccounts", "system:serviceaccounts:kube-system"].map(str::to_owned));
        Ok(WriteContext { origin: Origin::Controller, ..ctx })
    }
}
