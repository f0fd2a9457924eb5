//! Loopback writes with a field manager of their own, for the loops that have one in kube-apiserver.

use super::loopback;
use crate::request::write::attempt;
use crate::request::write::context::WriteContext;
use crate::request::write::context::options::WriteOptions;
use crate::request::write::verbs::apply::ApplyConfiguration;
use crate::server::Server;
use pintle_context::Query;
use pintle_meta::value::to_json;
use pintle_meta::{ObjectMut, Status, Value};
use pintle_resources::ResourceEndpoint;
use std::sync::Arc;

/// Client of the server itself, as one field manager.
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
        Box::pin(loopback::create_in(&ctx, object)).await
    }

    /// Replaces an object.
    ///
    /// # Errors
    /// Those that a client would get.
    pub async fn update(&self, object: Value) -> Result<Value, Status> {
        let ctx = self.context(&object, "")?;
        Box::pin(loopback::update_in(&ctx, object)).await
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
