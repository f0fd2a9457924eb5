//! Comparisons with the definition, and their cost.

use super::*;
use pintle_context::path_matches;

fn texts(prefix: &str, count: usize) -> Vec<Str> {
    (0..count).map(|index| format!("{prefix}{index}").into()).collect()
}

fn rule(groups: &[Str], resources: &[Str], verbs: &[Str], names: &[Str]) -> PolicyRule {
    PolicyRule {
        verbs: verbs.to_vec(),
        api_groups: groups.to_vec(),
        resources: resources.to_vec(),
        resource_names: names.to_vec(),
        non_resource_urls: Vec::new(),
    }
}

/// Compares with at most 100 steps for each value of the rules.
fn compare_linearly(owned: &[PolicyRule], wanted: &[PolicyRule]) -> Missing {
    let values: usize = owned.iter().chain(wanted).map(PolicyRule::value_count).sum();
    compare(owned.iter(), wanted, Budget { steps: 100 * values, listed_size: LISTED_SIZE_MAX })
}

/// The definition: every permission is compared with every owned rule.
fn missing_by_definition(owned: &[PolicyRule], wanted: &PolicyRule) -> Vec<PolicyRule> {
    let one = std::slice::from_ref::<Str>;
    let mut permissions = Vec::new();
    for group in &wanted.api_groups {
        for resource in &wanted.resources {
            for verb in &wanted.verbs {
                let named = |names: &[Str]| rule(one(group), one(resource), one(verb), names);
                permissions.extend(wanted.resource_names.chunks(1).map(named));
                if wanted.resource_names.is_empty() {
                    permissions.push(named(&[]));
                }
            }
        }
    }

    for url in &wanted.non_resource_urls {
        for verb in &wanted.verbs {
            permissions
                .push(PolicyRule { non_resource_urls: vec![url.clone()], ..rule(&[], &[], one(verb), &[]) });
        }
    }

    permissions.retain(|permission| !owned.iter().any(|rule| covers(rule, permission)));
    permissions
}

fn covers(rule: &PolicyRule, permission: &PolicyRule) -> bool {
    let has = |values: &[Str], wanted: &str| values.iter().any(|value| value == wanted || value == ALL);
    let has_resource = |resource: &Str| {
        let subresource = resource.split_once('/').map(|(_, name)| format!("*/{name}"));
        has(&rule.resources, resource) || subresource.is_some_and(|any| has(&rule.resources, &any))
    };
    let has_url = |url: &Str| rule.non_resource_urls.iter().any(|pattern| path_matches(pattern, url));
    let has_name = permission.resource_names.iter().any(|name| rule.resource_names.contains(name));

    has(&rule.verbs, &permission.verbs[0])
        && permission.api_groups.iter().all(|group| has(&rule.api_groups, group))
        && permission.resources.iter().all(has_resource)
        && permission.non_resource_urls.iter().all(has_url)
        && (rule.resource_names.is_empty() || has_name)
}

/// Rule with up to three values in each field, from a linear congruential generator.
fn generated_rule(state: &mut u64) -> PolicyRule {
    let mut next = |bound: usize| {
        *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(*state >> 33).unwrap() % bound
    };
    let mut some =
        |values: &[&str]| -> Vec<Str> { (0..next(4)).map(|_| values[next(values.len())].into()).collect() };

    PolicyRule {
        verbs: some(&["get", "list", "watch", "*"]),
        api_groups: some(&["", "apps", "*"]),
        resources: some(&["pods", "pods/log", "*/log", "pods/*", "a/b/c", "*/b/c", "*"]),
        resource_names: some(&["a", "b", "*", ""]).into_iter().skip(1).collect(),
        non_resource_urls: some(&["/a", "/a*", "/a/b", "/a/**", "/é", "/b*", "*"]),
    }
}

#[test]
fn missing_permissions_are_those_of_the_definition() {
    let mut state = 1;
    for round in 0..5000 {
        let owned: Vec<_> = (0..round % 16).map(|_| generated_rule(&mut state)).collect();
        let wanted = generated_rule(&mut state);

        let expected = missing_by_definition(&owned, &wanted);
        assert_eq!(missing(&owned, std::slice::from_ref(&wanted)), expected, "{owned:?} {wanted:?}");
    }
}

#[test]
fn large_products_are_covered_in_linear_steps() {
    const COUNT: usize = 2000;
    let all = [Str::from(ALL)];
    let wanted = [rule(&texts("g", COUNT), &texts("r", COUNT), &texts("v", COUNT), &texts("n", COUNT))];

    let by_group = texts("g", COUNT).chunks(1).map(|group| rule(group, &all, &all, &[])).collect();
    let by_name = texts("n", COUNT).chunks(1).map(|name| rule(&all, &all, &all, name)).collect();
    for owned in [wanted.to_vec(), vec![rule(&all, &all, &all, &[])], by_group, by_name] {
        assert!(compare_linearly(&owned, &wanted).is_none(), "{} rules", owned.len());
    }
}

#[test]
fn many_rules_are_covered_in_linear_steps() {
    const COUNT: usize = 5000;
    let one = texts("x", 1);
    let many = texts("/", COUNT);
    let path = |url: &Str| PolicyRule {
        non_resource_urls: vec![format!("{url}/*").into()],
        ..rule(&[], &[], &one, &[])
    };

    let by_resource: Vec<_> = many.chunks(1).map(|resource| rule(&one, resource, &one, &[])).collect();
    let by_name = many.chunks(1).map(|name| rule(&one, &one, &one, name)).collect();
    for rules in [by_resource, by_name, many.iter().map(path).collect()] {
        assert!(compare_linearly(&rules, &rules).is_none(), "{}", rules[0]);
    }
}

#[test]
fn list_of_missing_permissions_is_bounded() {
    let many = texts("x", 1000);
    let missing = missing_bounded(&[], &[rule(&many, &many, &many, &many)]);
    assert!(missing.is_incomplete);
    assert!((1000..=LISTED_SIZE_MAX / PERMISSION_SIZE).contains(&missing.permissions.len()));
}

#[test]
fn comparison_without_a_result_covers_nothing() {
    let one = texts("x", 1);
    let rules = [rule(&one, &one, &one, &[])];
    let missing = compare(rules.iter(), &rules, Budget { steps: 1, listed_size: LISTED_SIZE_MAX });
    assert!(missing.permissions.is_empty());
    assert!(!missing.is_none());
}
