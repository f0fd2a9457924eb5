//! The webhook of one resource, as lists and watches use it to convert their batches.

use super::Conversions;
use crate::served::ResourceEndpoint;
use futures_util::future::BoxFuture;
use pintle_meta::Status;
use pintle_watchcache::{Converter, Entry};
use std::sync::Arc;

/// What a caller reads of the converted objects, with its selectors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reads {
    /// It needs the webhook.
    Objects,
    /// It gets the stored objects while the webhook is down.
    OnlyMetadata,
}

struct WebhookConverter {
    conversions: Conversions,
    endpoint: ResourceEndpoint,
    reads: Reads,
}

impl Conversions {
    /// The converter to the version of `endpoint`; `None` if its resource has no webhook.
    pub fn converter(&self, endpoint: &ResourceEndpoint, reads: Reads) -> Option<Arc<dyn Converter>> {
        endpoint.resource.strategy.conversion_webhook()?;
        Some(Arc::new(WebhookConverter { conversions: self.clone(), endpoint: endpoint.clone(), reads }))
    }
}

impl Converter for WebhookConverter {
    fn convert<'a>(&'a self, entries: &'a [Arc<Entry>]) -> BoxFuture<'a, Result<Vec<Arc<Entry>>, Status>> {
        let WebhookConverter { conversions, endpoint, reads } = self;
        match reads {
            Reads::Objects => Box::pin(conversions.entries(&endpoint.resource, endpoint.version(), entries)),
            Reads::OnlyMetadata => {
                Box::pin(conversions.metadata(&endpoint.resource, endpoint.version(), entries))
            }
        }
    }
}
