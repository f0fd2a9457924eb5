//! Job: defaults, generated labels and selector, and the table cells with its progress.

use crate::cells::{condition, count_at, is_set};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, set_at};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated, has, remove};
use crate::strategy::pod_features::drop_disabled;
use crate::strategy::pod_template::{self, POD_SPEC, default_template, names_and_images};
use pintle_meta::field::go_quote;
use pintle_meta::time::{Duration, Time, human_duration};
use pintle_meta::{GroupVersionKind, Object, Value};
use pintle_schema::strategy::LabelDefault;
use pintle_schema::{FieldMask, Strategy, Struct, ValidationContext};

const LABELS: [&str; 4] = ["spec", "template", "metadata", "labels"];
const MATCH_LABELS: [&str; 3] = ["spec", "selector", "matchLabels"];
const SCHEDULING: &str = "spec.scheduling";

/// Label in the generated selector.
const UID_LABEL: &str = "batch.kubernetes.io/controller-uid";
/// Labels with the name of the job: legacy and current.
const NAME_LABELS: [&str; 2] = ["job-name", "batch.kubernetes.io/job-name"];
/// Labels with the uid of the job: legacy and current.
const UID_LABELS: [&str; 2] = ["controller-uid", UID_LABEL];

/// Only a create drops it: the field is immutable.
const FIELDS: [GatedFields; 1] = [gated(Gate::JobManagedBy, &["spec.managedBy"])];

/// batch Job.
#[derive(Debug, Default)]
pub(in crate::strategy) struct Job {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for Job {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        default_template(object, &["spec", "template"], self.gates);
        default_spec(object);
        default_labels(object);
    }

    fn label_default(&self) -> Option<LabelDefault> {
        Some(LabelDefault::Template)
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[
            ("metadata", FieldMask::At(&[("labels", FieldMask::Whole)])),
            ("spec", FieldMask::Among(&[("template", pod_template::INPUTS)])),
        ])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        if object["spec"]["manualSelector"] != Value::Bool(true) {
            let shares_template_labels = shares_labels(object);
            generate_selector(object);
            if shares_template_labels && let Some(labels) = object.at(&LABELS).cloned() {
                set_at(ty(), object, &["metadata", "labels"], labels);
            }
        }

        drop_gated(&FIELDS, object, None, ctx.gates);
        drop_scheduling(object, None, SCHEDULING);
        drop_disabled(object, None, &POD_SPEC, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_scheduling(object, Some(old), SCHEDULING);
        drop_disabled(object, Some(old), &POD_SPEC, ctx.gates);
    }

    fn delete_warning(&self) -> Option<&'static str> {
        Some(
            "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress this warning",
        )
    }

    fn unsupported_field_label(&self, kind: &GroupVersionKind, field: &str) -> Option<String> {
        Some(format!("field label {} not supported for {}", go_quote(field), kind.kind))
    }

    fn selectable_field(&self, object: &Value, field: &str) -> Option<String> {
        match field {
            "status.successful" => Some(count_at(object, &["status", "succeeded"]).to_string()),
            _ => None,
        }
    }

    fn table_cells(&self, object: &Value, now_unix_seconds: i64) -> Vec<Value> {
        let [names, images] = names_and_images(object.at(&POD_SPEC));
        vec![
            status_cell(object).into(),
            completions_cell(object).into(),
            duration_cell(object, now_unix_seconds).into(),
            names,
            images,
        ]
    }
}

/// Drops the field `scheduling` at `path`, unless `old` has it. Its gate, WorkloadWithJob, makes no difference: before
/// 1.37 the field does not exist, and in 1.37 it needs versions of scheduling.k8s.io that this server lacks.
///
/// Upstream: job.DropDisabledFields
pub(super) fn drop_scheduling(object: &mut Value, old: Option<&Value>, path: &str) {
    if has(object, path) && !old.is_some_and(|old| has(old, path)) {
        remove(object, path);
    }
}

fn default_spec(object: &mut Value) {
    let has = |object: &Value, member: &str| is_set(object, &["spec", member]);
    if !has(object, "completions") && !has(object, "parallelism") {
        set_at(ty(), object, &["spec", "completions"], 1);
    }

    let backoff_limit = if has(object, "backoffLimitPerIndex") { i64::from(i32::MAX) } else { 6 };
    let replacement_policy = if has(object, "podFailurePolicy") { "Failed" } else { "TerminatingOrFailed" };
    let defaults: [(&str, Value); 6] = [
        ("parallelism", 1.into()),
        ("backoffLimit", backoff_limit.into()),
        ("completionMode", "NonIndexed".into()),
        ("suspend", false.into()),
        ("podReplacementPolicy", replacement_policy.into()),
        ("manualSelector", false.into()),
    ];

    for (member, default) in defaults {
        if !has(object, member) {
            set_at(ty(), object, &["spec", member], default);
        }
    }
}

/// A job without labels gets those of its pod template.
fn default_labels(object: &mut Value) {
    if object.labels().is_some_and(|labels| !labels.is_empty()) {
        return;
    }

    let Some(labels) = object.at(&LABELS).and_then(Value::as_map).filter(|labels| !labels.is_empty()) else {
        return;
    };

    // kube-apiserver copies an object whose name it generates, and that separates the two maps.
    let gets_generated_name = object.name().is_empty() && !object.generate_name().is_empty();
    let labels = if gets_generated_name {
        labels.iter().map(|(key, value)| (key.clone(), value.clone())).collect()
    } else {
        labels.clone()
    };
    set_at(ty(), object, &["metadata", "labels"], Value::Map(labels));
}

/// Whether [`default_labels`] made the labels one map with those of the template, as in kube-apiserver. Then labels that
/// are added to one are in the other.
fn shares_labels(object: &Value) -> bool {
    let template_labels = object.at(&LABELS).and_then(Value::as_map);
    object
        .labels()
        .zip(template_labels)
        .is_some_and(|(labels, template_labels)| labels.shares(template_labels))
}

/// Adds the generated labels to the pod template, and the selector for them. Wrong values of the client stay, and
/// validation rejects them.
fn generate_selector(object: &mut Value) {
    let name = object.name().to_owned();
    let uid = object.uid().to_owned();

    let labels =
        NAME_LABELS.map(|label| (label, &name)).into_iter().chain(UID_LABELS.map(|label| (label, &uid)));
    for (label, value) in labels {
        let path = [LABELS[0], LABELS[1], LABELS[2], LABELS[3], label];
        if object.at(&path).is_none() {
            set_at(ty(), object, &path, value.as_str());
        }
    }

    let path = [MATCH_LABELS[0], MATCH_LABELS[1], MATCH_LABELS[2], UID_LABEL];
    if object.at(&path).is_none() {
        set_at(ty(), object, &path, uid);
    }
}

fn ty() -> &'static Struct {
    definition("io.k8s.api.batch.v1.Job")
}

/// Status by conditions and deletion.
fn status_cell(job: &Value) -> &'static str {
    let has =
        |kind: &str| condition(job, kind).is_some_and(|condition| condition.text_at(&["status"]) == "True");
    if has("Complete") {
        "Complete"
    } else if has("Failed") {
        "Failed"
    } else if job.deletion_timestamp().is_some() {
        "Terminating"
    } else if has("Suspended") {
        "Suspended"
    } else if has("FailureTarget") {
        "FailureTarget"
    } else if has("SuccessCriteriaMet") {
        "SuccessCriteriaMet"
    } else {
        "Running"
    }
}

/// `succeeded/completions`. Without completions the job needs one success of its parallel pods.
fn completions_cell(job: &Value) -> String {
    let succeeded = count_at(job, &["status", "succeeded"]);
    if let Some(desired) = job["spec"]["completions"].as_int() {
        return format!("{succeeded}/{desired}");
    }

    match count_at(job, &["spec", "parallelism"]) {
        parallelism if parallelism > 1 => format!("{succeeded}/1 of {parallelism}"),
        _ => format!("{succeeded}/1"),
    }
}

/// Time from start to completion, or until now.
fn duration_cell(job: &Value, now: i64) -> String {
    let time = |member: &str| Time::parse(job.text_at(&["status", member])).ok().map(Time::unix);
    let Some(start) = time("startTime") else { return String::new() };
    let end = time("completionTime").unwrap_or(now);
    human_duration(Duration::between(start, end))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check_default;
    use pintle_meta::value::{parse, to_json};
    use pintle_testkit::json_text;

    #[test]
    fn defaults_depend_on_other_fields() {
        let rest = r#""completionMode":"NonIndexed","suspend":false,"manualSelector":false"#;
        for (spec, expected) in [
            (
                "",
                r#""completions":1,"parallelism":1,"backoffLimit":6,"podReplacementPolicy":"TerminatingOrFailed""#,
            ),
            (
                r#""parallelism":0"#,
                r#""parallelism":0,"backoffLimit":6,"podReplacementPolicy":"TerminatingOrFailed""#,
            ),
            (
                r#""completions":3,"backoffLimitPerIndex":0,"podFailurePolicy":{}"#,
                r#""completions":3,"backoffLimitPerIndex":0,"podFailurePolicy":{},"parallelism":1,
                   "backoffLimit":2147483647,"podReplacementPolicy":"Failed""#,
            ),
        ] {
            let job = json_text!({"spec": {..spec}});
            let expected = json_text!({"spec": {..expected, ..rest}});
            check_default(&Job::default(), "v1", &[(&job, &expected)]);
        }
    }

    #[test]
    fn generates_selector_by_uid() {
        let mut job = parse(
            br#"{"metadata":{"name":"j","uid":"u"},"spec":{"template":{"metadata":{"labels":{"job-name":"x"}}}}}"#,
        )
        .unwrap();

        Job::default().prepare_for_create(&mut job, &ValidationContext::default());
        assert_eq!(
            String::from_utf8(to_json(&job["spec"])).unwrap(),
            r#"{"selector":{"matchLabels":{"batch.kubernetes.io/controller-uid":"u"}},"template":{"metadata":{"labels":{"batch.kubernetes.io/controller-uid":"u","batch.kubernetes.io/job-name":"j","controller-uid":"u","job-name":"x"}}}}"#
        );
    }

    #[test]
    fn job_without_labels_gets_labels_of_template() {
        let count = |metadata: &str| {
            let mut job = parse(
                json_text!({
                    "metadata": {"uid": "u", ..metadata},
                    "spec": {"template": {"metadata": {"labels": {"a": "b"}}}}
                })
                .as_bytes(),
            )
            .unwrap();
            Job::default().set_defaults("v1", &mut job);
            Job::default().prepare_for_create(&mut job, &ValidationContext::default());
            job.labels().map_or(0, |labels| labels.len())
        };

        assert_eq!(count(r#","name":"j""#), 5);
        assert_eq!(count(r#","name":"j","labels":{"a":"b"}"#), 1);
        assert_eq!(count(r#","name":"j","generateName":"j""#), 5);
        assert_eq!(count(r#","generateName":"j""#), 1);
    }

    #[test]
    fn selects_by_number_of_successful_pods() {
        let job = parse(br#"{"status":{"succeeded":2}}"#).unwrap();
        assert_eq!(Job::default().selectable_field(&job, "status.successful").as_deref(), Some("2"));
        assert_eq!(Job::default().selectable_field(&Value::map(), "status.successful").as_deref(), Some("0"));
    }

    #[test]
    fn scheduling_is_kept_only_if_the_old_job_has_it() {
        let with = parse(br#"{"spec":{"scheduling":{"schedulingPolicy":{"basic":{}}}}}"#).unwrap();
        let without = parse(br#"{"spec":{}}"#).unwrap();
        let gates = FeatureGates::default().with(Gate::WorkloadWithJob, true);
        let ctx = ValidationContext { gates, ..ValidationContext::default() };

        for old in [&with, &without] {
            let mut object = with.clone();
            Job::default().prepare_for_update(&mut object, old, &ctx);
            assert_eq!(&object, old);
        }
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        for (job, cells) in [
            (r#"{}"#, ["Running", "0/1", ""]),
            (
                r#"{"spec":{"completions":3,"parallelism":2},"status":{"succeeded":1,"startTime":"1970-01-01T00:00:00Z"}}"#,
                ["Running", "1/3", "16m"],
            ),
            (
                r#"{"spec":{"parallelism":2},"status":{"startTime":"1970-01-01T00:00:00Z","completionTime":"1970-01-01T00:00:09Z",
                    "conditions":[{"type":"Suspended","status":"True"},{"type":"Complete","status":"True"}]}}"#,
                ["Complete", "0/1 of 2", "9s"],
            ),
            (
                r#"{"metadata":{"deletionTimestamp":"1970-01-01T00:00:00Z"},"status":{"conditions":[{"type":"Failed","status":"False"}]}}"#,
                ["Terminating", "0/1", ""],
            ),
            (
                r#"{"status":{"conditions":[{"type":"SuccessCriteriaMet","status":"True"}]}}"#,
                ["SuccessCriteriaMet", "0/1", ""],
            ),
            (
                r#"{"status":{"conditions":[{"type":"SuccessCriteriaMet","status":"True"},{"type":"FailureTarget","status":"True"}]}}"#,
                ["FailureTarget", "0/1", ""],
            ),
        ] {
            let object = parse(job.as_bytes()).unwrap();
            assert_eq!(
                [status_cell(&object), &completions_cell(&object), &duration_cell(&object, 1000)],
                cells,
                "{job}"
            );
        }
    }
}
