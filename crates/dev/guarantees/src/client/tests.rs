//! The client against a server with prepared responses.

use super::*;
use crate::history::WatchEnd;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use serde_json::json;
use std::collections::VecDeque;

/// Status code and body. The code 0 stands for a lost response.
#[derive(Debug)]
struct Prepared(Mutex<VecDeque<(u16, String)>>);

impl Connection for Prepared {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<http::Response<Body>, SendError>> {
        let (code, body) = self.0.lock().pop_front().unwrap_or_else(|| panic!("unexpected {request:?}"));

        Box::pin(async move {
            if code == 0 {
                return Err(SendError::NoResponse("lost".to_owned()));
            }
            let pieces: Vec<Bytes> = body.as_bytes().chunks(5).map(Bytes::copy_from_slice).collect();
            Ok(http::Response::builder().status(code).body(stream::iter(pieces).map(Ok).boxed()).unwrap())
        })
    }
}

fn client(responses: &[(u16, &dyn ToString)]) -> Client {
    let responses = responses.iter().map(|(code, body)| (*code, body.to_string())).collect();
    let server: Arc<dyn Connection> = Arc::new(Prepared(Mutex::new(responses)));
    let shared = Shared::new(vec![server], Options::new(7, "test".to_owned()));

    Client::new(Arc::new(shared), Scenario::Finalizers, 0)
}

fn writes(client: &Client) -> Vec<Call> {
    let calls = client.shared.history.recording(client.options().clone()).calls;

    calls.into_iter().filter(Call::is_write).collect()
}

fn namespace(name: &str, seed: &str) -> Value {
    json!({"metadata": {"name": name, "uid": format!("uid-{name}"), "labels": {"chaos.pintle.dev/seed": seed}}})
}

#[tokio::test]
async fn a_namespace_of_an_earlier_run_is_an_error_and_is_left_alone() {
    let mut client = client(&[(200, &namespace("test-a", "7"))]);

    let error = client.create_namespace("a").await.unwrap_err();
    client.delete_namespaces().await.unwrap();

    assert!(error.to_string().contains("test-a exists already"), "{error}");
    assert!(writes(&client).is_empty());
}

#[tokio::test]
async fn the_label_tells_a_lost_response_from_a_lost_race() {
    let mut lost_response = client(&[(404, &""), (0, &""), (409, &""), (200, &namespace("test-a", "7"))]);
    assert_eq!(lost_response.create_namespace("a").await.unwrap(), "test-a");

    let mut lost_race = client(&[(404, &""), (409, &""), (200, &namespace("test-a", "8"))]);
    lost_race.create_namespace("a").await.unwrap_err();
}

#[tokio::test]
async fn cleaning_up_removes_only_own_namespaces_and_finalizers() {
    let namespaces = json!({"items": [namespace("earlier-a", "7"), namespace("test-a", "7")]});
    let finalizers = [format!("{DOMAIN}hold"), "example.com/hold".to_owned()];
    let objects =
        json!({"items": [{"metadata": {"name": "x", "resourceVersion": "5", "finalizers": finalizers}}]});
    let remaining = json!({"items": [namespace("earlier-a", "7")]});
    let mut client = client(&[
        (404, &""),
        (201, &""),
        (201, &""),
        (200, &namespaces),
        (200, &""),
        (200, &objects),
        (200, &""),
        (200, &remaining),
    ]);

    client.create_namespace("a").await.unwrap();
    client.create("/api/v1/namespaces/test-a/configmaps", json!({})).await.unwrap();
    client.delete_namespaces().await.unwrap();

    let [_, _, delete, patch] = &writes(&client)[..] else { panic!("{:?}", writes(&client)) };
    assert_eq!(delete.target, "/api/v1/namespaces/test-a");
    assert_eq!(delete.request(), json!({"preconditions": {"uid": "uid-test-a"}}));
    assert_eq!(patch.target, "/api/v1/namespaces/test-a/configmaps/x");
    assert_eq!(
        patch.request(),
        json!({"metadata": {"resourceVersion": "5", "finalizers": ["example.com/hold"]}})
    );
}

#[tokio::test(start_paused = true)]
async fn cleaning_up_goes_on_after_a_forbidden_resource_and_after_an_error() {
    let namespaces = json!({"items": [namespace("test-a", "7"), namespace("test-b", "7")]});
    let created: [(u16, &dyn ToString); 5] = [(404, &""), (201, &""), (404, &""), (201, &""), (403, &"")];
    let forbidden: &[(u16, &dyn ToString)] =
        &[(200, &namespaces), (200, &""), (403, &""), (200, &""), (200, &r#"{"items": []}"#)];
    let protected: &[(u16, &dyn ToString)] = &[(200, &namespaces), (422, &""), (200, &"")];

    for (responses, is_clean) in [(forbidden, true), (protected, false)] {
        let mut client = client(&[&created, responses].concat());
        client.create_namespace("a").await.unwrap();
        client.create_namespace("b").await.unwrap();
        client.send(Request::create("/api/v1/namespaces/test-a/services", json!({}))).await;

        assert_eq!(client.delete_namespaces().await.is_ok(), is_clean);
        assert_eq!(writes(&client).last().unwrap().target, "/api/v1/namespaces/test-b");
    }
}

#[tokio::test(start_paused = true)]
async fn rejections_are_not_final_soon_after_a_failure() {
    let rejections: [(u16, &dyn ToString); MAX_REJECTIONS] = [(403, &""); MAX_REJECTIONS];
    client(&rejections).require(Request::get("/"), &[]).await.unwrap_err();

    let mut responses = Vec::from(rejections);
    responses.insert(0, (0, &""));
    responses.push((200, &""));
    client(&responses).require(Request::get("/"), &[]).await.unwrap();
}

#[tokio::test]
async fn a_watch_records_whole_events_only() {
    let mut client = client(&[(200, &"{\"type\":\"ADDED\"}\n{\"type\":\"DELETED\"}\n{\"type\":")]);
    let mut events = client.watch(Request::get("/")).await.1.unwrap();

    assert_eq!(events.next().await, Some(json!({"type": "ADDED"})));
    assert_eq!(events.next().await, Some(json!({"type": "DELETED"})));
    assert_eq!(events.next().await, None);

    let watches = client.shared.history.recording(client.options().clone()).watches;
    assert_eq!(watches[0].events.len(), 2);
    assert_eq!(watches[0].end, WatchEnd::Ended);
}

#[tokio::test]
async fn a_watch_in_protobuf_is_recorded_as_json() {
    let event = b"\0\0\0\x1c\x0a\x05ADDED\x12\x13\x0a\x11k8s\0\x0a\x09\x0a\x02v1\x12\x03Pod\x12\x00";
    let bytes = [&event[..], b"\0\0\0\x01\xff", &event[..9]].concat();
    let body = stream::iter(bytes).map(|byte| Ok(Bytes::from(vec![byte]))).boxed();
    let content_type = format!("{};stream=watch", protobuf::MEDIA_TYPE);
    let response = http::Response::builder().header("content-type", content_type).body(body).unwrap();

    let history = Arc::new(History::new());
    let mut events = Events::new(history.clone(), history.begin_watch(CallId(0)), response);

    let added = events.next().await.unwrap();
    assert!(added["type"] == "ADDED" && protobuf::is_marked(&added["object"]), "{added}");
    assert_eq!(events.next().await, Some(Value::Null));
    assert_eq!(events.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn cleaning_up_removes_only_own_crds() {
    let both = json!({"items": [namespace("earlier", "7"), namespace("own", "7")]});
    let remaining = json!({"items": [namespace("earlier", "7")]});
    let mut client =
        client(&[(200, &""), (404, &""), (201, &""), (200, &both), (200, &""), (200, &remaining)]);

    client.create_crd(json!({"metadata": {"name": "earlier"}})).await.unwrap_err();
    client.create_crd(json!({"metadata": {"name": "own"}})).await.unwrap();
    client.delete_crds().await.unwrap();

    let [_, delete] = &writes(&client)[..] else { panic!("{:?}", writes(&client)) };
    assert_eq!(delete.target, format!("{CRDS}/own"));
}

#[test]
fn a_call_of_a_stopped_client_is_unknown_until_the_end() {
    let mut client = client(&[]);
    drop(client.begin(&Request::create("/", json!({}))));
    let later = client.shared.history.now();

    let call = &writes(&client)[0];
    assert!(call.is_unknown());
    assert!(call.ended > later);
}
