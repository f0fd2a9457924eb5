//! What admission plugins can look up besides the request, and how they report what is not a rejection.

use super::{AccessCheck, Rejection, WatchedResource};
use futures_util::future::BoxFuture;
use metrics::Counter;
use pintle_auth::Evaluation;
use pintle_meta::{GroupVersionKind, Value};
use pintle_resources::ResourceEndpoint;
use pintle_transport::WebhookError;
use std::borrow::Cow;
use std::sync::Arc;

/// Call of another server.
pub type Call = BoxFuture<'static, CallResult>;

/// Response to a [`Call`], or why there is none.
pub type CallResult = Result<Value, WebhookError>;

/// Result of a plugin besides its decision. Plugins may run several times; only the findings of the last run
/// count.
#[derive(Debug)]
pub enum Finding {
    /// Warning for the client.
    Warning(String),
    /// Key and value of an audit annotation.
    Annotation(Cow<'static, str>, Cow<'static, str>),
    /// Metric to increment.
    Count(Counter),
}

/// Lister of objects that admission plugins depend on, in their storage version with defaults. For namespaced
/// resources it has only the request's namespace, or the Namespace that the request is about.
pub trait Lister {
    /// Object with this name.
    ///
    /// # Errors
    /// Watch cache and decoding errors.
    fn get(&self, kind: WatchedResource, name: &str) -> Result<Option<Arc<Value>>, Rejection>;

    /// All objects, sorted by name.
    ///
    /// # Errors
    /// Watch cache and decoding errors.
    fn all(&self, kind: WatchedResource) -> Result<Vec<Arc<Value>>, Rejection> {
        let (objects, _) = self.first(kind, usize::MAX)?;
        Ok(objects)
    }

    /// The first `limit` objects by name, and the number of all.
    ///
    /// # Errors
    /// Watch cache and decoding errors.
    fn first(&self, kind: WatchedResource, limit: usize) -> Result<(Vec<Arc<Value>>, usize), Rejection>;

    /// Resource whose objects have this kind.
    fn resource_of(&self, kind: &GroupVersionKind) -> Option<ResourceEndpoint>;

    /// Decision of the authorizers about another action of the user.
    ///
    /// # Errors
    /// A rejection that the plugin must return. The action is then evaluated, and the plugins run again.
    fn evaluate(&self, check: &AccessCheck) -> Result<Evaluation, Rejection>;

    /// Result of the call that `start` makes, which happens once for equal `request`s.
    ///
    /// # Errors
    /// A rejection that the plugin must return. The call is then awaited, and the plugins run again.
    fn call(&self, request: &Value, start: &dyn Fn() -> Call) -> Result<CallResult, Rejection>;

    /// Adds a warning, an audit annotation or a count. It takes effect if this run of the plugins is the
    /// last.
    fn report(&self, finding: Finding);
}
