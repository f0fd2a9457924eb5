//! Dynamic admission: the policies and webhooks that objects of the group admissionregistration.k8s.io
//! configure, in the API or in manifest files.
//!
//! ```text
//! watch cache > Configurations (compiled once) > Candidates (by resource and operation) > AdmissionContext
//! manifests/                                                                               policy/, webhook/
//! ```
//! A request that no rule matches costs one lookup.
//!
//! Writes of policies and bindings pass only manifests. Writes of webhook configurations also pass the
//! policies of the API. Reviews, such as TokenReview, pass only webhooks, and not even those with
//! `ExcludeAdmissionWebhookVirtualResources`. In each plugin, manifests run before the objects of the API, in
//! the order of their names.
//!
//! Defaults are set after each mutating patch, but not after the strategy has prepared the object: the
//! validating phase sees a Job without the labels of its template. Unknown fields that a patch adds to a
//! custom object stay through both phases, and are not stored.

mod authorizer;
mod compiled_objects;
mod configurations;
mod context;
mod expression;
mod manifests;
mod metrics;
mod policy;
mod reinvocation;
mod source;
mod webhook;

pub use expression::CompileError;
pub use manifests::{ManifestError, ManifestLoad, ManifestNames};
pub use metrics::webhook_type;
pub use policy::type_warnings;
pub(super) use reinvocation::Reinvocation;
pub use source::compile_errors;
pub use webhook::WebhookState;

use super::configuration_file::{ConfigurationFile, SettingsError};
use super::{AdmissionConfigError, AdmissionRequest, Operation};
use crate::metrics::{AdmissionDurations, AdmissionPhase};
use configurations::Candidates;
use context::AdmissionContext;
use futures_util::FutureExt;
use manifests::ManifestDirectory;
use pintle_auth::Authorization;
use pintle_catalog::validation::is_excluded_resource;
use pintle_config::{ConfigurationKind, FeatureGates, Gate};
use pintle_meta::{Object, Status, Value};
use pintle_resources::{CachedResource, ClusterServices, ServedResources};
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::WatchCache;
use source::Source;
use std::sync::Arc;

/// API group of the configurations.
const GROUP: &str = "admissionregistration.k8s.io";

/// Names that differ between the mutating and the validating phase.
#[derive(Debug)]
struct PhaseNames {
    policy_plugin: &'static str,
    /// Kind of the settings of the policy plugin.
    policy_settings: &'static str,
    webhook_plugin: &'static str,
    /// Plurals of the resources.
    policies: &'static str,
    bindings: &'static str,
    webhooks: &'static str,
}

const MUTATING: PhaseNames = PhaseNames {
    policy_plugin: "MutatingAdmissionPolicy",
    policy_settings: "MutatingAdmissionPolicyConfiguration",
    webhook_plugin: "MutatingAdmissionWebhook",
    policies: "mutatingadmissionpolicies",
    bindings: "mutatingadmissionpolicybindings",
    webhooks: "mutatingwebhookconfigurations",
};
const VALIDATING: PhaseNames = PhaseNames {
    policy_plugin: "ValidatingAdmissionPolicy",
    policy_settings: "ValidatingAdmissionPolicyConfiguration",
    webhook_plugin: "ValidatingAdmissionWebhook",
    policies: "validatingadmissionpolicies",
    bindings: "validatingadmissionpolicybindings",
    webhooks: "validatingwebhookconfigurations",
};

impl PhaseNames {
    /// The resources of the policy plugin.
    fn policy_resources(&self) -> [&'static str; 2] {
        [self.policies, self.bindings]
    }
}

/// Policies and webhooks of one phase.
#[derive(Debug)]
pub(super) struct DynamicAdmission {
    source: Source,
    cluster: Cluster,
    policy_durations: AdmissionDurations,
    webhook_durations: AdmissionDurations,
}

/// What selectors and expressions read besides the request.
#[derive(Debug)]
struct Cluster {
    cache: Arc<WatchCache>,
    namespaces: CachedResource,
    authorization: Arc<Authorization>,
}

impl DynamicAdmission {
    pub(super) fn new(
        phase: AdmissionPhase,
        file: &ConfigurationFile<'_>,
        gates: FeatureGates,
        cache: &Arc<WatchCache>,
        authorization: &Arc<Authorization>,
        services: &Arc<ClusterServices>,
    ) -> Result<DynamicAdmission, AdmissionConfigError> {
        let names: &'static PhaseNames = if phase == AdmissionPhase::Admit { &MUTATING } else { &VALIDATING };

        let kind = ConfigurationKind {
            group: "apiserver.config.k8s.io",
            versions: &["v1"],
            kind: names.policy_settings,
        };
        let mut directories = Vec::new();
        let policies = file.start(names.policy_plugin, |settings| {
            let configuration = settings.decode(&[kind], "AdmissionPolicyConfiguration")?;
            let Some(path) = manifests::configured_path(&configuration, gates)? else { return Ok(()) };

            if phase == AdmissionPhase::Admit && !gates.is_enabled(Gate::MutatingAdmissionPolicy) {
                let gate = Gate::MutatingAdmissionPolicy;
                return Err(SettingsError::NeedsGate { field: "staticManifestsDir", gate });
            }

            let directory =
                ManifestDirectory::load(names.policy_plugin, path, &names.policy_resources(), gates)?;
            directories.push(directory);
            Ok(())
        })?;

        let clients = file.start(names.webhook_plugin, |settings| {
            let configuration = webhook::Clients::configuration(settings)?;
            let clients = webhook::Clients::new(&configuration, settings.flags.circuit_breaker, services)?;

            if let Some(path) = manifests::configured_path(&configuration, gates)? {
                directories.push(ManifestDirectory::load(
                    names.webhook_plugin,
                    path,
                    &[names.webhooks],
                    gates,
                )?);
            }
            Ok(clients)
        })?;

        Ok(DynamicAdmission {
            source: Source::new(phase, names, gates, cache, policies.is_some(), clients, directories),
            cluster: Cluster {
                cache: Arc::clone(cache),
                namespaces: CachedResource::new(cache, "", "namespaces"),
                authorization: Arc::clone(authorization),
            },
            policy_durations: AdmissionDurations::of_plugin(names.policy_plugin, phase),
            webhook_durations: AdmissionDurations::of_plugin(names.webhook_plugin, phase),
        })
    }

    /// Policies and webhooks whose rules match the request; `None` if there are none.
    ///
    /// # Errors
    /// If the configurations can't be read: no request may pass without them.
    pub(super) async fn candidates(
        &self,
        request: &AdmissionRequest<'_>,
    ) -> Result<Option<Arc<Candidates>>, Status> {
        let attributes = &request.attributes;
        // Before the configurations are read: reviews must not depend on them.
        // Upstream: generic.Webhook.isExcludedFromAllHooks
        if attributes.gates.is_enabled(Gate::ExcludeAdmissionWebhookVirtualResources)
            && is_excluded_resource(&attributes.resource)
        {
            return Ok(None);
        }

        // A dead webhook must not stop the server's start, and no policy may prevent its own repair.
        // Manifests are repaired in their files, so they apply to both.
        if attributes.is_loopback || configurations::is_policy(&attributes.resource) {
            // This only releases the connections of deleted webhooks, so it need not succeed.
            _ = self.source.current().now_or_never();
            if is_deletion_in_storage(request) {
                return Ok(None);
            }
            return Ok(self.source.of_manifests().candidates(request));
        }

        Ok(self.source.current().await?.candidates(request))
    }

    /// Runs one round of the mutating policies and webhooks.
    pub(super) async fn mutate(
        &self,
        candidates: &Candidates,
        request: &AdmissionRequest<'_>,
        object: &mut Value,
        rounds: &mut Reinvocation,
    ) -> Result<(), Status> {
        let mut context =
            AdmissionContext::new(&self.cluster, request, request.attributes.name, object).await;

        let has_gate = request.attributes.gates.is_enabled(Gate::MutatingAdmissionPolicy);
        if has_gate && !candidates.policies.is_empty() {
            let policies = policy::mutate(&candidates.policies, &mut context, rounds);
            self.policy_durations.measure(request.attributes.operation.position(), policies).await?;
        }
        if !candidates.webhooks.is_empty() {
            let webhooks = webhook::mutate(&candidates.webhooks, &mut context, rounds);
            self.webhook_durations.measure(request.attributes.operation.position(), webhooks).await?;
        }

        if let Some(patched) = context.patched_object() {
            *object = patched.clone();
        }
        Ok(())
    }

    /// Runs the validating policies and webhooks.
    pub(super) async fn validate(
        &self,
        candidates: &Candidates,
        request: &AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<(), Status> {
        // The name may have been generated meanwhile.
        let sent_name = request.attributes.name;
        let name = if sent_name.is_empty() { object.name() } else { sent_name };

        let mut context = AdmissionContext::new(&self.cluster, request, name, object).await;

        if !candidates.policies.is_empty() {
            let policies = policy::validate(&candidates.policies, &mut context);
            self.policy_durations.measure(request.attributes.operation.position(), policies).await?;
        }
        if !candidates.webhooks.is_empty() {
            let webhooks = webhook::validate(&candidates.webhooks, &mut context);
            self.webhook_durations.measure(request.attributes.operation.position(), webhooks).await?;
        }
        Ok(())
    }

    pub(super) fn forget_replaced(&self, served: &ServedResources) {
        self.source.last().forget_replaced(served);
        self.source.of_manifests().forget_replaced(served);
    }

    pub(super) fn has_synced(&self) -> bool {
        self.source.has_synced()
    }

    pub(super) fn webhook_states(&self) -> Vec<WebhookState> {
        self.source.last().webhooks.iter().map(|webhook| webhook.state()).collect()
    }

    pub(super) fn loaded_manifests(&self) -> Vec<ManifestLoad> {
        self.source.loaded_manifests()
    }

    pub(super) fn reload_manifests(&self) -> Vec<ManifestLoad> {
        self.source.reload_manifests()
    }

    pub(super) fn manifest_names(&self) -> ManifestNames {
        self.source.of_manifests().names()
    }

    pub(super) fn wrote(&self, resource: &Resource, revision: Revision) {
        if resource.group == GROUP {
            self.source.wrote(&resource.names.plural, revision);
        }
    }
}

/// Whether the server deletes what kube-apiserver deletes directly in storage: a custom object with its CRD,
/// or Endpoints with their Service.
fn is_deletion_in_storage(request: &AdmissionRequest<'_>) -> bool {
    let attributes = &request.attributes;
    let is_dependent = request.endpoint.resource.is_custom() || attributes.resource.resource == "endpoints";
    attributes.is_loopback && matches!(attributes.operation, Operation::Delete { .. }) && is_dependent
}
