//! Tests of the validation of pod specs, with one file for each directory of validation.

mod containers;
mod resources;
mod security;
mod spec;
mod volumes;

use crate::validation::testing::{check_update, create_errors};
use pintle_schema::validation::ValidationContext;
use pintle_testkit::json_text;

/// Fields of a valid container.
const CONTAINER: &str = r#""name":"c","image":"i""#;

/// Checks the errors of a pod template with this spec. Paths in `wanted` are relative to the spec, and the examples of
/// name errors are removed. A container is added if the spec has none.
#[track_caller]
fn check(spec: &str, wanted: &[&str]) {
    check_with(ValidationContext { allow_privileged: true, ..ValidationContext::default() }, spec, wanted);
}

#[track_caller]
fn check_with(ctx: ValidationContext<'_>, spec: &str, wanted: &[&str]) {
    let texts = create_errors(ctx, "v1/PodTemplate", &template(spec));
    let shorten = |text: &String| {
        let text = text.strip_prefix("template.spec.").unwrap_or(text);
        text.split(" (e.g.").next().unwrap_or_default().to_owned()
    };
    assert_eq!(texts.iter().map(shorten).collect::<Vec<_>>(), wanted, "{spec}");
}

/// [`check`] of the only container, with `members` after its name and image. Paths are relative to the container.
#[track_caller]
fn check_container(members: &str, wanted: &[&str]) {
    let wanted: Vec<String> = wanted.iter().map(|error| format!("containers[0].{error}")).collect();
    let wanted: Vec<&str> = wanted.iter().map(String::as_str).collect();
    check(&json_text!({"containers": [{..CONTAINER, ..members}]}), &wanted);
}

/// Checks that a spec is rejected on create but accepted in an update that does not change it.
#[track_caller]
fn check_ratcheted(spec: &str) {
    let ctx = ValidationContext { allow_privileged: true, ..ValidationContext::default() };
    assert!(!create_errors(ctx, "v1/PodTemplate", &template(spec)).is_empty(), "{spec}");
    check_update("v1/PodTemplate", "", &template(spec), &template(spec), &[]);
}

fn template(spec: &str) -> String {
    let containers = if spec.contains(r#""containers":"#) {
        String::new()
    } else {
        json_text!("containers": [{..CONTAINER}])
    };

    let members = spec.trim().strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap();
    json_text!({"template": {"spec": {..containers, ..members}}})
}
