//! LimitRange.

use crate::validation::pod::{
    is_overcommit_allowed, validate_container_resource_name, validate_resource_name,
};
use pintle_meta::quantity::Format;
use pintle_meta::{Quantity, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, quantity, validate_object_meta,
};

/// core LimitRange.
#[derive(Debug)]
pub(super) struct LimitRange;

impl Validation for LimitRange {
    /// Upstream: core.ValidateLimitRange
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let limits = object.get("spec.limits");
        let mut seen = Lookup::new();
        for limit in limits.items() {
            let limit_type = limit.get("type");
            validate_limit_range_type_name(&limit_type, errors);
            if !seen.add(limit.value().text_at(&["type"])) {
                errors.push(limit_type.duplicate());
            }
            validate_limit_range_item(&limit, limit_type.text(), errors);
        }
    }

    /// Validates the new object only.
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.validate(object, ctx, errors);
    }
}

/// Upstream: core.validateLimitRangeTypeName
fn validate_limit_range_type_name(limit_type: &FieldValue<'_>, errors: &mut ErrorList) {
    let messages = names::qualified_name(limit_type.text());
    let is_known = matches!(limit_type.text(), "Pod" | "Container" | "PersistentVolumeClaim");
    if !messages.is_empty() {
        errors.extend(limit_type.each_invalid(messages));
    } else if !limit_type.text().contains('/') && !is_known {
        errors.push(limit_type.invalid("must be a standard limit type or fully qualified"));
    }
}

/// Limits of one type.
///
/// Upstream: core.validateLimitRangeResourceName
fn validate_limit_range_item(limit: &FieldValue<'_>, limit_type: &str, errors: &mut ErrorList) {
    let validate_name = |name: &str, entry: &FieldValue<'_>, errors: &mut ErrorList| {
        if matches!(limit_type, "Pod" | "Container") {
            validate_container_resource_name(name, entry, errors);
        } else {
            validate_resource_name(name, entry, errors);
        }
    };

    let mut validate_names = |member: &str| {
        limit.get(member).entries().for_each(|(name, entry)| validate_name(name, &entry, errors));
    };
    validate_names("max");
    validate_names("min");
    if limit_type != "Pod" {
        validate_names("default");
        validate_names("defaultRequest");
    } else {
        let specified =
            ["default", "defaultRequest"].into_iter().filter(|member| !limit.get(member).is_empty());
        let forbidden = |member| limit.get(member).forbidden("may not be specified when `type` is 'Pod'");
        errors.extend(specified.map(forbidden));
    }

    let has_storage = |member: &str| limit.value().at(&[member, "storage"]).is_some();
    if limit_type == "PersistentVolumeClaim" && !has_storage("min") && !has_storage("max") {
        let detail = "either minimum or maximum storage value is required, but neither was provided";
        errors.push(limit.error_path("limits").required(detail));
    }

    let ratios = limit.get("maxLimitRequestRatio");
    ratios.entries().for_each(|(name, entry)| validate_name(name, &entry, errors));

    let is_pod = limit_type == "Pod";
    visit_resource_names(limit, is_pod, |name| Limits::of(limit, name, is_pod).check(limit, name, errors));
}

/// Calls `visit` once for each resource that has a limit.
fn visit_resource_names(limit: &FieldValue<'_>, is_pod: bool, mut visit: impl FnMut(&str)) {
    const ALL: [&str; 5] = ["max", "min", "maxLimitRequestRatio", "default", "defaultRequest"];
    let members = if is_pod { &ALL[..3] } else { &ALL };
    for (index, member) in members.iter().enumerate() {
        let is_new =
            |name: &str| members[..index].iter().all(|earlier| limit.value().at(&[earlier, name]).is_none());
        limit.get(member).entries().map(|(name, _)| name).filter(|name| is_new(name)).for_each(&mut visit);
    }
}

/// Limits of one resource.
struct Limits {
    min: Option<Quantity>,
    max: Option<Quantity>,
    default: Option<Quantity>,
    request: Option<Quantity>,
    ratio: Option<Quantity>,
}

impl Limits {
    fn of(limit: &FieldValue<'_>, name: &str, is_pod: bool) -> Limits {
        let amount = |member: &str| {
            limit.value().at(&[member, name])?;
            Some(quantity(&limit.get(member).key(name)))
        };
        let unless_pod = |member: &str| if is_pod { None } else { amount(member) };

        Limits {
            min: amount("min"),
            max: amount("max"),
            default: unless_pod("default"),
            request: unless_pod("defaultRequest"),
            ratio: amount("maxLimitRequestRatio"),
        }
    }

    /// Compares the limits with each other. Some errors show the other value, as in kube-apiserver.
    fn check(&self, limit: &FieldValue<'_>, name: &str, errors: &mut ErrorList) {
        let Limits { min, max, default, request, .. } = self;
        for (low, low_name, high, high_name, member, bad_value) in [
            (min, "min value", max, "max value", "min", min),
            (min, "min value", request, "default request value", "defaultRequest", request),
            (request, "default request value", max, "max value", "defaultRequest", request),
            (request, "default request value", default, "default limit value", "defaultRequest", request),
            (min, "min value", default, "default value", "default", min),
            (default, "default value", max, "max value", "default", max),
        ] {
            let (Some(low), Some(high), Some(bad_value)) = (low, high, bad_value) else { continue };
            if low > high {
                let detail = format!("{low_name} {low} is greater than {high_name} {high}");
                errors.push(limit.get(member).key(name).with_value(&bad_value.to_value()).invalid(detail));
            }
        }

        self.check_ratio(&limit.get("maxLimitRequestRatio").key(name), errors);

        if let (Some(default), Some(request)) = (default, request)
            && default != request
            && !is_overcommit_allowed(name)
        {
            let detail =
                format!("default value {default} must equal to defaultRequest value {request} in {name}");
            errors.push(limit.get("defaultRequest").key(name).invalid(detail));
        }
    }

    /// `maxLimitRequestRatio` is at least 1 and at most max/min.
    fn check_ratio(&self, field: &FieldValue<'_>, errors: &mut ErrorList) {
        let Some(ratio) = &self.ratio else { return };
        if *ratio < Quantity::new(1, Format::DecimalSi) {
            errors.push(field.invalid(format!("ratio {ratio} is less than 1")));
        }

        let (Some(min), Some(max)) = (&self.min, &self.max) else { return };
        let (ratio_value, ratio_limit) = if fit_in_thousandths([ratio, min, max]) {
            (ratio.milli_value() as f64 / 1000.0, max.milli_value() as f64 / min.milli_value() as f64)
        } else {
            (ratio.value() as f64, max.value() as f64 / min.value() as f64)
        };
        if ratio_value > ratio_limit {
            errors.push(field.invalid(format!("ratio {ratio} is greater than max/min = {ratio_limit:.6}")));
        }
    }
}

/// Whether all quantities can be compared in thousandths without an overflow.
fn fit_in_thousandths(quantities: [&Quantity; 3]) -> bool {
    quantities.iter().all(|quantity| quantity.value() < i64::MAX / 1000)
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::check_create;
    use pintle_testkit::json_text;

    const KIND: &str = "v1/LimitRange";

    fn check(limit: &str, wanted: &[&str]) {
        check_create(KIND, &json_text!({"spec": {"limits": [limit]}}), wanted);
    }

    #[test]
    fn rejects_contradictory_limits() {
        check(
            r#"{"type":"Container","max":{"cpu":"2"},"min":{"cpu":"1"},"maxLimitRequestRatio":{"cpu":"2"}}"#,
            &[],
        );

        check(
            r#"{"type":"Container","max":{"cpu":"1"},"min":{"cpu":"2"},"default":{"cpu":"1"},"defaultRequest":{"cpu":"1"}}"#,
            &[
                "spec.limits[0].min[cpu]: Invalid value: \"2\": min value 2 is greater than max value 1",
                "spec.limits[0].defaultRequest[cpu]: Invalid value: \"1\": min value 2 is greater than default request value 1",
                "spec.limits[0].default[cpu]: Invalid value: \"2\": min value 2 is greater than default value 1",
            ],
        );

        check(
            r#"{"type":"Pod","max":{"cpu":"2"},"min":{"cpu":"1"},"maxLimitRequestRatio":{"cpu":"3"}}"#,
            &[
                "spec.limits[0].maxLimitRequestRatio[cpu]: Invalid value: \"3\": ratio 3 is greater than max/min = 2.000000",
            ],
        );

        check(
            r#"{"type":"Container","default":{"a.b/c":"2"},"defaultRequest":{"a.b/c":"1"}}"#,
            &[
                "spec.limits[0].defaultRequest[a.b/c]: Invalid value: \"1\": default value 2 must equal to defaultRequest value 1 in a.b/c",
            ],
        );
    }

    #[test]
    fn each_type_has_its_resources() {
        check(
            r#"{"type":"PersistentVolumeClaim"}"#,
            &[
                "spec.limits[0].limits: Required value: either minimum or maximum storage value is required, but neither was provided",
            ],
        );

        check(
            r#"{"type":"Pod","max":{"pods":"1"}},{"type":"Pod"},{"type":"x"}"#,
            &[
                "spec.limits[0].max[pods]: Invalid value: \"pods\": must be a standard resource for containers",
                "spec.limits[1].type: Duplicate value: \"Pod\"",
                "spec.limits[2].type: Invalid value: \"x\": must be a standard limit type or fully qualified",
            ],
        );
    }
}
