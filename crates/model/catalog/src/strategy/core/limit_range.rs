//! LimitRange.

use crate::fields::{definition, items_mut, set, set_at};
use pintle_meta::{Map, Object, Str, Value};
use pintle_schema::{FieldMask, Strategy, ValidationContext};

/// core LimitRange.
#[derive(Debug)]
pub(super) struct LimitRange;

impl Strategy for LimitRange {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        if !object.items_at(&["spec", "limits"]).iter().any(lacks_defaults) {
            return;
        }

        for limit in items_mut(object, &["spec", "limits"]) {
            if lacks_defaults(limit) {
                default_limit_range_item(limit);
            }
        }
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("spec", FieldMask::Whole)])
    }

    /// An object without a name gets its uid as the name.
    fn prepare_for_create(&self, object: &mut Value, _ctx: &ValidationContext<'_>) {
        if object.name().is_empty() {
            let uid = object.text_at(&["metadata", "uid"]).to_owned();
            set_at(definition("io.k8s.api.core.v1.LimitRange"), object, &["metadata", "name"], uid);
        }
    }
}

/// Limits of containers and the limits that they default to, in order.
const DERIVED: [(&str, &str); 3] =
    [("default", "max"), ("defaultRequest", "default"), ("defaultRequest", "min")];

fn lacks_defaults(limit: &Value) -> bool {
    let lacks = |(member, from): (&str, &str)| missing(limit, member, from).next().is_some();
    limit.text_at(&["type"]) == "Container" && DERIVED.into_iter().any(lacks)
}

/// Limits in `from` for resources that `member` does not have.
fn missing<'a>(limit: &'a Value, member: &'a str, from: &str) -> impl Iterator<Item = (&'a Str, &'a Value)> {
    let has = move |name: &str| limit.at(&[member, name]).is_some();
    limit
        .get(from)
        .and_then(Value::as_map)
        .into_iter()
        .flat_map(Map::iter)
        .filter(move |(name, _)| !has(name))
}

fn default_limit_range_item(limit: &mut Value) {
    let ty = definition("io.k8s.api.core.v1.LimitRangeItem");
    for (member, from) in DERIVED {
        let added: Vec<(Str, Value)> =
            missing(limit, member, from).map(|(name, value)| (name.clone(), value.clone())).collect();
        if added.is_empty() {
            continue;
        }

        let mut quantities = limit.get(member).and_then(Value::as_map).cloned().unwrap_or_default();
        quantities.extend(added);
        quantities.sort();
        set(ty, limit, member, quantities);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check_default;
    use pintle_meta::value::parse;

    #[test]
    fn missing_name_defaults_to_uid() {
        let mut limits = parse(br#"{"metadata":{"uid":"u"}}"#).unwrap();
        LimitRange.prepare_for_create(&mut limits, &ValidationContext::default());
        assert_eq!(limits.name(), "u");
    }

    #[test]
    fn defaults_limits_from_each_other() {
        check_default(
            &LimitRange,
            "v1",
            &[
                (
                    r#"{"spec":{"limits":[{"type":"Container","max":{"a":"3"},"min":{"b":"1","c":"1"},"default":{"c":"2"}}]}}"#,
                    r#"{"spec":{"limits":[{"type":"Container","max":{"a":"3"},"min":{"b":"1","c":"1"},
                        "default":{"a":"3","c":"2"},"defaultRequest":{"a":"3","b":"1","c":"2"}}]}}"#,
                ),
                (
                    r#"{"spec":{"limits":[{"type":"Pod","max":{"a":"3"}}]}}"#,
                    r#"{"spec":{"limits":[{"type":"Pod","max":{"a":"3"}}]}}"#,
                ),
            ],
        );
    }
}
