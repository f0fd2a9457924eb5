//! Tests of the validation of jobs.

use crate::validation::testing::{
    check_create, check_create_with, check_update, check_update_with, context_as, update_errors,
};
use pintle_testkit::json_text;

const KIND: &str = "batch/v1/Job";

/// Job with `more` in its spec.
fn job(more: &str) -> String {
    json_text!({
        "metadata": {"uid": "u"},
        "spec": {
            ..more, "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}}
        }
    })
}

/// Checks the errors of creating a job with `more` in its spec.
#[track_caller]
fn check(more: &str, wanted: &[&str]) {
    check_create(KIND, &job(more), wanted);
}

#[test]
fn errors_of_metadata_are_those_of_the_version() {
    let owners = r#""uid":"u","ownerReferences":[{"apiVersion":"v1","kind":"Pod","name":"p"}]"#;
    let owned = job("").replacen(r#""uid":"u""#, owners, 1);
    check_create_with(
        context_as(37),
        KIND,
        &owned,
        &["metadata.ownerReferences[0].uid: Required value: must not be empty"],
    );
}

#[test]
fn selectors_must_be_generated() {
    check("", &[]);
    check(
        r#""selector":{"matchLabels":{"a":"b"}},"#,
        &[
            "spec.selector: Invalid value: {\"matchLabels\":{\"a\":\"b\",\"batch.kubernetes.io/controller-uid\":\"u\"}}: `selector` not auto-generated",
            "spec.template.metadata.labels: Invalid value: {\"batch.kubernetes.io/controller-uid\":\"u\",\"batch.kubernetes.io/job-name\":\"a\",\"controller-uid\":\"u\",\"job-name\":\"a\"}: `selector` does not match template `labels`",
        ],
    );
    check(
        r#""manualSelector":true,"#,
        &[
            "spec.selector: Required value",
            "spec.template.metadata.labels: Invalid value: null: `selector` does not match template `labels`",
        ],
    );
    check_create(
        KIND,
        &job("").replacen(r#""template":{"#, r#""template":{"metadata":{"labels":{"job-name":"x"}},"#, 1),
        &[
            "spec.template.metadata.labels[job-name]: Invalid value: {\"batch.kubernetes.io/controller-uid\":\"u\",\"batch.kubernetes.io/job-name\":\"a\",\"controller-uid\":\"u\",\"job-name\":\"x\"}: must be 'a'",
        ],
    );
}

#[test]
fn generated_labels_have_valid_length() {
    let name = "x".repeat(64);
    let error = format!(r#"spec.template.labels: Invalid value: "{name}": must be no more than 63 bytes"#);
    let named = job("").replacen(r#""uid""#, &format!(r#""name":"{name}","uid""#), 1);

    check_create(KIND, &named, &[&error, &error]);
}

#[test]
fn indexed_jobs_have_limits() {
    check(
        r#""completionMode":"Indexed","parallelism":1,"#,
        &["spec.completions: Required value: when completion mode is Indexed"],
    );
    check(
        r#""completionMode":"Indexed","completions":200000,"parallelism":20000,"backoffLimitPerIndex":1,"#,
        &[
            "spec.maxFailedIndexes: Required value: must be specified when completions is above 100000",
            "spec.parallelism: Invalid value: 20000: must be less than or equal to 10000 when completions are above 100000 and used with backoff limit per index",
        ],
    );
    check(
        r#""maxFailedIndexes":3,"#,
        &[
            "spec.backoffLimitPerIndex: Required value: when maxFailedIndexes is specified",
            "spec.maxFailedIndexes: Invalid value: 3: requires indexed completion mode",
        ],
    );
    check(
        r#""completionMode":"Odd","#,
        &["spec.completionMode: Unsupported value: \"Odd\": supported values: \"NonIndexed\", \"Indexed\""],
    );

    let name = "a".repeat(62);
    check_create(
        KIND,
        &job(r#""completionMode":"Indexed","#).replacen(
            r#""uid":"u""#,
            &format!(r#""uid":"u","name":"{name}""#),
            1,
        ),
        &[&format!(
            "metadata.name: Invalid value: \"{name}\": will not able to create pod with invalid DNS label: {name}-0"
        )],
    );
}

#[test]
fn invalid_pod_failure_policies_are_rejected() {
    check(
        r#""podFailurePolicy":{"rules":[{"action":"","onExitCodes":{"operator":"","values":[]},"onPodConditions":[{"type":"T","status":""}]},
            {"action":"Ignore","onExitCodes":{"operator":"NotIn","values":[2,1]}}]},"#,
        &[
            "spec.podFailurePolicy.rules[0].action: Required value: valid values: [\"Count\" \"FailIndex\" \"FailJob\" \"Ignore\"]",
            "spec.podFailurePolicy.rules[0].onExitCodes.operator: Required value: valid values: [\"In\" \"NotIn\"]",
            "spec.podFailurePolicy.rules[0].onExitCodes.values: Invalid value: []: at least one value is required",
            "spec.podFailurePolicy.rules[0]: Invalid value: specifying both OnExitCodes and OnPodConditions is not supported",
            "spec.podFailurePolicy.rules[1].onExitCodes.values: Invalid value: [2,1]: must be ordered",
        ],
    );
    check_create(
        KIND,
        &job(r#""podFailurePolicy":{"rules":[]},"podReplacementPolicy":"TerminatingOrFailed","#).replacen(
            "Never",
            "OnFailure",
            1,
        ),
        &[
            "spec.podReplacementPolicy: Unsupported value: \"TerminatingOrFailed\": supported values: \"Failed\"",
            "spec.template.spec.restartPolicy: Invalid value: \"OnFailure\": only \"Never\" is supported when podFailurePolicy is specified",
        ],
    );
}

#[test]
fn success_policies_require_indexes() {
    check(
        r#""successPolicy":{"rules":[]},"#,
        &["spec.successPolicy: Invalid value: {\"Rules\":[]}: requires indexed completion mode"],
    );
    check(
        r#""completionMode":"Indexed","completions":5,"successPolicy":{"rules":[{"succeededIndexes":"0-1","succeededCount":3}]},"#,
        &[
            "spec.successPolicy.rules[0].succeededCount: Invalid value: 3: must be less than or equal to 2 (the number of indexes in the specified succeededIndexes field)",
        ],
    );
}

#[test]
fn template_can_change_only_while_suspended() {
    let suspended = job(r#""suspend":true,"#);
    let running = job("");
    let rescheduled = r#""nodeSelector":{"a":"b"},"tolerations":[{"operator":"Exists"}],"affinity":{"nodeAffinity":{}},"restartPolicy""#;
    let larger = r#""image":"i","resources":{"limits":{"cpu":"1"}}"#;

    for (from, to) in [(r#""restartPolicy""#, rescheduled), (r#""image":"i""#, larger)] {
        check_update(KIND, "", &suspended, &suspended.replacen(from, to, 1), &[]);
        let errors = update_errors(KIND, &running, &running.replacen(from, to, 1));
        assert!(errors[0].starts_with("spec.template: Invalid value: {\"labels\""), "{errors:?}");
    }

    let other_image = suspended.replacen(r#""image":"i""#, r#""image":"j""#, 1);
    let errors = update_errors(KIND, &suspended, &other_image);
    assert!(errors[0].starts_with("spec.template.spec: Invalid value: {\"Volumes\""), "{errors:?}");
}

#[test]
fn completions_and_parallelism_change_together() {
    let sized = |completions: i64, parallelism: i64| {
        job(&format!(
            r#""completionMode":"Indexed","completions":{completions},"parallelism":{parallelism},"#
        ))
    };

    check_update(KIND, "", &sized(3, 3), &sized(5, 5), &[]);
    check_update(
        KIND,
        "",
        &sized(3, 3),
        &sized(5, 3),
        &["spec.completions: Invalid value: 5: can only be modified in tandem with spec.parallelism"],
    );
}

#[test]
fn update_validates_the_spec_once_since_1_37() {
    let invalid = job(r#""backoffLimit":-1,"#);
    let error = "spec.backoffLimit: Invalid value: -1: must be greater than or equal to 0";

    check_update_with(context_as(36), KIND, &job(""), &invalid, &[error, error]);
    check_update_with(context_as(37), KIND, &job(""), &invalid, &[error]);
}

const STARTED: &str = r#""startTime":"2024-01-01T00:00:00Z""#;
const DONE: &str = r#""startTime":"2024-01-01T00:00:00Z","completionTime":"2024-01-01T01:00:00Z",
    "conditions":[{"type":"SuccessCriteriaMet","status":"True"},{"type":"Complete","status":"True"}]"#;

/// Checks the errors of a status update.
#[track_caller]
fn check_status(spec: &str, old: &str, new: &str, wanted: &[&str]) {
    let job = |status: &str| json_text!({"spec": {..spec}, "status": {..status}});
    check_update(KIND, "status", &job(old), &job(new), wanted);
}

#[test]
fn finished_jobs_stay_finished() {
    check_status("", STARTED, DONE, &[]);
    check_status(
        "",
        DONE,
        STARTED,
        &[
            "status.conditions: Invalid value: cannot disable the terminal Complete=True condition",
            "status.conditions: Invalid value: cannot disable the SuccessCriteriaMet=True condition",
        ],
    );
    check_status(
        "",
        STARTED,
        &json_text!(
            ..DONE, "active": 1, "terminating": 1,
            "uncountedTerminatedPods": {"succeeded": ["a"], "failed": ["a", ""]}
        ),
        &[
            "status.uncountedTerminatedPods.failed[0]: Duplicate value: \"a\"",
            "status.uncountedTerminatedPods.failed[1]: Invalid value: \"\": must not be empty",
            "status.active: Invalid value: 1: active>0 is invalid for finished job",
            "status.uncountedTerminatedPods: Invalid value: {\"Succeeded\":[\"a\"],\"Failed\":[\"a\",\"\"]}: must be empty for finished job",
            "status.terminating: Invalid value: 1: terminating>0 is invalid for finished job",
        ],
    );
}

#[test]
fn invalid_indexes_in_status_are_rejected() {
    let indexed = r#""completionMode":"Indexed","completions":5,"backoffLimitPerIndex":1"#;
    check_status(indexed, "", r#""completedIndexes":"0-2","failedIndexes":"3""#, &[]);
    check_status(
        indexed,
        "",
        r#""completedIndexes":"0-2,9","failedIndexes":"2""#,
        &[
            "status.completedIndexes: Invalid value: \"0-2,9\": error parsing completedIndexes: too large index: \"9\"",
            "status.failedIndexes: Invalid value: \"2\": failedIndexes and completedIndexes overlap at index: 2",
        ],
    );
    check_status(
        "",
        "",
        r#""failedIndexes":"""#,
        &[
            "status.failedIndexes: Invalid value: \"\": cannot set non-null failedIndexes when backoffLimitPerIndex is null",
        ],
    );
}

#[test]
fn resumed_jobs_get_new_start_time() {
    let suspended =
        r#""startTime":"2024-01-01T00:00:00Z","conditions":[{"type":"Suspended","status":"True"}]"#;
    let resumed =
        r#""startTime":"2025-01-01T00:00:00Z","conditions":[{"type":"Suspended","status":"False"}]"#;

    check_status("", suspended, resumed, &[]);
    check_status(
        "",
        STARTED,
        r#""startTime":"2025-01-01T00:00:00Z""#,
        &[
            "status.startTime: Invalid value: \"2025-01-01T00:00:00Z\": field is immutable for unsuspended job once set",
        ],
    );
}
