//! The enabled plugins of each resource, in order.

use super::configuration_file::ConfigurationFile;
use super::lister_snapshot::{WatchedResource, WatchedResources};
use super::plugin_registry::ChainKey;
use super::{
    AdmissionConfigError, AdmissionRequest, Attributes, MUTATING_STAGE, Mutates, PLUGINS, PluginEntry,
    PluginPhases, Rejection, VALIDATING_STAGE, Validates,
};
use crate::metrics::AdmissionDurations;
use crate::metrics::AdmissionPhase::{self, Admit, Validate};
use foldhash::HashMap;
use pintle_auth::Authorization;
use pintle_context::Sensitivity;
use pintle_meta::{GroupResource, Status, Value};
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::{CachedView, WatchCache};
use std::sync::Arc;
use tokio::time::Instant;

/// Enabled plugins, and the resources that they look up.
#[derive(Debug)]
pub(super) struct PluginChains {
    /// Plugins for each resource that a plugin names.
    named: HashMap<GroupResource, Chain>,
    other_namespaced: Chain,
    other_cluster_scoped: Chain,
    watched: WatchedResources,
    authorization: Arc<Authorization>,
}

/// Plugins for a resource, in order.
#[derive(Debug, Default)]
struct Chain {
    mutating: Vec<MeasuredPlugin<dyn Mutates>>,
    validating: Vec<MeasuredPlugin<dyn Validates>>,
}

impl PluginChains {
    pub(super) fn new(
        file: &ConfigurationFile<'_>,
        cache: &WatchCache,
        authorization: &Arc<Authorization>,
    ) -> Result<PluginChains, AdmissionConfigError> {
        let mut started: Vec<(&PluginEntry, PluginPhases)> = Vec::new();
        for entry in &PLUGINS {
            if let Some(phases) = entry.start(file)? {
                started.push((entry, phases));
            }
        }

        let chain = |key: ChainKey<'_>| {
            let mut chain = Chain::default();
            for (entry, phases) in started.iter().filter(|(entry, _)| entry.is_for(key)) {
                if let Some(plugin) = &phases.mutating {
                    chain.mutating.push(MeasuredPlugin::new(entry.name, Admit, Arc::clone(plugin)));
                }
                if let Some(plugin) = &phases.validating {
                    chain.validating.push(MeasuredPlugin::new(entry.name, Validate, Arc::clone(plugin)));
                }
            }
            chain
        };

        let named = started.iter().flat_map(|(entry, _)| entry.named());
        Ok(PluginChains {
            named: named.map(|resource| (resource.clone(), chain(ChainKey::Named(&resource)))).collect(),
            other_namespaced: chain(ChainKey::OtherNamespaced),
            other_cluster_scoped: chain(ChainKey::OtherClusterScoped),
            watched: WatchedResources::new(cache),
            authorization: Arc::clone(authorization),
        })
    }

    pub(super) async fn mutate(
        &self,
        request: &AdmissionRequest<'_>,
        object: &mut Value,
    ) -> Result<(), Status> {
        let attributes = &request.attributes;
        let plugins = &self.chain(attributes).mutating;
        if plugins.is_empty() {
            return Ok(());
        }

        let mut lister = self.watched.lister(request, &self.authorization).await?;
        let position = request.trace.position();
        loop {
            request.trace.rewind(position);
            let mut clock = Instant::now();
            let mut changed = object.clone();
            let outcome = plugins.iter().try_for_each(|measured| {
                let mut step = request.trace.step(MUTATING_STAGE, measured.name);
                step.before(&changed);

                let outcome = measured
                    .run(attributes, &mut clock, |plugin| plugin.mutate(attributes, &mut changed, &lister));
                step.after(&changed);
                step.outcome(outcome.as_ref().map_err(|rejection| &rejection.status), Sensitivity::Fields);
                outcome
            });

            match outcome {
                Ok(()) => {
                    *object = changed;
                    lister.accepted();
                    return Ok(());
                }
                // Boxed, so that accepted requests don't reserve memory for it.
                Err(rejection) => Box::pin(lister.prepare_retry(rejection)).await?,
            }
        }
    }

    pub(super) async fn validate(
        &self,
        request: &AdmissionRequest<'_>,
        object: &Value,
    ) -> Result<(), Status> {
        let attributes = &request.attributes;
        let plugins = &self.chain(attributes).validating;
        if plugins.is_empty() {
            return Ok(());
        }

        let mut lister = self.watched.lister(request, &self.authorization).await?;
        let position = request.trace.position();
        loop {
            request.trace.rewind(position);
            let mut clock = Instant::now();
            let outcome = plugins.iter().try_for_each(|measured| {
                let mut step = request.trace.step(VALIDATING_STAGE, measured.name);
                let outcome = measured
                    .run(attributes, &mut clock, |plugin| plugin.validate(attributes, object, &lister));
                step.outcome(outcome.as_ref().map_err(|rejection| &rejection.status), Sensitivity::Fields);
                outcome
            });

            match outcome {
                Ok(()) => {
                    lister.accepted();
                    return Ok(());
                }
                // Boxed, so that accepted requests don't reserve memory for it.
                Err(rejection) => Box::pin(lister.prepare_retry(rejection)).await?,
            }
        }
    }

    pub(super) fn wrote(&self, resource: &Resource, revision: Revision) {
        self.watched.wrote(resource, revision);
    }

    pub(super) fn namespaces(&self) -> &CachedView {
        self.watched.resource(WatchedResource::Namespaces).view()
    }

    fn chain(&self, attributes: &Attributes<'_>) -> &Chain {
        let other =
            if attributes.namespace.is_empty() { &self.other_cluster_scoped } else { &self.other_namespaced };
        self.named.get(&attributes.resource).unwrap_or(other)
    }
}

/// Plugin in one phase, for one resource. Its duration is measured.
#[derive(Debug)]
struct MeasuredPlugin<P: ?Sized> {
    name: &'static str,
    plugin: Arc<P>,
    durations: AdmissionDurations,
}

impl<P: ?Sized> MeasuredPlugin<P> {
    fn new(name: &'static str, phase: AdmissionPhase, plugin: Arc<P>) -> MeasuredPlugin<P> {
        MeasuredPlugin { name, plugin, durations: AdmissionDurations::of_plugin(name, phase) }
    }

    /// Runs the plugin, whose time starts at `clock`. Leaves its end there for the next plugin, which
    /// halves the reads of the clock.
    ///
    /// # Errors
    /// That of the plugin.
    fn run(
        &self,
        attributes: &Attributes<'_>,
        clock: &mut Instant,
        run: impl FnOnce(&P) -> Result<(), Rejection>,
    ) -> Result<(), Rejection> {
        let outcome = run(&self.plugin);

        let started = std::mem::replace(clock, Instant::now());
        self.durations.record(attributes.operation.position(), outcome.is_err(), *clock - started);
        outcome
    }
}
