//! Events of single requests, in a log file.

use super::*;
use http_body_util::BodyExt;
use pintle_config::{AuditDelivery, AuditLogConfig, AuditMode};
use pintle_context::{AuditAnnotations, Query, RequestInfo};
use pintle_meta::Value;
use pintle_meta::value::{DEPTH_MAX, parse, to_json};
use pintle_transport::{ClientConnection, Incoming, response};
use std::path::PathBuf;
use std::time::Duration;

struct Log {
    audit: Audit,
    directory: PathBuf,
}

impl Log {
    fn start(name: &str, rules: &str) -> Log {
        Log::start_in_mode(name, rules, AuditMode::Blocking)
    }

    fn start_in_mode(name: &str, rules: &str, mode: AuditMode) -> Log {
        let directory = std::env::temp_dir().join(format!("pintle-audit-{name}-{}", std::process::id()));
        std::fs::create_dir_all(&directory).unwrap();

        let policy_file = directory.join("policy.yaml");
        let policy = format!("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{rules}]");
        std::fs::write(&policy_file, policy).unwrap();

        let log = log_config(directory.join("audit.log"), mode);
        let config = AuditConfig { policy_file: Some(policy_file), log: Some(log), webhook: None };
        Log {
            audit: Audit::start(&config, &Default::default(), Sources, KubernetesVersion::DEFAULT).unwrap(),
            directory,
        }
    }

    /// All events, after a shutdown.
    async fn events(self) -> Vec<Value> {
        self.audit.shutdown().await;
        assert_eq!(self.audit.counts().lost_by_log, 0);
        assert_eq!(self.audit.counts().lost_by_webhook, 0);

        let log = std::fs::read_to_string(self.directory.join("audit.log")).unwrap();
        std::fs::remove_dir_all(&self.directory).unwrap();

        let events: Vec<Value> = log.lines().map(|line| parse(line.as_bytes()).unwrap()).collect();
        assert_eq!(self.audit.counts().events, events.len() as u64);
        events
    }
}

/// A log of JSON lines that is never rotated.
pub(crate) fn log_config(path: PathBuf, mode: AuditMode) -> AuditLogConfig {
    let delivery = AuditDelivery {
        mode,
        buffer_size: 100,
        max_batch_size: 1,
        max_batch_wait: Duration::ZERO,
        throttle: None,
        truncate: None,
    };
    AuditLogConfig { path, json: true, max_size: 0, max_backups: 0, max_age: 0, compress: false, delivery }
}

fn received(target: &str) -> Received {
    let (head, ()) = http::Request::get(target).body(()).unwrap().into_parts();
    let query = Query::of(&head);
    Received {
        audit_id: "id".to_owned(),
        info: RequestInfo::of(&head.method, head.uri.path(), &query).unwrap(),
        query,
        head: Arc::new(head),
        body: Incoming::empty(),
        client: ClientConnection {
            address: ([127, 0, 0, 1], 1).into(),
            certificate: Arc::default(),
            last_token: None,
            cpu: Default::default(),
            draining: Default::default(),
            goaway: Default::default(),
            handover: Default::default(),
            last_request: Default::default(),
            unsent_changes: Default::default(),
            opened: tokio::time::Instant::now(),
            last_heartbeat: Default::default(),
        },
        arrived: Duration::from_secs(1),
        annotations: Arc::new(AuditAnnotations::enabled()),
        audit: None,
        measured: Default::default(),
        usage: Arc::default(),
        deadline: None,
        stages: Arc::default(),
    }
}

fn bob() -> User {
    User { name: "bob".to_owned(), groups: vec!["dev".to_owned()], ..User::default() }
}

fn json(value: Option<&Value>) -> String {
    value.map(|value| String::from_utf8(to_json(value)).unwrap()).unwrap_or_default()
}

#[tokio::test]
async fn panic_has_an_event_of_its_own() {
    let log = Log::start("panic", "{level: Metadata}");
    let mut record = log.audit.open(&mut received("/version"), Some(&bob())).unwrap();

    record.request_received().await.unwrap();
    record.panicked("on purpose").await;

    let events = log.events().await;
    assert_eq!(events.len(), 2, "{events:#?}");
    assert_eq!(events[1].text_at(&["stage"]), "Panic");
    assert_eq!(
        json(events[1].get("responseStatus")),
        r#"{"metadata":{},"status":"Failure","message":"APIServer panic'd: on purpose","reason":"InternalError","code":500}"#
    );
}

#[tokio::test]
async fn request_without_a_response_has_all_events() {
    let log = Log::start("early", "{level: Metadata, omitStages: [RequestReceived]}");
    drop(log.audit.open(&mut received("/api/v1/pods?watch=1"), Some(&bob())));

    let events = log.events().await;
    let stages: Vec<_> = events.iter().map(|event| event.text_at(&["stage"])).collect();
    assert_eq!(stages, ["ResponseStarted", "ResponseComplete"]);
    assert_eq!(
        json(events[0].get("responseStatus")),
        r#"{"metadata":{},"status":"Failure","message":"Timeout: request did not complete within requested timeout - context canceled","reason":"Timeout","details":{},"code":504}"#
    );
}

#[tokio::test]
async fn blocking_log_keeps_more_events_than_the_buffer_size_of_batch_mode() {
    let log = Log::start("burst", "{level: Metadata}");

    // The task that writes the events can't run before all watches have ended.
    for _ in 0..500 {
        let watch = log.audit.open(&mut received("/api/v1/pods?watch=true"), Some(&bob())).unwrap();
        drop(watch);
    }

    let events = log.events().await;
    let completed = events.iter().filter(|event| event.text_at(&["stage"]) == "ResponseComplete");
    assert_eq!(completed.count(), 500);
}

#[tokio::test]
async fn blocking_log_keeps_a_burst_that_is_larger_than_its_queue() {
    const WATCHES: usize = 600;

    let log = Log::start("large-burst", "{level: Metadata, omitStages: [RequestReceived]}");
    // Two such events for each watch are 72 MB.
    let target = format!("/api/v1/pods?watch=true&padding={}", "x".repeat(60_000));
    let begin = async || {
        let mut watch = log.audit.open(&mut received(&target), Some(&bob())).unwrap();
        watch.request_received().await.unwrap();
        watch
    };

    let mut watches = Vec::new();
    for _ in 0..WATCHES {
        watches.push(begin().await);
    }
    drop(watches);
    // This one finds the queue full.
    drop(begin().await);

    assert_eq!(log.events().await.len(), 2 * (WATCHES + 1));
}

#[tokio::test]
async fn request_that_strict_mode_rejects_has_no_second_event() {
    let log = Log::start_in_mode("strict", "{level: Metadata}", AuditMode::BlockingStrict);
    log.audit.shutdown().await;
    std::fs::remove_dir_all(&log.directory).unwrap();

    let mut record = log.audit.open(&mut received("/version"), Some(&bob())).unwrap();
    assert_eq!(record.request_received().await, Err(crate::NotStored::Failed));
    record.responded(response::text(500, "")).await;

    assert_eq!(log.audit.counts().events, 1);
}

#[tokio::test]
async fn strict_mode_rejects_requests_while_the_log_fails_although_the_first_stage_is_omitted() {
    let rule = "{level: Metadata, omitStages: [RequestReceived]}";
    let log = Log::start_in_mode("outage", rule, AuditMode::BlockingStrict);
    let file = log.directory.join("audit.log");
    let request = async || {
        let mut record = log.audit.open(&mut received("/version"), Some(&bob())).unwrap();
        record.request_received().await?;
        record.responded(response::text(200, "ok")).await;
        Ok::<(), NotStored>(())
    };

    std::fs::remove_file(&file).unwrap();
    std::fs::create_dir(&file).unwrap();
    assert_eq!(request().await, Ok(()), "this one reveals the failure");
    assert_eq!(request().await, Err(NotStored::Failed));
    assert_eq!(request().await, Err(NotStored::Failed));

    std::fs::remove_dir(&file).unwrap();
    assert_eq!(request().await, Ok(()));
    assert_eq!(request().await, Ok(()));

    let text = std::fs::read_to_string(&file).unwrap();
    let stages = text.lines().map(|line| parse(line.as_bytes()).unwrap().text_at(&["stage"]).to_owned());
    assert_eq!(Vec::from_iter(stages), ["RequestReceived", "ResponseComplete", "ResponseComplete"]);
    std::fs::remove_dir_all(&log.directory).unwrap();
}

#[test]
fn object_that_is_too_deep_for_receivers_is_recorded_as_text() {
    let recorded = |depth: usize| {
        let mut out = Vec::new();
        event::write_object(&mut out, ("[".repeat(depth) + &"]".repeat(depth)).as_bytes());
        out[0]
    };

    assert_eq!(recorded(DEPTH_MAX - 3), b'[');
    assert_eq!(recorded(DEPTH_MAX - 2), b'"');
}

#[tokio::test]
async fn event_that_is_still_being_encoded_at_shutdown_is_stored() {
    let log = Log::start("encoding", "{level: Metadata, omitStages: [RequestReceived]}");
    let record = log.audit.open(&mut received("/version"), Some(&bob())).unwrap();

    record.run_blocking(|record| {
        std::thread::sleep(Duration::from_millis(100));
        drop(record);
    });
    assert_eq!(log.events().await.len(), 1);
}

#[tokio::test]
async fn response_in_chunks_stays_complete() {
    let log = Log::start("chunks", "{level: RequestResponse}");
    let record = log.audit.open(&mut received("/openapi/v2"), Some(&bob())).unwrap();
    let chunks = [r#"{"paths":{"#, "}}"].map(|chunk| Ok(http_body::Frame::data(bytes::Bytes::from(chunk))));
    let body =
        pintle_transport::Body::streamed(http_body_util::StreamBody::new(futures_util::stream::iter(chunks)));

    let sent = record.responded(response::bytes(200, "application/json", "").map(|_| body)).await;

    assert_eq!(sent.into_body().collect().await.unwrap().to_bytes(), r#"{"paths":{}}"#);
    assert_eq!(log.events().await.last().unwrap().text_at(&["stage"]), "ResponseComplete");
}

#[tokio::test]
async fn event_names_both_users() {
    let log = Log::start("users", "{level: Metadata, users: [bob], omitStages: [RequestReceived]}");
    let mut request = received("/api/v1/namespaces/a/pods/p");
    let record = log.audit.open(&mut request, Some(&bob())).unwrap();

    let jane =
        User { name: "jane".to_owned(), extra: vec![("a/b".to_owned(), vec!["c".to_owned()])], ..bob() };
    request.audit.unwrap().record_impersonation(&jane, "impersonate:user-info");
    request.annotations.add("example.com/key", || "value");

    let response = record.responded(response::text(200, "ok")).await;
    assert_eq!(response.status(), 200);

    let events = log.events().await;
    let event = &events[0];
    assert_eq!(json(event.get("user")), r#"{"username":"bob","groups":["dev"]}"#);
    assert_eq!(
        json(event.get("impersonatedUser")),
        r#"{"username":"jane","groups":["dev"],"extra":{"a/b":["c"]}}"#
    );

    let constraint = r#"{"impersonationConstraint":"impersonate:user-info"}"#;
    assert_eq!(json(event.get("authenticationMetadata")), constraint);
    assert_eq!(event.text_at(&["annotations", "example.com/key"]), "value");
    assert_eq!(event.text_at(&["requestReceivedTimestamp"]), "1970-01-01T00:00:01.000000Z");

    let fields = "kind apiVersion level auditID stage requestURI verb user impersonatedUser authenticationMetadata \
                  sourceIPs objectRef responseStatus requestReceivedTimestamp stageTimestamp annotations";
    let names: Vec<&str> = event.as_map().unwrap().keys().map(|name| name.as_str()).collect();
    assert_eq!(names.join(" "), fields);
}

#[tokio::test]
async fn excluded_request_has_no_record() {
    let log = Log::start("none", "{level: None, users: [bob]}, {level: Metadata}");
    let mut request = received("/version");

    assert!(log.audit.open(&mut request, Some(&bob())).is_none());
    request.annotations.add("a", || -> &str { unreachable!("the request is not audited") });
    assert!(request.audit.is_none());

    let record = log.audit.open(&mut received("/version"), None).unwrap();
    let mut response = response::text(401, "");
    record.rejected(&mut response).await;

    let events = log.events().await;
    assert_eq!(events.len(), 1);
    assert_eq!(events[0].text_at(&["stage"]), "ResponseStarted");
    assert_eq!(json(events[0].get("user")).as_str(), "{}");
}
