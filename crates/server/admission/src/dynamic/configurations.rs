//! All policies and webhooks of one phase, and which of them the requests of a resource and operation have to
//! consider.

use super::context::AdmissionContext;
use super::policy::{Binding, Policy};
use super::webhook::Webhook;
use super::{GROUP, MUTATING, ManifestNames, PhaseNames, VALIDATING};
use crate::metrics::AdmissionPhase;
use crate::{AdmissionRequest, Attributes, Operation};
use parking_lot::RwLock;
use pintle_catalog::validation::is_excluded_resource;
use pintle_meta::{GroupResource, LabelSelector, Status, Str, Value};
use pintle_resources::{ResourceEndpoint, ServedResources};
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

/// Rules and selectors of a webhook, or a MatchResources. They say which requests a webhook, a policy or a binding is
/// for.
///
/// Upstream: generic.Webhook.ShouldCallHook, matching.Matcher
#[derive(Debug)]
pub(super) struct MatchResources {
    /// `None` if all resources match.
    rules: Option<Vec<Value>>,
    excluded: Vec<Value>,
    /// Whether a rule for another version of the resource matches, too.
    is_equivalent: bool,
    selectors: Arc<Selectors>,
}

#[derive(Debug)]
struct Selectors {
    namespaces: Result<LabelSelector, String>,
    objects: Result<LabelSelector, String>,
}

/// What is left to check for requests of one resource and operation.
#[derive(Debug)]
pub(super) struct Matcher {
    /// The rules that match, in order.
    included: Vec<MatchedRule>,
    /// `resourceNames` of the matching exclusions.
    excluded: Vec<Value>,
    selectors: Arc<Selectors>,
}

#[derive(Debug)]
struct MatchedRule {
    /// Its `resourceNames`; null or empty for all names.
    names: Value,
    /// The version that it names.
    endpoint: ResourceEndpoint,
}

impl MatchResources {
    pub(super) fn of_webhook(webhook: &Value) -> MatchResources {
        MatchResources { rules: Some(webhook.items_at(&["rules"]).to_vec()), ..MatchResources::new(webhook) }
    }

    /// `matchConstraints` of a policy, or `matchResources` of a binding. Null matches all requests.
    pub(super) fn new(resources: &Value) -> MatchResources {
        let selector = |field: &str| match &resources[field] {
            Value::Null => Ok(LabelSelector::everything()),
            selector => LabelSelector::from_document(selector),
        };
        let rules = resources.items_at(&["resourceRules"]);

        MatchResources {
            rules: if rules.is_empty() { None } else { Some(rules.to_vec()) },
            excluded: resources.items_at(&["excludeResourceRules"]).to_vec(),
            is_equivalent: resources.text_at(&["matchPolicy"]) == "Equivalent",
            selectors: Arc::new(Selectors {
                namespaces: selector("namespaceSelector"),
                objects: selector("objectSelector"),
            }),
        }
    }

    /// `None` if no request with the resource and operation of this one matches.
    pub(super) fn matcher(&self, request: &AdmissionRequest<'_>) -> Option<Matcher> {
        let others = if self.is_equivalent { equivalents(request) } else { Vec::new() };
        let operation = request.attributes.operation.name();
        let matching = |rules: &[Value]| -> Vec<MatchedRule> {
            // Any rule for the version of the request comes before all rules for other versions.
            let exact = rules.iter().map(|rule| (rule, request.endpoint));
            let converted = rules.iter().flat_map(|rule| others.iter().map(move |other| (rule, other)));
            exact
                .chain(converted)
                .filter(|(rule, endpoint)| matches(rule, endpoint, operation))
                .map(|(rule, endpoint)| MatchedRule {
                    names: rule["resourceNames"].clone(),
                    endpoint: endpoint.clone(),
                })
                .collect()
        };

        let included = match &self.rules {
            Some(rules) => matching(rules),
            None => vec![MatchedRule { names: Value::Null, endpoint: request.endpoint.clone() }],
        };
        let excluded: Vec<Value> = matching(&self.excluded).into_iter().map(|rule| rule.names).collect();

        let excludes_all_names = excluded.iter().any(|names| names.items_at(&[]).is_empty());
        if included.is_empty() || excludes_all_names {
            return None;
        }
        Some(Matcher { included, excluded, selectors: Arc::clone(&self.selectors) })
    }
}

impl Matcher {
    /// The version in which the request is looked at; `None` if it does not match.
    ///
    /// # Errors
    /// If a selector is invalid or the namespace can't be read, and nothing else excludes the request.
    pub(super) fn matches(
        &self,
        context: &AdmissionContext<'_>,
    ) -> Result<Option<&ResourceEndpoint>, Status> {
        let has_name = |names: &Value| {
            names.items_at(&[]).is_empty() || names.texts_at(&[]).any(|name| name == context.name)
        };
        let Some(rule) = self.included.iter().find(|rule| has_name(&rule.names)) else {
            return Ok(None);
        };
        if self.excluded.iter().any(has_name) {
            return Ok(None);
        }

        let namespace = selects(&self.selectors.namespaces, |selector| context.is_in_namespace_of(selector));
        let object = selects(&self.selectors.objects, |selector| Ok(context.has_labels_of(selector)));
        match (namespace, object) {
            (Ok(false), _) | (_, Ok(false)) => Ok(None),
            (Err(status), _) | (_, Err(status)) => Err(status),
            (Ok(true), Ok(true)) => Ok(Some(&rule.endpoint)),
        }
    }
}

/// Runs `test` with a selector, unless that is invalid or selects everything.
fn selects(
    selector: &Result<LabelSelector, String>,
    test: impl FnOnce(&LabelSelector) -> Result<bool, Status>,
) -> Result<bool, Status> {
    match selector {
        Ok(selector) if selector.is_everything() => Ok(true),
        Ok(selector) => test(selector),
        Err(error) => Err(Status::internal(error)),
    }
}

/// Upstream: rules.Matcher
fn matches(rule: &Value, endpoint: &ResourceEndpoint, operation: &str) -> bool {
    let pattern_matches = |pattern: &str, name: &str| pattern == "*" || pattern == name;
    let field_matches =
        |field: &str, name: &str| rule.texts_at(&[field]).any(|pattern| pattern_matches(pattern, name));
    let subresource = endpoint.subresource().map_or("", |subresource| &subresource.name);
    let is_resource = |pattern: &str| {
        let (resources, subresources) = pattern.split_once('/').unwrap_or((pattern, ""));
        pattern_matches(resources, &endpoint.resource.names.plural)
            && pattern_matches(subresources, subresource)
    };
    let scope = if endpoint.is_namespaced() { "Namespaced" } else { "Cluster" };

    pattern_matches(rule["scope"].as_str().unwrap_or("*"), scope)
        && field_matches("operations", operation)
        && field_matches("apiGroups", &endpoint.resource.group)
        && field_matches("apiVersions", &endpoint.version().name)
        && rule.texts_at(&["resources"]).any(is_resource)
}

/// The other endpoints that serve the objects of the request: other versions, and other groups with the same
/// storage.
fn equivalents(request: &AdmissionRequest<'_>) -> Vec<ResourceEndpoint> {
    let requested = request.endpoint;
    let shares_storage = |other: &&Arc<pintle_schema::Resource>| {
        let prefix = other.storage.as_ref().map(|storage| &storage.prefix);
        other.group != requested.resource.group && prefix.is_some() && prefix == requested.storage_prefix()
    };
    let in_other_groups = request.served.built_in().iter().filter(shares_storage);
    let all = std::iter::once(&requested.resource).chain(in_other_groups).flat_map(|resource| {
        (0..resource.versions.len()).map(|at| ResourceEndpoint::new(Arc::clone(resource), at))
    });

    // Versions of a custom resource that are not served still exist for webhooks.
    let others = all.filter(|other| {
        let exists = other.version().served || other.resource.is_custom();
        exists && other.version().kind != requested.version().kind
    });
    match requested.subresource() {
        Some(subresource) => others.filter_map(|other| other.with_subresource(&subresource.name)).collect(),
        None => others.collect(),
    }
}
