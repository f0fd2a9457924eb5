//! Ends the series of deleted webhooks, policies, bindings, CRDs, APIServices, FlowSchemas and priority levels,
//! so that their number is bounded by the objects that exist.
//!
//! A series is stale if no object in the watch cache or in a manifest has its labels. It stays as long as
//! somebody has a handle of it, and until Prometheus has seen its last value (`Exporter::expire`).

use metrics::{Key, Label};
use pintle_admission::{AdmissionPhase, ManifestNames, webhook_type};
use pintle_flowcontrol::priority::{CATCH_ALL, EXEMPT};
use pintle_handlers::Server;
use pintle_meta::{Status, Str};
use pintle_resources::{CachedResource, ServedResources};
use pintle_watchcache::{Freshness, Snapshot, WatchCache};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Interval between two passes, besides those before scrapes.
const INTERVAL: Duration = Duration::from_secs(60);

const FLOW_CONTROL_GROUP: &str = "flowcontrol.apiserver.k8s.io";

/// Resources whose objects have series of their own.
#[derive(Debug)]
pub(super) struct StaleSeries {
    mutating: PhaseResources,
    validating: PhaseResources,
    crds: CachedResource,
    api_services: CachedResource,
    flow_schemas: CachedResource,
    levels: CachedResource,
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
}

/// The objects of the resources of [`StaleSeries`] at one time.
struct Existing<'a> {
    mutating: Phase<'a>,
    validating: Phase<'a>,
    crds: Objects<'a>,
    api_services: Objects<'a>,
    flow_schemas: Objects<'a>,
    levels: Objects<'a>,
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
            flow_schemas: CachedResource::new(cache, FLOW_CONTROL_GROUP, "flowschemas"),
            levels: CachedResource::new(cache, FLOW_CONTROL_GROUP, "prioritylevelconfigurations"),
        }
    }

    /// Ends stale series even if nobody scrapes.
    pub(super) async fn run(self: Arc<Self>, server: Arc<Server>) {
        loop {
            sleep(INTERVAL).await;
            self.expire(&server).await;
        }
    }

    /// Makes one pass over all series. It waits only while the watch cache loads.
    pub(super) async fn expire(&self, server: &Server) {
        server.monitoring.requests.forget_dropped_resources();

        match self.existing(server).await {
            Ok(existing) => {
                server.monitoring.exporter.expire(Instant::now().into_std(), |key| !existing.keeps(key))
            }
            Err(status) => {
                tracing::debug!(%status, "listing objects with metrics failed; keeping their series")
            }
        }
    }

    async fn existing(&self, server: &Server) -> Result<Existing<'_>, Status> {
        let manifests = |phase| server.access.admission.manifest_names(phase);
        Ok(Existing {
            mutating: Phase::list(&self.mutating, manifests(AdmissionPhase::Admit)).await?,
            validating: Phase::list(&self.validating, manifests(AdmissionPhase::Validate)).await?,
            crds: Objects::list(&self.crds).await?,
            api_services: Objects::list(&self.api_services).await?,
            flow_schemas: Objects::list(&self.flow_schemas).await?,
            levels: Objects::list(&self.levels).await?,
            served: server.served(),
        })
    }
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
            "aggregator_unavailable_apiservice_total" | "pintle_extension_request_duration_seconds" => {
                self.api_services.has(label("name"))
            }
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
            name if name.starts_with("apiserver_flowcontrol_") => {
                let has = |objects: &Objects<'_>, name| {
                    matches!(name, "" | EXEMPT | CATCH_ALL) || objects.has(name)
                };
                has(&self.flow_schemas, label("flow_schema")) && has(&self.levels, label("priority_level"))
            }
            name if name.starts_with("apiserver_envelope_encryption_key_id_hash_") => {
                pintle_encryption::is_recent_key_id(label("key_id_hash"))
            }
            "apiserver_storage_transformation_operations_total" => {
                let (plural, group) = label("resource").split_once('.').unwrap_or_default();
                !is_custom(group, plural) || self.crds.has(label("resource"))
            }
            // The clients that call a host have handles.
            name if name.starts_with("rest_client_") => false,
            name if name.starts_with("apiserver_") || name.starts_with("etcd_request") => {
                self.serves(label("group"), label("version"), label("resource"))
            }
            _ => true,
        }
    }

    /// False if these labels name a custom resource, or a version of one, that is not served.
    fn serves(&self, group: &str, version: &str, plural: &str) -> bool {
        let is_served = match version {
            "" => self.served.is_served(group, plural),
            _ => self.served.resource(group, version, plural).is_some(),
        };
        is_served || !self.served.has_loaded_crds() || !is_custom(group, plural)
    }

    fn has_conversion_webhook(&self, crd: &str) -> bool {
        let served = crd.split_once('.').and_then(|(plural, group)| self.served.preferred(group, plural));
        self.crds.has(crd)
            && served.is_none_or(|served| served.resource.strategy.conversion_webhook().is_some())
    }
}

/// Whether only a CRD can make this resource. `/statusz` and `/flagz` count as resources of `config.k8s.io`.
fn is_custom(group: &str, plural: &str) -> bool {
    let is_built_in = || {
        let mut built_in = pintle_catalog::catalog().resources().iter();
        built_in.any(|resource| resource.group == group && resource.names.plural == plural)
    };
    group.contains('.') && group != "config.k8s.io" && !is_built_in()
}

impl Phase<'_> {
    async fn list(resources: &PhaseResources, manifests: ManifestNames) -> Result<Phase<'_>, Status> {
        let PhaseResources { policies, bindings, webhooks } = resources;
        let entries = webhooks.list_with_unreadable(Freshness::Any).await?;

        let mut configurations: HashMap<String, Vec<String>> = HashMap::new();
        for entry in entries.iter() {
            // Its webhooks are not called either, and admission reports why.
            let Ok(configuration) = webhooks.object(entry) else { continue };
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
        let entries = resource.list_with_unreadable(Freshness::Any).await?;
        Ok(Objects { resource, entries, manifests: Vec::new() })
    }

    fn has(&self, name: &str) -> bool {
        self.entries.get(&self.resource.key("", name)).is_some()
            || self.manifests.iter().any(|other| other == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use metrics::{counter, with_local_recorder};
    use pintle_handlers::test_server;
    use pintle_storage::memory::Memory;
    use pintle_storage::{Op, Storage, Txn};
    use tokio::time::timeout;
    use tokio_util::sync::CancellationToken;
    use tokio_util::task::TaskTracker;

    type Labels = &'static [(&'static str, &'static str)];

    const TRANSFORMATIONS: &str = "apiserver_storage_transformation_operations_total";
    const TERMINATIONS: &str = "apiserver_request_terminations_total";
    const REJECTIONS: &str = "apiserver_flowcontrol_rejected_requests_total";

    #[tokio::test(start_paused = true)]
    async fn series_without_an_object_end_even_if_nobody_scrapes() {
        let storage: Arc<dyn Storage> = Arc::new(Memory::new());
        for key in [
            "/registry/apiextensions.k8s.io/customresourcedefinitions/tabs.example.com",
            "/registry/flowschemas/a",
            "/registry/validatingwebhookconfigurations/undecodable",
        ] {
            storage.txn(Txn::new().then(Op::put(key, "?"))).await.unwrap();
        }
        let server = test_server(storage, &TaskTracker::new(), CancellationToken::new());
        server.change_served(|served| served.with_custom_groups(&Default::default(), server.sources.now()));

        let cases: [(&str, Labels, bool); 12] = [
            (TRANSFORMATIONS, &[("resource", "secrets")], true),
            (TRANSFORMATIONS, &[("resource", "leases.coordination.k8s.io")], true),
            (TRANSFORMATIONS, &[("resource", "tabs.example.com")], true),
            (TRANSFORMATIONS, &[("resource", "deleted.example.com")], false),
            (
                TERMINATIONS,
                &[("group", "coordination.k8s.io"), ("resource", "leases"), ("version", "v1")],
                true,
            ),
            (TERMINATIONS, &[("group", "config.k8s.io"), ("resource", "flagz"), ("version", "v1")], true),
            (TERMINATIONS, &[("group", "example.com"), ("resource", "deleted"), ("version", "v1")], false),
            (REJECTIONS, &[("flow_schema", "a"), ("priority_level", "catch-all")], true),
            (REJECTIONS, &[("flow_schema", "a"), ("priority_level", "deleted")], false),
            (REJECTIONS, &[("flow_schema", "deleted"), ("priority_level", "catch-all")], false),
            ("apiserver_envelope_encryption_key_id_hash_total", &[("key_id_hash", "old")], false),
            ("rest_client_requests_total", &[("host", "deleted")], false),
        ];
        let exporter = &server.monitoring.exporter;
        for (number, (name, labels, _)) in (1..).zip(cases) {
            let labels: Vec<Label> = labels.iter().map(Label::from).collect();
            with_local_recorder(exporter, || counter!(name, labels).increment(number));
        }

        let running = Arc::new(StaleSeries::new(&server.storage.cache)).run(Arc::clone(&server));
        timeout(10 * INTERVAL, running).await.unwrap_err();

        let text = exporter.render(|_| true);
        for (number, (name, labels, is_kept)) in (1..).zip(cases) {
            assert_eq!(text.contains(&format!("}} {number}\n")), is_kept, "{name} {labels:?}");
        }
    }
}
