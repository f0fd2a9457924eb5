//! Words of a rule that match no request. kube-apiserver accepts them, and a later rule then decides: it logs the
//! Secrets that a rule for `secret` was meant to keep out of the log, or it logs nothing.

use super::{GroupResources, Rule};
use pintle_catalog::{catalog, catalog_of};
use pintle_config::{UnknownResource, check_resource_name};
use pintle_context::RequestInfo;
use pintle_meta::names::dns1123_label;
use pintle_meta::{FieldError, GroupResource, KubernetesVersion, Str};

/// Verbs of requests for resources.
const VERBS: [&str; 9] =
    ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection", "proxy"];
/// Further verbs of requests for other URLs, which are their methods.
const METHODS: [&str; 6] = ["post", "put", "head", "options", "connect", "trace"];
/// Subresources that Kubernetes has removed.
const REMOVED_SUBRESOURCES: [&str; 1] = ["rollback"];

const NO_WILDCARD: &str = "`*` is no wildcard here; list each name, or remove the field to match all";

/// One error for each such word.
pub(super) fn errors(rules: &[Rule]) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (index, rule) in rules.iter().enumerate() {
        let path = format!("rules[{index}]");
        check_names(&rule.users, &format!("{path}.users"), &mut errors);
        check_names(&rule.groups, &format!("{path}.userGroups"), &mut errors);
        check_verbs(rule, &format!("{path}.verbs"), &mut errors);
        check_namespaces(&rule.namespaces, &format!("{path}.namespaces"), &mut errors);

        for (index, resources) in rule.resources.iter().enumerate() {
            check_resources(rule, resources, &format!("{path}.resources[{index}]"), &mut errors);
        }
    }
    errors
}

fn invalid(list: &str, index: usize, word: &str, detail: impl Into<String>) -> FieldError {
    FieldError::invalid(format!("{list}[{index}]"), &word.into(), detail)
}

fn check_names(names: &[Str], path: &str, errors: &mut Vec<FieldError>) {
    for (index, name) in names.iter().enumerate() {
        if name.contains('*') {
            errors.push(invalid(path, index, name, NO_WILDCARD));
        }
    }
}

fn check_verbs(rule: &Rule, path: &str, errors: &mut Vec<FieldError>) {
    let mut known = VERBS.to_vec();
    if rule.resources.is_empty() && rule.namespaces.is_empty() {
        known.extend(METHODS);
    }

    for (index, verb) in rule.verbs.iter().enumerate() {
        if verb.contains('*') {
            errors.push(invalid(path, index, verb, NO_WILDCARD));
        } else if !known.contains(&verb.as_str()) {
            errors.push(FieldError::not_supported(format!("{path}[{index}]"), &verb.as_str().into(), &known));
        }
    }
}

fn check_namespaces(namespaces: &[Str], path: &str, errors: &mut Vec<FieldError>) {
    for (index, namespace) in namespaces.iter().enumerate() {
        if namespace.contains('*') {
            errors.push(invalid(path, index, namespace, NO_WILDCARD));
        } else if !namespace.is_empty() && !dns1123_label(namespace).is_empty() {
            errors.push(invalid(
                path,
                index,
                namespace,
                "no namespace can have this name; correct or remove it",
            ));
        }
    }
}

fn check_resources(rule: &Rule, resources: &GroupResources, path: &str, errors: &mut Vec<FieldError>) {
    let group = resources.group.as_str();
    check_names(&resources.names, &format!("{path}.resourceNames"), errors);
    if let Err(error) = check_resource_name(group, "*") {
        errors.push(FieldError::invalid(format!("{path}.group"), &group.into(), error.to_string()));
        return;
    }

    let path = format!("{path}.resources");
    for (index, pattern) in resources.resources.iter().enumerate() {
        let (plural, subresource) = pattern.split_once('/').unwrap_or((pattern.as_str(), ""));
        match check_resource_name(group, plural) {
            Err(UnknownResource::Misnamed(meant)) if also_matches(rule, &meant, subresource) => {}
            Err(error) => errors.push(invalid(&path, index, pattern, error.to_string())),
            Ok(()) if catalog().resource(group, plural).is_some() && !can_be_subresource(subresource) => {
                let detail =
                    "matches no subresource; `kubectl get --raw /api/v1` lists those of the core group";
                errors.push(invalid(&path, index, pattern, detail));
            }
            Ok(()) => {}
        }
    }
}

/// Whether another word of the rule names the resource correctly, so that the rule works as its author expects.
fn also_matches(rule: &Rule, meant: &GroupResource, subresource: &str) -> bool {
    let request = RequestInfo {
        group: meant.group.clone(),
        resource: meant.resource.clone(),
        subresource: subresource.into(),
        ..RequestInfo::default()
    };
    rule.resources.iter().any(|resources| resources.matches(&request))
}

/// Whether any built-in resource has a subresource with this name. A rule for `secrets/status` misses no request.
fn can_be_subresource(name: &str) -> bool {
    // The second catalog is only parsed for a name that the first one lacks.
    let is_in_release = |release: KubernetesVersion| {
        let versions = catalog_of(release).resources().iter().flat_map(|resource| &resource.versions);
        versions.flat_map(|version| &version.subresources).any(|subresource| subresource.name == name)
    };

    matches!(name, "" | "*")
        || REMOVED_SUBRESOURCES.contains(&name)
        || [KubernetesVersion::DEFAULT, KubernetesVersion::NEWEST].into_iter().any(is_in_release)
}
