//! New and stored CEL expressions. A new one must compile in the oldest compatible Kubernetes version, so that the way
//! back stays open. One that the old object has may keep what it uses.

use crate::feature_gates::FeatureGates;
use pintle_cel::Compatibility;
use pintle_meta::Value;

/// Fields that hold an expression, in all kinds.
const FIELDS: [&str; 4] = ["expression", "messageExpression", "rule", "valueExpression"];

/// What the expressions of an object can use. `old` is the object that it replaces.
///
/// See upstream: admissionregistration.preexistingExpressions, apiextensions.findPreexistingExpressions
pub(super) fn compatibility(gates: FeatureGates, old: Option<&Value>) -> Compatibility {
    Compatibility::new(gates.effective_version(), stored_expressions(old))
}

/// The expressions of the object that an update replaces.
pub(super) fn stored_expressions(old: Option<&Value>) -> Vec<&str> {
    let mut stored = Vec::new();
    if let Some(old) = old {
        collect(old, &mut stored);
    }
    stored
}

fn collect<'a>(value: &'a Value, found: &mut Vec<&'a str>) {
    match value {
        Value::List(items) => items.iter().for_each(|item| collect(item, found)),
        Value::Map(map) => {
            for (key, member) in map.iter() {
                match member.as_str() {
                    Some(text) if FIELDS.contains(&key.as_str()) => found.push(text),
                    _ => collect(member, found),
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::feature_gates::default_gates;
    use pintle_cel::Environment;
    use pintle_meta::value::parse;
    use pintle_meta::{EffectiveVersion, KubernetesVersion};

    #[test]
    fn only_expressions_of_the_old_object_are_stored() {
        let old = br#"{"spec":{"validations":[{"expression":" [1].sort() ","message":"[2].sort()"}]}}"#;
        let gates = default_gates(EffectiveVersion::of(KubernetesVersion::new(34)));
        let compatibility = compatibility(gates, Some(&parse(old).unwrap()));

        let environment = Environment::kubernetes().with_compatibility(compatibility);
        assert!(environment.compile("[1].sort()").is_ok());
        assert!(environment.compile("[2].sort()").is_err());
    }
}
