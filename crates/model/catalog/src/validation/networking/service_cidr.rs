//! ServiceCIDR: a CIDR for each IP family. The second one can be added later; otherwise they are immutable.

use pintle_meta::names;
use pintle_meta::net::Cidr;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

/// networking.k8s.io ServiceCIDR.
#[derive(Debug)]
pub(super) struct ServiceCidr;

impl Validation for ServiceCidr {
    /// Upstream: networking.ValidateServiceCIDR, networking.validateServiceCIDRSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_cidrs(&object.get("spec.cidrs"), errors);
    }

    /// Upstream: networking.ValidateServiceCIDRUpdate, networking.ValidateServiceCIDRStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            return;
        }

        let cidrs = object.get("spec.cidrs");
        let old_cidrs = old.get("spec.cidrs");
        match (old_cidrs.len(), cidrs.len()) {
            (old_len, new_len) if old_len == new_len => {
                (0..new_len).for_each(|index| {
                    validate_immutable_field(&cidrs.item(index), &old_cidrs.item(index), errors)
                });
            }
            (1, 2) => {
                validate_immutable_field(&cidrs.item(0), &old_cidrs.item(0), errors);
                validate_cidrs(&cidrs, errors);
            }
            _ => errors.push(cidrs.invalid("field is immutable")),
        }
    }
}

fn validate_cidrs(cidrs: &FieldValue<'_>, errors: &mut ErrorList) {
    match cidrs.len() {
        0 => errors.push(cidrs.required("at least one CIDR required")),
        1 | 2 => {
            for cidr in cidrs.items() {
                errors.extend(cidr.each_invalid(names::cidr(cidr.text())));
            }

            let family = |index| Cidr::parse(cidrs.item(index).text()).map(Cidr::is_ipv6);
            if cidrs.len() == 2 && family(0).is_some() && family(0) == family(1) {
                let detail = "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64";
                errors.push(cidrs.invalid(detail));
            }
        }
        _ => {
            // kube-apiserver shows the spec.
            let spec = [("CIDRs", cidrs.value().clone())].into();
            errors.push(cidrs.with_value(&spec).invalid("may only hold up to 2 values"));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const KIND: &str = "networking.k8s.io/v1/ServiceCIDR";

    #[test]
    fn at_most_one_cidr_for_each_family() {
        check_create(KIND, r#"{"spec":{"cidrs":["10.0.0.0/8","fd00::/64"]}}"#, &[]);
        check_create(KIND, "{}", &["spec.cidrs: Required value: at least one CIDR required"]);
        check_create(
            KIND,
            r#"{"spec":{"cidrs":["10.0.0.0/8","11.0.0.1/8"]}}"#,
            &[
                "spec.cidrs[1]: Invalid value: \"11.0.0.1/8\": must not have bits set beyond the prefix length",
                "spec.cidrs: Invalid value: [\"10.0.0.0/8\",\"11.0.0.1/8\"]: may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64",
            ],
        );
        check_create(
            KIND,
            r#"{"spec":{"cidrs":["a","b","c"]}}"#,
            &["spec.cidrs: Invalid value: {\"CIDRs\":[\"a\",\"b\",\"c\"]}: may only hold up to 2 values"],
        );
    }

    #[test]
    fn second_cidr_can_be_added() {
        let one = r#"{"spec":{"cidrs":["10.0.0.0/8"]}}"#;
        let two = r#"{"spec":{"cidrs":["10.0.0.0/8","fd00::/64"]}}"#;

        check_update(KIND, "", one, two, &[]);
        check_update(
            KIND,
            "",
            two,
            one,
            &["spec.cidrs: Invalid value: [\"10.0.0.0/8\"]: field is immutable"],
        );
        check_update(
            KIND,
            "",
            one,
            r#"{"spec":{"cidrs":["11.0.0.0/8"]}}"#,
            &["spec.cidrs[0]: Invalid value: \"11.0.0.0/8\": field is immutable"],
        );
    }
}
