//! Warnings about sets whose items are no scalars.

use super::schema::{of_spec, walk};
use pintle_meta::Value;
use pintle_schema::validation::FieldValue;

/// Warnings about the sets in a CRD. An update warns about a type of items that the old CRD has in no set.
///
/// See upstream: customresourcedefinition.getNonScalarListTypeSetWarnings
pub(super) fn set_warnings(object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
    let is_new = |ty: &&str| has_set_of(object, ty) && !old.is_some_and(|old| has_set_of(old, ty));
    let warning = |ty: &str| {
        format!(
            "x-kubernetes-list-type: set for items of type {ty:?} is not supported by server-side apply or \
             CEL validation rules"
        )
    };
    ["array", "object"].into_iter().filter(is_new).map(warning).collect()
}

fn has_set_of(crd: &FieldValue<'_>, ty: &str) -> bool {
    let is_set = |schema: &Value| {
        schema.text_at(&["x-kubernetes-list-type"]) == "set" && schema.text_at(&["items", "type"]) == ty
    };
    of_spec(&crd.value()["spec"]).any(|schema| walk::schema_has(schema, &is_set))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields;
    use pintle_meta::value::parse;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn only_new_sets_of_objects_or_lists_get_a_warning() {
        let crd = |ty: &str| {
            let set = json_text!({"x-kubernetes-list-type": "set", "items": {"type": quoted!("{ty}")}});
            let text = json_text!({"spec": {"validation": {"openAPIV3Schema": {"properties": {"a": set}}}}});
            parse(text.as_bytes()).unwrap()
        };
        let schema = fields::definition(
            "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1beta1.CustomResourceDefinition",
        );
        let update = |old: &str, new: &str| {
            set_warnings(&FieldValue::root(&crd(new), schema), Some(&FieldValue::root(&crd(old), schema)))
        };

        let expected = "x-kubernetes-list-type: set for items of type \"object\" is not supported by \
                        server-side apply or CEL validation rules";
        assert_eq!(update("array", "object"), [expected]);
        assert!(update("object", "object").is_empty());
        assert!(update("object", "string").is_empty());
    }
}
