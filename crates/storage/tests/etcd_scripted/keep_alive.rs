//! Lease keep-alives on their shared stream.

use std::time::Duration;

use pintle_storage::{Error, Lease, LeaseId, Reason, Storage};
use pintle_wire::etcdserverpb as wire;
use tonic::Status;

use super::fake::{Fake, SHORT_TIMEOUT, two};

fn id(number: i64) -> LeaseId {
    LeaseId::new(number).expect("it is not zero")
}

fn lease(number: i64, seconds: u64) -> Lease {
    Lease { id: id(number), ttl: Duration::from_secs(seconds) }
}

fn alive(id: i64, ttl: i64) -> wire::LeaseKeepAliveResponse {
    wire::LeaseKeepAliveResponse { header: None, id, ttl }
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
    let play = async {
        let mut call = fake.keep_alives.next().await;
        assert!(call.wants_leader);
        let mut asked = Vec::new();
        for _ in 0..4 {
            asked.push(call.request().await.id);
        }
        asked.sort_unstable();
        assert_eq!(asked, [1, 1, 2, 3]);
        for (number, ttl) in [(3, 0), (1, 10), (2, 20), (1, 11)] {
            call.send(alive(number, ttl)).await;
        }
        call
    };
    let ((one, two, one_again, three), _call) = tokio::join!(callers, play);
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
    let play = async {
        let mut call = fake.keep_alives.next().await;
        call.request().await;
        call.fail(Status::unavailable("etcdserver: server stopped")).await;
    };
    let (result, ()) = tokio::join!(client.lease_keep_alive(id(1)), play);
    assert_eq!(result, Err(Error::Unknown(Reason::Stopped)));
    let play = async {
        let mut call = fake.keep_alives.next().await;
        let asked = call.request().await.id;
        call.send(alive(asked, 5)).await;
        call
    };
    let (result, _call) = tokio::join!(client.lease_keep_alive(id(1)), play);
    assert_eq!(result, Ok(lease(1, 5)));
}

#[tokio::test]
async fn request_rejected_without_leader_is_retried_on_other_member() {
    let (mut one, mut other, client) = two(|options| options).await;
    let play = async {
        let (failing, taker) = tokio::select! {
            call = one.keep_alives.next() => (call, &mut other),
            call = other.keep_alives.next() => (call, &mut one),
        };
        failing.fail(Status::unavailable("etcdserver: no leader")).await;
        let mut call = taker.keep_alives.next().await;
        let asked = call.request().await.id;
        call.send(alive(asked, 5)).await;
        call
    };
    let (result, _call) = tokio::join!(client.lease_keep_alive(id(1)), play);
    assert_eq!(result, Ok(lease(1, 5)));
}

#[tokio::test]
async fn keep_alive_waits_for_an_election() {
    let mut fake = Fake::start();
    let client = fake.client();
    let play = async {
        for _ in 0..3 {
            fake.keep_alives.next().await.fail(Status::unavailable("etcdserver: no leader")).await;
        }
        let mut call = fake.keep_alives.next().await;
        let asked = call.request().await.id;
        call.send(alive(asked, 5)).await;
        call
    };
    let (result, _call) = tokio::join!(client.lease_keep_alive(id(1)), play);
    assert_eq!(result, Ok(lease(1, 5)));
}

#[tokio::test]
async fn silent_keep_alive_stream_is_closed_after_timeout() {
    let mut fake = Fake::start();
    let options = pintle_storage::etcd::Options { call_timeout: SHORT_TIMEOUT, ..fake.options() };
    let client = pintle_storage::etcd::Etcd::new(options).expect("the options are valid");
    let play = async {
        let mut call = fake.keep_alives.next().await;
        call.closed_by_client().await;
    };
    let (result, ()) = tokio::join!(client.lease_keep_alive(id(1)), play);
    assert_eq!(result, Err(Error::Unknown(Reason::TimedOut)));
}
