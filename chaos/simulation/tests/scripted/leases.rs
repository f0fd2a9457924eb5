//! The timers of leases, also across elections.

use crate::steps::keys;
use pintle_raftstore::key_index::LeaseRecord;
use pintle_simulation::{Address, World};
use pintle_storage::Error;
use pintle_wire::etcdserverpb::{PutRequest, RangeRequest};
use std::time::Duration;
use tokio::time::sleep;

const LEASE: i64 = 7;

fn with_checkpoints_every(interval: Duration) -> World {
    World::new()
        .members(3)
        .options(move |options| options.resource_limits.lease_checkpoint_interval = interval)
        .start()
}

fn attached(key: &str, lease: i64) -> PutRequest {
    PutRequest { key: key.to_owned().into(), lease, ..PutRequest::default() }
}

/// Grants [`LEASE`], and attaches the key `leased` to it. Returns the granted TTL.
fn grant(world: &mut World, member: Address, ttl: i64) -> i64 {
    world.call(member, async move |node| {
        let (_, granted, _) = node.lease_grant(ttl, LEASE).await.unwrap();
        node.put(attached("leased", LEASE)).await.unwrap();
        granted
    })
}

/// The lease on the current leader, with all acknowledged checkpoints.
fn lease(world: &mut World) -> Option<LeaseRecord> {
    let leader = world.leader();
    world.linearize(leader).unwrap();
    world.node(leader).store().leases().first().copied()
}

fn elect_another_leader(world: &mut World) {
    let (leader, [next, _]) = world.roles();
    world.settle();
    world.move_leader(leader, next).unwrap();
}

#[test]
fn leases_survive_a_leader_change_and_expire_once() {
    let mut world = with_checkpoints_every(Duration::from_secs(30));
    let old = world.leader();
    let ttl = grant(&mut world, old, 1);

    // The lease has little time left when its leader is lost.
    world.advance(Duration::from_millis(800));
    world.isolate(old);
    let new = world.leader_without(old);

    // A new leader gives it the whole TTL, in which its client can find that leader.
    world.advance(Duration::from_millis(900));
    assert_eq!(world.call(new, async move |node| node.lease_keep_alive(LEASE).await), Ok(ttl));

    world.run_until(|world| world.node(new).store().leases().is_empty());
    assert_eq!(world.get(new, "leased"), Ok(None));
    let revision = world.node(new).revision();
    assert!(world.call(new, async move |node| node.lease_keep_alive(LEASE).await).is_err());

    world.heal();
    world.linearize(old).unwrap();
    assert_eq!(world.node(old).revision(), revision, "the lease was revoked only once");
}

/// Each leader stays for a second. If it gave the lease its whole TTL of four seconds, the lease would never end.
#[test]
fn frequent_elections_do_not_keep_a_lease() {
    let mut world = with_checkpoints_every(Duration::from_millis(100));
    grant(&mut world, 0, 4);

    for _ in 0..20 {
        elect_another_leader(&mut world);
        world.advance(Duration::from_secs(1));
        if lease(&mut world).is_none() {
            return;
        }
    }
    panic!("the lease does not end: {:?}", lease(&mut world));
}

#[test]
fn a_keep_alive_replaces_the_checkpoint_before_it_is_acknowledged() {
    let interval = Duration::from_secs(1);
    let mut world = with_checkpoints_every(interval);
    let ttl = Duration::from_secs(600);
    grant(&mut world, 0, 600);
    world.advance(2 * interval);
    assert_ne!(lease(&mut world).unwrap().remaining(), ttl);

    assert_eq!(world.call(1, async move |node| node.lease_keep_alive(LEASE).await), Ok(600));
    assert_eq!(lease(&mut world).unwrap().remaining(), ttl, "a new leader gives it the whole TTL");

    elect_another_leader(&mut world);
    let left = world.call(0, async move |node| node.lease_time_to_live(LEASE).await).unwrap();
    assert!(left.ttl >= 599, "{left:?}");
}

#[test]
fn a_lease_granted_again_starts_with_its_full_ttl() {
    let mut world = World::new().members(1).start();
    let grant = |world: &mut World, id, ttl| {
        world.call(0, async move |node| node.lease_grant(ttl, id).await).unwrap()
    };
    // Many leases, so that the expiry check sees some of them only before and after the change.
    for id in 1..=40 {
        grant(&mut world, id, 2);
        world.advance(Duration::from_millis(10));
    }

    for id in 1..=40 {
        world.call(0, async move |node| node.lease_revoke(id).await).unwrap();
        grant(&mut world, id, 1000);
        world.call(0, async move |node| node.put(attached(&format!("lease-{id}"), id)).await).unwrap();
    }

    // This lease expires later than the old ones would have.
    grant(&mut world, 100, 3);
    world.call(0, async move |node| node.put(attached("last", 100)).await).unwrap();
    world.run_until(|world| world.node(0).store().leases().iter().all(|lease| lease.id != 100));
    assert_eq!(world.get(0, "last"), Ok(None));
    assert_eq!(keys(&mut world, 0).len(), 40);
}

#[test]
fn an_expired_lease_has_no_keys() {
    let mut world = World::new().members(3).start();
    let (leader, [follower, _]) = world.roles();
    let grants = (1..=300).map(|id| {
        world.begin(leader, async move |node| {
            node.lease_grant(1, id).await?;
            node.put(attached(&format!("lease-{id}"), id)).await
        })
    });
    for grant in grants.collect::<Vec<_>>() {
        world.finish(grant).unwrap();
    }

    // The leader has begun to revoke them, which takes several rounds.
    world.run_until(|world| world.node(leader).store().leases().len() < 300);
    let ends = (1..=300).map(|id| {
        world.begin(follower, async move |node| {
            // One that was granted a moment later is renewed, so the pause must be longer than the TTL.
            let error = loop {
                match node.lease_keep_alive(id).await {
                    Ok(_) => sleep(Duration::from_millis(1100)).await,
                    Err(error) => break error,
                }
            };
            // A client that is notified of the expiry may rely on it.
            let request = RangeRequest { key: format!("lease-{id}").into(), ..RangeRequest::default() };
            (error, node.range(&request).await.unwrap().count)
        })
    });
    for end in ends.collect::<Vec<_>>() {
        assert_eq!(world.finish(end), (Error::LeaseNotFound.into(), 0));
    }
}
