//! ControllerRevision: immutable data.

use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_schema::decode::raw;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_nonnegative_field, validate_object_meta,
    validate_object_meta_update,
};

/// apps ControllerRevision.
#[derive(Debug)]
pub(super) struct ControllerRevision;

impl Validation for ControllerRevision {
    /// Upstream: apps.ValidateControllerRevisionCreate, apps.validateControllerRevision
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_nonnegative_field(&object.get("revision"), errors);

        let data = object.get("data");
        match data.value() {
            value if let Some(error) = raw::overflow_error(&raw::bytes(value)) => {
                let omitted = Value::from("<value omitted>");
                errors.push(data.with_value(&omitted).invalid(format!("error parsing data: {error}")));
            }
            Value::Map(_) => {}
            Value::Null => errors.push(data.required("data is mandatory")),
            _ => errors.push(data.required("data must be a valid JSON object")),
        }
    }

    /// Upstream: apps.ValidateControllerRevisionUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        validate_object_meta(object, ctx, errors);
        validate_nonnegative_field(&object.get("revision"), errors);

        // The encoded bytes are compared: the same members in another order are a change.
        let data = object.get("data");
        let old_data = old.get("data");
        if reprinted(data.value()) != reprinted(old_data.value())
            || raw::hides_change(data.value(), old_data.value())
        {
            errors.push(data.invalid("field is immutable"));
        }
    }
}

/// JSON without the client's white space and escapes, which a client that sends the data back does not keep.
fn reprinted(data: &Value) -> Vec<u8> {
    match data {
        Value::Map(map) => to_json(&Value::Map(map.parsed().clone())),
        other => to_json(other),
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::json_text;

    const KIND: &str = "apps/v1/ControllerRevision";

    #[test]
    fn data_is_immutable_object() {
        check_create(KIND, r#"{"data":{},"revision":0}"#, &[]);
        check_create(
            KIND,
            r#"{"revision":-1}"#,
            &[
                "revision: Invalid value: -1: must be greater than or equal to 0",
                "data: Required value: data is mandatory",
            ],
        );
        check_create(KIND, r#"{"data":[]}"#, &["data: Required value: data must be a valid JSON object"]);

        check_update(
            KIND,
            "",
            r#"{"data":{"a":1}}"#,
            r#"{"data":{"a":2}}"#,
            &["data: Invalid value: {\"a\":2}: field is immutable"],
        );

        let data = |members: &str| json_text!({"data": {..members}});
        check_update(KIND, "", &data(r#""a":1,"b":2"#), &data(r#""a": 1, "b": 2"#), &[]);
        check_update(
            KIND,
            "",
            &data(r#""a":1,"b":2"#),
            &data(r#""b":2,"a":1"#),
            &["data: Invalid value: {\"b\":2,\"a\":1}: field is immutable"],
        );
    }
}
