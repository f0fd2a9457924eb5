//! Calls to one scripted member: timeouts, lost connections, and retries.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use pintle_storage::etcd::Options;
use pintle_storage::{Compare, Error, KeyRange, Limits, Op, RangeRequest, Reason, Revision, Storage, Txn};
use tonic::Status;

use super::fake::{Fake, SHORT_TIMEOUT, free_address, until};
use super::watches::{events, everything, open_stream, revisions};
use crate::new_client;

fn write() -> Txn {
    Txn::new().when(Compare::absent("/a")).then(Op::put("/a", "1"))
}

fn read() -> RangeRequest {
    RangeRequest::new(KeyRange::key("/a"))
}

#[tokio::test]
async fn unreachable_member_is_named_in_error() {
    let endpoint = format!("http://{}", free_address());
    let client = new_client(Options { call_timeout: SHORT_TIMEOUT, ..Options::new([endpoint.as_str()]) });

    let error = client.txn(write()).await.expect_err("no member is running");
    assert!(
        matches!(&error, Error::NotApplied(Reason::Unavailable(message)) if message.contains(&endpoint)),
        "{error:?}"
    );
}

#[tokio::test]
async fn write_is_unknown_and_read_is_retried_after_connection_loss() {
    for writes in [true, false] {
        let fake = Fake::start();
        fake.on_txn(|_| None);
        let client = fake.client();
        let txn = if writes { write() } else { Txn::new().then(Op::get("/a")) };

        let call = client.txn(txn);
        let restart = async {
            until(|| fake.txns() == 1).await;
            let address = fake.address();
            drop(fake);
            Fake::start_at(address)
        };
        let (result, restarted) = tokio::join!(call, restart);

        match result {
            Err(Error::Unknown(Reason::Unavailable(why))) if writes => {
                assert!(why.starts_with("the connection to the etcd member failed: "), "{why}");
            }
            Ok(_) if !writes => {}
            other => panic!("writes: {writes}: {other:?}"),
        }
        assert_eq!(restarted.txns(), usize::from(!writes));
    }
}

#[tokio::test]
async fn timeout_of_write_is_unknown_and_of_read_not_applied() {
    let fake = Fake::start();
    fake.on_txn(|_| None);
    fake.on_range(|_| None);
    let client = new_client(Options { call_timeout: Duration::from_millis(200), ..fake.options() });
    until(|| client.connected() == 1).await;

    assert_eq!(client.txn(write()).await, Err(Error::Unknown(Reason::TimedOut)));
    assert_eq!(client.range(read()).await, Err(Error::NotApplied(Reason::TimedOut)));
}

/// Fails this many times, then responds as before.
fn fail_first(fake: &Fake, times: usize, error: &Status) {
    let usual_txn = fake.script.txn.lock().clone();
    let usual_range = fake.script.range.lock().clone();

    let left = AtomicUsize::new(times);
    let error = error.clone();
    let fails = Arc::new(move || left.fetch_update(SeqCst, SeqCst, |left| left.checked_sub(1)).is_ok());
    let txn_fails = Arc::clone(&fails);
    let txn_error = error.clone();

    fake.on_txn(move |txn| if txn_fails() { Some(Err(txn_error.clone())) } else { usual_txn(txn) });
    fake.on_range(move |range| if fails() { Some(Err(error.clone())) } else { usual_range(range) });
}

#[tokio::test]
async fn calls_are_retried_during_an_election() {
    let no_leader = Status::unavailable("etcdserver: no leader");
    let dropped = Status::unknown("raft proposal dropped");
    for error in [no_leader, dropped] {
        let fake = Fake::start();
        let client = fake.client();

        fail_first(&fake, 3, &error);
        client.txn(write()).await.expect("a write that was not proposed is sent again");
        assert_eq!(fake.txns(), 4);

        fail_first(&fake, 3, &error);
        assert_eq!(client.revision().await, Ok(Revision::new(7)));
        assert_eq!(fake.ranges(), 4);
    }
}

#[tokio::test]
async fn possibly_proposed_write_is_not_retried_but_read_is() {
    let fake = Fake::start();
    let client = fake.client();
    let timed_out = Status::unavailable("etcdserver: request timed out");

    fail_first(&fake, 1, &timed_out);
    assert_eq!(client.txn(write()).await, Err(Error::Unknown(Reason::TimedOut)));

    fail_first(&fake, 1, &timed_out);
    client.range(read()).await.expect("the read is sent again");
    assert_eq!((fake.txns(), fake.ranges()), (1, 2));
}

#[tokio::test]
async fn permanent_errors_are_not_retried() {
    let fake = Fake::start();
    let client = fake.client();
    for error in
        [Status::permission_denied("etcdserver: permission denied"), Status::resource_exhausted("unknown")]
    {
        let before = fake.ranges();
        fail_first(&fake, 2, &error);
        assert!(client.range(read()).await.is_err_and(|error| error.may_retry()));
        assert_eq!(fake.ranges(), before + 1);
    }
}

#[tokio::test]
async fn calls_wait_for_a_restarting_member() {
    let fake = Fake::start();
    let address = fake.address();
    let client = fake.client();
    client.revision().await.expect("the member responds");

    drop(fake);
    until(|| client.connected() == 0).await;

    let restart = async {
        tokio::time::sleep(Duration::from_millis(300)).await;
        Fake::start_at(address)
    };
    let (written, _fake) = tokio::join!(client.txn(write()), restart);
    written.expect("it was not sent before");
}

#[tokio::test]
async fn compacted_revision_is_above_the_requested() {
    let fake = Fake::start();
    let compacted = "etcdserver: mvcc: required revision has been compacted";
    fake.on_range(move |_| Some(Err(Status::out_of_range(compacted))));
    let client = fake.client();
    let result = client.range(read().at(Revision::new(4))).await;
    assert_eq!(result, Err(Error::Compacted { revision: Revision::new(5) }));
}

#[tokio::test]
async fn invalid_requests_are_not_sent() {
    let fake = Fake::start();
    let limits = Limits { request_bytes: 1000, txn_ops: 2 };
    let client = new_client(Options { limits, ..fake.options() });

    let large = Txn::new().then(Op::put("/a", vec![0; 1000]));
    assert_eq!(client.txn(large).await, Err(Error::TooLarge));

    let many = Txn::new().then(Op::get("/a")).then(Op::get("/b")).then(Op::get("/c"));
    assert_eq!(client.txn(many).await, Err(Error::TooManyOps));

    assert_eq!(client.range(RangeRequest::new(KeyRange::key(""))).await, Err(Error::EmptyKey));
    assert_eq!((fake.txns(), fake.ranges()), (0, 0));
}

#[tokio::test]
async fn only_serializable_reads_do_not_require_a_leader() {
    let fake = Fake::start();
    let client = fake.client();

    client.txn(write()).await.expect("the member responds");
    client.range(read()).await.expect("the member responds");
    assert_eq!(*fake.script.wanted_leader.lock(), (true, true));

    client.range(read().serializable()).await.expect("the member responds");
    assert_eq!(*fake.script.wanted_leader.lock(), (false, true));
}

#[tokio::test]
async fn write_response_without_header_is_unknown() {
    let fake = Fake::start();
    fake.on_txn(|_| Some(Ok(pintle_wire::etcdserverpb::TxnResponse::default())));
    let error = fake.client().txn(write()).await.expect_err("the response has no header");
    assert!(error.may_have_applied(), "{error:?}");
}

#[tokio::test]
async fn client_reconnects_to_restarted_member() {
    let fake = Fake::start();
    let address = fake.address();
    let client = new_client(Options { call_timeout: SHORT_TIMEOUT, ..fake.options() });
    assert_eq!(client.revision().await, Ok(Revision::new(7)));

    drop(fake);
    until(|| client.connected() == 0).await;
    assert!(client.revision().await.is_err_and(|error| error.may_retry()));

    let _fake = Fake::start_at(address);
    while client.revision().await != Ok(Revision::new(7)) {}
}

#[tokio::test]
async fn calls_succeed_when_old_connections_are_closed() {
    let mut fake = Fake::start_retiring(Duration::from_millis(150));
    let client = fake.client();
    let (mut watch, id, call) = open_stream(&mut fake, &client, everything()).await;

    // Long enough for several connections to grow old, in use and idle.
    for round in 0..30 {
        client.txn(write()).await.expect("it is taken");
        client.revision().await.expect("the member responds");
        tokio::time::sleep(Duration::from_millis(round * 2)).await;
    }

    call.send(events(id, &[8], 1)).await;
    assert_eq!(revisions(&mut watch).await, [8], "what was under way goes on");
}
