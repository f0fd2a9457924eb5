//! Creates the ServiceAccount `default` in every namespace, and recreates it after a deletion. Pods are
//! rejected without it.
//!
//! Upstream: serviceaccount.ServiceAccountsController

use super::lister::Lister;
use super::queue::Synced;
use pintle_handlers::loopback::named;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Reason, Str};
use pintle_watchcache::Freshness;
use std::sync::Arc;

/// Name of the ServiceAccount.
const NAME: &str = "default";

pub(in crate::background) async fn run(server: Arc<Server>) {
    server.storage.cache.wait_ready().await;

    let client = ControllerClient { server: &server, name: "service-account-controller" };
    let accounts = Lister::built_in(&server, "", "serviceaccounts");
    let ensure = |namespace| sync(client, &accounts, namespace);
    accounts.sync_in_namespaces(&server, "serviceaccount", NAME, ensure).await;
}

async fn sync(client: ControllerClient<'_>, accounts: &Lister, namespace: Str) -> Synced {
    let account = accounts.lookup(&namespace, NAME, Freshness::Any).await?;
    if account.entry.is_some() {
        return Ok(None);
    }

    match client.create(&accounts.endpoint, named(&namespace, NAME)).await {
        Err(status) if status.reason != Reason::AlreadyExists => Err(status),
        Ok(_) | Err(_) => Ok(None),
    }
}
