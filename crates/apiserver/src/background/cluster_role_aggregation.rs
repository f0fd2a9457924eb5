//! Fills the rules of ClusterRoles with an aggregationRule: those of all ClusterRoles that its selectors match. For clusters
//! without a controller manager, which does this otherwise.
//!
//! Upstream: clusterroleaggregation.ClusterRoleAggregationController

use super::{changed, watch};
use crate::authorization::PolicyRule;
use crate::authorization::rbac::GROUP;
use crate::cached_resource::CachedResource;
use crate::metrics::WorkQueue;
use crate::request::write;
use crate::server::Server;
use pintle_meta::selector::LabelSelector;
use pintle_meta::{Object, Status, Value};
use pintle_watchcache::Freshness;
use std::sync::Arc;
use std::time::Duration;

/// Wait after a failure.
const RETRY: Duration = Duration::from_secs(1);

/// Fills the rules now and after each change of a ClusterRole.
pub(super) async fn run(server: Arc<Server>) {
    let roles = CachedResource::new(&server.cache, GROUP, "clusterroles");
    let queue = WorkQueue::new("ClusterRoleAggregator");
    loop {
        server.cache.wait_ready().await;
        if let Err(status) = follow(&server, &roles, &queue).await {
            queue.retry();
            tracing::debug!(%status, "aggregation of ClusterRoles failed; starting it again");
        }
        tokio::time::sleep(RETRY).await;
    }
}

/// Runs until the watch ends or a write fails.
async fn follow(server: &Arc<Server>, roles: &CachedResource, queue: &WorkQueue) -> Result<(), Status> {
    let mut changes = watch(roles).await?;
    loop {
        queue.run(aggregate(server, roles)).await?;
        if !changed(&mut changes).await {
            return Ok(());
        }
    }
}

async fn aggregate(server: &Arc<Server>, roles: &CachedResource) -> Result<(), Status> {
    let entries = roles.list("", Freshness::Any).await?;
    let all = entries.iter().map(|entry| roles.object(entry)).collect::<Result<Vec<_>, _>>()?;
    let served = server.served();
    let Some(endpoint) = served.preferred(GROUP, "clusterroles") else { return Ok(()) };
    for role in all.iter().filter(|role| role.get("aggregationRule").is_some()) {
        let rules = rules(role, &all);
        if rules == PolicyRule::of_role(role) {
            continue;
        }
        let mut changed = Value::clone(role);
        if let Some(place) = changed.entry_at(&["rules"]) {
            *place = rules.iter().map(PolicyRule::to_value).collect();
        }
        match write::loopback::update(server, &endpoint, changed).await {
            // The next event brings the newer version, or the deletion.
            Err(status) if matches!(status.code, 404 | 409) => {}
            outcome => drop(outcome?),
        }
    }
    Ok(())
}

/// Rules of all roles that the selectors of `role` match, without duplicates. `all` is sorted by name.
fn rules(role: &Value, all: &[Arc<Value>]) -> Vec<PolicyRule> {
    let selectors = role.at(&["aggregationRule", "clusterRoleSelectors"]).and_then(Value::as_list);
    let mut rules: Vec<PolicyRule> = Vec::new();
    for selector in selectors.into_iter().flatten() {
        // Validation rejects invalid selectors.
        let Ok(selector) = LabelSelector::from_document(selector) else { continue };
        let matching =
            all.iter().filter(|other| other.name() != role.name() && selector.matches_object(&***other));
        for rule in matching.flat_map(|other| PolicyRule::of_role(other)) {
            if !rules.contains(&rule) {
                rules.push(rule);
            }
        }
    }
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
