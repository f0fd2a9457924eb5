//! Event of core/v1. Events of events.k8s.io are validated by `validation/events.rs` too.

use pintle_meta::{Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext};

/// Bytes of a message.
const MESSAGE_MAX: usize = 1024;
/// Bytes of the action, the reason and the reporting instance.
const FIELD_MAX: usize = 128;

/// core Event.
#[derive(Debug)]
pub(super) struct Event;

impl Validation for Event {
    /// Upstream: core.ValidateEventCreate
    fn validate(&self, object: &FieldValue<'_>, _ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        legacy_validate_event(object, "reportingComponent", errors);
    }

    /// Upstream: core.ValidateEventUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        _ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        legacy_validate_event(object, "reportingComponent", errors);
    }
}

/// Rules for events of both API groups. `reporter` is the request's name of `reportingComponent`.
///
/// Upstream: core.legacyValidateEvent
pub(in crate::validation) fn legacy_validate_event(
    event: &FieldValue<'_>,
    reporter: &str,
    errors: &mut ErrorList,
) {
    let namespace = event.get("metadata.namespace");
    let object_namespace = event.get("involvedObject.namespace");
    let is_namespace_valid = if event.get("eventTime").is_set() {
        let is_system_namespace = matches!(namespace.text(), "default" | "kube-system");
        !object_namespace.text().is_empty() || is_system_namespace
    } else {
        // Events of cluster-scoped objects are in the default namespace.
        object_namespace.text() == namespace.text()
            || (object_namespace.text().is_empty() && namespace.text() == "default")
    };
    if !is_namespace_valid {
        errors.push(object_namespace.invalid("does not match event.namespace"));
    }

    if event.get("eventTime").is_set() {
        validate_series_fields(event, reporter, errors);
    }

    let error_path = event.error_path("namespace");
    let messages = names::dns1123_subdomain(namespace.text());
    errors.extend(namespace.reported_at(&error_path).each_invalid(messages));
}

/// Fields that an event with an `eventTime` needs.
fn validate_series_fields(event: &FieldValue<'_>, reporter: &str, errors: &mut ErrorList) {
    let controller = event.get("reportingComponent");
    let error_path = event.error_path(reporter);
    let controller = controller.reported_at(&error_path);
    if controller.text().is_empty() {
        errors.push(controller.required(""));
    }
    errors.extend(controller.each_invalid(names::qualified_name(controller.text())));

    for name in ["reportingInstance", "action", "reason"] {
        let field = event.get(name);
        if field.text().is_empty() {
            errors.push(field.required(""));
        }
        validate_max_length(&field, FIELD_MAX, errors);
    }
    validate_max_length(&event.get("message"), MESSAGE_MAX, errors);
}

fn validate_max_length(text: &FieldValue<'_>, max: usize, errors: &mut ErrorList) {
    if text.byte_len() > max {
        errors.push(text.with_value(&Value::from("")).invalid(format!("can have at most {max} characters")));
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::check_create;

    const KIND: &str = "v1/Event";

    #[test]
    fn event_is_in_namespace_of_its_object() {
        check_create(KIND, r#"{"involvedObject":{"namespace":"b"}}"#, &[]);
        check_create(KIND, r#"{"metadata":{"namespace":"default"},"involvedObject":{}}"#, &[]);
        check_create(
            KIND,
            r#"{"involvedObject":{"namespace":"x"}}"#,
            &["involvedObject.namespace: Invalid value: \"x\": does not match event.namespace"],
        );
    }

    #[test]
    fn event_with_time_needs_reporter_action_and_reason() {
        check_create(
            KIND,
            r#"{"involvedObject":{"namespace":"x"},"eventTime":"2020-01-01T00:00:00.000000Z","reportingComponent":"a",
                "reportingInstance":"b","reason":"c"}"#,
            &["action: Required value"],
        );
    }
}
