//! IPAddress: its name is the address in canonical form.

use crate::validation::field_rules::{optional_name, required_name};
use pintle_meta::names;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

/// networking.k8s.io IPAddress.
#[derive(Debug)]
pub(super) struct IpAddress;

impl Validation for IpAddress {
    /// Upstream: networking.ValidateIPAddress, networking.validateIPAddressParentReference
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        let name_check = |name: &str, _prefix: bool| names::ip_address(name);
        validate_object_meta(object, &ValidationContext { name_check, ..*ctx }, errors);

        let parent = object.get("spec.parentRef");
        if !parent.is_set() {
            errors.push(parent.required(""));
            return;
        }

        let group = parent.get("group");
        let namespace = parent.get("namespace");
        optional_name(&group, names::dns1123_subdomain, errors);
        required_name(&parent.get("resource"), names::path_segment_name, errors);
        required_name(&parent.get("name"), names::path_segment_name, errors);
        errors.extend(namespace.each_invalid(names::path_segment_name(namespace.text())));
    }

    /// Upstream: networking.ValidateIPAddressUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.validate(object, ctx, errors);
        validate_object_meta_update(object, old, errors);
        validate_immutable_field(&object.get("spec.parentRef"), &old.get("spec.parentRef"), errors);
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::{json_text, quoted};

    const KIND: &str = "networking.k8s.io/v1/IPAddress";

    #[test]
    fn parent_ref_is_required_and_immutable() {
        let with_parent = |name: &str| {
            json_text!({
                "metadata": {"name": "10.0.0.1"},
                "spec": {"parentRef": {"resource": "services", "name": quoted!("{name}")}}
            })
        };

        check_create(KIND, &with_parent("s"), &[]);
        check_create(
            KIND,
            r#"{"metadata":{"name":"::0"},"spec":{"parentRef":{"namespace":"a%"}}}"#,
            &[
                "metadata.name: Invalid value: \"::0\": must be in canonical form (\"::\")",
                "spec.parentRef.resource: Required value",
                "spec.parentRef.name: Required value",
                "spec.parentRef.namespace: Invalid value: \"a%\": may not contain '%'",
            ],
        );
        check_update(
            KIND,
            "",
            &with_parent("s"),
            &with_parent("t"),
            &[
                "spec.parentRef: Invalid value: {\"Group\":\"\",\"Resource\":\"services\",\"Namespace\":\"\",\"Name\":\"t\"}: field is immutable",
            ],
        );
    }
}
