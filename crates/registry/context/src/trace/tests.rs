//! Tests of what is recorded, and of its limits.

use super::failures::FAILURES_MAX;
use super::store::{BUFFER_MAX, USER_RATE_MAX};
use super::*;
use crate::Stages;
use pintle_meta::{GroupResource, Value};
use std::time::Duration;
use tokio::time::advance;

fn yaml(text: &str) -> Value {
    pintle_schema::yaml::parse(text.as_bytes()).unwrap().value
}

fn object(group: &str, resource: &str) -> ObjectRef {
    ObjectRef { resource: GroupResource::new(group, resource), namespace: "a".into(), name: "b".into() }
}

/// The trace of a write of this resource, with the steps that `record` adds.
fn traced(group: &str, resource: &str, subresource: &str, record: impl FnOnce(Tracer<'_>)) -> Trace {
    let stages = Stages::default();
    stages.start_trace();
    stages.tracer().writes(object(group, resource), subresource);
    record(stages.tracer());
    stages.take_trace().unwrap()
}

fn change(tracer: Tracer<'_>, before: &str, after: &str) {
    let mut step = tracer.step("mutating admission", "webhook");
    step.before(&yaml(before));
    step.after(&yaml(after));
    step.note(Sensitivity::Values, after);
}

/// All texts of a trace.
fn texts(trace: &Trace) -> String {
    let mut lines = Vec::new();
    for step in &trace.steps {
        if let Some(Change::Parts { before, after }) = &step.change {
            lines.extend([before, after].map(|json| String::from_utf8_lossy(json).into_owned()));
        }
        lines.extend(step.notes.iter().map(|note| note.text.clone()));
    }
    lines.join("\n")
}

fn finished(audit_id: &str, purpose: Option<Purpose>, mut trace: Trace) -> FinishedTrace {
    trace.purpose = purpose;
    FinishedTrace {
        id: 0,
        audit_id: audit_id.to_owned(),
        method: "GET".to_owned(),
        path: "/".to_owned(),
        query: String::new(),
        arrival: String::new(),
        code: 200,
        time: Duration::ZERO,
        stages: Vec::new(),
        trace,
    }
}

#[test]
fn request_without_a_trace_formats_nothing() {
    struct Never;
    impl std::fmt::Display for Never {
        fn fmt(&self, _: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            unreachable!("the request is not traced")
        }
    }

    let stages = Stages::default();
    stages.tracer().step("validation", Never).fault(Verdict::Rejected, Never);
    assert!(stages.take_trace().is_none());
}

#[test]
fn change_has_only_the_parts_that_differ() {
    let before = "{metadata: {name: p}, spec: {containers: [{name: a}, {name: b, image: x}], gone: 1}}";
    let after =
        "{metadata: {name: p, managedFields: [1]}, spec: {containers: [{name: a}, {name: b, image: z}]}}";
    let trace = traced("", "pods", "", |tracer| change(tracer, before, after));

    let texts = texts(&trace);
    let parts: Vec<&str> = texts.lines().take(2).collect();
    assert_eq!(
        parts,
        [
            r#"{"spec":{"containers[1, name=b]":{"image":"x"},"gone":1}}"#,
            r#"{"spec":{"containers[1, name=b]":{"image":"z"}}}"#
        ]
    );
    assert_eq!(trace.steps[0].verdict, Some(Verdict::Changed));
}

#[test]
fn secret_values_are_never_recorded() {
    let before = "{data: {key: OLD}, metadata: {}}";
    let after =
        "{data: {key: NEW}, stringData: {a: NEW}, metadata: {annotations: {b: NEW}, labels: {c: NEW}}}";
    let record = |tracer: Tracer<'_>| change(tracer, before, after);

    let secret = texts(&traced("", "secrets", "", record));
    assert!(secret.contains(r#""key":"(hidden, new)""#), "{secret}");

    let with_parameter = traced("", "pods", "", |tracer| {
        tracer.quotes(|| object("", "secrets"));
        record(tracer);
    });
    let review = traced("authentication.k8s.io", "tokenreviews", "", record);
    let request = traced("", "serviceaccounts", "token", record);

    for recorded in [secret, texts(&with_parameter), texts(&review), texts(&request)] {
        assert!(!recorded.contains("OLD") && !recorded.contains("NEW"), "{recorded}");
        assert!(recorded.contains("may quote a secret value"), "{recorded}");
    }
}

#[test]
fn trace_is_bounded() {
    let long = "x".repeat(50_000);
    let trace = traced("", "pods", "", |tracer| {
        change(tracer, "{}", &format!("{{a: {long}}}"));
        for _ in 0..300 {
            tracer.step("validating admission", &long).fault(Verdict::Warned, &long);
        }
    });

    assert_eq!(trace.steps[0].change, Some(Change::TooLarge));
    assert!(trace.is_truncated && trace.size() < 200 * 1024, "{}", trace.size());
}

#[test]
fn full_trace_has_the_outcome_of_its_request() {
    let long = "x".repeat(4000);
    let trace = traced("", "pods", "", |tracer| {
        for _ in 0..300 {
            tracer.step("validating admission", "webhook").fault(Verdict::Warned, &long);
        }
        assert!(!tracer.takes_steps());

        tracer.edit(|trace| trace.has_ended = true);
        tracer.report("response", "409 Conflict").note(Sensitivity::Values, "the object has been modified");
    });

    assert!(trace.is_truncated);
    assert!(texts(&trace).ends_with("the object has been modified"));
}

#[test]
fn dropped_step_is_interrupted_and_repeated_steps_are_forgotten() {
    let trace = traced("", "pods", "", |tracer| {
        drop(tracer.step("mutating admission", "slow"));
        let position = tracer.position();
        drop(tracer.step("mutating admission", "repeated"));
        tracer.rewind(position);
    });

    let steps: Vec<_> = trace.steps.iter().map(|step| (step.name.as_str(), step.verdict)).collect();
    assert_eq!(steps, [("slow", Some(Verdict::Interrupted))]);
}

#[tokio::test(start_paused = true)]
async fn requests_are_sampled_by_user_and_only_while_somebody_looks() {
    let traces = Traces::default();
    assert!(!traces.is_sampling() && traces.sample("flood").is_none());

    traces.list();
    let sampled = (0..1000).filter(|_| traces.sample("flood").is_some()).count();
    assert_eq!(sampled, USER_RATE_MAX);
    traces.add(finished("a", traces.sample("victim"), Trace::default()));
    assert_eq!(traces.list().len(), 1);

    advance(Duration::from_secs(1)).await;
    assert!(traces.sample("flood").is_some());

    advance(Duration::from_secs(121)).await;
    assert!(traces.sample("flood").is_none() && !traces.is_sampling());
    assert!(traces.find(|_| true).is_none());
}

#[tokio::test(start_paused = true)]
async fn slow_requests_of_one_user_leave_room_for_others() {
    let traces = Traces::default();
    traces.list();

    let mut running = Vec::new();
    for _ in 0..30 {
        running.extend((0..100).filter_map(|_| traces.sample("flood")));
        assert!(traces.sample("victim").is_some(), "{} are running", running.len());
        advance(Duration::from_secs(1)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn samples_displace_only_older_samples() {
    let traces = Traces::default();
    traces.list();
    traces.add(finished("requested", Some(Purpose::Requested), Trace::default()));
    traces.add(finished("oldest", traces.sample("a"), Trace::default()));

    for _ in 0..9 {
        traces.add(finished(&"x".repeat(BUFFER_MAX / 8), traces.sample("a"), Trace::default()));
    }
    assert!(traces.find(|trace| trace.audit_id == "oldest").is_none());
    assert!(traces.find(|trace| trace.audit_id == "requested").is_some());
}

#[test]
fn outline_hides_what_a_trace_hides() {
    let many: Vec<String> = (0..40).map(|number| format!("kind{number}")).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();

    for (written, quoted, is_shown) in [
        ("pods", &["configmaps"][..], true),
        ("secrets", &[], false),
        ("pods", &["configmaps", "secrets"], false),
        ("pods", &many, false),
    ] {
        let stages = Stages::default();
        stages.tracer().writes(object("", written), "");
        for resource in quoted {
            stages.tracer().quotes(|| object("", resource));
        }

        let outlined = stages.outlined();
        outlined.tracer().report("response", "422").note(Sensitivity::Values, "hunter2");
        let trace = outlined.take_trace().unwrap();
        assert_eq!(texts(&trace).contains("hunter2"), is_shown, "{written} {quoted:?}");
        assert!(!is_shown || trace.sources == [object("", "pods"), object("", "configmaps")]);
    }
}

#[test]
fn outline_of_a_secret_names_what_has_rejected_it() {
    let stages = Stages::default();
    stages.tracer().writes(object("", "secrets"), "");
    stages.tracer().rejected_by("validating admission", "policy no-passwords");

    let trace = stages.outlined().take_trace().unwrap();
    assert_eq!(Vec::from_iter(trace.steps.iter().map(|step| step.name.as_str())), ["policy no-passwords"]);
}

#[test]
fn floods_displace_no_rare_failure() {
    let traces = Traces::default();
    let fail = |code, user: &str| {
        let mut failure = finished(user, None, Trace::default());
        failure.code = code;
        user.clone_into(&mut failure.trace.user);
        traces.add(failure);
    };

    fail(200, "content");
    fail(422, "jane");
    fail(403, "joe");
    for number in 0..1000 {
        fail(403, "flood");
        fail(404, &format!("node-{number}"));
    }

    assert_eq!(traces.failures().len(), FAILURES_MAX);
    assert_eq!(traces.failures()[0].audit_id, "node-999");
    for (user, is_kept) in [("content", false), ("jane", true), ("joe", true), ("node-0", false)] {
        assert_eq!(traces.find(|trace| trace.audit_id == user).is_some(), is_kept, "{user}");
    }
}

#[test]
fn watch_is_listed_until_it_ends() {
    let watches = OpenWatches::default();
    let client = || WatchClient { user: "a".into(), user_agent: "b".into(), selects: Box::new(|_| true) };
    let pods = watches.add(&"pods".into(), client());
    let _nodes = watches.add(&"nodes".into(), client());

    assert_eq!(watches.of_resource(&"pods".into()).len(), 1);
    drop(pods);
    assert!(watches.of_resource(&"pods".into()).is_empty());
}
