//! An estimate of the memory of a compiled schema, for its cache. The numbers are those of the CRDs of well-known projects.

use super::schema::{Constraints, Structural};
use pintle_meta::Value;
use pintle_meta::value::to_json;
use std::sync::Arc;

/// Bytes of a schema besides what is below it: its node, and its types for server-side apply and for rules.
const NODE_BYTES: usize = 700;
/// Bytes of a decoded value for each byte of its JSON.
const VALUE_BYTES_PER_BYTE: usize = 8;
/// Bytes of a compiled pattern or rule for each byte of its text.
const PROGRAM_BYTES_PER_BYTE: usize = 48;

impl Structural {
    /// Memory of this schema with all that is compiled of it later, in bytes.
    pub(crate) fn compiled_size(&self) -> usize {
        let properties = self.properties.iter().map(|(name, property)| name.len() + property.compiled_size());
        let others = self.items.iter().chain(self.values()).map(|schema| schema.compiled_size());
        let rules = self.rules.iter().map(|rule| PROGRAM_BYTES_PER_BYTE * to_json(rule).len());
        let below: usize = properties.chain(others).chain(rules).sum();

        NODE_BYTES
            + value_size(&self.default)
            + self.constraints.as_deref().map_or(0, constraints_size)
            + below
    }
}

fn constraints_size(constraints: &Constraints) -> usize {
    let Constraints { pattern, required, allowed, all_of, any_of, one_of, not, .. } = constraints;
    let nested =
        all_of.iter().chain(any_of).chain(one_of).chain(not.as_deref()).map(Structural::compiled_size);
    let names = required.iter().map(|name| size_of::<Value>() + name.len());
    let lists: usize = nested.chain(names).chain(allowed.iter().map(value_size)).sum();

    // Equal patterns of a schema share their program.
    let pattern = pattern.as_ref().map(|pattern| pattern.source().len().div_ceil(Arc::strong_count(pattern)));
    size_of::<Constraints>() + PROGRAM_BYTES_PER_BYTE * pattern.unwrap_or(0) + lists
}

fn value_size(value: &Value) -> usize {
    if value.is_null() { 0 } else { VALUE_BYTES_PER_BYTE * to_json(value).len() }
}
