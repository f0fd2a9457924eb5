//! Rules and selectors that say which requests a webhook, a policy or a binding is for.
//!
//! Upstream: generic.Webhook.ShouldCallHook, matching.Matcher

use super::context::AdmissionContext;
use crate::AdmissionRequest;
use pintle_meta::{LabelSelector, Status, Value};
use pintle_resources::ResourceEndpoint;
use std::sync::Arc;

/// Rules and selectors of a webhook, or a MatchResources.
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
