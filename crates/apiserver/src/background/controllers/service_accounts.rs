//! Creates the ServiceAccount `default` in every namespace, and recreates it after a deletion. Pods are
//! rejected without it.
//!
//! Upstream: serviceaccount.ServiceAccountsController

use super::lister::Lister;
use super::queue::{Queue, Synced};
use pintle_handlers::loopback::named;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Reason, Str};
use pintle_watchcache::{EventKind, Freshness};
use std::sync::Arc;

/// Name of the ServiceAccount.
const NAME: &str = "default";

pub(in crate::background) async fn run(server: Arc<Server>) {
    server.cache.wait_ready().await;

    let client = ControllerClient { server: &server, name: "service-account-controller" };
    let namespaces = Lister::built_in(&server, "", "namespaces");
    let accounts = Lister::built_in(&server, "", "serviceaccounts");
    let queue = Queue::new("serviceaccount");
    tokio::join!(
        namespaces.watch_events(|event| queue.add(Str::from(event.entry.name()))),
        accounts.watch_events(|event| {
            if event.kind == EventKind::Deleted && event.entry.name() == NAME {
                queue.add(event.entry.namespace().into());
            }
        }),
        queue.run(|namespace| sync(client, &namespaces, &accounts, namespace)),
    );
}

async fn sync(
    client: ControllerClient<'_>,
    namespaces: &Lister,
    accounts: &Lister,
    namespace: Str,
) -> Synced {
    let (entry, _) = namespaces.entry("", &namespace, Freshness::Any).await?;
    if entry.is_none_or(|entry| entry.is_terminating()) {
        return Ok(None);
    }

    let (account, _) = accounts.entry(&namespace, NAME, Freshness::Any).await?;
    if account.is_some() {
        return Ok(None);
    }

    match client.create(&accounts.endpoint, named(&namespace, NAME)).await {
        Err(status) if status.reason != Reason::AlreadyExists => Err(status),
        Ok(_) | Err(_) => Ok(None),
    }
}
