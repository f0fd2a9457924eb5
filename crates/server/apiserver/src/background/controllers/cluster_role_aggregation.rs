//! Fills the rules of ClusterRoles with an aggregationRule: those of all ClusterRoles that its selectors
//! match. For clusters without a controller manager, which does this otherwise.
//!
//! Upstream: clusterroleaggregation.ClusterRoleAggregationController

use super::lister::Lister;
use super::queue::{Queue, Synced};
use pintle_auth::PolicyRule;
use pintle_auth::rbac::GROUP;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::selector::LabelSelector;
use pintle_meta::{Object, Value};
use pintle_resources::{CachedResource, ResourceEndpoint};
use pintle_watchcache::Freshness;
use std::collections::HashSet;
use std::sync::Arc;

/// Name of the ServiceAccount and of the field manager.
const NAME: &str = "clusterrole-aggregation-controller";

/// Fills the rules now and after each change of a ClusterRole.
pub(in crate::background) async fn run(server: Arc<Server>) {
    server.storage.cache.wait_ready().await;

    let client = ControllerClient { server: &server, name: NAME };
    let lister = Lister::built_in(&server, GROUP, "clusterroles");
    let roles = CachedResource::new(&server.storage.cache, GROUP, "clusterroles");

    // Any change can affect every aggregated role, so there is only one key.
    let queue = Queue::new("ClusterRoleAggregator");
    tokio::join!(
        lister.watch_events(|_| queue.add(())),
        queue.run(|()| sync(client, &lister.endpoint, &roles))
    );
}

/// Updates all aggregated roles. One that admission rejects does not hold up the others.
async fn sync(client: ControllerClient<'_>, endpoint: &ResourceEndpoint, roles: &CachedResource) -> Synced {
    let entries = roles.list("", Freshness::Any).await?;
    let all = entries.iter().map(|entry| roles.object(entry)).collect::<Result<Vec<_>, _>>()?;

    let mut outcome = Ok(None);
    for role in all.iter().filter(|role| role.get("aggregationRule").is_some()) {
        let rules = rules(role, &all);
        if rules == PolicyRule::of_role(role) {
            continue;
        }

        // kube-controller-manager omits an empty list, so rules that others have written then stay.
        let is_omitted = rules.is_empty() && !ControllerClient::has_updated(role);
        let field =
            if is_omitted { None } else { Some(("rules", rules.iter().map(PolicyRule::to_value).collect())) };
        if let Err(status) = client.apply(endpoint, NAME, role, field).await {
            outcome = Err(status);
        }
    }
    outcome
}

/// Rules of all roles that the selectors of `role` match, without duplicates. `all` is sorted by name.
fn rules(role: &Value, all: &[Arc<Value>]) -> Vec<PolicyRule> {
    let selectors = role.at(&["aggregationRule", "clusterRoleSelectors"]).and_then(Value::as_list);
    let mut seen_roles = HashSet::from([role.name()]);
    let mut rules: Vec<PolicyRule> = Vec::new();

    for selector in selectors.into_iter().flatten() {
        // Validation rejects invalid selectors.
        let Ok(selector) = LabelSelector::from_document(selector) else { continue };
        for other in all {
            if !selector.matches_object(&**other) {
                continue;
            }

            let is_new = seen_roles.insert(other.name());
            if is_new {
                rules.extend(PolicyRule::of_role(other));
            }
        }
    }

    let mut seen_rules = HashSet::new();
    rules.retain(|rule| seen_rules.insert(rule.clone()));
    rules
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_schema::yaml;

    #[test]
    fn rules_of_selected_roles_are_combined_without_duplicates() {
        let read = |text: &str| Arc::new(yaml::parse(text.as_bytes()).unwrap().value);
        let role = |name: &str, label: &str, path: &str| {
            let rules = format!(
                "[{{verbs: [get], nonResourceURLs: [/x]}}, {{verbs: [get], nonResourceURLs: [{path}]}}]"
            );
            read(&format!("{{metadata: {{name: {name}, labels: {{to: {label}}}}}, rules: {rules}}}"))
        };

        let view = read(
            "{metadata: {name: view, labels: {to: view}}, rules: [{verbs: [put], nonResourceURLs: [/old]}], aggregationRule: {clusterRoleSelectors: [{matchLabels: {to: view}}]}}",
        );
        let all =
            [role("a", "view", "/a"), role("b", "edit", "/b"), role("c", "view", "/c"), Arc::clone(&view)];

        let paths: Vec<_> =
            rules(&view, &all).iter().map(|rule| rule.non_resource_urls[0].to_string()).collect();
        assert_eq!(paths, ["/x", "/a", "/c"]);
    }
}
