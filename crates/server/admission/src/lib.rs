//! Admission control: plugins, policies and webhooks that change or reject objects, beyond the defaults and
//! the validation of their kinds.
//!
//! ```text
//! mutate     plugins > policies > webhooks, one by one; all again if a policy or webhook changed the object
//! validate   plugins > policies > webhooks, in parallel > quota, which the commit charges
//! ```
//!
//! Plugins are pure functions of the request's attributes, the object, and what they get from [`Lister`]. Its
//! objects come from the watch cache and may be stale, so a rejection is final only after a consistent read
//! of all of them.
#![cfg_attr(test, allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests use `json!`"))]

mod attributes;
mod configuration_file;
mod dynamic;
mod lister;
mod lister_snapshot;
mod metrics;
mod plugin;
mod plugin_chains;
mod plugin_registry;
mod plugins;
mod quota;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;

pub use attributes::{AdmissionRequest, Attributes, Operation, OperationOptions};
pub use configuration_file::AdmissionConfigError;
pub use dynamic::{
    CompileError, ManifestError, ManifestLoad, ManifestNames, WebhookState, compile_errors, type_warnings,
    webhook_type,
};
pub use lister::{AccessCheck, Call, CallResult, Finding, Lister};
pub use lister_snapshot::WatchedResource;
pub use metrics::AdmissionPhase;
pub use plugin::{Mutates, PluginPhases, Rejection, Retry, Validates};
pub use plugin_registry::{PLUGINS, PluginEntry};
pub use plugins::{is_about_terminating_namespace, missing_namespace, terminating_namespace};
pub use quota::{CountLimits, EncodedQuota, QuotaCharge, QuotaReservation, StoredQuota};

use configuration_file::ConfigurationFile;
use dynamic::{DynamicAdmission, Reinvocation};
use metrics::AdmissionDurations;
use metrics::AdmissionPhase::{Admit, Validate};
use pintle_auth::Authorization;
use pintle_config::{AdmissionConfig, FeatureGates};
use pintle_context::Sensitivity;
use pintle_meta::{Status, Value};
use pintle_resources::{ClusterServices, ServedResources};
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::{CachedView, WatchCache};
use plugin_chains::PluginChains;
use quota::Quotas;
use std::sync::Arc;

/// Stages that the steps of a trace belong to.
const MUTATING_STAGE: &str = "mutating admission";
const VALIDATING_STAGE: &str = "validating admission";

/// Admission control of a server.
#[derive(Debug)]
pub struct Admission {
    plugins: PluginChains,
    mutating: DynamicAdmission,
    validating: DynamicAdmission,
    /// `None` if the plugin ResourceQuota is disabled.
    quotas: Option<Arc<Quotas>>,
    requires_namespaces: bool,
    provisions_namespaces: bool,
    mutating_durations: AdmissionDurations,
    validating_durations: AdmissionDurations,
}

impl Admission {
    /// Starts the plugins that `config` enables. They read other objects from `cache`.
    ///
    /// # Errors
    /// If the configuration file is missing, or it or a manifest is invalid for a plugin that is enabled.
    pub fn new(
        config: &AdmissionConfig,
        gates: FeatureGates,
        cache: &Arc<WatchCache>,
        authorization: &Arc<Authorization>,
        services: &Arc<ClusterServices>,
    ) -> Result<Admission, AdmissionConfigError> {
        let file = ConfigurationFile::read(config, gates.version(), cache.caches().clone())?;
        let dynamic = |phase| DynamicAdmission::new(phase, &file, gates, cache, authorization, services);

        Ok(Admission {
            plugins: PluginChains::new(&file, cache, authorization)?,
            mutating: dynamic(Admit)?,
            validating: dynamic(Validate)?,
            quotas: file.start("ResourceQuota", |settings| Quotas::new(settings, cache))?.map(Arc::new),
            requires_namespaces: file.is_enabled("NamespaceLifecycle"),
            provisions_namespaces: file.is_enabled("NamespaceAutoProvision"),
            mutating_durations: AdmissionDurations::of_phase(Admit),
            validating_durations: AdmissionDurations::of_phase(Validate),
        })
    }

    /// Runs the mutating phase on `object`, which is null for a delete.
    ///
    /// # Errors
    /// The rejection, with kube-apiserver's message; errors of the watch cache and of storage.
    pub async fn mutate(&self, request: &AdmissionRequest<'_>, object: &mut Value) -> Result<(), Status> {
        self.mutating_durations
            .measure(request.attributes.operation.position(), self.run_mutating(request, object))
            .await
    }

    /// Upstream: admission.reinvoker
    async fn run_mutating(&self, request: &AdmissionRequest<'_>, object: &mut Value) -> Result<(), Status> {
        self.plugins.mutate(request, object).await?;
        let Some(candidates) = self.mutating.candidates(request).await? else { return Ok(()) };

        // Boxed, so that writes without policies and webhooks don't reserve memory for this large future.
        Box::pin(async {
            let mut rounds = Reinvocation::new(&request.attributes, object);
            self.mutating.mutate(&candidates, request, object, &mut rounds).await?;

            let has_second_round = rounds.begin_second_round();
            if has_second_round {
                request.trace.report(MUTATING_STAGE, "second round, after changes by policies or webhooks:");
                self.plugins.mutate(request, object).await?;
                self.mutating.mutate(&candidates, request, object, &mut rounds).await?;
                rounds.restore_invalid_managed_fields(request, object);
            }
            Ok(())
        })
        .await
    }

    /// Runs the validating phase on `object`, which is valid, or null for a delete. Returns what the commit
    /// has to charge to quotas.
    ///
    /// # Errors
    /// As for [`Admission::mutate`].
    pub async fn validate(
        &self,
        request: &AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<Option<QuotaCharge>, Status> {
        self.validating_durations
            .measure(request.attributes.operation.position(), self.run_validating(request, object))
            .await
    }

    async fn run_validating(
        &self,
        request: &AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<Option<QuotaCharge>, Status> {
        self.plugins.validate(request, object).await?;
        if let Some(candidates) = self.validating.candidates(request).await? {
            Box::pin(self.validating.validate(&candidates, request, object)).await?;
        }

        let Some(quotas) = &self.quotas else { return Ok(None) };
        match quotas.charge_for(request, object).await? {
            Some(charge) if request.attributes.is_dry_run => {
                let mut step = request.trace.step(VALIDATING_STAGE, "ResourceQuota");
                let outcome = Box::pin(charge.reserve()).await.map(|_| None);
                if outcome.is_err() {
                    request.may_quote("", "resourcequotas");
                }
                step.outcome(outcome.as_ref(), Sensitivity::Fields);
                outcome
            }
            charge => Ok(charge),
        }
    }

    /// The namespaces, of which a new object needs an active one. `None` without the plugin NamespaceLifecycle.
    pub fn required_namespaces(&self) -> Option<&CachedView> {
        if self.requires_namespaces { Some(self.plugins.namespaces()) } else { None }
    }

    /// Whether a create makes its namespace if that does not exist: the plugin NamespaceAutoProvision.
    pub fn provisions_namespaces(&self) -> bool {
        self.provisions_namespaces
    }

    /// Whether the stored policies, bindings and webhook configurations have been read once. Before that, writes fail
    /// if one of them is damaged.
    pub fn has_synced(&self) -> bool {
        self.mutating.has_synced() && self.validating.has_synced()
    }

    /// States of all webhooks that requests have used since their configuration last changed.
    pub fn webhook_states(&self) -> Vec<WebhookState> {
        [&self.mutating, &self.validating].into_iter().flat_map(DynamicAdmission::webhook_states).collect()
    }

    /// The manifests in use, for each plugin that has a `staticManifestsDir`.
    pub fn loaded_manifests(&self) -> Vec<ManifestLoad> {
        [&self.mutating, &self.validating].into_iter().flat_map(DynamicAdmission::loaded_manifests).collect()
    }

    /// Reads all directories of manifests, and returns the result for those that have changed. It blocks.
    pub fn reload_manifests(&self) -> Vec<ManifestLoad> {
        [&self.mutating, &self.validating].into_iter().flat_map(DynamicAdmission::reload_manifests).collect()
    }

    /// Names in the manifests of a phase.
    pub fn manifest_names(&self, phase: AdmissionPhase) -> ManifestNames {
        let dynamic = if phase == Admit { &self.mutating } else { &self.validating };
        dynamic.manifest_names()
    }

    /// Releases the resources of CRDs that have changed or were deleted.
    pub fn forget_replaced(&self, served: &ServedResources) {
        self.mutating.forget_replaced(served);
        self.validating.forget_replaced(served);
    }

    /// Records that this server wrote an object of `resource`, so that later requests wait until the watch
    /// cache has it.
    pub fn wrote(&self, resource: &Resource, revision: Revision) {
        self.plugins.wrote(resource, revision);
        self.mutating.wrote(resource, revision);
        self.validating.wrote(resource, revision);
        if let Some(quotas) = &self.quotas {
            quotas.wrote(resource, revision);
        }
    }
}
