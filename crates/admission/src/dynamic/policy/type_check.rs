//! Type checking of a ValidatingAdmissionPolicy against the kinds that it matches. It only finds warnings for
//! the status.
//!
//! Upstream: validating.TypeChecker

use super::params::ParamKind;
use pintle_catalog::admission_expressions::{Compiler, type_of_kind};
use pintle_cel::Type;
use pintle_meta::{GroupVersionKind, Value};
use pintle_resources::{ResourceEndpoint, ServedResources};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Number of kinds of one rule after which no more are checked.
const KINDS_MAX: usize = 10;

/// The `expressionWarnings` of a policy.
pub fn type_warnings(policy: &Value, served: &ServedResources) -> Vec<Value> {
    let spec = &policy["spec"];
    let type_of =
        |endpoint: &ResourceEndpoint| type_of_kind(&endpoint.version().kind.kind, &endpoint.version().schema);
    let params = ParamKind::read(&spec["paramKind"])
        .map(|kind| served.of_kind(&kind).as_ref().map_or(Type::Dyn, type_of));

    let compiler_of_kind = |endpoint: &ResourceEndpoint| {
        let mut compiler = Compiler::typed(type_of(endpoint), params.clone()).with_variables();
        for variable in spec.items_at(&["variables"]) {
            // As in kube-apiserver, a variable with errors is not reported, and has a dynamic type.
            _ = compiler.add_variable(variable.text_at(&["name"]), variable.text_at(&["expression"]));
        }
        (endpoint.version().kind.clone(), compiler)
    };
    let compilers: Vec<_> = matched(spec, served).values().map(compiler_of_kind).collect();

    let mut warnings = Vec::new();
    for (at, validation) in spec.items_at(&["validations"]).iter().enumerate() {
        for field in ["expression", "messageExpression"] {
            let Some(text) = validation[field].as_str().filter(|text| !text.is_empty()) else { continue };
            let describe = |(kind, compiler): &(GroupVersionKind, Compiler)| {
                let errors = compiler.type_errors(text)?;
                Some(format!("{kind}: {errors}\n"))
            };
            let errors: Vec<String> = compilers.iter().filter_map(describe).collect();
            if errors.is_empty() {
                continue;
            }

            warnings.push(Value::from([
                ("fieldRef", format!("spec.validations[{at}].{field}").into()),
                ("warning", errors.join("\n").into()),
            ]));
        }
    }
    warnings
}

/// Resources that the rules name without wildcards, by group, version and kind.
fn matched<'a>(spec: &'a Value, served: &'a ServedResources) -> BTreeMap<[&'a str; 3], ResourceEndpoint> {
    let mut found = BTreeMap::new();
    for rule in spec.items_at(&["matchConstraints", "resourceRules"]) {
        let of_rule = named_by_rule(rule, served);
        let has_reached_limit = of_rule.len() >= KINDS_MAX;
        found.extend(of_rule.into_iter().take(KINDS_MAX));
        if has_reached_limit {
            break;
        }
    }
    found
}

fn named_by_rule<'a>(rule: &Value, served: &'a ServedResources) -> BTreeMap<[&'a str; 3], ResourceEndpoint> {
    let rule_lists = |field: &str, name: &str| rule.texts_at(&[field]).any(|listed| listed == name);

    let mut found = BTreeMap::new();
    for group in served.groups().filter(|group| rule_lists("apiGroups", &group.name)) {
        for version in group.versions.iter().filter(|version| rule_lists("apiVersions", &version.version)) {
            for (resource, version_index) in &version.resources {
                if rule_lists("resources", &resource.names.plural) {
                    let key = [group.name.as_str(), version.version.as_str(), resource.names.kind.as_str()];
                    found.insert(key, ResourceEndpoint::new(Arc::clone(resource), *version_index));
                }
            }
        }
    }
    found
}
