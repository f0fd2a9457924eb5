//! Fields behind feature gates. While a gate is off its fields are dropped from a write, unless the old object uses the
//! feature: stored values survive a gate that is turned off.
//!
//! A path has steps that dots separate:
//!
//! | step | leads to |
//! |---|---|
//! | `name` | this field |
//! | `one\|other` | each of these fields |
//! | `name?` | this field if the struct has it, or else the struct itself: older API versions nest less |
//! | `*` | each item of a list, each value of a map |

use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::at_mut;
use pintle_meta::Value;

/// The fields of one feature.
#[derive(Clone, Copy, Debug)]
pub(super) struct GatedFields {
    gate: Gate,
    /// Fields that are dropped.
    paths: &'static [&'static str],
    /// Fields of the old object that show that it uses the feature.
    evidence: &'static [&'static str],
}

/// Fields that are kept if the old object has one of them.
pub(super) const fn gated(gate: Gate, paths: &'static [&'static str]) -> GatedFields {
    GatedFields { gate, paths, evidence: paths }
}

impl GatedFields {
    /// The same fields, but kept if the old object has one of `evidence`.
    pub(super) const fn kept_by(self, evidence: &'static [&'static str]) -> GatedFields {
        GatedFields { evidence, ..self }
    }

    /// Whether a write of `object` loses a field.
    pub(super) fn drops_from(&self, object: &Value, old: Option<&Value>, gates: FeatureGates) -> bool {
        if gates.is_enabled(self.gate) {
            return false;
        }

        // An update of the status shares the whole spec with the old object.
        let is_shared =
            object.as_map().zip(old.and_then(Value::as_map)).is_some_and(|(new, old)| new.shares(old));
        if is_shared && self.evidence == self.paths {
            return false;
        }

        let has_any = |value: &Value, paths: &[&str]| paths.iter().any(|path| has(value, path));
        has_any(object, self.paths) && !old.is_some_and(|old| has_any(old, self.evidence))
    }
}

/// Drops the fields of disabled features from `object`, which replaces `old`.
pub(super) fn drop_gated(
    table: &[GatedFields],
    object: &mut Value,
    old: Option<&Value>,
    gates: FeatureGates,
) {
    drop_gated_below(&[], table, object, old, gates);
}

/// [`drop_gated`] for a table whose paths start at `root`.
pub(super) fn drop_gated_below(
    root: &[&str],
    table: &[GatedFields],
    object: &mut Value,
    old: Option<&Value>,
    gates: FeatureGates,
) {
    let old = old.and_then(|old| old.at(root));
    for fields in table.iter().filter(|fields| !gates.is_enabled(fields.gate)) {
        // Editing copies shared values, so it comes after the check.
        let is_dropped = object.at(root).is_some_and(|part| fields.drops_from(part, old, gates));
        if is_dropped && let Some(part) = at_mut(object, root) {
            for path in fields.paths {
                remove(part, path);
            }
        }
    }
}

/// Whether a field at `path` is set.
pub(super) fn has(value: &Value, path: &str) -> bool {
    if path.is_empty() {
        return !value.is_null();
    }

    let (step, rest) = split(path, b'.');
    if let Some(name) = step.strip_suffix('?') {
        return has(value.get(name).unwrap_or(value), rest);
    }

    match (step, value) {
        ("*", Value::List(items)) => items.iter().any(|item| has(item, rest)),
        ("*", Value::Map(map)) => map.values().any(|item| has(item, rest)),
        (mut names, Value::Map(map)) => {
            while !names.is_empty() {
                let (name, others) = split(names, b'|');
                if map.get(name).is_some_and(|member| has(member, rest)) {
                    return true;
                }
                names = others;
            }
            false
        }
        _ => false,
    }
}

/// The text before and after the first `separator`. `str::split_once` takes several times as long for such short
/// texts.
fn split(text: &str, separator: u8) -> (&str, &str) {
    match text.bytes().position(|byte| byte == separator) {
        Some(index) => (&text[..index], &text[index + 1..]),
        None => (text, ""),
    }
}

/// Removes the fields at `path`, whose last step names fields.
pub(super) fn remove(value: &mut Value, path: &str) {
    let Some((step, rest)) = path.split_once('.') else {
        if let Value::Map(map) = value {
            map.remove_all(path.split('|'));
        }
        return;
    };

    let names = step.trim_end_matches('?');
    if step.ends_with('?') && value.get(names).is_none() {
        remove(value, rest);
        return;
    }

    match value {
        Value::List(items) => items.make_mut().iter_mut().for_each(|item| remove(item, rest)),
        Value::Map(map) => {
            for (key, member) in map.iter_mut() {
                if names == "*" || names.split('|').any(|name| name == key.as_str()) {
                    remove(member, rest);
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    const FIELDS: [GatedFields; 1] = [gated(Gate::HPAScaleToZero, &["list|map.*.nested?.a|b"])];
    const SENT: &str = r#"{"list":[{"a":1,"c":1},{"nested":{"b":1}}],"map":{"k":{"b":1}},"other":[{"a":1}]}"#;
    const DROPPED: &str = r#"{"list":[{"c":1},{"nested":{}}],"map":{"k":{}},"other":[{"a":1}]}"#;

    fn json(text: &str) -> Value {
        parse(text.as_bytes()).unwrap()
    }

    fn after_write(table: &[GatedFields], old: Option<&str>, is_enabled: bool) -> Value {
        let mut object = json(SENT);
        let gates = FeatureGates::default().with(Gate::HPAScaleToZero, is_enabled);
        drop_gated(table, &mut object, old.map(json).as_ref(), gates);
        object
    }

    #[test]
    fn fields_are_dropped_only_while_the_gate_is_off() {
        assert_eq!(after_write(&FIELDS, None, true), json(SENT));
        assert_eq!(after_write(&FIELDS, None, false), json(DROPPED));
        assert_eq!(after_write(&FIELDS, Some(DROPPED), false), json(DROPPED));
    }

    #[test]
    fn shared_old_object_counts_like_an_equal_one() {
        let gates = FeatureGates::default().with(Gate::HPAScaleToZero, false);
        let object = json(SENT);
        for fields in [FIELDS[0], FIELDS[0].kept_by(&["other"]), FIELDS[0].kept_by(&["missing"])] {
            let with_equal = fields.drops_from(&object, Some(&json(SENT)), gates);
            assert_eq!(fields.drops_from(&object, Some(&object), gates), with_equal);
        }
    }

    #[test]
    fn stored_values_survive_a_gate_that_is_turned_off() {
        assert_eq!(after_write(&FIELDS, Some(r#"{"map":{"x":{"a":false}}}"#), false), json(SENT));

        let by_other = [FIELDS[0].kept_by(&["other"])];
        assert_eq!(after_write(&by_other, Some(DROPPED), false), json(SENT));
        assert_eq!(after_write(&by_other, Some(r#"{"list":[{"a":1}]}"#), false), json(DROPPED));
    }
}
