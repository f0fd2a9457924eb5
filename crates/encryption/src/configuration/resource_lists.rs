//! The lists of resources in the file, with their wildcards.

use super::none_listed;
use crate::resources::{WILDCARD, all_of, parse};
use pintle_meta::{FieldError, GroupResource, Value};
use std::collections::HashSet;

/// Reads the resources of the entry at `path`.
pub(super) fn read_resources(entry: &Value, path: &str, errors: &mut Vec<FieldError>) -> Vec<GroupResource> {
    let path = format!("{path}.resources");
    let names: Vec<&str> = entry.texts_at(&["resources"]).collect();
    let resources: Vec<GroupResource> = names.iter().map(|name| parse(name)).collect();
    if names.is_empty() {
        errors.push(none_listed(&path));
    }

    for problem in overlaps(&resources) {
        errors.push(FieldError::invalid(path.as_str(), &entry["resources"], problem));
    }
    for (index, name) in names.into_iter().enumerate() {
        if let Some(problem) = name_problem(name) {
            errors.push(FieldError::invalid(format!("{path}[{index}]"), &Value::from(name), problem));
        }
    }
    resources
}

/// Upstream: validation.validateResourceOverlap
fn overlaps(resources: &[GroupResource]) -> Vec<&'static str> {
    let mut has_duplicate = false;
    let mut has_overlap = false;
    for (index, one) in resources.iter().enumerate() {
        for other in &resources[..index] {
            has_duplicate |= one == other;
            has_overlap |= masks(one, other) || masks(other, one);
        }
    }

    let mut problems = Vec::new();
    if has_duplicate {
        problems.push("the same resource cannot be specified multiple times");
    }
    if has_overlap {
        problems.push(
            "using overlapping resources such as 'secrets' and '*.' in the same resource list is not allowed \
             as they will be masked",
        );
    }
    problems
}

fn masks(rule: &GroupResource, other: &GroupResource) -> bool {
    rule.resource == WILDCARD && (rule.group == WILDCARD || rule.group == other.group)
}

/// Upstream: validation.validateResourceNames
fn name_problem(name: &str) -> Option<&'static str> {
    if name.to_lowercase() != name {
        return Some("resource name should not contain capital letters");
    }
    if name == WILDCARD {
        return Some(
            "use '*.' to encrypt all the resources from core API group or *.* to encrypt all resources",
        );
    }
    if ["apiserveripinfo", "serviceipallocations", "servicenodeportallocations"].contains(&name) {
        return Some("resources which do not have REST API/s cannot be encrypted");
    }

    let GroupResource { group, resource } = parse(name);
    match group.as_str() {
        "events.k8s.io" => Some(
            "'*.events.k8s.io' objects are stored using the 'events' API group in etcd. Use 'events' instead in \
             the config file",
        ),
        "extensions" => Some("'extensions' group has been removed and cannot be used for encryption"),
        WILDCARD if resource != WILDCARD => {
            Some("encrypting the same resource across groups is not supported")
        }
        _ => None,
    }
}

/// Fails for the first resource that an earlier wildcard covers.
///
/// Upstream: encryptionconfig.getTransformerOverridesAndKMSPluginProbes
pub(super) fn check_masking<'a>(resources: impl Iterator<Item = &'a GroupResource>) -> Result<(), String> {
    let mut earlier: HashSet<&GroupResource> = HashSet::new();
    for resource in resources {
        let wildcards = [all_of(&resource.group), all_of(WILDCARD)];
        if let Some(rule) = wildcards.iter().find(|wildcard| earlier.contains(*wildcard)) {
            return Err(format!(
                "resource {:?} is masked by earlier rule {:?}",
                shown(resource),
                shown(rule)
            ));
        }
        earlier.insert(resource);
    }
    Ok(())
}

/// The resource as the file names it.
fn shown(resource: &GroupResource) -> String {
    if *resource == all_of("") { "*.".to_owned() } else { resource.to_string() }
}
