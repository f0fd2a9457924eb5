//! The stream that carries many calls: the same results as unary calls, and a last message that can be trusted.

use super::members::{Members, socket, wait_listening};
use crate::fixtures::{self, get, get_all};
use futures_util::{Stream, StreamExt, stream};
use pintle_flowcontrol::memory::MemoryBudget;
use pintle_raftstore::etcd_api;
use pintle_raftstore::serve::serve;
use pintle_storage::dial::{Endpoint, Transport, dial};
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use pintle_wire::etcdserverpb::{PutRequest, RangeRequest, request_op};
use pintle_wire::pintle::batch::batch_client::BatchClient;
use pintle_wire::pintle::batch::call_request::Request;
use pintle_wire::pintle::batch::call_response::Response;
use pintle_wire::pintle::batch::{CallRequest, CallResponse, Failure, Marker};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status, Streaming};

struct Connection {
    kv: KvClient<Transport>,
    batch: BatchClient<Transport>,
    _driver: JoinSet<bool>,
}

impl Connection {
    async fn open(members: &Members) -> Connection {
        members.leader().await;
        Connection::open_at(&members.client_urls()[0]).await
    }

    async fn open_at(url: &str) -> Connection {
        let endpoint = Endpoint::parse(url).unwrap();
        let (transport, connection) = dial(&endpoint, None).await.unwrap();
        let mut driver = JoinSet::new();
        driver.spawn(async { connection.await.is_ok() });

        let kv = KvClient::with_origin(transport.clone(), endpoint.origin.clone());
        Connection { kv, batch: BatchClient::with_origin(transport, endpoint.origin), _driver: driver }
    }

    async fn stream(
        &mut self,
        calls: impl Stream<Item = CallRequest> + Send + 'static,
    ) -> Streaming<CallResponse> {
        let mut responses = self.batch.calls(calls).await.unwrap().into_inner();
        assert_eq!(next(&mut responses).await.1, Response::Opened(Marker {}));
        responses
    }

    async fn unary(&mut self, request: Request) -> Response {
        let outcome = match request {
            Request::Txn(txn) => self.kv.txn(txn).await.map(|response| Response::Txn(response.into_inner())),
            Request::Range(range) => {
                self.kv.range(range).await.map(|response| Response::Range(response.into_inner()))
            }
        };
        outcome.unwrap_or_else(|status| failure(&status))
    }
}

fn failure(status: &Status) -> Response {
    Response::Failure(Failure { code: status.code().into(), message: status.message().to_owned() })
}

async fn next(responses: &mut Streaming<CallResponse>) -> (u64, Response) {
    let response = responses.message().await.unwrap().unwrap();
    (response.id, response.response.unwrap())
}

fn txn(request: request_op::Request) -> Request {
    Request::Txn(fixtures::txn([request]))
}

fn put(key: String, lease: i64) -> Request {
    txn(request_op::Request::RequestPut(PutRequest { key: key.into(), lease, ..PutRequest::default() }))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_have_the_results_of_unary_calls() {
    let members = Members::start(1).await;
    let mut connection = Connection::open(&members).await;
    assert!(matches!(connection.unary(put("k".to_owned(), 0)).await, Response::Txn(_)));

    // None of them changes anything.
    let requests = [
        Request::Range(get("k")),
        Request::Range(RangeRequest { revision: 99, ..get("k") }),
        Request::Range(get("")),
        Request::Range(RangeRequest { serializable: true, ..get("k") }),
        txn(request_op::Request::RequestRange(get("k"))),
        put(String::new(), 0),
        put("k".to_owned(), 7),
    ];
    let calls = (0..).zip(requests.clone()).map(|(id, request)| CallRequest {
        id,
        request: Some(request),
        ..Default::default()
    });
    let mut responses = connection.stream(stream::iter(calls)).await;

    for _ in &requests {
        let (id, response) = next(&mut responses).await;
        assert_eq!(response, connection.unary(requests[id as usize].clone()).await);
    }
    assert_eq!(next(&mut responses).await.1, Response::Closed(Marker {}));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unknown_call_fails_alone_and_an_oversized_one_ends_the_stream() {
    let members = Members::start(1).await;
    let mut connection = Connection::open(&members).await;

    let mut responses =
        connection.stream(stream::iter([CallRequest { id: 5, request: None, ..Default::default() }])).await;
    assert_eq!(next(&mut responses).await, (5, failure(&Status::unimplemented("unknown type of call"))));
    assert_eq!(next(&mut responses).await.1, Response::Closed(Marker {}));

    let oversized = CallRequest { id: 1, request: Some(put("k".repeat(100_000), 0)), ..Default::default() };
    let mut responses = connection.stream(stream::iter([oversized])).await;
    assert_eq!(responses.message().await.unwrap_err().code(), Code::OutOfRange);
    assert_eq!(members.node(0).revision(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_that_wait_for_the_client_count_against_the_memory_budget() {
    const VALUE_BYTES: usize = 256 << 10;
    const CALLS: usize = 256;

    let members = Members::start(1).await;
    members.node(0).put(fixtures::put("k", vec![0; VALUE_BYTES])).await.unwrap();

    let budget = Arc::new(MemoryBudget::default());
    let listener = socket("http").await.with_memory_budget(Arc::clone(&budget), members.node(0).clone());
    let url = listener.url.clone();
    let options = etcd_api::Options { progress_interval: Duration::from_secs(1), ..Default::default() };
    let routes = etcd_api::routes(members.node(0).clone(), options);
    let mut serving = JoinSet::new();
    serving.spawn(serve(listener, None, routes, CancellationToken::new()));
    wait_listening(&url).await;

    let mut connection = Connection::open_at(&url).await;
    let read = txn(request_op::Request::RequestRange(get("k")));
    let calls = (0..)
        .map(move |id| CallRequest { id, request: Some(read.clone()), ..Default::default() })
        .take(CALLS);
    let _unread = connection.stream(stream::iter(calls)).await;

    // The client's window takes a few of them.
    eventually!(budget.used() >= CALLS / 2 * VALUE_BYTES).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_stops_responds_to_every_call_that_it_has_started() {
    let members = Members::start(1).await;
    let mut connection = Connection::open(&members).await;
    let calls =
        (0..2000).map(|id| CallRequest { id, request: Some(put(id.to_string(), 0)), ..Default::default() });
    let mut responses = connection.stream(stream::iter(calls).chain(stream::pending())).await;

    let mut responded = BTreeSet::new();
    let mut acknowledged = BTreeSet::new();
    loop {
        let (id, response) = next(&mut responses).await;
        members.node(0).end_streams();
        match response {
            Response::Closed(_) => break,
            Response::Txn(_) => {
                acknowledged.insert(id.to_string());
            }
            // A slow machine may let a write time out.
            _ => {}
        }
        assert!(responded.insert(id.to_string()));
    }

    let stored = members.node(0).range(&get_all()).await.unwrap().kvs;
    let stored: BTreeSet<String> =
        stored.iter().map(|kv| String::from_utf8_lossy(&kv.key).into_owned()).collect();
    assert!(acknowledged.is_subset(&stored) && stored.is_subset(&responded));

    let rejected = connection.batch.calls(stream::pending()).await.unwrap_err();
    assert_eq!(rejected.code(), Code::Unavailable);
}
