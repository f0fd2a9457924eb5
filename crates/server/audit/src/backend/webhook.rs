//! Webhook that receives audit events.
//!
//! Upstream: k8s.io/apiserver/plugin/pkg/audit/webhook

use super::health::Health;
use crate::event;
use bytes::Bytes;
use pintle_config::{AuditWebhookConfig, EgressSelector, Network};
use pintle_sources::Sources;
use pintle_transport::{Kubeconfig, KubeconfigError, WebhookClient, WebhookError, WebhookRetry};
use std::time::Duration;

/// Timeout of one request.
///
/// Upstream: webhook.defaultRequestTimeout
const TIMEOUT: Duration = Duration::from_secs(30);

/// Client of the webhook.
#[derive(Debug)]
pub(super) struct Webhook {
    client: WebhookClient,
    backoff: WebhookRetry,
    sources: Sources,
}

impl Webhook {
    /// Reads the kubeconfig.
    pub(super) fn new(
        config: &AuditWebhookConfig,
        egress: &EgressSelector,
        sources: Sources,
    ) -> Result<Webhook, KubeconfigError> {
        let kubeconfig = Kubeconfig::read(&config.config_file)?;
        let client = WebhookClient::new(kubeconfig.with_egress(egress.to(Network::ControlPlane)))?;
        let backoff = WebhookRetry { initial: config.initial_backoff, ..WebhookRetry::default() };
        Ok(Webhook { client, backoff, sources })
    }

    /// Sends events as an EventList. Unlike those of other webhooks, all errors are retried. `health` learns of
    /// each attempt, because the retries can take minutes.
    ///
    /// Upstream: webhook.retryOnError
    pub(super) async fn send(&self, events: &[Bytes], health: &Health) -> Result<(), WebhookError> {
        let list = event_list(events);
        let notify = || health.observe(self.client.notify(list.clone(), TIMEOUT));
        self.backoff.retry_if(self.sources, |_| true, notify).await
    }
}

/// EventList of encoded events. Its items have no kind.
fn event_list(events: &[Bytes]) -> Bytes {
    let size: usize = events.iter().map(Bytes::len).sum();
    let mut list = Vec::with_capacity(size + 128);

    list.extend_from_slice(br#"{"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{},"items":["#);
    for (index, event) in events.iter().enumerate() {
        if index > 0 {
            list.push(b',');
        }

        let fields = event.strip_prefix(event::TYPE).unwrap_or(event);
        list.push(b'{');
        list.extend_from_slice(fields.trim_ascii_end());
    }
    list.extend_from_slice(b"]}\n");

    list.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_of_an_event_list_have_no_kind() {
        let event = |level: &str| {
            Bytes::from([event::TYPE, format!("\"level\":\"{level}\"}}\n").as_bytes()].concat())
        };
        assert_eq!(
            event_list(&[event("a"), event("b")]),
            "{\"kind\":\"EventList\",\"apiVersion\":\"audit.k8s.io/v1\",\"metadata\":{},\
             \"items\":[{\"level\":\"a\"},{\"level\":\"b\"}]}\n"
        );
    }
}
