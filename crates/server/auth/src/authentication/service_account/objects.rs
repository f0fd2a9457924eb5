//! Objects that tokens name.

use crate::authentication::TokenError;
use pintle_meta::{GroupResource, Status, Value};
use pintle_resources::CachedResource;
use pintle_watchcache::{Freshness, WatchCache};
use std::sync::Arc;

/// Lookup of the objects that tokens name.
#[derive(Debug)]
pub struct TokenObjects {
    pub(super) service_accounts: CachedResource,
    pub(super) secrets: CachedResource,
    pub(super) pods: CachedResource,
    pub(super) nodes: CachedResource,
}

/// Name and UID of an object, as a token has them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Reference {
    pub(super) name: String,
    pub(super) uid: String,
}

impl TokenObjects {
    /// Objects in `cache`.
    pub fn new(cache: &WatchCache) -> TokenObjects {
        let core = |plural| CachedResource::new(cache, "", plural);
        TokenObjects {
            service_accounts: core("serviceaccounts"),
            secrets: core("secrets"),
            pods: core("pods"),
            nodes: core("nodes"),
        }
    }

    /// Reads a service account.
    ///
    /// # Errors
    /// The message that a client would get for it, also if it does not exist.
    pub(super) async fn service_account(
        &self,
        namespace: &str,
        name: &str,
        freshness: Freshness,
    ) -> Result<Arc<Value>, TokenError> {
        match self.service_accounts.get(namespace, name, freshness).await {
            Ok(Some(account)) => Ok(account),
            Ok(None) => {
                let status = Status::not_found(&GroupResource::new("", "serviceaccounts"), name);
                Err(TokenError::Invalid(status.message))
            }
            Err(status) => Err(TokenError::failed(status.message)),
        }
    }
}

/// An object, or `None` if it does not exist.
///
/// # Errors
/// If it can't be read. As in kube-apiserver, the message is `invalidated` as for a missing object, so the reason is logged.
pub(super) async fn get(
    resource: &CachedResource,
    namespace: &str,
    name: &str,
    freshness: Freshness,
    invalidated: &str,
) -> Result<Option<Arc<Value>>, TokenError> {
    match resource.get(namespace, name, freshness).await {
        Ok(object) => Ok(object),
        Err(status) => {
            let kind = &resource.resource().names.plural;
            tracing::debug!(%kind, namespace, name, %status, "object of a service account token can't be read");
            Err(TokenError::failed(invalidated))
        }
    }
}
