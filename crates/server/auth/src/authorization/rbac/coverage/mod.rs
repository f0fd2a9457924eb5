//! Whether rules cover others: the comparison behind the escalation check.
//!
//! A rule grants the product of its groups, resources, verbs and names, which is never built. The values of
//! a field that the same owned rules match form a class, and only classes are combined. Single permissions
//! are listed only where they are missing.
//!
//! Upstream: validation.Covers

use super::policy_rule::{ALL, PolicyRule};
use foldhash::{HashMap, HashSet};
use pintle_meta::Str;
use std::collections::BTreeSet;

/// Steps that every comparison may take, and further steps for each value in the compared rules.
const BASE_STEPS: usize = 4_000_000;
const STEPS_PER_VALUE: usize = 32;
/// Maximum size of the listed permissions, in bytes. Each counts with its texts and [`PERMISSION_SIZE`].
const LISTED_SIZE_MAX: usize = 256 * 1024;
const PERMISSION_SIZE: usize = 32;

/// Permissions that rules lack.
#[derive(Debug, Default)]
pub struct Missing {
    /// Rules with one verb, and one resource and name or one path, each.
    pub permissions: Vec<PolicyRule>,
    /// Whether the comparison ended at a limit. More may be missing then, even if `permissions` is empty.
    pub is_incomplete: bool,
}

impl Missing {
    /// Whether all permissions are covered.
    pub fn is_none(&self) -> bool {
        self.permissions.is_empty() && !self.is_incomplete
    }
}

/// All permissions in `wanted` that `owned` lacks. Unbounded, so `wanted` must not come from a client.
pub fn missing(owned: &[PolicyRule], wanted: &[PolicyRule]) -> Vec<PolicyRule> {
    let budget = Budget { steps: usize::MAX, listed_size: usize::MAX };
    compare(owned.iter(), wanted, budget).permissions
}

/// Permissions in `wanted` that `owned` lacks. Time and memory are linear in the size of the rules.
pub fn missing_bounded(owned: &[&PolicyRule], wanted: &[PolicyRule]) -> Missing {
    let values: usize = owned.iter().copied().chain(wanted).map(PolicyRule::value_count).sum();
    let budget = Budget { steps: BASE_STEPS + STEPS_PER_VALUE * values, listed_size: LISTED_SIZE_MAX };
    compare(owned.iter().copied(), wanted, budget)
}

fn compare<'a>(
    owned: impl Iterator<Item = &'a PolicyRule>,
    wanted: &[PolicyRule],
    budget: Budget,
) -> Missing {
    let owned = OwnedRules::new(owned);
    let mut comparison = Comparison { budget, permissions: Vec::new() };

    let outcome = wanted.iter().try_for_each(|rule| comparison.add_rule(&owned, rule));
    Missing { permissions: comparison.permissions, is_incomplete: outcome.is_err() }
}

/// Field of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Field {
    Group,
    Resource,
    Verb,
    Name,
    /// The absence of names, which stands for all of them. Its only value is `*`.
    AllNames,
    Url,
    /// URL with a final `*`, without it.
    UrlPrefix,
}

/// Indexes of owned rules, ascending.
type RuleSet = Vec<usize>;

/// Owned rules by the values of their fields.
#[derive(Default)]
struct OwnedRules<'a> {
    by_value: HashMap<(Field, &'a str), RuleSet>,
    prefix_lengths: BTreeSet<usize>,
    /// Rules with the resource `*/SUBRESOURCE`, by the subresource.
    by_subresource: HashMap<&'a str, RuleSet>,
}

impl<'a> OwnedRules<'a> {
    fn new(rules: impl Iterator<Item = &'a PolicyRule>) -> OwnedRules<'a> {
        let mut owned = OwnedRules::default();
        let mut seen = HashSet::default();
        for (index, rule) in rules.enumerate() {
            let is_new = seen.insert(rule);
            if is_new {
                owned.add_rule(index, rule);
            }
        }
        owned
    }

    fn add_rule(&mut self, index: usize, rule: &'a PolicyRule) {
        for (field, values) in [
            (Field::Group, &rule.api_groups),
            (Field::Resource, &rule.resources),
            (Field::Verb, &rule.verbs),
            (Field::Name, &rule.resource_names),
        ] {
            for value in values {
                self.add_value(index, field, value);
            }
        }

        for subresource in rule.resources.iter().filter_map(|resource| resource.strip_prefix("*/")) {
            insert(self.by_subresource.entry(subresource).or_default(), index);
        }

        // A rule with names covers no URL.
        if !rule.resource_names.is_empty() {
            return;
        }
        self.add_value(index, Field::AllNames, ALL);

        for url in &rule.non_resource_urls {
            if url.ends_with('*') {
                let prefix = url.trim_end_matches('*');
                self.prefix_lengths.insert(prefix.len());
                self.add_value(index, Field::UrlPrefix, prefix);
            } else {
                self.add_value(index, Field::Url, url);
            }
        }
    }

    fn add_value(&mut self, index: usize, field: Field, value: &'a str) {
        insert(self.by_value.entry((field, value)).or_default(), index);
    }

    /// Sets of rules whose union matches a value of a wanted rule.
    ///
    /// Upstream: validation.ruleCovers
    fn matching<'b>(
        &'b self,
        field: Field,
        value: &'b str,
        budget: &mut Budget,
    ) -> Result<Vec<&'b RuleSet>, Exhausted> {
        let get = |field: Field, value: &'b str| self.by_value.get(&(field, value));
        let mut sets = vec![get(field, value)];

        match field {
            Field::Group | Field::Verb => sets.push(get(field, ALL)),
            Field::Resource => {
                sets.push(get(field, ALL));
                sets.push(value.split_once('/').and_then(|(_, name)| self.by_subresource.get(name)));
            }
            Field::Name => sets.push(get(Field::AllNames, ALL)),
            Field::Url => {
                for &length in self.prefix_lengths.range(..=value.len()) {
                    budget.spend(1 + length / 16)?;
                    sets.push(value.get(..length).and_then(|prefix| get(Field::UrlPrefix, prefix)));
                }
            }
            Field::AllNames | Field::UrlPrefix => {}
        }
        Ok(sets.into_iter().flatten().collect())
    }
}

/// Rules are added in ascending order, so a duplicate can only be the last one.
fn insert(rules: &mut RuleSet, index: usize) {
    if rules.last() != Some(&index) {
        rules.push(index);
    }
}

/// Remaining work and memory of a comparison.
struct Budget {
    steps: usize,
    listed_size: usize,
}

/// The budget is used up.
struct Exhausted;

impl Budget {
    fn spend(&mut self, steps: usize) -> Result<(), Exhausted> {
        self.steps = self.steps.checked_sub(steps).ok_or(Exhausted)?;
        Ok(())
    }

    fn intersect(&mut self, a: &[usize], b: &[usize]) -> Result<RuleSet, Exhausted> {
        if a.len() > b.len() {
            return self.intersect(b, a);
        }
        self.spend(1 + a.len())?;
        Ok(a.iter().copied().filter(|index| b.binary_search(index).is_ok()).collect())
    }
}

fn sorted(mut rules: RuleSet) -> RuleSet {
    rules.sort_unstable();
    rules.dedup();
    rules
}

/// Field of a wanted rule, looked up in the owned rules.
struct Lookup<'a> {
    field: Field,
    /// Each value with the index of its result.
    values: Vec<(&'a Str, usize)>,
    /// The different results of [`OwnedRules::matching`]. Values that only a wildcard matches share one.
    results: Vec<Vec<&'a RuleSet>>,
}

impl<'a> Lookup<'a> {
    fn new(
        owned: &'a OwnedRules<'_>,
        field: Field,
        values: &'a [Str],
        budget: &mut Budget,
    ) -> Result<Lookup<'a>, Exhausted> {
        let mut lookup = Lookup { field, values: Vec::new(), results: Vec::new() };
        let mut known: HashMap<Vec<*const RuleSet>, usize> = HashMap::default();
        for value in values {
            let sets = owned.matching(field, value, budget)?;

            let addresses = sets.iter().copied().map(std::ptr::from_ref).collect();
            let index = *known.entry(addresses).or_insert(lookup.results.len());
            if index == lookup.results.len() {
                lookup.results.push(sets);
            }
            lookup.values.push((value, index));
        }
        Ok(lookup)
    }

    fn sets(&self) -> impl Iterator<Item = &'a RuleSet> {
        self.results.iter().flatten().copied()
    }

    fn size(&self) -> usize {
        self.sets().map(Vec::len).sum()
    }
}

/// Field of a wanted rule, with the candidates that match its values.
struct Dimension<'a> {
    field: Field,
    /// Each value with the index of its class.
    values: Vec<(&'a Str, usize)>,
    /// The different sets of rules that match a value.
    classes: Vec<RuleSet>,
    /// Rules that match all values of this dimension and of the following ones.
    covering_rest: RuleSet,
}

/// Comparison in progress.
struct Comparison {
    budget: Budget,
    /// Missing permissions.
    permissions: Vec<PolicyRule>,
}

impl Comparison {
    /// Upstream: validation.BreakdownRule
    fn add_rule(&mut self, owned: &OwnedRules<'_>, rule: &PolicyRule) -> Result<(), Exhausted> {
        let all = [Str::from(ALL)];
        let groups = (Field::Group, &rule.api_groups[..]);
        let resources = (Field::Resource, &rule.resources[..]);
        let urls = (Field::Url, &rule.non_resource_urls[..]);
        let verbs = (Field::Verb, &rule.verbs[..]);
        let names = match &rule.resource_names[..] {
            [] => (Field::AllNames, &all[..]),
            names => (Field::Name, names),
        };

        self.add_product(owned, &[groups, resources, verbs, names])?;
        self.add_product(owned, &[urls, verbs])
    }

    /// Adds the missing combinations of one value of each field.
    fn add_product(&mut self, owned: &OwnedRules<'_>, fields: &[(Field, &[Str])]) -> Result<(), Exhausted> {
        if fields.iter().any(|(_, values)| values.is_empty()) {
            return Ok(());
        }

        let mut lookups = Vec::new();
        for &(field, values) in fields {
            lookups.push(Lookup::new(owned, field, values, &mut self.budget)?);
        }
        let candidates = self.candidates(&lookups)?;

        let mut dimensions: Vec<Dimension<'_>> = Vec::new();
        for lookup in lookups.iter().rev() {
            let mut dimension = self.classify(lookup, &candidates)?;
            if let Some(next) = dimensions.first() {
                dimension.covering_rest =
                    self.budget.intersect(&dimension.covering_rest, &next.covering_rest)?;
            }
            dimensions.insert(0, dimension);
        }

        if self.is_covered(&dimensions, &candidates)? {
            return Ok(());
        }
        self.list(&dimensions, &candidates, &mut Vec::new())
    }

    /// Rules that can cover a part of the product: those that match in its most selective field.
    fn candidates(&mut self, lookups: &[Lookup<'_>]) -> Result<RuleSet, Exhausted> {
        let Some(lookup) = lookups.iter().min_by_key(|lookup| lookup.size()) else { return Ok(Vec::new()) };
        self.budget.spend(lookup.size())?;
        Ok(sorted(lookup.sets().flatten().copied().collect()))
    }

    fn classify<'a>(
        &mut self,
        lookup: &Lookup<'a>,
        candidates: &[usize],
    ) -> Result<Dimension<'a>, Exhausted> {
        let mut classes: Vec<RuleSet> = Vec::new();
        let mut known: HashMap<RuleSet, usize> = HashMap::default();
        let mut class_of_result = Vec::new();
        let mut covering_rest = candidates.to_vec();

        for sets in &lookup.results {
            let mut rules = Vec::new();
            for set in sets {
                rules.extend(self.budget.intersect(set, candidates)?);
            }
            let rules = sorted(rules);

            let class = *known.entry(rules.clone()).or_insert(classes.len());
            if class == classes.len() {
                covering_rest = self.budget.intersect(&covering_rest, &rules)?;
                classes.push(rules);
            }
            class_of_result.push(class);
        }

        let values = lookup.values.iter().map(|&(value, result)| (value, class_of_result[result])).collect();
        Ok(Dimension { field: lookup.field, values, classes, covering_rest })
    }

    /// Whether one of `rules` matches each combination of values of these dimensions.
    fn is_covered(&mut self, dimensions: &[Dimension<'_>], rules: &[usize]) -> Result<bool, Exhausted> {
        let Some((dimension, rest)) = dimensions.split_first() else { return Ok(!rules.is_empty()) };
        if !self.budget.intersect(rules, &dimension.covering_rest)?.is_empty() {
            return Ok(true);
        }

        for class in &dimension.classes {
            let matching = self.budget.intersect(rules, class)?;
            if !self.is_covered(rest, &matching)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Adds the combinations that begin with `chosen`, and that none of `rules` matches. There is one.
    fn list<'a>(
        &mut self,
        dimensions: &[Dimension<'a>],
        rules: &[usize],
        chosen: &mut Vec<(Field, &'a Str)>,
    ) -> Result<(), Exhausted> {
        let Some((dimension, rest)) = dimensions.split_first() else { return self.add_permission(chosen) };
        for &(value, class) in &dimension.values {
            let matching = self.budget.intersect(rules, &dimension.classes[class])?;
            if self.is_covered(rest, &matching)? {
                continue;
            }

            chosen.push((dimension.field, value));
            self.list(rest, &matching, chosen)?;
            chosen.pop();
        }
        Ok(())
    }

    fn add_permission(&mut self, chosen: &[(Field, &Str)]) -> Result<(), Exhausted> {
        let mut permission = PolicyRule::default();
        for &(field, value) in chosen {
            match field {
                Field::Group => permission.api_groups.push(value.clone()),
                Field::Resource => permission.resources.push(value.clone()),
                Field::Verb => permission.verbs.push(value.clone()),
                Field::Name => permission.resource_names.push(value.clone()),
                Field::Url => permission.non_resource_urls.push(value.clone()),
                Field::AllNames | Field::UrlPrefix => {}
            }
        }
        self.permissions.push(permission);

        let size = PERMISSION_SIZE + chosen.iter().map(|(_, value)| value.len()).sum::<usize>();
        self.budget.listed_size = self.budget.listed_size.checked_sub(size).ok_or(Exhausted)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
