//! Two scripted members: which calls are retried on the other one.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::{FutureExt, StreamExt};
use pintle_launcher::Relay;
use pintle_storage::etcd::{Features, Options};
use pintle_storage::{Error, KeyRange, Op, RangeRequest, Reason, Revision, Storage, Txn};
use pintle_wire::etcdserverpb::{RangeResponse, TxnResponse};
use tonic::Status;

use super::fake::{Fake, SHORT_TIMEOUT, free_address, header, two, until};
use super::watches::{accept, accept_stream, everything};
use crate::new_client;

/// A timeout that no test reaches.
const HOUR: Duration = Duration::from_secs(3600);

fn write() -> Txn {
    Txn::new().then(Op::put("/a", "1"))
}

fn fail_all(fake: &Fake, text: &'static str) {
    fake.on_txn(move |_| Some(Err(Status::unavailable(text))));
    fake.on_range(move |_| Some(Err(Status::unavailable(text))));
}

#[tokio::test]
async fn request_rejected_without_leader_is_retried_on_other_member() {
    for error in ["etcdserver: no leader", "etcdserver: rpc not supported for learner"] {
        let (first, second, client) = two(|options| options).await;
        // Both members are tried, whichever is preferred.
        fail_all(&first, error);
        client.txn(write()).await.expect("the other member applies it");
        assert_eq!(client.revision().await, Ok(Revision::new(7)));

        drop(first);
        client.txn(write()).await.expect("the other member applies it");
        assert_eq!(second.txns(), 2);
    }
}

#[tokio::test]
async fn read_without_space_goes_to_each_member_once() {
    let (first, second, client) = two(|options| options).await;
    for fake in [&first, &second] {
        fake.on_range(|_| Some(Err(Status::resource_exhausted(Error::NoSpace.to_string()))));
    }

    let before = (first.ranges(), second.ranges());
    assert_eq!(client.revision().await, Err(Error::NoSpace));
    assert_eq!((first.ranges(), second.ranges()), (before.0 + 1, before.1 + 1));
}

#[tokio::test]
async fn unknown_write_is_not_retried_on_other_member() {
    let (first, second, client) = two(|options| options).await;
    for error_text in [
        "etcdserver: request timed out",
        "etcdserver: leader changed",
        "etcdserver: server stopped",
        "unknown",
    ] {
        fail_all(&first, error_text);
        fail_all(&second, error_text);

        let before = first.txns() + second.txns();
        let error = client.txn(write()).await.expect_err("both members fail");
        assert!(error.may_have_applied(), "{error:?}");
        assert_eq!(first.txns() + second.txns(), before + 1, "{error_text}");
    }
}

#[tokio::test]
async fn read_is_retried_on_all_members_until_timeout() {
    // The timeout may interrupt the last round, or on a stalled machine the first. Such a run shows nothing.
    let mut runs = Vec::new();
    for _ in 0..50 {
        let (first, second, client) =
            two(|options| Options { range_timeout: Duration::from_millis(400), ..options }).await;
        fail_all(&first, "etcdserver: leader changed");
        fail_all(&second, "etcdserver: leader changed");

        let outcome = client.range(RangeRequest::new(KeyRange::all())).await;
        let has_last_error = outcome == Err(Error::NotApplied(Reason::LeaderChanged));
        if has_last_error && first.ranges() == second.ranges() && first.ranges() > 1 {
            return;
        }
        assert!(has_last_error || outcome == Err(Error::NotApplied(Reason::TimedOut)), "{outcome:?}");
        runs.push((outcome, first.ranges(), second.ranges()));
    }
    panic!("no run has asked both members repeatedly, and returned their error: {runs:?}");
}

#[tokio::test]
async fn rejected_request_is_not_retried() {
    let (first, second, client) = two(|options| options).await;
    for fake in [&first, &second] {
        fake.on_range(|_| {
            Some(Err(Status::out_of_range("etcdserver: mvcc: required revision is a future revision")))
        });
    }

    let read = RangeRequest::new(KeyRange::key("/a")).at(Revision::new(100));
    assert_eq!(client.range(read).await, Err(Error::FutureRevision));
    assert_eq!(first.ranges() + second.ranges(), 1);
}

#[tokio::test]
async fn read_is_retried_before_timeout_of_silent_member() {
    let (first, second, client) = two(|options| Options { call_timeout: SHORT_TIMEOUT, ..options }).await;
    first.on_range(|_| None);
    assert_eq!(client.revision().await, Ok(Revision::new(7)));
    assert_eq!(second.ranges(), 1);
}

/// As when its machine has lost power: the connection stays open.
#[tokio::test]
async fn new_writes_avoid_a_silent_member() {
    let (first, second, client) = two(|options| options).await;
    first.on_txn(|_| None);
    second.on_txn(|_| None);

    let next_write = async {
        until(|| first.txns() + second.txns() == 1).await;
        let (silent, idle) = if first.txns() == 1 { (&first, &second) } else { (&second, &first) };
        idle.on_txn(|_| {
            Some(Ok(TxnResponse { header: header(9), succeeded: true, ..TxnResponse::default() }))
        });
        // In steps, so that a pause of the process does not use up the second in which the client judges the member.
        for _ in 0..20 {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }

        client.txn(write()).await.expect("the other member applies it");
        assert_eq!((silent.txns(), idle.txns()), (1, 1));
    };
    tokio::select! {
        result = client.txn(write()) => panic!("the member does not respond: {result:?}"),
        () = next_write => {}
    }
}

#[tokio::test]
async fn read_is_retried_on_other_member_after_connection_loss() {
    let (first, second, client) = two(|options| options).await;
    first.on_range(|_| None);
    second.on_range(|_| None);

    let call = client.revision();
    let kill = async {
        until(|| first.ranges() + second.ranges() == 1).await;
        let (busy, idle) = if first.ranges() == 1 { (first, second) } else { (second, first) };
        idle.on_range(|_| Some(Ok(RangeResponse { header: header(9), ..RangeResponse::default() })));
        drop(busy);
        idle
    };

    let (result, _idle) = tokio::join!(call, kill);
    assert_eq!(result, Ok(Revision::new(9)));
}

#[tokio::test]
async fn unreachable_member_is_skipped() {
    let gone = Fake::start();
    let running = Fake::start();
    let options = Options::new([gone.endpoint(), running.endpoint()]);
    drop(gone);
    let client = new_client(options);

    for _ in 0..3 {
        client.txn(write()).await.expect("the one that is there takes it");
    }
    assert_eq!((running.txns(), client.connected()), (3, 1));
}

#[tokio::test]
async fn concurrent_calls_are_spread_over_members() {
    let (first, second, client) = two(|options| options).await;
    first.on_range(|_| None);
    second.on_range(|_| None);

    let calls = (0..100).map(|_| client.revision());
    let waiting = futures_util::future::join_all(calls);
    let counted = until(|| first.ranges() + second.ranges() == 100);
    tokio::select! {
        _ = waiting => panic!("the member does not respond"),
        () = counted => {}
    }
    assert!(first.ranges() >= 30 && second.ranges() >= 30, "{} and {}", first.ranges(), second.ranges());
}

#[tokio::test]
async fn progress_requires_reliable_versions_on_all_members() {
    let new = Fake::start();
    let old = Fake::start();
    *old.script.version.lock() = "3.5.12";

    let client = new_client(new.options());
    assert_eq!(client.features(), Features { progress: false }, "no member has responded yet");
    until(|| client.connected() == 1).await;
    assert_eq!(client.features(), Features { progress: true });

    let both = new_client(Options::new([new.endpoint(), old.endpoint()]));
    until(|| both.connected() == 2).await;
    assert_eq!(both.features(), Features { progress: false });
}

/// The member responds, but does not apply new entries.
#[tokio::test]
async fn watches_move_from_lagging_member() {
    let (mut first, mut second, client) =
        two(|options| Options { lag_timeout: Duration::from_millis(300), ..options }).await;

    let member = async {
        let (mut call, index) = tokio::select! {
            call = first.watches.next() => (call, 0),
            call = second.watches.next() => (call, 1),
        };
        accept(&mut call, 7).await;
        (call, index)
    };

    let from = || everything().from(Revision::new(8));
    let (watch, (mut call, index)) = tokio::join!(client.watch(from()), member);
    let mut watch = watch.expect("it is opened");
    let (lagging, mut current) = if index == 0 { (first, second) } else { (second, first) };

    // Both members have the same revision while nothing is written.
    tokio::time::sleep(Duration::from_millis(600)).await;
    assert!(watch.next().now_or_never().is_none());

    current.script.revision.store(8, Ordering::SeqCst);
    assert_eq!(watch.next().await, Some(Err(Error::LeaderLost)));
    call.closed_by_client().await;

    let (watch, _stream) = tokio::join!(client.watch(from()), accept_stream(&mut current, 8));
    assert!(watch.is_ok());
    assert!(lagging.watches.is_empty());
}

/// A status makes a member measure its files, which is too much work for four times a second.
#[tokio::test]
async fn quiet_member_is_not_asked_for_its_status() {
    let (first, second, client) =
        two(|options| Options { lag_timeout: Duration::from_secs(3600), ..options }).await;
    first.on_txn(|_| None);
    second.on_txn(|_| None);
    let statuses = || [&first, &second].map(|member| member.script.statuses.load(Ordering::SeqCst));
    let before = statuses();

    let unanswered = tokio::time::timeout(Duration::from_secs(1), client.txn(write())).await;

    assert!(unanswered.is_err(), "{unanswered:?}");
    assert_eq!(statuses(), before);
}

#[tokio::test]
async fn watch_and_read_leave_a_frozen_member_before_any_timeout() {
    let mut frozen = Fake::start();
    let relay = Relay::start([127, 0, 0, 1], &[frozen.address()]).await.unwrap();
    let other = free_address();
    let options = Options::new([format!("http://{}", relay.address()), format!("http://{other}")]);
    let client = new_client(Options { call_timeout: HOUR, lag_timeout: HOUR, ..options });

    // The other member starts later, so that the watch begins on the first.
    let (watch, _stream) =
        tokio::join!(client.watch(everything().from(Revision::new(8))), accept_stream(&mut frozen, 7));
    let other = Fake::start_at(other);
    other.on_range(|_| Some(Ok(RangeResponse { header: header(9), ..RangeResponse::default() })));
    until(|| client.connected() == 2).await;
    // As with a frozen process, the connection stays open, and nothing passes.
    relay.cut();

    // So many reads are spread over both members.
    let revisions = futures_util::future::join_all((0..100).map(|_| client.revision())).await;
    assert_eq!(revisions, vec![Ok(Revision::new(9)); 100]);
    assert_eq!(watch.unwrap().next().await, Some(Err(Error::LeaderLost)));
    assert_eq!(client.connected(), 2, "keepalives have not closed the connection yet");
}

/// As when a firewall drops the packets to the client port of the leader, which goes on leading.
#[tokio::test]
async fn write_does_not_wait_for_a_silent_member_while_the_cluster_serves() {
    let hidden = Fake::start();
    hidden.on_txn(|_| None);
    let relay = Relay::start([127, 0, 0, 1], &[hidden.address()]).await.unwrap();
    let other = free_address();
    let options = Options::new([format!("http://{}", relay.address()), format!("http://{other}")]);
    let client = new_client(Options { call_timeout: HOUR, lag_timeout: HOUR, ..options });

    // The other member starts later, so that the write goes to the first.
    let cutting = async {
        until(|| hidden.txns() == 1).await;
        let other = Fake::start_at(other);
        until(|| client.connected() == 2).await;
        relay.cut();
        other
    };
    let (outcome, other) = tokio::join!(client.txn(write()), cutting);

    assert_eq!(outcome.unwrap_err(), Error::Unknown(Reason::TimedOutByConnectionLoss));
    assert_eq!(other.txns(), 0, "the write is not repeated");
    client.txn(write()).await.expect("the other member applies the next write");
}

/// etcd checks for a leader only when a read arrives.
#[tokio::test]
async fn read_leaves_a_member_that_has_lost_its_leader_before_any_timeout() {
    let (first, second, client) =
        two(|options| Options { call_timeout: HOUR, lag_timeout: HOUR, ..options }).await;
    first.on_range(|_| None);
    second.on_range(|_| None);

    let cutting = async {
        until(|| first.ranges() + second.ranges() == 1).await;
        let (cut_off, other) = if first.ranges() == 1 { (&first, &second) } else { (&second, &first) };
        other.on_range(|_| Some(Ok(RangeResponse { header: header(9), ..RangeResponse::default() })));
        cut_off.script.leader.store(0, Ordering::SeqCst);
    };

    let (revision, ()) = tokio::join!(client.revision(), cutting);
    assert_eq!(revision, Ok(Revision::new(9)));
}

#[tokio::test]
async fn watch_is_opened_after_an_election() {
    let mut fake = Fake::start();
    let client = fake.client();
    let open = client.watch(everything());
    let member = async {
        for _ in 0..3 {
            fake.watches.next().await.fail(Status::unavailable("etcdserver: no leader")).await;
        }
        accept_stream(&mut fake, 7).await
    };
    let (opened, _call) = tokio::join!(open, member);
    assert!(opened.is_ok());
}

#[tokio::test]
async fn watch_rejected_by_a_member_is_opened_on_other() {
    let (mut first, mut second, client) = two(|options| options).await;
    let open = client.watch(everything());

    let member = async {
        let (failing, healthy) = tokio::select! {
            call = first.watches.next() => (call, &mut second),
            call = second.watches.next() => (call, &mut first),
        };
        failing.fail(Status::unavailable("etcdserver: no leader")).await;
        accept_stream(healthy, 7).await
    };

    let (opened, _call) = tokio::join!(open, member);
    assert!(opened.is_ok());
}
