//! Validation of the Event of events.k8s.io.

use crate::validation::core::legacy_validate_event;
use pintle_meta::{Value, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    match kind {
        "Event" => Some(Box::new(Event)),
        _ => None,
    }
}

/// events.k8s.io Event, in its storage version core/v1. Errors name the fields of that version.
#[derive(Debug)]
struct Event;

/// Name of `reportingComponent` in this API group.
const REPORTER: &str = "reportingController";

impl Validation for Event {
    /// Upstream: core.ValidateEventCreate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        legacy_validate_event(object, REPORTER, errors);
        // Events of core/v1 may have other names.
        validate_object_meta(
            object,
            &ValidationContext { name_check: names::name_is_dns_subdomain, ..*ctx },
            errors,
        );

        validate_event_series(object, errors);
        if !object.get("eventTime").is_set() {
            errors.push(object.get("eventTime").required(""));
        }

        let ty = object.get("type");
        if !matches!(ty.text(), "Normal" | "Warning") {
            errors.push(invalid_with_empty_value(&ty, &format!("has invalid value: {}", ty.text())));
        }

        let source = object.get("source");
        let is_unset = |name: &str| match name {
            "source" => source.get("component").is_empty() && source.get("host").is_empty(),
            _ => object.get(name).is_empty(),
        };
        for name in ["firstTimestamp", "lastTimestamp", "count", "source"] {
            if !is_unset(name) {
                errors.push(invalid_with_empty_value(&object.get(name), "needs to be unset"));
            }
        }
    }

    /// Upstream: core.ValidateEventUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        _ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        legacy_validate_event(object, REPORTER, errors);
        validate_object_meta_update(object, old, errors);
        if object.get("series").value() != old.get("series").value() {
            validate_event_series(object, errors);
        }

        // kube-apiserver reports `reason` twice.
        for name in [
            "involvedObject",
            "reason",
            "message",
            "source",
            "firstTimestamp",
            "lastTimestamp",
            "count",
            "reason",
            "type",
            "eventTime",
            "action",
            "related",
        ] {
            validate_immutable_field(&object.get(name), &old.get(name), errors);
        }

        let reporter = object.get("reportingComponent");
        let error_path = object.error_path(REPORTER);
        validate_immutable_field(&reporter.reported_at(&error_path), &old.get("reportingComponent"), errors);
        validate_immutable_field(&object.get("reportingInstance"), &old.get("reportingInstance"), errors);
    }
}

/// A series has a count of at least 2 and a time.
///
/// Upstream: core.validateV1EventSeries
fn validate_event_series(event: &FieldValue<'_>, errors: &mut ErrorList) {
    let series = event.get("series");
    if !series.is_set() {
        return;
    }

    if series.get("count").int() < 2 {
        errors.push(invalid_with_empty_value(&series.get("count"), "should be at least 2"));
    }
    if !series.get("lastObservedTime").is_set() {
        errors.push(series.get("lastObservedTime").required(""));
    }
}

/// Error that shows `""` in place of the value.
fn invalid_with_empty_value(field: &FieldValue<'_>, detail: &str) -> pintle_meta::FieldError {
    field.with_value(&Value::from("")).invalid(detail)
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, create_errors};
    use pintle_meta::names;
    use pintle_schema::validation::ValidationContext;

    const KIND: &str = "events.k8s.io/v1/Event";
    const VALID: &str = r#"{"regarding":{"namespace":"b"},"eventTime":"2020-01-01T00:00:00.000000Z","reportingController":"a",
        "reportingInstance":"b","action":"c","reason":"d","type":"Normal"}"#;

    #[test]
    fn rejects_fields_of_core_events() {
        check_create(KIND, VALID, &[]);
        check_create(
            KIND,
            r#"{"regarding":{"namespace":"b"},"type":"x","deprecatedCount":1,"deprecatedSource":{"host":"h"},"series":{"count":1}}"#,
            &[
                "series.count: Invalid value: \"\": should be at least 2",
                "series.lastObservedTime: Required value",
                "eventTime: Required value",
                "type: Invalid value: \"\": has invalid value: x",
                "count: Invalid value: \"\": needs to be unset",
                "source: Invalid value: \"\": needs to be unset",
            ],
        );
    }

    #[test]
    fn name_is_dns_subdomain() {
        let ctx = ValidationContext {
            name_check: |name, _| names::path_segment_name(name),
            ..ValidationContext::default()
        };
        let named = VALID.replacen('{', r#"{"metadata":{"name":"A_b"},"#, 1);

        let errors = create_errors(ctx, KIND, &named);
        assert!(errors.len() == 1 && errors[0].starts_with("metadata.name: Invalid value"), "{errors:?}");
    }

    #[test]
    fn only_series_can_change() {
        let with_series = VALID.replacen(
            '{',
            r#"{"series":{"count":2,"lastObservedTime":"2020-01-01T00:00:00.000000Z"},"#,
            1,
        );
        check_update(KIND, "", VALID, &with_series, &[]);

        let changed =
            VALID.replace(r#""reportingController":"a""#, r#""reportingController":"x","note":"n""#);
        check_update(
            KIND,
            "",
            VALID,
            &changed,
            &[
                "message: Invalid value: \"n\": field is immutable",
                "reportingController: Invalid value: \"x\": field is immutable",
            ],
        );
    }
}
