//! Finds the [mark](pintle_meta::Map::mark) of a struct while it is decoded or made canonical. Its members are at hand
//! then, so the passes for defaults and for empty values need not visit it.

use super::normal::is_printed;
use crate::defaults;
use crate::form::is_lost_in_storage;
use crate::types::{Checks, Field, Struct};
use pintle_meta::Value;

/// Checks that a struct in canonical form passes, as far as it has been visited. It may miss some that it passes.
pub(super) struct MarkBuilder {
    checks: Checks,
    /// Fields that are set, with one bit for each index.
    set: u64,
}

impl MarkBuilder {
    /// Mark of a struct without members. `canonical` is the form that the caller gives it.
    pub(super) fn new(canonical: Checks) -> MarkBuilder {
        MarkBuilder { checks: canonical | Checks::DEFAULTED | Checks::WITHOUT_EMPTY, set: 0 }
    }

    /// Adds the canonical value of a field. The caller reports the structs in it with [`MarkBuilder::limit_to`].
    #[inline]
    pub(super) fn add(&mut self, index: usize, field: &Field, value: &Value) {
        if is_lost_in_storage(field, value) {
            self.exclude(Checks::WITHOUT_EMPTY);
        }
        if defaults::needs_rounding(field, value) {
            self.exclude(Checks::DEFAULTED);
        }

        let is_set = is_printed(field, value) && !defaults::is_unset(field, value);
        if is_set && index < u64::BITS as usize {
            self.set |= 1 << index;
        }
    }

    /// Keeps only the checks that a value in the struct passes, too.
    #[inline]
    pub(super) fn limit_to(&mut self, checks: Checks) {
        self.checks = self.checks & checks;
    }

    /// Notes that a value in the struct may not pass `checks`.
    #[inline]
    pub(super) fn exclude(&mut self, checks: Checks) {
        self.checks = self.checks.without(checks);
    }

    /// Checks that the whole struct passes.
    #[inline]
    pub(super) fn finish(self, ty: &Struct) -> Checks {
        let has_defaults = defaults::needed_by(ty).is_some_and(|needed| needed & !self.set == 0);
        if has_defaults { self.checks } else { self.checks.without(Checks::DEFAULTED) }
    }
}

#[cfg(test)]
mod tests {
    use crate::decode;
    use crate::protobuf;
    use crate::types::{Checks, Field, ListMarker, ListType, MapType, Omit, Special, Struct, Type};
    use pintle_meta::Value;
    use pintle_meta::value::parse;
    use std::sync::Arc;

    fn structure(mut fields: Vec<Field>) -> Arc<Struct> {
        for (number, field) in (1..).zip(&mut fields) {
            field.number = number;
        }

        let ty = Struct::new("Test", "v1.Test", "Test", false);
        ty.lay_out(fields, Vec::new());
        Arc::new(ty)
    }

    fn list_of(item: Type) -> Type {
        let list = ListType { item, pointer_items: false, list_marker: ListMarker::Unset, boxed: false };
        Type::List(Arc::new(list))
    }

    fn map_of(value: Type) -> Type {
        Type::Map(Arc::new(MapType { value }))
    }

    fn container() -> Arc<Struct> {
        let protocol = Field { default: Some("TCP".into()), ..Field::new("protocol", Type::String) };
        let port = Type::Struct(structure(vec![protocol]));
        let quantities = map_of(Type::Special(Special::Quantity));

        structure(vec![
            Field::new("ports", list_of(port.clone())),
            Field { pointer: true, ..Field::new("probe", port) },
            Field { thousandths: true, ..Field::new("limits", quantities) },
            Field { omit: Omit::Nil, ..Field::new("args", list_of(Type::String)) },
            Field::new("data", map_of(Type::Bytes)),
            Field { pointer: true, ..Field::new("started", Type::Special(Special::Time)) },
        ])
    }

    fn has_passed(ty: &Struct, document: &Value, checks: Checks) -> bool {
        ty.has_passed(document.as_map().unwrap(), checks)
    }

    #[test]
    fn struct_is_marked_if_no_default_is_missing_at_any_depth() {
        let ty = container();
        for (json, is_complete) in [
            (r#"{"args":["a"]}"#, true),
            (r#"{"limits":{"cpu":"1m"},"ports":[{"protocol":"UDP"}]}"#, true),
            (r#"{"ports":[{},{"protocol":"UDP"}]}"#, false),
            (r#"{"ports":[{"protocol":""}]}"#, false),
            (r#"{"ports":[null]}"#, false),
            (r#"{"probe":{},"args":["a"]}"#, false),
            (r#"{"limits":{"cpu":"1n"}}"#, false),
        ] {
            let decoded = decode::json(json.as_bytes(), &ty).unwrap().value;
            let conformed = decode::value(parse(json.as_bytes()).unwrap(), &ty).unwrap().value;
            let from_message = protobuf::decode(&ty, &protobuf::encode(&ty, &decoded).unwrap()).unwrap();

            for document in [decoded, conformed, from_message] {
                assert_eq!(has_passed(&ty, &document, Checks::DEFAULTED), is_complete, "{json}");
            }
        }
    }

    #[test]
    fn empty_message_lacks_its_defaults() {
        let ty = container();
        let empty_probe = [0x12, 0];
        assert!(!has_passed(&ty, &protobuf::decode(&ty, &empty_probe).unwrap(), Checks::DEFAULTED));
    }

    #[test]
    fn rewritten_struct_is_marked_unless_another_pass_changes_it() {
        let ty = container();
        for (json, checks, expected) in [
            (r#"{"args":["a"],"limits":{"cpu":"0.5"}}"#, Checks::CANONICAL | Checks::WITHOUT_EMPTY, true),
            (r#"{"started":"0001-01-01T00:00:00Z"}"#, Checks::CANONICAL, false),
            (r#"{"args":[]}"#, Checks::CANONICAL, true),
            (r#"{"args":[]}"#, Checks::WITHOUT_EMPTY, false),
            (r#"{"data":{"a":null}}"#, Checks::WITHOUT_EMPTY, false),
        ] {
            let conformed = decode::value(parse(json.as_bytes()).unwrap(), &ty).unwrap().value;
            assert_eq!(has_passed(&ty, &conformed, checks), expected, "{json}");
        }
    }
}
