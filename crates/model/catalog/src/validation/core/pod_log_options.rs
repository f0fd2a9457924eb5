//! PodLogOptions: query parameters of the `log` subresource.

use crate::feature_gates::Gate;
use crate::validation::field_rules::validate_enum;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_nonnegative_field,
};

const STREAMS: [&str; 3] = ["Stdout", "Stderr", "All"];

/// core PodLogOptions.
#[derive(Debug)]
pub(super) struct PodLogOptions;

impl Validation for PodLogOptions {
    /// Upstream: core.ValidatePodLogOptions
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_nonnegative_field(&object.get("tailLines"), errors);

        let limit = object.get("limitBytes");
        let since = object.get("sinceSeconds");
        if limit.is_set() && limit.int() < 1 {
            errors.push(limit.invalid("must be greater than 0"));
        }

        if since.is_set() && object.get("sinceTime").is_set() {
            errors.push(object.forbidden("at most one of `sinceTime` or `sinceSeconds` may be specified"));
        } else if since.is_set() && since.int() < 1 {
            errors.push(since.invalid("must be greater than 0"));
        }

        let stream = object.get("stream");
        if !stream.is_set() {
            return;
        }
        if !ctx.gates.is_enabled(Gate::PodLogsQuerySplitStreams) {
            errors.push(stream.forbidden("may not be specified"));
            return;
        }

        validate_enum(&stream, &STREAMS, errors);
        if stream.text() != "All" && object.get("tailLines").is_set() {
            errors.push(object.forbidden("`tailLines` and specific `stream` are mutually exclusive for now"));
        }
    }
}
