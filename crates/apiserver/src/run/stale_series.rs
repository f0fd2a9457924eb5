//! Removes the series of deleted webhooks, policies, bindings, conversions and APIServices, so that their
//! number is bounded by the objects that exist.
//!
//! A series stays as long as any object in the watch cache or in a manifest has its labels. Those who record
//! such a series must look it up each time: a handle that they kept would not be exported again.

use futures_util::future::{join_all, select_all};
use metrics::{Key, Label};
use pintle_admission::ManifestNames;
use pintle_config::{AdmissionPhase, webhook_type};
use pintle_handlers::Server;
use pintle_meta::{Status, Str};
use pintle_resources::{CachedResource, ServedResources};
use pintle_watchcache::{Delivery, EventKind, Freshness, Snapshot, Start, WatchCache, WatchRequest, Watcher};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// Pause after a watch has failed or ended.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Resources whose objects have series of their own.
#[derive(Debug)]
pub(super) struct StaleSeries {
    mutating: PhaseResources,
    validating: PhaseResources,
    crds: CachedResource,
    api_services: CachedResource,
}

/// Resources of one phase of admission.
#[derive(Debug)]
struct PhaseResources {
    policies: CachedResource,
    bindings: CachedResource,
    webhooks: CachedResource,
}

impl PhaseResources {
    /// `phase` is the beginning of their plurals.
    fn new(cache: &WatchCache, phase: &str) -> PhaseResources {
        let resource = |plural: &str| {
            CachedResource::new(cache, "admissionregistration.k8s.io", &format!("{phase}{plural}"))
        };
        PhaseResources {
            policies: resource("admissionpolicies"),
            bindings: resource("admissionpolicybindings"),
            webhooks: resource("webhookconfigurations"),
        }
    }

    fn iter(&self) -> impl Iterator<Item = &CachedResource> {
        [&self.policies, &self.bindings, &self.webhooks].into_iter()
    }
}

/// The objects of the resources of [`StaleSeries`] at one time.
struct Existing<'a> {
    mutating: Phase<'a>,
    validating: Phase<'a>,
    crds: Objects<'a>,
    api_services: Objects<'a>,
    served: Arc<ServedResources>,
}

/// Objects of one phase of admission.
struct Phase<'a> {
    policies: Objects<'a>,
    bindings: Objects<'a>,
    /// For each name of a webhook, the configurations that have one. They share its series.
    configurations: HashMap<String, Vec<String>>,
}

/// Objects of a cluster-scoped resource.
struct Objects<'a> {
    resource: &'a CachedResource,
    entries: Snapshot,
    /// Names of those in manifests.
    manifests: Vec<Str>,
}

impl StaleSeries {
    pub(super) fn new(cache: &WatchCache) -> StaleSeries {
        StaleSeries {
            mutating: PhaseResources::new(cache, "mutating"),
            validating: PhaseResources::new(cache, "validating"),
            crds: CachedResource::new(cache, "apiextensions.k8s.io", "customresourcedefinitions"),
            api_services: CachedResource::new(cache, "apiregistration.k8s.io", "apiservices"),
        }
    }

    /// Removes stale series after each change, so that an object that is created again before the next scrape
    /// starts at 0.
    pub(super) async fn run(self: Arc<Self>, server: Arc<Server>) {
        loop {
            self.watch(&server).await;
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Runs until a watch fails or ends. The watch cache logs why.
    async fn watch(&self, server: &Server) {
        let resources =
            self.mutating.iter().chain(self.validating.iter()).chain([&self.crds, &self.api_services]);
        let request = WatchRequest::new(Start::Live(Freshness::Any));
        let started = join_all(resources.map(|resource| resource.view().watch(request.clone()))).await;
        let Ok(mut watchers) = started.into_iter().collect::<Result<Vec<_>, _>>() else { return };

        loop {
            self.remove(server).await;
            let is_watching = wait_for_change(&mut watchers).await;
            if !is_watching {
                return;
            }
        }
    }

    /// Removes the series of objects that don't exist. It waits only while the watch cache loads.
    pub(super) async fn remove(&self, server: &Server) {
        match self.existing(server).await {
            Ok(existing) => server.metrics.exporter.retain(|key| existing.keeps(key)),
            Err(status) => {
                tracing::debug!(%status, "listing objects with metrics failed; keeping their series")
            }
        }
    }

    async fn existing(&self, server: &Server) -> Result<Existing<'_>, Status> {
        let manifests = |phase| server.admission.manifest_names(phase);
        Ok(Existing {
            mutating: Phase::list(&self.mutating, manifests(AdmissionPhase::Admit)).await?,
            validating: Phase::list(&self.validating, manifests(AdmissionPhase::Validate)).await?,
            crds: Objects::list(&self.crds).await?,
            api_services: Objects::list(&self.api_services).await?,
            served: server.served(),
        })
    }
}

/// Waits for an update or deletion, and takes all changes that have arrived: one pass over the series does
/// for them all. False if a watch has ended.
async fn wait_for_change(watchers: &mut [Watcher]) -> bool {
    loop {
        let changes = watchers.iter_mut().map(|watcher| Box::pin(watcher.next()));
        let (delivery, ..) = select_all(changes).await;
        if !matches!(delivery, Delivery::Event(event) if event.kind == EventKind::Added) {
            break;
        }
    }

    for watcher in watchers {
        while let Some(delivery) = watcher.try_next() {
            if matches!(delivery, Delivery::Ended(_)) {
                return false;
            }
        }
    }
    true
}

impl Existing<'_> {
    /// Whether a series belongs to an object that exists, or to none.
    fn keeps(&self, key: &Key) -> bool {
        let label = |name: &str| key.labels().find(|label| label.key() == name).map_or("", Label::value);
        let phase = || if label("type") == webhook_type(true) { &self.mutating } else { &self.validating };
        let is_bound = |phase: &Phase<'_>| {
            phase.policies.has(label("policy")) && phase.bindings.has(label("policy_binding"))
        };

        match key.name() {
            "aggregator_unavailable_apiservice_total" => self.api_services.has(label("name")),
            "apiserver_crd_conversion_webhook_duration_seconds" => {
                self.has_conversion_webhook(label("crd_name"))
            }
            "pintle_admission_webhook_circuit_breaker_open" => {
                let configurations = phase().configurations.get(label("name"));
                configurations.is_some_and(|all| all.iter().any(|name| name == label("configuration")))
            }
            name if name.starts_with("apiserver_mutating_admission_policy_") => is_bound(&self.mutating),
            name if name.starts_with("apiserver_validating_admission_policy_") => is_bound(&self.validating),
            // Policies of both kinds have the same labels here.
            name if name.starts_with("apiserver_admission_match_condition_") && label("kind") == "policy" => {
                self.mutating.policies.has(label("name")) || self.validating.policies.has(label("name"))
            }
            name if name.starts_with("apiserver_admission_match_condition_")
                || name.starts_with("apiserver_admission_webhook_") =>
            {
                phase().configurations.contains_key(label("name"))
            }
            _ => true,
        }
    }

    fn has_conversion_webhook(&self, crd: &str) -> bool {
        let served = crd.split_once('.').and_then(|(plural, group)| self.served.preferred(group, plural));
        self.crds.has(crd)
            && served.is_none_or(|served| served.resource.strategy.conversion_webhook().is_some())
    }
}

impl Phase<'_> {
    async fn list(resources: &PhaseResources, manifests: ManifestNames) -> Result<Phase<'_>, Status> {
        let PhaseResources { policies, bindings, webhooks } = resources;
        let entries = webhooks.list("", Freshness::Any).await?;

        let mut configurations: HashMap<String, Vec<String>> = HashMap::new();
        for entry in entries.iter() {
            let configuration = webhooks.object(entry)?;
            for webhook in configuration.items_at(&["webhooks"]) {
                let name = webhook.text_at(&["name"]).to_owned();
                configurations.entry(name).or_default().push(entry.name().to_owned());
            }
        }
        for (configuration, name) in manifests.webhooks {
            configurations.entry(name.to_string()).or_default().push(configuration.to_string());
        }

        Ok(Phase {
            policies: Objects { manifests: manifests.policies, ..Objects::list(policies).await? },
            bindings: Objects { manifests: manifests.bindings, ..Objects::list(bindings).await? },
            configurations,
        })
    }
}

impl Objects<'_> {
    async fn list(resource: &CachedResource) -> Result<Objects<'_>, Status> {
        Ok(Objects { resource, entries: resource.list("", Freshness::Any).await?, manifests: Vec::new() })
    }

    fn has(&self, name: &str) -> bool {
        self.entries.get(&self.resource.key("", name)).is_some()
            || self.manifests.iter().any(|other| other == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_storage::memory::Memory;
    use pintle_storage::{Op, Storage, Txn};
    use pintle_watchcache::Config;
    use tokio::time::timeout;
    use tokio_util::sync::CancellationToken;
    use tokio_util::task::TaskTracker;

    #[tokio::test(start_paused = true)]
    async fn creations_cause_no_pass_and_a_burst_of_updates_one() {
        let storage = Arc::new(Memory::new());
        let tasks = TaskTracker::new();
        let stop = CancellationToken::new();
        let cache = WatchCache::start(Arc::<Memory>::clone(&storage), Config::default(), &tasks, stop);
        cache.wait_ready().await;
        let view = cache.resource("things");
        let mut watchers = [view.watch(WatchRequest::new(Start::Live(Freshness::Any))).await.unwrap()];

        for (writes, wanted) in [(1, 0), (5, 1)] {
            for _ in 0..writes {
                let put = Op::put("/registry/things/a", "{}");
                let revision = storage.txn(Txn::new().then(put)).await.unwrap().revision;
                view.wait_for_revision(revision).await.unwrap();
            }

            let mut passes = 0;
            while let Ok(is_watching) = timeout(RETRY_INTERVAL, wait_for_change(&mut watchers)).await {
                assert!(is_watching);
                passes += 1;
            }
            assert_eq!(passes, wanted);
        }
    }
}
