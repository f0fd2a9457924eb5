//! Names the stage that has rejected a request, if none of its steps says so. Checks of the path, the body and
//! the stored object record no steps, so the stage follows from the error that they return.

use pintle_context::{Sensitivity, Stages, Step, Tracer, Verdict};
use pintle_meta::status::Cause;
use pintle_meta::{Reason, Status};

/// Records the step that has returned `status`. An error that several stages can return gets none.
pub(super) fn report_rejection(stages: &Stages, status: &Status) {
    let tracer = stages.tracer();
    let mut is_explained = false;
    let mut is_write = false;
    tracer.edit(|trace| {
        // The step may be among those that are left out.
        is_explained = trace.is_truncated || trace.has_failed_step();
        is_write = trace.has_object();
    });
    if is_explained {
        return;
    }

    let times = stages.times();
    let has_run = |stage: &str| times.iter().any(|(name, ..)| *name == stage);
    let is_before_admission = !has_run("mutating admission");
    let names_object = status.details.as_ref().is_some_and(|details| !details.name.is_empty());

    match status.reason {
        Reason::Conflict => report_conflict(tracer, status),
        Reason::AlreadyExists => {
            rejected(tracer, "storage", "create: the key exists");
        }
        Reason::NotFound if names_object => {
            let stage = if has_run("cacher.Get") { "cacher.Get" } else { "storage" };
            rejected(tracer, stage, "read: the key does not exist");
        }
        Reason::NotFound | Reason::MethodNotAllowed if status.details.is_some() && is_before_admission => {
            rejected(tracer, "routing", "path and verb");
        }
        Reason::BadRequest
        | Reason::Invalid
        | Reason::RequestEntityTooLarge
        | Reason::UnsupportedMediaType
            if is_write && is_before_admission =>
        {
            rejected(tracer, "decoding", "body and options").note(Sensitivity::Values, &status.message);
        }
        _ => {}
    }
}

fn report_conflict(tracer: Tracer<'_>, status: &Status) {
    let causes = status.details.iter().flat_map(|details| &details.causes);
    let fields: Vec<&Cause> = causes.filter(|cause| cause.reason == "FieldManagerConflict").collect();
    if fields.is_empty() {
        rejected(tracer, "storage", "preconditions of the write").note(Sensitivity::Values, &status.message);
        return;
    }

    let mut step = rejected(tracer, "managed fields", "field managers");
    for cause in fields {
        step.note(Sensitivity::Fields, format_args!("{}: {}", cause.field, cause.message));
    }
}

fn rejected<'a>(tracer: Tracer<'a>, stage: &'static str, name: &str) -> Step<'a> {
    let mut step = tracer.report(stage, name);
    step.verdict(Verdict::Rejected);
    step
}
