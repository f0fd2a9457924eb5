//! Job.

mod failure_policy;
mod indexes;
mod selector;
mod spec;
mod status;
mod status_change;
mod success_policy;
mod template_change;

pub(super) use spec::{validate_job_spec, validate_scheduling_update};

use crate::feature_gates::FeatureGates;
use crate::validation::apps::selector::{validate_matches_template, validate_ratcheted_selector};
use crate::validation::apps::warnings::{is_new_generation, name_warning, template_warnings};
use crate::validation::pod::PodOptions;
use pintle_meta::{FieldError, KubernetesVersion, LabelSelector, Object, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

/// Above these limits the controller may lose track of failed indexes.
const MANY_COMPLETIONS: i64 = 100_000;
const MANY_PODS: i64 = 10_000;

/// batch Job.
#[derive(Debug)]
pub(super) struct Job;

impl Validation for Job {
    /// Upstream: batch.ValidateJob, batch.ValidateJobCreate, batch.validateGeneratedSelector
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        // kube-apiserver copies the generated labels to the job after validation, so it reports no errors in them here.
        let has_generated_labels = selector::has_only_generated_labels(object);
        let mut metadata_errors = ErrorList::new();
        validate_object_meta(object, ctx, &mut metadata_errors);
        let is_reported = |error: &FieldError| !(has_generated_labels && error.path == "metadata.labels");
        errors.extend(metadata_errors.into_iter().filter(is_reported));

        selector::validate_generated_selector(object, true, errors);
        validate_spec_with_selector(&object.get("spec"), None, &PodOptions::new(ctx, None), errors);
        validate_indexed_pod_name(object, errors);
    }

    /// Upstream: batch.ValidateJobUpdate, batch.ValidateJobUpdateStatus, batch.ValidateJobSpecUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_object_meta_update(object, old, errors);
            status_change::validate_job_status_update(object, old, ctx.gates, errors);
            return;
        }

        let spec = object.get("spec");
        let old_spec = old.get("spec");
        let options = PodOptions::new(ctx, Some(&old.get("spec.template.spec")));
        let old_selector = old_spec.get("selector");

        if ctx.gates.version() >= KubernetesVersion::new(37) {
            validate_object_meta_update(object, old, errors);
            validate_spec_with_selector(&spec, Some(&old_selector), &options, errors);
            validate_spec_changes(object, old, ctx.gates, errors);
            validate_indexed_pod_name(object, errors);
            return;
        }

        validate_object_meta(object, ctx, errors);
        selector::validate_generated_selector(object, selector::has_prefixed_labels(old), errors);

        let errors_before = errors.len();
        validate_spec_with_selector(&spec, Some(&old_selector), &options, errors);
        let spec_errors = errors[errors_before..].to_vec();
        validate_indexed_pod_name(object, errors);

        validate_object_meta_update(object, old, errors);
        // Before 1.37, kube-apiserver validates the spec twice: as a new one, and as an update.
        errors.extend(spec_errors);
        validate_spec_changes(object, old, ctx.gates, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        let mut warnings = Vec::new();
        if old.is_none() {
            warnings.extend(name_warning(object));
        }
        warnings.extend(job_warnings(object, "spec", old));
        warnings
    }
}

/// Spec of a Job, whose selector matches its pod template.
///
/// Upstream: batch.ValidateJobSpec
fn validate_spec_with_selector(
    spec: &FieldValue<'_>,
    old_selector: Option<&FieldValue<'_>>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    validate_job_spec(spec, options, errors);

    let selector = spec.get("selector");
    if selector.is_set() {
        validate_ratcheted_selector(&selector, old_selector, errors);
    } else {
        errors.push(selector.required(""));
    }
    if let Ok(selector) = LabelSelector::from_document(selector.value()) {
        validate_matches_template(&selector, &spec.get("template"), errors);
    }
}

/// Fields of the spec that an update can't change, or only under conditions.
fn validate_spec_changes(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let spec = object.get("spec");
    let old_spec = old.get("spec");

    validate_completions(&spec, &old_spec, errors);
    validate_immutable_field(&spec.get("selector"), &old_spec.get("selector"), errors);
    template_change::validate_pod_template_update(object, old, gates, errors);
    for member in ["completionMode", "podFailurePolicy", "backoffLimitPerIndex", "managedBy", "successPolicy"]
    {
        validate_immutable_field(&spec.get(member), &old_spec.get(member), errors);
    }
    validate_scheduling_update(&spec, &old_spec, errors);
}

/// The names of an indexed job's pods, which end in their index, are DNS labels.
///
/// Upstream: batch.validateNameAllowsCompletions
fn validate_indexed_pod_name(object: &FieldValue<'_>, errors: &mut ErrorList) {
    let spec = object.get("spec");
    let name = object.value().name();
    let completions = spec.get("completions").int();

    if spec::is_indexed(&spec) && completions > 0 {
        let longest_pod_name = format!("{name}-{}", completions - 1);
        if !names::dns1123_label(&longest_pod_name).is_empty() {
            let detail = format!("will not able to create pod with invalid DNS label: {longest_pod_name}");
            errors.push(object.get("metadata.name").invalid(detail));
        }
    }
}

/// `completions` of an indexed job can change together with `parallelism` only.
///
/// Upstream: batch.validateCompletions
fn validate_completions(spec: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let completions = spec.get("completions");
    let old_completions = old.get("completions");
    if !spec::is_indexed(spec) {
        validate_immutable_field(&completions, &old_completions, errors);
    } else if completions.is_set()
        && completions.value() != old_completions.value()
        && completions.int() != spec.get("parallelism").int()
    {
        errors.push(completions.invalid("can only be modified in tandem with spec.parallelism"));
    }
}

/// Warnings of the job spec at `path`.
pub(super) fn job_warnings(object: &FieldValue<'_>, path: &str, old: Option<&FieldValue<'_>>) -> Vec<String> {
    let mut warnings = Vec::new();
    let spec = object.get(path);
    let is_large =
        spec.get("completions").int() > MANY_COMPLETIONS && spec.get("parallelism").int() > MANY_PODS;
    if is_new_generation(object, old) && spec::is_indexed(&spec) && is_large {
        warnings.push(format!(
            "{path}: In Indexed Jobs with a number of completions higher than 10^5 and a parallelism higher than 10^4, Kubernetes might not be able to track completedIndexes when a big number of indexes fail"
        ));
    }

    warnings.extend(template_warnings(object, &format!("{path}.template"), old));
    warnings
}

#[cfg(test)]
mod tests;
