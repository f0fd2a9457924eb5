//! Lists and objects: their sizes, and the values in them.

use super::outcome::Outcome;
use super::{FieldErrorKind, Path, Validator, length};
use crate::structural::correlation::OldItems;
use crate::structural::schema::{AdditionalProperties, Structural};
use pintle_meta::field::go_quote;
use pintle_meta::{List, Map, Value};

/// Names that are looked up in the time of one check.
const NAMES_PER_CHECK: usize = 2;

impl<'a> Validator<'a> {
    /// Upstream: validation/validate.schemaSliceValidator.Validate
    pub(super) fn list(
        &mut self,
        schema: &Structural,
        list: &'a List,
        old: Option<&'a Value>,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        if let Some(items) = &schema.items {
            let old = old.and_then(Value::as_list).map(|old| OldItems::new(schema, old));
            for (index, item) in list.iter().enumerate() {
                if self.has_stopped() {
                    return;
                }
                let old = old.as_ref().and_then(|old| old.get(item));
                outcome.merge(self.value(items, item, old, &Path::Index(path, index)));
            }
        }
        let Some(constraints) = schema.constraints.as_deref() else { return };
        let length = length(list.len());
        if let Some(least) = constraints.min_items.filter(|least| length < *least) {
            let detail = format!("{path} in body should have at least {least} items");
            self.error(outcome, FieldErrorKind::Invalid, path, Some(length.to_string()), detail);
        }
        if let Some(most) = constraints.max_items.filter(|most| length > *most) {
            self.too_many(outcome, path, length, most);
        }
    }

    /// Upstream: validation/validate.objectValidator.Validate
    pub(super) fn map(
        &mut self,
        schema: &Structural,
        map: &'a Map,
        old: Option<&'a Value>,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        let required = schema.constraints.as_deref().map_or(&[][..], |constraints| &constraints.required);
        self.count(((map.len() + required.len()) / NAMES_PER_CHECK) as u64);

        if let Some(constraints) = schema.constraints.as_deref() {
            let length = length(map.len());
            if let Some(least) = constraints.min_properties.filter(|least| length < *least) {
                let detail = format!("{path} in body should have at least {least} properties");
                self.error(outcome, FieldErrorKind::Invalid, path, Some(length.to_string()), detail);
            }
            if let Some(most) = constraints.max_properties.filter(|most| length > *most) {
                self.too_many(outcome, path, length, most);
            }
        }
        if let Some(additional) = &schema.additional_properties {
            for (key, value) in map.iter().filter(|(key, _)| schema.property(key).is_none()) {
                match additional {
                    _ if self.has_stopped() => return,
                    AdditionalProperties::None => {
                        let detail = format!("{path}.{key} in body is a forbidden property");
                        self.error(outcome, FieldErrorKind::Invalid, path, Some(go_quote(key)), detail);
                    }
                    AdditionalProperties::Schema(schema_of_values) => {
                        let old = old.and_then(|old| old.get(key));
                        outcome.merge(self.value(schema_of_values, value, old, &Path::Key(path, key)));
                    }
                    AdditionalProperties::Any => {}
                }
            }
        }
        for (key, value) in map.iter() {
            let Some(property) = schema.property(key) else { continue };
            // Both objects have been converted to the same type, so changes of it cannot be seen.
            let is_type = matches!(path, Path::Root) && matches!(key.as_str(), "kind" | "apiVersion");
            let old = if is_type { None } else { old.and_then(|old| old.get(key)) };
            outcome.merge(self.value(property, value, old, &Path::Member(path, key)));
        }
        for name in required.iter().filter(|name| !map.contains_key(name)) {
            if self.has_stopped() {
                return;
            }
            self.error(outcome, FieldErrorKind::Required, &Path::Member(path, name), None, String::new());
        }
    }

    fn too_many(&mut self, outcome: &mut Outcome, path: &Path<'_>, length: i64, most: i64) {
        let items = if most == 1 { "item" } else { "items" };
        let detail = match most {
            0.. => format!("must have at most {most} {items}"),
            _ => "has too many items".to_owned(),
        };
        self.error(outcome, FieldErrorKind::TooMany, path, Some(length.to_string()), detail);
    }
}
