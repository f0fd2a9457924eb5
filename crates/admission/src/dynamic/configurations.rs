//! All policies and webhooks of one phase, and which of them the requests of a resource and operation have to
//! consider.

use super::matching::Matcher;
use super::policy::{Binding, Policy};
use super::webhook::Webhook;
use super::{GROUP, MUTATING, ManifestNames, PhaseNames, VALIDATING};
use crate::metrics::AdmissionPhase;
use crate::{AdmissionRequest, Attributes, Operation};
use parking_lot::RwLock;
use pintle_catalog::validation::is_excluded_resource;
use pintle_meta::{GroupResource, Str};
use pintle_resources::ServedResources;
use pintle_schema::Resource;
use std::sync::Arc;

/// Maximum number of entries in the index.
const INDEX_MAX: usize = 10_000;

/// Policies and webhooks of one phase, in the order in which they run.
#[derive(Debug, Default)]
pub(super) struct Configurations {
    is_mutating: bool,
    policies: Vec<BoundPolicy>,
    pub(super) webhooks: Vec<Arc<Webhook>>,
    /// Number of the first `webhooks`, which come from manifests.
    static_webhooks: usize,
    /// Filled by the first request of each kind.
    index: RwLock<foldhash::HashMap<RequestKind, Indexed>>,
}

#[derive(Debug)]
struct Indexed {
    candidates: Option<Arc<Candidates>>,
    /// Resource of the first request. The candidates hold it too, with its compiled schemas.
    resource: Arc<Resource>,
}

/// Policy with at least one binding.
#[derive(Clone, Debug)]
pub(super) struct BoundPolicy {
    pub(super) policy: Arc<Policy>,
    pub(super) bindings: Vec<Arc<Binding>>,
}

/// All that rules look at, except the name of the object.
#[derive(Debug, PartialEq, Eq, Hash)]
struct RequestKind {
    resource: GroupResource,
    /// Changes with the versions of a custom resource.
    generation: u64,
    /// Candidates hold the resource, whose list types decide how a mutating policy merges.
    spec_generation: i64,
    version: Str,
    subresource: Str,
    operation: usize,
}

/// Policies and webhooks whose rules match a kind of requests.
#[derive(Debug)]
pub(crate) struct Candidates {
    pub(super) policies: Vec<PolicyCandidate>,
    pub(super) webhooks: Vec<WebhookCandidate>,
}

#[derive(Debug)]
pub(super) struct PolicyCandidate {
    pub(super) policy: Arc<Policy>,
    pub(super) matcher: Matcher,
    pub(super) bindings: Vec<BindingCandidate>,
}

#[derive(Debug)]
pub(super) struct BindingCandidate {
    pub(super) binding: Arc<Binding>,
    pub(super) matcher: Matcher,
}

#[derive(Debug)]
pub(super) struct WebhookCandidate {
    pub(super) webhook: Arc<Webhook>,
    pub(super) matcher: Matcher,
    /// Position among all webhooks of the phase, which audit annotations have.
    pub(super) position: usize,
}

impl Configurations {
    pub(super) fn new(
        phase: AdmissionPhase,
        policies: Vec<BoundPolicy>,
        webhooks: Vec<Arc<Webhook>>,
    ) -> Configurations {
        Configurations {
            is_mutating: phase == AdmissionPhase::Admit,
            policies,
            webhooks,
            static_webhooks: 0,
            index: RwLock::default(),
        }
    }

    /// Marks all webhooks as coming from manifests.
    pub(super) fn into_static(self) -> Configurations {
        Configurations { static_webhooks: self.webhooks.len(), ..self }
    }

    /// Puts the policies and webhooks of the manifests first.
    pub(super) fn after(mut self, manifests: &Configurations) -> Configurations {
        self.policies.splice(..0, manifests.policies.iter().cloned());
        self.webhooks.splice(..0, manifests.webhooks.iter().cloned());
        self.static_webhooks = manifests.webhooks.len();
        self
    }

    pub(super) fn names(&self) -> ManifestNames {
        let mut names = ManifestNames::default();
        for binding in self.policies.iter().flat_map(|bound| &bound.bindings) {
            names.policies.push(binding.policy.clone());
            names.bindings.push(binding.name.clone());
        }
        for webhook in &self.webhooks {
            names.webhooks.push((webhook.configuration.clone(), webhook.name.clone()));
        }
        names
    }

    pub(super) fn candidates(&self, request: &AdmissionRequest<'_>) -> Option<Arc<Candidates>> {
        if self.policies.is_empty() && self.webhooks.is_empty() {
            return None;
        }

        let attributes = &request.attributes;
        let kind = RequestKind {
            resource: attributes.resource.clone(),
            generation: request.endpoint.resource.generation,
            spec_generation: request.endpoint.resource.spec_generation,
            version: attributes.version.into(),
            subresource: attributes.subresource.into(),
            operation: attributes.operation.position(),
        };
        if let Some(indexed) = self.index.read().get(&kind) {
            return indexed.candidates.clone();
        }

        let found = Candidates { policies: self.policies_for(request), webhooks: self.webhooks_for(request) };
        let is_empty = found.policies.is_empty() && found.webhooks.is_empty();
        let found = if is_empty { None } else { Some(Arc::new(found)) };

        let mut index = self.index.write();
        if index.len() >= INDEX_MAX {
            index.clear();
        }

        let resource = Arc::clone(&request.endpoint.resource);
        index.insert(kind, Indexed { candidates: found.clone(), resource });
        found
    }

    pub(super) fn forget_replaced(&self, served: &ServedResources) {
        self.index.write().retain(|_, indexed| served.is_current(&indexed.resource));
    }

    fn policies_for(&self, request: &AdmissionRequest<'_>) -> Vec<PolicyCandidate> {
        let Attributes { resource, operation, .. } = &request.attributes;
        if is_excluded_resource(resource)
            || (self.is_mutating && matches!(operation, Operation::Delete { .. }))
        {
            return Vec::new();
        }

        let binding_candidate = |binding: &Arc<Binding>| {
            let matcher = binding.resources.matcher(request)?;
            Some(BindingCandidate { binding: Arc::clone(binding), matcher })
        };
        let policy_candidate = |BoundPolicy { policy, bindings }: &BoundPolicy| {
            let matcher = policy.constraints.matcher(request)?;
            let bindings = bindings.iter().filter_map(binding_candidate).collect();
            Some(PolicyCandidate { policy: Arc::clone(policy), matcher, bindings })
        };
        self.policies.iter().filter_map(policy_candidate).collect()
    }

    fn webhooks_for(&self, request: &AdmissionRequest<'_>) -> Vec<WebhookCandidate> {
        // No webhook of the API may prevent its own repair.
        // Upstream: rules.IsExemptAdmissionConfigurationResource
        let is_exempt = request.attributes.resource.group == GROUP && !request.endpoint.resource.is_custom();
        let webhooks = if is_exempt { &self.webhooks[..self.static_webhooks] } else { &self.webhooks[..] };

        let candidate = |(position, webhook): (usize, &Arc<Webhook>)| {
            Some(WebhookCandidate {
                matcher: webhook.resources.matcher(request)?,
                webhook: Arc::clone(webhook),
                position,
            })
        };
        webhooks.iter().enumerate().filter_map(candidate).collect()
    }
}

/// Whether the objects of a resource are policies or their bindings.
pub(super) fn is_policy(resource: &GroupResource) -> bool {
    let is_of_phase = |names: &PhaseNames| names.policy_resources().contains(&resource.resource.as_str());
    resource.group == GROUP && (is_of_phase(&MUTATING) || is_of_phase(&VALIDATING))
}
