//! Table cells with the progress of a Job.

use crate::cells::{condition, count_at};
use pintle_meta::time::{Duration, Time, human_duration};
use pintle_meta::{Object, Value};

/// Status by conditions and deletion.
pub(super) fn status_cell(job: &Value) -> &'static str {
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
pub(super) fn completions_cell(job: &Value) -> String {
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
pub(super) fn duration_cell(job: &Value, now: i64) -> String {
    let time = |member: &str| Time::parse(job.text_at(&["status", member])).ok().map(Time::unix);
    let Some(start) = time("startTime") else { return String::new() };
    let end = time("completionTime").unwrap_or(now);
    human_duration(Duration::between(start, end))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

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
