//! Conversions between the API versions of managed fields.

use pintle_catalog::catalog;
use pintle_meta::Value;
use pintle_schema::Struct;
use pintle_schema::decode::zero;
use pintle_schema::managed_fields::Versions;

/// A default in a converted document would count as set by a manager, so that no apply could remove the
/// field.
#[test]
fn conversion_sets_no_defaults() {
    let mut pairs = 0;
    for resource in catalog().resources() {
        for from in &resource.versions {
            for to in resource.versions.iter().filter(|to| to.kind != from.kind) {
                let names = [from, to].map(|version| version.group_version().to_string());
                let converted = resource.convert(zero(&from.schema), &names[0], &names[1]).unwrap();
                let mut defaults = Vec::new();
                find_defaults(&to.schema, &converted, &mut defaults);
                assert!(defaults.is_empty(), "{names:?} of {}: {defaults:?}", resource.names.kind);
                pairs += 1;
            }
        }
    }
    assert!(pairs >= 2, "only {pairs} pairs of versions");
}

/// Fields of `document` that have their default value although nothing set them.
fn find_defaults(ty: &Struct, document: &Value, found: &mut Vec<String>) {
    for field in ty.fields() {
        let Some(value) = document.get(&field.name).filter(|value| !value.is_null()) else { continue };
        if field.pointer && field.set_when_unset() == Some(value) {
            found.push(field.name.to_string());
        }
        if let Some(below) = field.ty.as_struct() {
            find_defaults(below, value, found);
        }
    }
}
