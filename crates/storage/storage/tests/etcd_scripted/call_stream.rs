//! Calls on the stream that our own members offer: which ones use it, and what becomes of them when it ends.

use std::sync::atomic::Ordering;
use std::time::Duration;

use pintle_storage::etcd::Etcd;
use pintle_storage::{
    Compare, Error, KeyRange, Op, RangeRequest, Reason, Revision, Storage, Txn, Urgency, with_urgency,
};
use pintle_wire::etcdserverpb as wire;
use pintle_wire::pintle::batch::call_response::Response;
use pintle_wire::pintle::batch::{CallRequest, CallResponse, Failure, Marker};
use tonic::{Code, Status};

use super::fake::{Call, Fake, header};

type Stream = Call<CallRequest, CallResponse>;

fn write() -> Txn {
    Txn::new().then(Op::put("/a", "1"))
}

async fn respond(stream: &Stream, id: u64, response: Response) {
    stream.send(CallResponse { id, response: Some(response) }).await;
}

fn written(revision: i64) -> Response {
    Response::Txn(wire::TxnResponse { header: header(revision), succeeded: true, responses: Vec::new() })
}

/// A member that offers the stream, and a client that has begun to use it.
async fn opened() -> (Fake, Etcd, Stream) {
    let mut fake = Fake::start();
    fake.script.offers_batch.store(true, Ordering::SeqCst);
    let client = fake.client();
    let mut stream = fake.batches.next().await;
    assert!(stream.wants_leader);
    respond(&stream, 0, Response::Opened(Marker {})).await;

    let probing = async { while client.revision().await != Ok(Revision::new(99)) {} };
    let responding = async {
        let id = stream.request().await.id;
        let range = wire::RangeResponse { header: header(99), ..wire::RangeResponse::default() };
        respond(&stream, id, Response::Range(range)).await;
    };
    tokio::join!(probing, responding);
    (fake, client, stream)
}

#[tokio::test]
async fn the_stream_is_not_opened_unless_it_is_offered() {
    let fake = Fake::start();
    let client = fake.client();

    client.txn(write()).await.expect("it is a unary call");
    assert!(fake.batches.is_empty());
}

#[tokio::test]
async fn the_stream_is_not_opened_through_an_http_proxy() {
    for header in ["server", "via"] {
        let fake = Fake::start();
        fake.script.offers_batch.store(true, Ordering::SeqCst);
        *fake.script.proxy_header.lock() = Some(header);

        let client = fake.client();
        for _ in 0..2 {
            client.txn(write()).await.expect("it is a unary call");
        }
        assert!(fake.batches.is_empty(), "{header}");
    }
}

#[tokio::test]
async fn responses_reach_their_callers_in_any_order() {
    let (fake, client, mut stream) = opened().await;
    let responding = async {
        let first = stream.request().await.id;
        let second = stream.request().await.id;
        let failure = Failure { code: Code::NotFound.into(), message: Error::LeaseNotFound.to_string() };
        respond(&stream, second, Response::Failure(failure)).await;
        respond(&stream, first, written(100)).await;
    };

    let (first, second, ()) = tokio::join!(biased; client.txn(write()), client.txn(write()), responding);
    assert_eq!(first.map(|response| response.revision), Ok(Revision::new(100)));
    assert_eq!(second, Err(Error::LeaseNotFound));
    assert_eq!(fake.txns(), 0);
}

#[tokio::test]
async fn the_member_learns_which_writers_do_not_come_back() {
    let (_fake, client, mut stream) = opened().await;

    for (urgency, revision) in [(Urgency::Normal, 101), (Urgency::Patient, 102)] {
        let responding = async {
            let request = stream.request().await;
            respond(&stream, request.id, written(revision)).await;
            request
        };

        let (response, received) = tokio::join!(with_urgency(urgency, client.txn(write())), responding);
        response.expect("the member responds");
        assert_eq!(received.is_one_off, urgency == Urgency::Patient);
    }
}

/// Those of a custom object with a quota: the object, its namespace, its CRD, its placement, and two for the quota.
#[tokio::test]
async fn a_write_with_the_compares_of_a_create_uses_the_stream() {
    let (fake, client, mut stream) = opened().await;
    let create = (0..6).fold(write(), |txn, number| txn.when(Compare::absent(format!("/{number}"))));

    let responding = async {
        let id = stream.request().await.id;
        respond(&stream, id, written(100)).await;
        std::future::pending::<()>().await;
    };
    tokio::select! {
        response = client.txn(create) => assert!(response.is_ok(), "{response:?}"),
        () = responding => {}
    }
    assert_eq!(fake.txns(), 0);
}

#[tokio::test]
async fn calls_that_may_be_large_or_need_no_leader_are_unary() {
    let (fake, client, _stream) = opened().await;
    let all = RangeRequest::new(KeyRange::all());
    let ranges = fake.ranges();

    client.txn(Txn::new().then(Op::put("/a", vec![0; 100_000]))).await.expect("the script responds");
    client.txn(write().otherwise(Op::Range(all.clone()))).await.expect("the script responds");
    client.txn(Txn::new().then(Op::Txn(write()))).await.expect("the script responds");
    client.range(all).await.expect("the script responds");
    client.range(RangeRequest::new(KeyRange::key("/a")).serializable()).await.expect("the script responds");
    assert_eq!((fake.txns(), fake.ranges() - ranges), (3, 2));
}

#[tokio::test]
async fn a_write_that_was_not_started_is_sent_again() {
    let (fake, client, mut stream) = opened().await;
    let closing = async {
        stream.request().await;
        respond(&stream, 0, Response::Closed(Marker {})).await;
    };

    let (outcome, ()) = tokio::join!(client.txn(write()), closing);
    assert_eq!(outcome.map(|response| response.revision), Ok(Revision::new(8)));
    assert_eq!(fake.txns(), 1);
}

#[tokio::test]
async fn a_write_is_unknown_and_a_read_is_repeated_after_any_other_end() {
    // For a unary call, the second status would mean that it had no effect.
    for status in [None, Some(Status::unavailable(Reason::NoLeader.to_string()))] {
        let (fake, client, mut stream) = opened().await;
        let ending = async move {
            stream.request().await;
            stream.request().await;
            if let Some(status) = status {
                stream.fail(status).await;
            }
        };

        let (written, read, ()) = tokio::join!(client.txn(write()), client.revision(), ending);
        assert!(matches!(written, Err(Error::Unknown(_))), "{written:?}");
        assert_eq!(read, Ok(Revision::new(7)));
        assert_eq!(fake.txns(), 0);
    }
}

#[tokio::test]
async fn a_new_connection_has_a_new_stream() {
    let mut fake = Fake::start_retiring(Duration::from_millis(200));
    fake.script.offers_batch.store(true, Ordering::SeqCst);
    let _client = fake.client();

    drop(fake.batches.next().await);
    fake.batches.next().await;
}
