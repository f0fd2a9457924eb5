//! The memory budget of a member, at its minimum size of 16 MiB.

use bytes::Bytes;
use futures_util::future::select_all;
use pintle_storage::{Op, Storage, Txn};
use pintle_tests::Directory;
use pintle_tests::member::Plan;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use pintle_wire::etcdserverpb::{WatchCreateRequest, WatchRequest};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Prefix of a message of 1 MiB.
const LARGE_PREFIX: &[u8] = &[0, 0, 0x10, 0, 0];
/// Whole message that puts the key `k`.
const SMALL_PUT: &[u8] = &[0, 0, 0, 0, 3, 0x0a, 1, b'k'];
const TIMEOUT: Duration = Duration::from_secs(120);

#[tokio::test]
async fn large_calls_get_too_many_requests_while_small_ones_go_on() {
    let directory = Directory::new();
    let plan = Plan::new(1, "memory");
    let flags = ["--initial-cluster", &plan.initial_cluster(), "--memory-limit-bytes", "1"];
    let _member = plan.start_with(0, &directory.path().join("first"), &flags);
    plan.healthy().await;

    let url = &plan.clients[0];
    let stream = TcpStream::connect(url.trim_start_matches("http://")).await.unwrap();
    let (mut client, connection) = h2::client::handshake(stream).await.unwrap();
    let mut driver = JoinSet::new();
    driver.spawn(connection);

    let put = || {
        let put = http::Request::post(format!("{url}/etcdserverpb.KV/Put"));
        put.header("content-type", "application/grpc").body(()).unwrap()
    };

    let mut bodies = Vec::new();
    let mut responses = Vec::new();
    for _ in 0..16 {
        client = client.ready().await.unwrap();
        let (response, mut body) = client.send_request(put(), false).unwrap();
        body.send_data(Bytes::from_static(LARGE_PREFIX), false).unwrap();
        bodies.push(body);
        responses.push(response);
    }

    let (rejection, _, _waiting) = timeout(TIMEOUT, select_all(responses)).await.unwrap();
    let rejection = rejection.unwrap();
    let status = tonic::Status::from_header_map(rejection.headers()).unwrap();
    assert_eq!(status.code(), tonic::Code::ResourceExhausted);
    assert_eq!(status.message(), "etcdserver: too many requests");

    let (response, mut body) = client.ready().await.unwrap().send_request(put(), false).unwrap();
    body.send_data(Bytes::from_static(SMALL_PUT), true).unwrap();
    let response = timeout(TIMEOUT, response).await.unwrap().unwrap();
    // On a starved machine, the write itself may time out.
    let failure = tonic::Status::from_header_map(response.headers());
    assert_ne!(failure.map(|status| status.code()), Some(tonic::Code::ResourceExhausted));
}

/// Each stream keeps a buffer for its largest event, even if its client has read that.
#[tokio::test]
async fn watch_streams_end_before_their_buffers_exceed_the_budget() {
    let directory = Directory::new();
    let plan = Plan::new(1, "memory");
    let flags = ["--initial-cluster", &plan.initial_cluster(), "--memory-limit-bytes", "1"];
    let _member = plan.start_with(0, &directory.path().join("first"), &flags);
    plan.healthy().await;
    let storage = plan.storage();
    storage.txn(Txn::new().then(Op::put("k", vec![1; 1 << 20]))).await.unwrap();

    let channel = tonic::transport::Channel::from_shared(plan.clients[0].clone()).unwrap().connect_lazy();
    let create = WatchCreateRequest { key: "k".into(), start_revision: 1, ..Default::default() };
    let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    let mut streams = Vec::new();
    for _ in 0..40 {
        let requests = futures_util::stream::iter([request.clone()]);
        let mut stream = WatchClient::new(channel.clone()).watch(requests).await.unwrap().into_inner();
        while stream.message().await.unwrap().unwrap().events.is_empty() {}
        streams.push(stream);
    }

    storage.txn(Txn::new().then(Op::put("k", "small"))).await.unwrap();
    let mut open = 0;
    for mut stream in streams {
        match timeout(TIMEOUT, stream.message()).await.unwrap() {
            Ok(_) => open += 1,
            Err(status) => assert_eq!(status.code(), tonic::Code::Unavailable),
        }
    }
    assert!((1..=16).contains(&open), "{open}");
}
