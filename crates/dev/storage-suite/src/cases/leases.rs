//! Leases: grants, attached keys, revocation, and expiry by the subject's clock.

use std::time::Duration;
use tokio::time::Instant;

use crate::Subject;
use crate::steps::{all_keys, delete, get, put, put_leased, revision, text};
use crate::test_watch::{TestWatch, lines};
use pintle_storage::{Error, KeyRange, Lease, LeaseId, Storage, WatchRequest};

/// Long enough not to expire while a slow store is tested.
const LONG: Duration = Duration::from_secs(600);

/// Not shorter than the minimum that stores grant, so they do not change it.
const SHORT: Duration = Duration::from_secs(4);

/// After this time a store has noticed that a [`SHORT`] lease has expired.
const PAST_SHORT: Duration = Duration::from_secs(7);

pub(super) async fn granted_ttl_is_at_least_the_requested(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, LONG).await;
    assert_eq!(lease.ttl, LONG);

    let shortest = grant(&*storage, Duration::from_millis(1)).await;
    assert!(shortest.ttl >= Duration::from_secs(1));

    let uneven = grant(&*storage, Duration::from_millis(60_500)).await;
    assert_eq!(uneven.ttl, Duration::from_secs(61));
}

pub(super) async fn lease_id_can_be_chosen(subject: &dyn Subject) {
    let storage = subject.storage();
    let id = LeaseId::new(0x1234).expect("it is not zero");
    let lease = storage.lease_grant(LONG, Some(id)).await.expect("it is granted");
    assert_eq!(lease, Lease { id, ttl: LONG });
    assert_eq!(id.to_string(), "0000000000001234");
}

pub(super) async fn existing_lease_id_is_rejected(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, LONG).await;
    let again = storage.lease_grant(LONG, Some(lease.id)).await;
    assert_eq!(again, Err(Error::LeaseExists));

    storage.lease_revoke(lease.id).await.expect("it is revoked");
    assert!(storage.lease_grant(LONG, Some(lease.id)).await.is_ok());
}

pub(super) async fn generated_lease_ids_differ(subject: &dyn Subject) {
    let storage = subject.storage();
    let first = grant(&*storage, LONG).await;
    let second = grant(&*storage, LONG).await;
    assert_ne!(first.id, second.id);
}

pub(super) async fn ttl_above_maximum_is_rejected(subject: &dyn Subject) {
    let storage = subject.storage();
    let too_long = Lease::MAX_TTL + Duration::from_secs(1);
    assert_eq!(storage.lease_grant(too_long, None).await, Err(Error::LeaseTtlTooLarge));
}

pub(super) async fn put_attaches_key_to_lease(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, LONG).await;
    put_leased(&*storage, "/a", "1", lease).await;
    assert_eq!(get(&*storage, "/a").await.expect("it exists").lease, Some(lease.id));
}

pub(super) async fn time_to_live_returns_keys_on_request(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, LONG).await;
    put_leased(&*storage, "/b", "1", lease).await;
    put_leased(&*storage, "/a", "1", lease).await;
    put_leased(&*storage, "/a", "2", lease).await;
    put(&*storage, "/c", "1").await;
    assert_eq!(attached(&*storage, lease).await, ["/a", "/b"]);

    let without_keys = storage.lease_time_to_live(lease.id, false).await.expect("it is known");
    assert!(without_keys.keys.is_empty());
    assert_eq!((without_keys.id, without_keys.granted), (lease.id, LONG));
    assert!(without_keys.remaining <= LONG && without_keys.remaining > LONG / 2);
}

pub(super) async fn revoke_deletes_keys_at_one_revision(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, LONG).await;
    for key in ["/c", "/a", "/b"] {
        put_leased(&*storage, key, "1", lease).await;
    }
    let mut watch = TestWatch::open(&*storage, WatchRequest::new(KeyRange::all())).await;
    let before = revision(&*storage).await;

    let at = storage.lease_revoke(lease.id).await.expect("it is revoked");
    assert_eq!(at, before.next());

    let expected = [format!("delete /a @{at}"), format!("delete /b @{at}"), format!("delete /c @{at}")];
    assert_eq!(lines(&watch.batch().await), expected);
    assert_eq!(all_keys(&*storage).await, [""; 0]);
}

pub(super) async fn revoke_without_keys_does_not_increment_revision(subject: &dyn Subject) {
    let storage = subject.storage();
    let before = put(&*storage, "/a", "1").await;
    let lease = grant(&*storage, LONG).await;
    assert_eq!(storage.lease_revoke(lease.id).await, Ok(before));
    assert_eq!(revision(&*storage).await, before);
}

pub(super) async fn revoke_keeps_other_keys(subject: &dyn Subject) {
    let storage = subject.storage();
    let revoked = grant(&*storage, LONG).await;
    let kept = grant(&*storage, LONG).await;
    put_leased(&*storage, "/goes", "1", revoked).await;
    put_leased(&*storage, "/stays", "1", kept).await;
    put(&*storage, "/free", "1").await;

    storage.lease_revoke(revoked.id).await.expect("it is revoked");
    assert_eq!(all_keys(&*storage).await, ["/free", "/stays"]);
}

pub(super) async fn unknown_lease_is_not_found(subject: &dyn Subject) {
    let storage = subject.storage();
    let unknown = LeaseId::new(4711).expect("it is not zero");
    assert_eq!(storage.lease_revoke(unknown).await, Err(Error::LeaseNotFound));
    assert_eq!(storage.lease_keep_alive(unknown).await, Err(Error::LeaseNotFound));
    assert_eq!(storage.lease_time_to_live(unknown, true).await, Err(Error::LeaseNotFound));
    assert_eq!(Error::LeaseNotFound.to_string(), "etcdserver: requested lease not found");
}

pub(super) async fn put_without_lease_detaches_key(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, LONG).await;
    put_leased(&*storage, "/a", "1", lease).await;
    put(&*storage, "/a", "2").await;

    assert_eq!(get(&*storage, "/a").await.expect("it exists").lease, None);
    assert_eq!(attached(&*storage, lease).await, [""; 0]);

    storage.lease_revoke(lease.id).await.expect("it is revoked");
    assert_eq!(all_keys(&*storage).await, ["/a"]);
}

pub(super) async fn put_with_another_lease_moves_key(subject: &dyn Subject) {
    let storage = subject.storage();
    let from = grant(&*storage, LONG).await;
    let to = grant(&*storage, LONG).await;
    put_leased(&*storage, "/a", "1", from).await;
    put_leased(&*storage, "/a", "2", to).await;

    assert_eq!(attached(&*storage, from).await, [""; 0]);
    assert_eq!(attached(&*storage, to).await, ["/a"]);

    storage.lease_revoke(from.id).await.expect("it is revoked");
    assert_eq!(all_keys(&*storage).await, ["/a"]);

    storage.lease_revoke(to.id).await.expect("it is revoked");
    assert_eq!(all_keys(&*storage).await, [""; 0]);
}

pub(super) async fn delete_detaches_key(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, LONG).await;
    put_leased(&*storage, "/a", "1", lease).await;
    delete(&*storage, "/a").await;
    assert_eq!(attached(&*storage, lease).await, [""; 0]);

    put(&*storage, "/a", "2").await;
    storage.lease_revoke(lease.id).await.expect("it is revoked");
    assert_eq!(all_keys(&*storage).await, ["/a"]);
}

pub(super) async fn remaining_ttl_decreases(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, LONG).await;

    subject.advance(Duration::from_secs(3)).await;
    let time_to_live = storage.lease_time_to_live(lease.id, false).await.expect("it is alive");
    assert!(time_to_live.remaining <= LONG - Duration::from_secs(2), "{time_to_live:?}");
    assert_eq!(time_to_live.granted, LONG);
}

pub(super) async fn expiry_deletes_keys(subject: &dyn Subject) {
    let storage = subject.storage();
    put(&*storage, "/stays", "1").await;
    let granted = Instant::now();
    let lease = grant(&*storage, SHORT).await;
    put_leased(&*storage, "/goes", "1", lease).await;

    subject.advance(SHORT / 4).await;
    let keys = all_keys(&*storage).await;
    assert!(keys == ["/goes", "/stays"] || may_have_expired(granted), "{keys:?}");

    subject.advance(PAST_SHORT).await;
    until_deleted(&*storage, "/goes").await;
    assert_eq!(all_keys(&*storage).await, ["/stays"]);
}

pub(super) async fn expiry_deletes_keys_at_one_revision(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, SHORT).await;
    let request = WatchRequest::new(KeyRange::all()).with_prev();
    for key in ["/c", "/a", "/b"] {
        put_leased(&*storage, key, key, lease).await;
    }
    let mut watch = TestWatch::open(&*storage, request).await;
    let at = revision(&*storage).await.next();

    subject.advance(PAST_SHORT).await;
    let events = watch.batch().await;

    let expected = [format!("delete /a @{at}"), format!("delete /b @{at}"), format!("delete /c @{at}")];
    assert_eq!(lines(&events), expected);
    assert!(events.iter().all(|event| event.prev().is_some_and(|prev| prev.bytes() == Ok(event.key()))));
    assert_eq!(revision(&*storage).await, at);
}

pub(super) async fn expired_lease_is_not_found(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, SHORT).await;
    put_leased(&*storage, "/a", "1", lease).await;

    subject.advance(PAST_SHORT).await;
    until_deleted(&*storage, "/a").await;

    assert_eq!(storage.lease_keep_alive(lease.id).await, Err(Error::LeaseNotFound));
    assert_eq!(storage.lease_revoke(lease.id).await, Err(Error::LeaseNotFound));
    assert_eq!(storage.lease_time_to_live(lease.id, false).await, Err(Error::LeaseNotFound));
}

pub(super) async fn keep_alive_renews_ttl(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut renewed = Instant::now();
    let lease = grant(&*storage, SHORT).await;
    put_leased(&*storage, "/a", "1", lease).await;

    for _ in 0..5 {
        subject.advance(SHORT / 2).await;
        let sent = Instant::now();
        let response = storage.lease_keep_alive(lease.id).await;
        if response == Err(Error::LeaseNotFound) && may_have_expired(renewed) {
            break;
        }
        assert_eq!(response, Ok(lease));
        renewed = sent;
    }
    let keys = all_keys(&*storage).await;
    assert!(keys == ["/a"] || may_have_expired(renewed), "{keys:?}");

    subject.advance(PAST_SHORT).await;
    until_deleted(&*storage, "/a").await;
}

pub(super) async fn reused_lease_id_has_full_ttl(subject: &dyn Subject) {
    let storage = subject.storage();
    let lease = grant(&*storage, SHORT).await;
    storage.lease_revoke(lease.id).await.expect("it is revoked");
    let again = storage.lease_grant(LONG, Some(lease.id)).await.expect("its id is free");
    put_leased(&*storage, "/stays", "1", again).await;

    subject.advance(PAST_SHORT).await;
    assert_eq!(all_keys(&*storage).await, ["/stays"]);
    let time_to_live = storage.lease_time_to_live(again.id, false).await.expect("it is alive");
    assert!(time_to_live.remaining > LONG / 2, "{time_to_live:?}");
}

/// Whether a [`SHORT`] lease that was granted or renewed after `sent` has had its time. A busy machine can stall a test
/// for that long.
fn may_have_expired(sent: Instant) -> bool {
    sent.elapsed() >= SHORT
}

async fn grant(storage: &dyn Storage, ttl: Duration) -> Lease {
    storage.lease_grant(ttl, None).await.expect("the lease is granted")
}

async fn attached(storage: &dyn Storage, lease: Lease) -> Vec<String> {
    let time_to_live = storage.lease_time_to_live(lease.id, true).await.expect("the lease is alive");
    let mut keys: Vec<_> = time_to_live.keys.iter().map(text).collect();
    keys.sort();
    keys
}

/// Waits until an expired key is deleted, which may be a moment after the clock has advanced.
async fn until_deleted(storage: &dyn Storage, key: &'static str) {
    let now = revision(storage).await;
    if get(storage, key).await.is_none() {
        return;
    }

    let mut watch = TestWatch::open(storage, WatchRequest::new(KeyRange::key(key)).from(now.next())).await;
    let deleted = watch.batch().await;
    assert_eq!(lines(&deleted), [format!("delete {key} @{}", deleted[0].revision())]);
}
