//! The step of aggregation in the trace of a request.

use http::StatusCode;
use pintle_context::{ObjectRef, Sensitivity, Step, Tracer, Verdict};
use pintle_meta::{GroupResource, Str};
use pintle_resources::{API_REGISTRATION_GROUP, Extension};
use std::fmt::Display;

/// Begins the step, which lasts until the head of the extension server's response.
pub(super) fn begin<'a>(tracer: Tracer<'a>, extension: &Extension) -> Step<'a> {
    let mut step = tracer.step("aggregation", format_args!("APIService {}", extension.name));

    let service = &extension.service;
    let text = format_args!("service: {}/{}, port {}", service.namespace, service.name, service.port);
    note(&mut step, extension, text);
    step
}

/// Records that the request is not forwarded, with the outcome of the last check.
pub(super) fn unavailable(tracer: Tracer<'_>, extension: &Extension) {
    if !tracer.is_on() {
        return;
    }

    let reason = match extension.availability() {
        Some(availability) => format!("{}: {}", availability.reason, availability.message),
        None => "this API server has not checked it yet".to_owned(),
    };
    failed(begin(tracer, extension), extension, format_args!("unavailable: {reason}"));
}

/// Ends the step of a request that has got no response.
pub(super) fn failed(mut step: Step<'_>, extension: &Extension, reason: impl Display) {
    step.verdict(Verdict::Rejected);
    note(&mut step, extension, reason);
}

/// Ends the step with the status code of the extension server.
pub(super) fn responded(mut step: Step<'_>, code: StatusCode) {
    let is_error = code.is_client_error() || code.is_server_error();
    step.verdict(if is_error { Verdict::Rejected } else { Verdict::Allowed });
    step.note(Sensitivity::None, format_args!("response of the extension server: {code}"));
}

/// Adds a note for those who may read the APIService.
fn note(step: &mut Step<'_>, extension: &Extension, text: impl Display) {
    if !step.takes_notes() {
        return;
    }

    let api_service = ObjectRef {
        resource: GroupResource::new(API_REGISTRATION_GROUP, "apiservices"),
        namespace: Str::new(),
        name: extension.name.clone(),
    };
    step.note(Sensitivity::Object(api_service), text);
}
