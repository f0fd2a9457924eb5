//! Keeps the compiled configurations of one phase as current as the watch cache. The first request after a
//! change compiles what has changed. Those of manifests are compiled when they are loaded, and come first.

use super::compiled_objects::{CompiledObject, CompiledObjects};
use super::configurations::{BoundPolicy, Configurations};
use super::expression::{CompileError, Expression};
use super::manifests::{ManifestDirectory, ManifestLoad};
use super::policy::{Binding, Policy};
use super::webhook::{Clients, Webhook};
use super::{GROUP, MUTATING, PhaseNames, VALIDATING};
use crate::metrics::AdmissionPhase;
use futures_util::FutureExt;
use metrics::gauge;
use parking_lot::{Mutex, RwLock};
use pintle_catalog::admission_expressions::Compiler;
use pintle_catalog::validation::excluded_resources_named_by_rule;
use pintle_config::{FeatureGates, Gate};
use pintle_meta::{Object, Status, Str, Value};
use pintle_resources::CachedResource;
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::WatchCache;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Interval at which unreadable objects are read again. The return of an encryption key changes no revision.
const UNREADABLE_INTERVAL: Duration = Duration::from_secs(1);

/// Source of the configurations of one phase.
#[derive(Debug)]
pub(super) struct Source {
    phase: AdmissionPhase,
    gates: FeatureGates,
    /// Policies, bindings and webhook configurations.
    resources: [CachedResource; 3],
    has_policies: bool,
    /// `None` if the webhook plugin is disabled.
    clients: Option<Clients>,
    current: RwLock<Current>,
    /// Locked by the request that compiles, for which the others wait.
    compiled: tokio::sync::Mutex<Compiled>,
    /// Newest revision at which this server wrote an object of each of `resources`.
    written: [AtomicU64; 3],
    /// Locked during a reload, and never by a request.
    directories: Mutex<Vec<ManifestDirectory>>,
    /// Configurations of `directories` alone.
    manifests: RwLock<Arc<Configurations>>,
    /// Incremented after each change of `manifests`.
    manifests_generation: AtomicU64,
}

/// The configurations that the last request has used.
#[derive(Debug, Default)]
struct Current {
    /// What they were made of; `None` before the first request.
    inputs: Option<Inputs>,
    /// When they are made again from the same inputs; `None` if all objects could be read.
    expiry: Option<Instant>,
    configurations: Arc<Configurations>,
}

/// State of the watch cache and the manifests. Configurations are current as long as it stays the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Inputs {
    last_changes: [Revision; 3],
    written: [Revision; 3],
    manifests_generation: u64,
}

#[derive(Debug, Default)]
struct Compiled {
    policies: CompiledObjects<Policy>,
    bindings: CompiledObjects<Binding>,
    webhooks: CompiledObjects<Vec<Arc<Webhook>>>,
}

impl Source {
    pub(super) fn new(
        phase: AdmissionPhase,
        names: &PhaseNames,
        gates: FeatureGates,
        cache: &WatchCache,
        has_policies: bool,
        clients: Option<Clients>,
        directories: Vec<ManifestDirectory>,
    ) -> Source {
        let plurals = [names.policies, names.bindings, names.webhooks];
        let source = Source {
            phase,
            gates,
            resources: plurals.map(|plural| CachedResource::new(cache, GROUP, plural)),
            has_policies,
            clients,
            current: RwLock::default(),
            compiled: tokio::sync::Mutex::default(),
            written: Default::default(),
            directories: Mutex::new(directories),
            manifests: RwLock::default(),
            manifests_generation: AtomicU64::default(),
        };

        source.compile_manifests(&source.directories.lock());
        source
    }

    /// The configurations that the watch cache has, with all that this server has written.
    pub(super) async fn current(&self) -> Result<Arc<Configurations>, Status> {
        match self.made_of(self.inputs()) {
            Some(current) => Ok(current),
            None => Box::pin(self.rebuild()).await,
        }
    }

    /// Whether the stored configurations have been read once. Until then it tries to read them, because a server that
    /// is not ready may get no request that does.
    pub(super) fn has_synced(&self) -> bool {
        let has_read = self.current.read().inputs.is_some();
        has_read || self.current().now_or_never().is_some_and(|current| current.is_ok())
    }

    /// The configurations that the last request used.
    pub(super) fn last(&self) -> Arc<Configurations> {
        Arc::clone(&self.current.read().configurations)
    }

    pub(super) fn wrote(&self, plural: &str, revision: Revision) {
        if let Some(at) = self.resources.iter().position(|own| own.resource().names.plural == plural) {
            self.written[at].fetch_max(revision.get(), Ordering::Relaxed);
        }
    }

    /// The configurations of the manifests alone.
    pub(super) fn of_manifests(&self) -> Arc<Configurations> {
        Arc::clone(&self.manifests.read())
    }

    pub(super) fn loaded_manifests(&self) -> Vec<ManifestLoad> {
        self.directories.lock().iter().map(ManifestDirectory::loaded).collect()
    }

    /// Loads the directories that have changed, for all later requests.
    pub(super) fn reload_manifests(&self) -> Vec<ManifestLoad> {
        let mut directories = self.directories.lock();
        let loads: Vec<ManifestLoad> = directories.iter_mut().filter_map(ManifestDirectory::reload).collect();
        if loads.iter().any(|load| load.hash.is_ok()) {
            self.compile_manifests(&directories);
        }
        loads
    }

    fn compile_manifests(&self, directories: &[ManifestDirectory]) {
        let [policies, bindings, webhooks] = &self.resources;
        let mut compiled = Compiled {
            policies: compile_static(policies, directories, Policy::new),
            bindings: compile_static(bindings, directories, Binding::new),
            webhooks: CompiledObjects::default(),
        };
        if let Some(clients) = &self.clients {
            let read = |configuration: &Value| self.compile_webhooks(configuration, clients);
            compiled.webhooks = compile_static(webhooks, directories, read);
        }

        let configurations = compiled.configurations(self.phase).into_static();
        *self.manifests.write() = Arc::new(configurations);
        self.manifests_generation.fetch_add(1, Ordering::Release);
    }

    /// Compiles a webhook configuration that is new or has changed.
    fn compile_webhooks(&self, configuration: &Value, clients: &Clients) -> Vec<Arc<Webhook>> {
        if self.gates.is_enabled(Gate::ExcludeAdmissionWebhookVirtualResources) {
            let [_, _, webhooks] = &self.resources;
            log_excluded_resources(webhooks, configuration);
        }
        Webhook::all_of(configuration, self.phase, clients)
    }

    fn inputs(&self) -> Inputs {
        Inputs {
            last_changes: self.resources.each_ref().map(|resource| resource.view().last_change()),
            written: self.written.each_ref().map(|written| Revision::new(written.load(Ordering::Relaxed))),
            manifests_generation: self.manifests_generation.load(Ordering::Acquire),
        }
    }

    fn made_of(&self, inputs: Inputs) -> Option<Arc<Configurations>> {
        let current = self.current.read();
        if current.inputs != Some(inputs) || current.expiry.is_some_and(|expiry| expiry <= Instant::now()) {
            return None;
        }
        Some(Arc::clone(&current.configurations))
    }

    async fn rebuild(&self) -> Result<Arc<Configurations>, Status> {
        let mut compiled = self.compiled.lock().await;
        // Before the lists: a change in between causes another rebuild.
        let inputs = self.inputs();
        if let Some(current) = self.made_of(inputs) {
            return Ok(current);
        }

        let [policies, bindings, webhooks] = &self.resources;
        let [policy_written, binding_written, webhook_written] = inputs.written;
        if self.has_policies {
            let current = compiled.policies.updated(policies, policy_written, Policy::new).await?;
            report_errors(policies, &compiled.policies, &current, Policy::compile_errors);
            compiled.policies = current;
            compiled.bindings = compiled.bindings.updated(bindings, binding_written, Binding::new).await?;
        }
        if let Some(clients) = &self.clients {
            let read = |configuration: &Value| self.compile_webhooks(configuration, clients);
            let current = compiled.webhooks.updated(webhooks, webhook_written, read).await?;
            report_errors(webhooks, &compiled.webhooks, &current, |configuration| {
                webhook_compile_errors(configuration.iter().map(|webhook| &webhook.conditions))
            });
            compiled.webhooks = current;
        }

        let configurations = Arc::new(compiled.configurations(self.phase).after(&self.of_manifests()));
        let expiry =
            if compiled.has_unreadable() { Some(Instant::now() + UNREADABLE_INTERVAL) } else { None };
        *self.current.write() =
            Current { inputs: Some(inputs), expiry, configurations: Arc::clone(&configurations) };
        Ok(configurations)
    }
}

impl Compiled {
    fn has_unreadable(&self) -> bool {
        self.policies.has_unreadable || self.bindings.has_unreadable || self.webhooks.has_unreadable
    }

    fn configurations(&self, phase: AdmissionPhase) -> Configurations {
        let mut bindings: HashMap<&Str, Vec<Arc<Binding>>> = HashMap::new();
        for CompiledObject { value: binding, .. } in self.bindings.by_name.values() {
            bindings.entry(&binding.policy).or_default().push(Arc::clone(binding));
        }

        let mut bound = Vec::new();
        for (name, policy) in &self.policies.by_name {
            if let Some(bindings) = bindings.remove(name) {
                bound.push(BoundPolicy { policy: Arc::clone(&policy.value), bindings });
            }
        }

        let webhooks =
            self.webhooks.by_name.values().flat_map(|configuration| configuration.value.iter().cloned());
        Configurations::new(phase, bound, webhooks.collect())
    }
}

/// Compiles the objects of a resource in manifests, which have no revision.
fn compile_static<T>(
    resource: &CachedResource,
    directories: &[ManifestDirectory],
    make: impl Fn(&Value) -> T,
) -> CompiledObjects<T> {
    let plural = &resource.resource().names.plural;
    let objects = directories.iter().flat_map(|directory| directory.objects(plural));

    let mut compiled = CompiledObjects::default();
    for object in objects {
        let value = Arc::new(make(object));
        compiled.by_name.insert(object.name().into(), CompiledObject { revision: Revision::ZERO, value });
    }
    compiled
}

/// Counts the expressions that do not compile, and logs those of objects that have changed since `known`.
fn report_errors<T>(
    resource: &CachedResource,
    known: &CompiledObjects<T>,
    current: &CompiledObjects<T>,
    errors_of: impl Fn(&T) -> Vec<CompileError>,
) {
    let resource = &resource.resource().names.plural;

    let mut count = 0_u32;
    for (name, object) in &current.by_name {
        let is_logged = known.by_name.get(name).is_some_and(|known| known.revision == object.revision);
        for CompileError { field, reason } in errors_of(&object.value) {
            count += 1;
            if !is_logged {
                // The other lines quote the expression.
                let error = reason.lines().next().unwrap_or_default();
                tracing::warn!(
                    %resource, %name, %field, error,
                    "admission expression does not compile, and fails for each request; with failurePolicy Ignore, \
                     requests are admitted without it"
                );
            }
        }
    }

    gauge!("pintle_admission_compilation_errors", "resource" => resource.to_string()).set(count);
}

/// Logs the resources that the rules of a webhook configuration name in vain.
///
/// Upstream: configuration.logExcludedWebhookResources
fn log_excluded_resources(resource: &CachedResource, configuration: &Value) {
    let rules = configuration.items_at(&["webhooks"]).iter().flat_map(|webhook| webhook.items_at(&["rules"]));
    let excluded: BTreeSet<String> =
        rules.flat_map(excluded_resources_named_by_rule).map(|named| named.to_string()).collect();
    if excluded.is_empty() {
        return;
    }

    let resource = &resource.resource().names.plural;
    let name = configuration.name();
    tracing::warn!(
        %resource, name, ?excluded,
        "webhook configuration names resources that are excluded from admission webhooks; its rules have no \
         effect on them"
    );
}

/// Compiles a policy or a webhook configuration as admission does. Other objects have no errors. This server rejects
/// expressions that do not compile in a write, but kube-apiserver or a newer release may have stored them. With
/// `failurePolicy: Ignore`, no client notices.
pub fn compile_errors(resource: &Resource, object: &Value) -> Vec<CompileError> {
    if resource.group != GROUP {
        return Vec::new();
    }

    let plural = resource.names.plural.as_str();
    if [MUTATING.policies, VALIDATING.policies].contains(&plural) {
        return Policy::new(object).compile_errors();
    }

    let compiler = Compiler::new(false);
    let webhooks = object.items_at(&["webhooks"]).iter();
    webhook_compile_errors(webhooks.map(|webhook| Expression::conditions(&compiler, webhook)))
}

/// Errors in the match conditions of each webhook of a configuration.
fn webhook_compile_errors(webhooks: impl Iterator<Item = impl AsRef<[Expression]>>) -> Vec<CompileError> {
    let mut errors = Vec::new();
    for (at, conditions) in webhooks.enumerate() {
        errors.extend(Expression::condition_errors(conditions.as_ref(), &format!("webhooks[{at}]")));
    }
    errors
}
