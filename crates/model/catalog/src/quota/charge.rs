//! Charging a create or an update to the quotas of its namespace.

use super::{Evaluator, EvaluatorKind, Scope, pods};
use crate::amounts::{ResourceList, add_resource_list, quantities};
use pintle_meta::{GroupResource, Object, Str, Value};

/// Create or update of an object.
#[derive(Clone, Debug)]
pub struct Change {
    /// Evaluator of its resource.
    pub evaluator: Evaluator,
    /// Object after the change.
    pub object: Value,
    /// Object before an update.
    pub old: Option<Value>,
    /// Whether it is an update of `status`, which reports what has happened already and is never rejected.
    pub is_status: bool,
    /// Current time.
    pub now_unix_seconds: i64,
}

/// Usage that is only allowed where a quota covers it: an entry of `limitedResources` in the plugin's configuration.
#[derive(Clone, Debug)]
pub struct LimitedResource {
    /// Resource whose objects are limited.
    pub resource: GroupResource,
    /// Names in quotas that contain one of these texts are limited.
    pub match_contains: Vec<String>,
    /// Objects in these scopes are limited.
    pub match_scopes: Vec<Value>,
}

/// Why a change is not allowed, in the words of kube-apiserver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChargeError {
    /// 403
    Forbidden(String),
    /// A limited scope has no quota. kube-apiserver responds with 500.
    UncoveredScopes(String),
}

impl Change {
    /// New `status.used` of the quotas that the change is charged to, by their position in `quotas`.
    ///
    /// Upstream: resourcequota.CheckRequest
    ///
    /// # Errors
    /// [`ChargeError`]
    pub fn charge(
        &self,
        quotas: &[&Value],
        limited: &[LimitedResource],
    ) -> Result<Vec<(usize, ResourceList)>, ChargeError> {
        let mut interesting_quotas = Vec::new();
        for (index, quota) in quotas.iter().enumerate() {
            if let Some(limits) = self.limits(quota).map_err(ChargeError::Forbidden)? {
                interesting_quotas.push((index, *quota, limits));
            }
        }
        if interesting_quotas.is_empty() && limited.is_empty() {
            return Ok(Vec::new());
        }

        let usage = self.evaluator.usage(&self.object, self.now_unix_seconds);
        let negative = names(usage.iter().filter(|(_, quantity)| quantity.sign() < 0).map(|(name, _)| name));
        if !negative.is_empty() {
            return Err(ChargeError::Forbidden(format!(
                "quota usage is negative for resource(s): {negative}"
            )));
        }

        let full_usage = self.increase(&usage, None);
        let delta_usage = self.increase(&usage, self.old.as_ref());
        // An object that enters the scopes of a quota is new to it.
        let matched_before =
            |quota: &Value| self.old.as_ref().is_some_and(|old| self.evaluator.is_in_scopes(quota, old));
        let is_new_to_any = interesting_quotas.iter().any(|(_, quota, _)| !matched_before(quota));
        if delta_usage.is_empty() && !is_new_to_any {
            return Ok(Vec::new());
        }

        let is_covered =
            |name: &Str| interesting_quotas.iter().any(|(_, _, limits)| limits.contains_key(name));
        self.check_coverage(quotas, &usage, is_covered, limited)?;

        let mut charged = Vec::new();
        for (index, quota, _) in interesting_quotas {
            // A claim also pays for the extended resource of a class that does not exist yet.
            let limits = quantities(&quota["status"]["hard"]);
            let mut requested = if matched_before(quota) { delta_usage.clone() } else { full_usage.clone() };
            requested.retain(|name, _| limits.contains_key(name));
            if !requested.is_empty() {
                let used = self.add(quota, &limits, requested).map_err(ChargeError::Forbidden)?;
                charged.push((index, used));
            }
        }
        Ok(charged)
    }

    /// Limits of a quota for this object; `None` if it does not count the object.
    fn limits(&self, quota: &Value) -> Result<Option<ResourceList>, String> {
        let mut limits = quantities(&quota["status"]["hard"]);
        limits.retain(|name, _| self.evaluator.measures(name));
        if limits.is_empty() || !self.evaluator.is_in_scopes(quota, &self.object) {
            return Ok(None);
        }

        if self.evaluator.kind == EvaluatorKind::Pods
            && let Some(reason) = pods::unspecified(&self.object, &limits, self.evaluator.gates)
        {
            return Err(format!("failed quota: {}: {reason}", quota.name()));
        }

        if limits.keys().any(|name| quota["status"]["used"].get(name).is_none()) {
            return Err(format!(
                "status unknown for quota: {}, resources: {}",
                quota.name(),
                names(limits.keys())
            ));
        }
        Ok(Some(limits))
    }

    /// Amounts by which `usage` exceeds that of `old`.
    fn increase(&self, usage: &ResourceList, old: Option<&Value>) -> ResourceList {
        let old_usage = old.map(|old| self.evaluator.usage(old, self.now_unix_seconds)).unwrap_or_default();

        let mut increase = usage.clone();
        increase.retain(|name, quantity| {
            if let Some(old_quantity) = old_usage.get(name) {
                quantity.sub(old_quantity);
            }
            quantity.sign() > 0
        });
        increase
    }

    fn add(
        &self,
        quota: &Value,
        limits: &ResourceList,
        requested: ResourceList,
    ) -> Result<ResourceList, String> {
        let old_used = quantities(&quota["status"]["used"]);
        let mut used = old_used.clone();
        add_resource_list(&mut used, &requested);

        let exceeded: Vec<&Str> =
            requested.keys().filter(|name| used.get(*name) > limits.get(*name)).collect();
        if exceeded.is_empty() || self.is_status {
            return Ok(used);
        }

        let pretty_print = |amounts: &ResourceList| {
            let texts = exceeded.iter().filter_map(|name| Some(format!("{name}={}", amounts.get(*name)?)));
            texts.collect::<Vec<_>>().join(",")
        };
        let requested = pretty_print(&requested);
        let used = pretty_print(&old_used);
        let limited = pretty_print(limits);
        Err(format!(
            "exceeded quota: {}, requested: {requested}, used: {used}, limited: {limited}",
            quota.name()
        ))
    }

    /// Checks that quotas cover all usage that is limited by default.
    fn check_coverage(
        &self,
        quotas: &[&Value],
        usage: &ResourceList,
        is_covered: impl Fn(&Str) -> bool,
        limited: &[LimitedResource],
    ) -> Result<(), ChargeError> {
        let limited_resources = limited.iter().filter(|limited| limited.resource == self.evaluator.resource);
        let is_limited = |name: &str| {
            limited_resources
                .clone()
                .flat_map(|limited| &limited.match_contains)
                .any(|part| name.contains(part))
        };
        let used = usage.iter().filter(|(_, quantity)| quantity.sign() > 0).map(|(name, _)| name);
        let uncovered = names(used.filter(|name| is_limited(name) && !is_covered(name)));
        if !uncovered.is_empty() {
            return Err(ChargeError::Forbidden(format!("insufficient quota to consume: {uncovered}")));
        }

        let selects = |scope: &Scope<'_>| self.evaluator.is_in_scope(scope, &self.object);
        let covered: Vec<&str> = quotas
            .iter()
            .flat_map(|quota| Scope::all_of(quota))
            .filter(selects)
            .map(|scope| scope.name)
            .collect();
        let scopes = limited.iter().flat_map(|limited| &limited.match_scopes).map(Scope::of).filter(selects);
        let uncovered: Vec<String> =
            scopes.filter(|scope| !covered.contains(&scope.name)).map(|scope| scope.to_string()).collect();

        if uncovered.is_empty() {
            return Ok(());
        }
        Err(ChargeError::UncoveredScopes(format!(
            "insufficient quota to match these scopes: [{}]",
            uncovered.join(" ")
        )))
    }
}

fn names<'a>(names: impl Iterator<Item = &'a Str>) -> String {
    names.map(Str::as_str).collect::<Vec<_>>().join(",")
}
