//! Job, with the labels that the server generates for its pods and the selector for them.

mod indexes;
mod spec;
mod status_change;

#[cfg(test)]
mod tests;

pub(super) use spec::{validate_job_spec, validate_scheduling_update};

use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::apps::{
    is_new_generation, name_warning, template_warnings, validate_matches_template,
    validate_ratcheted_selector,
};
use crate::validation::pod::{PodOptions, with_host_in_context};
use pintle_meta::{FieldError, LabelSelector, Object, UngatedChange, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};
use status_change::is_condition_true;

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
        let has_generated_labels = has_only_generated_labels(object);
        let mut metadata_errors = ErrorList::in_version(errors.version());
        validate_object_meta(object, ctx, &mut metadata_errors);
        let is_reported = |error: &FieldError| !(has_generated_labels && error.path == "metadata.labels");
        errors.extend(metadata_errors.into_iter().filter(is_reported));

        validate_generated_selector(object, true, errors);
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

        if UngatedChange::JobUpdateSkipsValidationOfCreate.applies(ctx.gates) {
            validate_object_meta_update(object, old, errors);
            validate_spec_with_selector(&spec, Some(&old_selector), &options, errors);
            validate_spec_changes(object, old, ctx.gates, errors);
            validate_indexed_pod_name(object, errors);
            return;
        }

        validate_object_meta(object, ctx, errors);
        validate_generated_selector(object, has_prefixed_labels(old), errors);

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
    validate_pod_template_update(object, old, gates, errors);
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

/// Legacy and current labels, each for the uid and for the name of the job.
const LABELS: [[&str; 2]; 2] =
    [["controller-uid", "job-name"], ["batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name"]];

/// Whether the job has the labels with the prefix `batch.kubernetes.io/`. Jobs created before v1.27 have not.
fn has_prefixed_labels(job: &FieldValue<'_>) -> bool {
    let labels = job.get("spec.template.metadata.labels");
    LABELS[1].iter().all(|label| labels.value().get(label).is_some())
}

/// Whether a new job has no labels but those that were generated for its pods. kube-apiserver copies them after
/// validation.
fn has_only_generated_labels(job: &FieldValue<'_>) -> bool {
    let job_labels = job.get("metadata.labels");
    let pod_labels = job.get("spec.template.metadata.labels");
    let is_generated = |key: &str| LABELS.iter().flatten().any(|label| *label == key);
    job_labels.value() == pod_labels.value() && job_labels.entries().all(|(key, _)| is_generated(key))
}

/// Generated labels and the selector for them. Jobs with `manualSelector` have their own.
///
/// Upstream: batch.validateGeneratedSelector
fn validate_generated_selector(job: &FieldValue<'_>, prefixed: bool, errors: &mut ErrorList) {
    let selector = job.get("spec.selector");
    if job.get("spec.manualSelector").flag() || !selector.is_set() {
        return;
    }

    let uid = job.value().uid();
    let name = job.value().name();
    if uid.is_empty() {
        errors.push(job.get("metadata.uid").required(""));
    }

    let generated = &LABELS[..if prefixed { 2 } else { 1 }];
    let labels = job.get("spec.template.metadata.labels");
    for [uid_label, name_label] in generated {
        validate_has_label(&labels, uid_label, uid, errors);
        validate_has_label(&labels, name_label, name, errors);
    }

    let value_of = |key: &str| {
        generated.iter().find_map(|[uid_label, name_label]| match key {
            key if key == *uid_label => Some(uid),
            key if key == *name_label => Some(name),
            _ => None,
        })
    };
    if LabelSelector::from_document(selector.value()).is_ok_and(|parsed| !parsed.matches_by(value_of)) {
        errors.push(selector.invalid("`selector` not auto-generated"));
    }
}

/// Upstream: core.ValidateHasLabel
fn validate_has_label(labels: &FieldValue<'_>, key: &str, value: &str, errors: &mut ErrorList) {
    let label = labels.key(key);
    match label.value().as_str() {
        Some(found) if found == value => {}
        // kube-apiserver shows all labels.
        Some(_) => errors.push(label.with_value(labels.value()).invalid(format!("must be '{value}'"))),
        None => errors.push(label.required(format!("must be '{value}'"))),
    }
}

/// Scheduling fields of a pod spec. Of `affinity` only the node affinity counts.
const SCHEDULING_FIELDS: [&str; 4] = ["affinity", "nodeSelector", "tolerations", "schedulingGates"];
const CONTAINERS: [&str; 2] = ["containers", "initContainers"];

/// What an update may change.
#[derive(Clone, Copy, Debug)]
struct Mutable {
    /// Scheduling fields, labels and annotations.
    scheduling: bool,
    /// Resources of containers.
    resources: bool,
}

/// The template of `job` as the successor of that of `old`. Scheduling fields and resources can change while the job is
/// suspended.
///
/// Upstream: batch.validatePodTemplateUpdate, batch.validatePodResourceUpdatesOnly
fn validate_pod_template_update(
    job: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let template = job.get("spec.template");
    let old_template = old.get("spec.template");
    if template.value() == old_template.value() {
        return;
    }

    let mutable = Mutable::of(old, gates);
    let pod_spec = template.get("spec");
    let keeps_pod_spec = is_same_pod_spec(&pod_spec, &old_template.get("spec"), mutable);
    if mutable.resources {
        // kube-apiserver compares and reports the pod spec, not the template.
        if !keeps_pod_spec {
            errors.push(
                pod_spec.with_value(&with_host_in_context(pod_spec.value())).invalid("field is immutable"),
            );
        }
        return;
    }

    let is_mutable = |name: &str| mutable.scheduling && matches!(name, "labels" | "annotations");
    if keeps_pod_spec && is_same_except(&template.get("metadata"), &old_template.get("metadata"), is_mutable)
    {
        return;
    }

    let mut printed = template.value().clone();
    if let Some(pod_spec) = printed.as_map_mut().and_then(|members| members.get_mut("spec")) {
        *pod_spec = with_host_in_context(pod_spec);
    }
    errors.push(template.with_value(&printed).invalid("field is immutable"));
}

impl Mutable {
    /// See upstream: job.validationOptionsForJob, job.shouldAllowMutablePodTemplate
    fn of(job: &FieldValue<'_>, gates: FeatureGates) -> Mutable {
        let status = job.get("status");
        let is_suspended = job.get("spec.suspend").flag();
        let has_started = status.get("startTime").is_set();
        let has_stopped = !has_started || is_condition_true(&status, "Suspended");
        let is_at_rest = is_suspended && has_stopped && status.get("active").int() == 0;

        let scheduling = if gates.is_enabled(Gate::MutableSchedulingDirectivesForSuspendedJobs) {
            is_at_rest
        } else {
            is_suspended && !has_started
        };
        let resources = is_at_rest && gates.is_enabled(Gate::MutablePodResourcesForSuspendedJobs);
        Mutable { scheduling, resources }
    }
}

fn is_same_pod_spec(pod_spec: &FieldValue<'_>, old: &FieldValue<'_>, mutable: Mutable) -> bool {
    let is_mutable =
        |name: &str| CONTAINERS.contains(&name) || mutable.scheduling && SCHEDULING_FIELDS.contains(&name);
    let is_same = |member: &str| pod_spec.get(member).is_equal(&old.get(member));

    is_same_except(pod_spec, old, is_mutable)
        && ["affinity.podAffinity", "affinity.podAntiAffinity"].into_iter().all(is_same)
        && CONTAINERS.iter().all(|list| are_same_containers(&pod_spec.get(list), &old.get(list), mutable))
}

fn are_same_containers(list: &FieldValue<'_>, old: &FieldValue<'_>, mutable: Mutable) -> bool {
    let is_same =
        |(container, old)| is_same_except(&container, &old, |name| mutable.resources && name == "resources");
    list.len() == old.len() && list.items().zip(old.items()).all(is_same)
}

/// Whether two structs are equal apart from the fields for which `is_mutable` is true.
fn is_same_except(new: &FieldValue<'_>, old: &FieldValue<'_>, is_mutable: impl Fn(&str) -> bool) -> bool {
    let mut members = new.entries().chain(old.entries()).map(|(name, _)| name);
    members.all(|name| is_mutable(name) || new.get(name).is_equal(&old.get(name)))
}
