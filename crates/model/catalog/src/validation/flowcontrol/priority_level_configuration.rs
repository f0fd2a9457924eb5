//! PriorityLevelConfiguration.

use super::{mandatory_spec, validate_conditions};
use pintle_meta::{Object, Value};
use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta};

/// Annotation that v1beta3 used for `nominalConcurrencyShares: 0`.
const PRESERVED_ZERO: &str = "flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares";
/// The only priority level of type Exempt.
const EXEMPT: &str = "exempt";

/// flowcontrol.apiserver.k8s.io PriorityLevelConfiguration.
#[derive(Debug)]
pub(super) struct PriorityLevelConfiguration;

impl Validation for PriorityLevelConfiguration {
    /// Upstream: flowcontrol.ValidatePriorityLevelConfiguration
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let annotations = object.get("metadata.annotations");
        if annotations.key(PRESERVED_ZERO).is_set() {
            errors.push(annotations.forbidden(format!("annotation '{PRESERVED_ZERO}' is forbidden")));
        }

        let name = object.value().name();
        let spec = object.get("spec");
        validate_priority_level_spec(&spec, name, errors);
        validate_if_mandatory(&spec, name, errors);
        validate_conditions(&object.get("status.conditions"), errors);
    }

    /// Upstream: flowcontrol.ValidatePriorityLevelConfigurationStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_conditions(&object.get("status.conditions"), errors);
        } else {
            self.validate(object, ctx, errors);
        }
    }
}

/// Upstream: flowcontrol.ValidatePriorityLevelConfigurationSpec, flowcontrol.ValidateLimitedPriorityLevelConfiguration
/// Upstream: flowcontrol.ValidateExemptPriorityLevelConfiguration
fn validate_priority_level_spec(spec: &FieldValue<'_>, name: &str, errors: &mut ErrorList) {
    let ty = spec.get("type");
    let limited = spec.get("limited");
    let exempt = spec.get("exempt");
    if (name == EXEMPT) != (ty.text() == "Exempt") {
        errors.push(ty.invalid("must be 'Exempt' if and only if `name` is 'exempt'"));
    }

    match ty.text() {
        "Exempt" => {
            if limited.is_set() {
                errors.push(limited.forbidden("must be nil if the type is not Limited"));
            }
            validate_nominal_shares(&exempt, errors);
            validate_lendable_percent(&exempt, errors);
        }
        "Limited" => {
            if exempt.is_set() {
                errors.push(exempt.forbidden("must be nil if the type is Limited"));
            }
            if !limited.is_set() {
                errors.push(limited.required("must not be empty when type is Limited"));
                return;
            }

            validate_nominal_shares(&limited, errors);
            validate_limit_response(&limited.get("limitResponse"), errors);
            validate_lendable_percent(&limited, errors);
            let borrowing_limit = limited.get("borrowingLimitPercent");
            if borrowing_limit.int() < 0 {
                errors.push(borrowing_limit.invalid("if specified, must be a non-negative integer"));
            }
        }
        _ => errors.push(ty.not_supported(&["Exempt", "Limited"])),
    }
}

fn validate_nominal_shares(level: &FieldValue<'_>, errors: &mut ErrorList) {
    let shares = level.get("nominalConcurrencyShares");
    if shares.int() < 0 {
        errors.push(shares.invalid("must be a non-negative integer"));
    }
}

fn validate_lendable_percent(level: &FieldValue<'_>, errors: &mut ErrorList) {
    let percent = level.get("lendablePercent");
    if !(0..=100).contains(&percent.int()) {
        errors.push(percent.invalid("must be between 0 and 100, inclusive"));
    }
}

/// Mandatory levels are fixed, apart from the shares of the exempt one.
///
/// Upstream: flowcontrol.ValidateIfMandatoryPriorityLevelConfigurationObject
fn validate_if_mandatory(spec: &FieldValue<'_>, name: &str, errors: &mut ErrorList) {
    let Some(fixed_spec) = mandatory_spec("prioritylevelconfigurations", name) else { return };
    let without_exempt = |spec: &Value| {
        let mut spec = spec.clone();
        spec.take_at(&["exempt"]);
        spec
    };

    if name == EXEMPT {
        if without_exempt(spec.value()) != without_exempt(fixed_spec) {
            let detail =
                format!("spec of '{name}' except the 'spec.exempt' field must equal the fixed value");
            errors.push(spec.invalid(detail));
        }
    } else if spec.value() != fixed_spec {
        errors.push(spec.invalid(format!("spec of '{name}' must equal the fixed value")));
    }
}

/// Queues of a level.
const QUEUES_MAX: i64 = 10_000_000;
/// Bits of a flow's hash that choose its queues.
const HASH_BITS: f64 = 60.0;

/// Validates the response of a priority level when it is full. Requests above the limit are rejected, or queued by
/// shuffle sharding.
///
/// Upstream: flowcontrol.ValidateLimitResponse
fn validate_limit_response(response: &FieldValue<'_>, errors: &mut ErrorList) {
    let ty = response.get("type");
    let queuing = response.get("queuing");
    match (ty.text(), queuing.is_set()) {
        ("Reject", true) => {
            errors.push(queuing.forbidden("must be nil if limited.limitResponse.type is not Limited"));
        }
        ("Queue", false) => {
            errors.push(queuing.required("must not be empty if limited.limitResponse.type is Limited"));
        }
        ("Queue", true) => validate_queuing_configuration(&queuing, errors),
        ("Reject", false) => {}
        _ => errors.push(ty.not_supported(&["Queue", "Reject"])),
    }
}

/// Upstream: flowcontrol.ValidatePriorityLevelQueuingConfiguration
fn validate_queuing_configuration(queuing: &FieldValue<'_>, errors: &mut ErrorList) {
    let length_limit = queuing.get("queueLengthLimit");
    let queues = queuing.get("queues");
    let hand_size = queuing.get("handSize");
    let count = queues.int();
    let size = hand_size.int();

    if length_limit.int() <= 0 {
        errors.push(length_limit.invalid("must be positive"));
    }

    if count <= 0 {
        errors.push(queues.invalid("must be positive"));
    } else if count > QUEUES_MAX {
        errors.push(queues.invalid(format!("must not be greater than {QUEUES_MAX}")));
    }

    if size <= 0 {
        errors.push(hand_size.invalid("must be positive"));
    } else if size > count {
        errors.push(hand_size.invalid(format!("should not be greater than queues ({count})")));
    } else if ((count as f64).log2() * size as f64).ceil() > HASH_BITS {
        errors.push(hand_size.invalid(format!(
            "required entropy bits of deckSize {count} and handSize {size} should not be greater than {HASH_BITS}"
        )));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::check_create;
    use pintle_testkit::json_text;

    const KIND: &str = "flowcontrol.apiserver.k8s.io/v1/PriorityLevelConfiguration";

    #[test]
    fn only_exempt_level_has_type_exempt() {
        check_create(
            KIND,
            r#"{"spec":{"type":"Limited","limited":{"limitResponse":{"type":"Reject"}}}}"#,
            &[],
        );
        check_create(
            KIND,
            r#"{"metadata":{"name":"a","annotations":{"flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares":""}},"spec":{"type":"Exempt","exempt":{"lendablePercent":101},"limited":{"limitResponse":{"type":"Reject"}}}}"#,
            &[
                "metadata.annotations: Forbidden: annotation 'flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares' is forbidden",
                "spec.type: Invalid value: \"Exempt\": must be 'Exempt' if and only if `name` is 'exempt'",
                "spec.limited: Forbidden: must be nil if the type is not Limited",
                "spec.exempt.lendablePercent: Invalid value: 101: must be between 0 and 100, inclusive",
            ],
        );
        check_create(
            KIND,
            r#"{"spec":{"type":"Limited","exempt":{}}}"#,
            &[
                "spec.exempt: Forbidden: must be nil if the type is Limited",
                "spec.limited: Required value: must not be empty when type is Limited",
            ],
        );
    }

    #[test]
    fn hand_size_fits_number_of_queues() {
        let with_queuing = |queuing: &str| {
            json_text!({
                "spec": {"type": "Limited", "limited": {"limitResponse": {"type": "Queue", "queuing": queuing}}}
            })
        };
        let path = "spec.limited.limitResponse.queuing";

        check_create(KIND, &with_queuing("{}"), &[]);
        for (queuing, error) in [
            (r#"{"queueLengthLimit":-1}"#, "queueLengthLimit: Invalid value: -1: must be positive"),
            (
                r#"{"queues":10000001,"handSize":1}"#,
                "queues: Invalid value: 10000001: must not be greater than 10000000",
            ),
            (r#"{"queues":4}"#, "handSize: Invalid value: 8: should not be greater than queues (4)"),
            (
                r#"{"queues":512,"handSize":7}"#,
                "handSize: Invalid value: 7: required entropy bits of deckSize 512 and handSize 7 should not be greater than 60",
            ),
        ] {
            check_create(KIND, &with_queuing(queuing), &[&format!("{path}.{error}")]);
        }
    }

    #[test]
    fn mandatory_levels_are_fixed() {
        check_create(
            KIND,
            r#"{"metadata":{"name":"exempt"},"spec":{"type":"Exempt","exempt":{"lendablePercent":5}}}"#,
            &[],
        );
        check_create(
            KIND,
            r#"{"metadata":{"name":"catch-all"},"spec":{"type":"Limited","limited":{"limitResponse":{"type":"Reject"}}}}"#,
            &[
                "spec: Invalid value: {\"Type\":\"Limited\",\"Limited\":{\"NominalConcurrencyShares\":30,\"LimitResponse\":{\"Type\":\"Reject\",\"Queuing\":null},\"LendablePercent\":0,\"BorrowingLimitPercent\":null},\"Exempt\":null}: spec of 'catch-all' must equal the fixed value",
            ],
        );
    }
}
