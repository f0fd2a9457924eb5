//! Lease keep-alives on their shared stream.

use std::time::Duration;

use pintle_storage::etcd::Options;
use pintle_storage::{Error, Lease, LeaseId, Reason, Storage};
use pintle_wire::etcdserverpb as wire;
use tonic::Status;

use super::fake::{Call, Fake, SHORT_TIMEOUT, two};
use crate::new_client;

fn id(number: i64) -> LeaseId {
    LeaseId::new(number).expect("it is not zero")
}

fn lease(number: i64, seconds: u64) -> Lease {
    Lease { id: id(number), ttl: Duration::from_secs(seconds) }
}

fn alive(id: i64, ttl: i64) -> wire::LeaseKeepAliveResponse {
    wire::LeaseKeepAliveResponse { header: None, id, ttl }
}

/// Accepts the next stream, and renews the lease of its first request for five seconds.
async fn renew(fake: &mut Fake) -> Call<wire::LeaseKeepAliveRequest, wire::LeaseKeepAliveResponse> {
    let mut call = fake.keep_alives.next().await;
    let id = call.request().await.id;
    call.send(alive(id, 5)).await;
    call
}

#[tokio::test]
async fn keep_alives_share_a_stream() {
    let mut fake = Fake::start();
    let client = fake.client();
    let callers = async {
        tokio::join!(
            client.lease_keep_alive(id(1)),
            client.lease_keep_alive(id(2)),
            client.lease_keep_alive(id(1)),
            client.lease_keep_alive(id(3)),
        )
    };

    let member = async {
        let mut call = fake.keep_alives.next().await;
        assert!(call.wants_leader);

        let mut requested = Vec::new();
        for _ in 0..4 {
            requested.push(call.request().await.id);
        }
        requested.sort_unstable();
        assert_eq!(requested, [1, 1, 2, 3]);

        for (number, ttl) in [(3, 0), (1, 10), (2, 20), (1, 11)] {
            call.send(alive(number, ttl)).await;
        }
        call
    };

    let ((one, two, one_again, three), _call) = tokio::join!(callers, member);
    assert_eq!((two, three), (Ok(lease(2, 20)), Err(Error::LeaseNotFound)));

    // Either of the two calls may have been sent first.
    let mut ones = [one, one_again].map(|result| result.map(|lease| lease.ttl.as_secs()));
    ones.sort_by_key(|ttl| ttl.clone().unwrap_or(0));
    assert_eq!(ones, [Ok(10), Ok(11)]);
    assert!(fake.keep_alives.is_empty(), "there was one stream");
}

#[tokio::test]
async fn keep_alive_is_unknown_after_broken_stream() {
    let mut fake = Fake::start();
    let client = fake.client();
    let member = async {
        let mut call = fake.keep_alives.next().await;
        call.request().await;
        call.fail(Status::unavailable("etcdserver: server stopped")).await;
    };
    let (result, ()) = tokio::join!(client.lease_keep_alive(id(1)), member);
    assert_eq!(result, Err(Error::Unknown(Reason::Stopped)));

    let (result, _call) = tokio::join!(client.lease_keep_alive(id(1)), renew(&mut fake));
    assert_eq!(result, Ok(lease(1, 5)));
}

#[tokio::test]
async fn request_rejected_without_leader_is_retried_on_other_member() {
    let (mut first, mut second, client) = two(|options| options).await;
    let member = async {
        let (failing, healthy) = tokio::select! {
            call = first.keep_alives.next() => (call, &mut second),
            call = second.keep_alives.next() => (call, &mut first),
        };
        failing.fail(Status::unavailable("etcdserver: no leader")).await;
        renew(healthy).await
    };

    let (result, _call) = tokio::join!(client.lease_keep_alive(id(1)), member);
    assert_eq!(result, Ok(lease(1, 5)));
}

#[tokio::test]
async fn keep_alive_waits_for_an_election() {
    let mut fake = Fake::start();
    let client = fake.client();
    let member = async {
        for _ in 0..3 {
            fake.keep_alives.next().await.fail(Status::unavailable("etcdserver: no leader")).await;
        }
        renew(&mut fake).await
    };

    let (result, _call) = tokio::join!(client.lease_keep_alive(id(1)), member);
    assert_eq!(result, Ok(lease(1, 5)));
}

#[tokio::test]
async fn silent_keep_alive_stream_is_closed_after_timeout() {
    let mut fake = Fake::start();
    let client = new_client(Options { call_timeout: SHORT_TIMEOUT, ..fake.options() });
    let member = async { fake.keep_alives.next().await.closed_by_client().await };

    let (result, ()) = tokio::join!(client.lease_keep_alive(id(1)), member);
    assert_eq!(result, Err(Error::Unknown(Reason::TimedOut)));
}
