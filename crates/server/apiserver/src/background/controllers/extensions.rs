//! Resources of extension servers, for the controllers that watch all resources.

use futures_util::future::{AbortHandle, abortable};
use futures_util::stream::{FuturesUnordered, StreamExt};
use pintle_catalog::amounts::ResourceList;
use pintle_catalog::quota;
use pintle_handlers::ControllerClient;
use pintle_meta::{Object, Status, Str};
use pintle_resources::{ExtensionClient, ExtensionEvent};
use std::time::Duration;

/// Verbs of the resources that quotas count. Upstream: resourcequota.GetQuotableResources
const QUOTA_VERBS: &[&str] = &["create", "delete", "list", "watch"];
/// Interval at which new and removed resources are noticed.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(1);

/// The resources that have all these verbs, each in its preferred version.
pub(super) fn with_verbs(client: ControllerClient<'_>, verbs: &[&str]) -> Vec<ExtensionClient> {
    let Some(api_services) = client.server.apis.aggregation.api_services() else { return Vec::new() };
    let mut all = ExtensionClient::preferred(&api_services, &client.extension_user());
    all.retain(|extension| verbs.iter().all(|verb| extension.resource.has_verb(verb)));
    all
}

/// Like [`with_verbs`], without those that this server also stores, in another version.
pub(super) fn watched(client: ControllerClient<'_>, verbs: &[&str]) -> Vec<ExtensionClient> {
    let served = client.server.served();
    let mut all = with_verbs(client, verbs);
    all.retain(|client| !served.is_served(&client.extension.group, client.resource.plural()));
    all
}

/// The informer of one resource.
struct RunningInformer {
    resource: ExtensionClient,
    abort: AbortHandle,
}

/// Runs an informer for each [`watched`] resource. `handle` gets `None` when one is stopped. Never returns.
pub(super) async fn watch_all(
    client: ControllerClient<'_>,
    verbs: &[&str],
    handle: impl Fn(&ExtensionClient, Option<ExtensionEvent<'_>>),
) {
    let handle = &handle;
    let mut informers = FuturesUnordered::new();
    let mut running: Vec<RunningInformer> = Vec::new();

    loop {
        let wanted = watched(client, verbs);

        let is_removed = |informer: &mut RunningInformer| {
            !wanted.iter().any(|resource| resource.is_same(&informer.resource))
        };
        for removed in running.extract_if(.., is_removed) {
            removed.abort.abort();
            handle(&removed.resource, None);
        }

        for resource in wanted {
            if running.iter().any(|informer| informer.resource.is_same(&resource)) {
                continue;
            }

            let owned = resource.clone();
            let (informer, abort) =
                abortable(async move { owned.run_informer(|event| handle(&owned, Some(event))).await });
            informers.push(informer);
            running.push(RunningInformer { resource, abort });
        }

        tokio::select! {
            () = tokio::time::sleep(DISCOVERY_INTERVAL) => {}
            Some(_) = informers.next() => {}
        }
    }
}

/// Calls `recount` with the namespace in which the number of objects has fallen, or with `None` if it may
/// have changed in all. Never returns.
pub(super) async fn watch_counts(client: ControllerClient<'_>, recount: impl Fn(Option<&str>)) {
    watch_all(client, QUOTA_VERBS, |_, event| match event {
        Some(ExtensionEvent::Deleted(object)) => recount(Some(object.namespace())),
        Some(ExtensionEvent::Listed) => recount(None),
        Some(ExtensionEvent::Changed(_) | ExtensionEvent::Failed) | None => {}
    })
    .await;
}

/// Sets the numbers of objects in `used` that a quota limits with `hard`.
///
/// # Errors
/// The last failure of a list. The other resources are counted nevertheless.
pub(super) async fn count(
    client: ControllerClient<'_>,
    namespace: &str,
    hard: &ResourceList,
    used: &mut ResourceList,
) -> Result<(), Status> {
    let mut outcome = Ok(());
    for extension in watched(client, QUOTA_VERBS) {
        let name = Str::from(format!("count/{}", extension.group_resource()));
        if !extension.resource.is_namespaced() || !hard.contains_key(&name) {
            continue;
        }

        match extension.list(namespace).await {
            Ok(list) => {
                used.insert(name, quota::count(list.items.len() as i64));
            }
            Err(status) => outcome = Err(status),
        }
    }
    outcome
}
