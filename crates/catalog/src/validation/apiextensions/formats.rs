//! Warnings about formats that the server does not check.

use super::schema::{of_spec, walk};
use pintle_meta::{KubernetesVersion, Value};
use pintle_schema::Lookup;
use pintle_schema::structural::{Format, SchemaType};
use pintle_schema::validation::FieldValue;

/// Warnings about the formats in a CRD. An update warns about new ones.
///
/// See upstream: customresourcedefinition.strategy.WarningsOnCreate, customresourcedefinition.strategy.WarningsOnUpdate
pub(super) fn format_warnings(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    min_compatibility: KubernetesVersion,
) -> Vec<String> {
    let old_formats = old.map(|old| unrecognized_formats(old, min_compatibility)).unwrap_or_default();
    let old_formats = Lookup::of(old_formats.into_iter());

    let formats = unrecognized_formats(object, min_compatibility).into_iter();
    formats
        .filter(|format| !old_formats.has(*format))
        .map(|format| format!("unrecognized format {}", pintle_meta::field::go_quote(format)))
        .collect()
}

/// Formats that are not checked, each once.
fn unrecognized_formats<'a>(crd: &FieldValue<'a>, min_compatibility: KubernetesVersion) -> Vec<&'a str> {
    let mut formats = Vec::new();
    let mut seen = Lookup::new();
    for schema in crd.value().get("spec").into_iter().flat_map(of_spec) {
        walk::each_schema(schema, &mut |schema: &'a Value| {
            let ty = schema.text_at(&["type"]);
            let format = schema.text_at(&["format"]);
            let is_checked = (ty.is_empty() || SchemaType::parse(ty).is_some())
                && Format::of(format, SchemaType::parse(ty))
                    .is_some_and(|known| known.exists_in(min_compatibility));
            if !format.is_empty() && !is_checked && seen.add(format) {
                formats.push(format);
            }
        });
    }
    formats
}
