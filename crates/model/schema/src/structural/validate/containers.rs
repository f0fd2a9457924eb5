//! Lists and objects: their sizes, and the values in them.

use super::{FieldErrorKind, Outcome, Path, Validator, length};
use crate::structural::correlation::OldItems;
use crate::structural::schema::{AdditionalProperties, Structural};
use pintle_meta::field::go_quote;
use pintle_meta::{List, Map, Value};

/// Names that are looked up in the time of one check.
const NAMES_PER_CHECK: usize = 2;

impl<'a> Validator<'a> {
    /// Upstream: validation/validate.schemaSliceValidator.Validate
    pub(super) fn validate_list(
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
                outcome.merge(self.validate(items, item, old, &Path::Index(path, index)));
            }
        }

        let Some(constraints) = schema.constraints.as_deref() else { return };
        let length = length(list.len());
        if let Some(min) = constraints.min_items.filter(|min| length < *min) {
            let detail = format!("{path} in body should have at least {min} items");
            self.error(outcome, FieldErrorKind::Invalid, path, Some(length.to_string()), detail);
        }
        if let Some(max) = constraints.max_items.filter(|max| length > *max) {
            self.too_many(outcome, path, length, max);
        }
    }

    /// Upstream: validation/validate.objectValidator.Validate
    pub(super) fn validate_object(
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
            if let Some(min) = constraints.min_properties.filter(|min| length < *min) {
                let detail = format!("{path} in body should have at least {min} properties");
                self.error(outcome, FieldErrorKind::Invalid, path, Some(length.to_string()), detail);
            }
            if let Some(max) = constraints.max_properties.filter(|max| length > *max) {
                self.too_many(outcome, path, length, max);
            }
        }

        if let Some(additional) = &schema.additional_properties {
            for (key, value) in map.iter().filter(|(key, _)| schema.property(key).is_none()) {
                if self.has_stopped() {
                    return;
                }
                match additional {
                    AdditionalProperties::None => {
                        let detail = format!("{path}.{key} in body is a forbidden property");
                        self.error(outcome, FieldErrorKind::Invalid, path, Some(go_quote(key)), detail);
                    }
                    AdditionalProperties::Schema(value_schema) => {
                        let old = old.and_then(|old| old.get(key));
                        outcome.merge(self.validate(value_schema, value, old, &Path::Key(path, key)));
                    }
                    AdditionalProperties::Any => {}
                }
            }
        }

        for (key, value) in map.iter() {
            let Some(property) = schema.property(key) else { continue };
            // Both objects were converted to the same version, so a change of these two cannot be seen.
            let is_type_meta = matches!(path, Path::Root) && matches!(key.as_str(), "kind" | "apiVersion");
            let old = if is_type_meta { None } else { old.and_then(|old| old.get(key)) };
            outcome.merge(self.validate(property, value, old, &Path::Member(path, key)));
        }

        for name in required.iter().filter(|name| !map.contains_key(name)) {
            if self.has_stopped() {
                return;
            }
            self.error(outcome, FieldErrorKind::Required, &Path::Member(path, name), None, String::new());
        }
    }

    fn too_many(&mut self, outcome: &mut Outcome, path: &Path<'_>, length: i64, max: i64) {
        let items = if max == 1 { "item" } else { "items" };
        let detail = match max {
            0.. => format!("must have at most {max} {items}"),
            _ => "has too many items".to_owned(),
        };
        self.error(outcome, FieldErrorKind::TooMany, path, Some(length.to_string()), detail);
    }
}
