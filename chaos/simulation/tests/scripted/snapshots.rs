//! Members that catch up with a snapshot of their leader.

use crate::steps::{add_member, await_rejoin, keys, remove_member, snapshot_names, write_file};
use futures_util::{StreamExt, stream};
use pintle_raftstore::disk::MemoryVolume;
use pintle_raftstore::files::MemoryFiles;
use pintle_raftstore::log::EntryId;
use pintle_raftstore::node::FatalError;
use pintle_raftstore::snapshots::SnapshotFile;
use pintle_simulation::{Address, World};
use pintle_wire::pintle::peer::{AppendRequest, InstallSnapshotRequest, SnapshotHead, SnapshotPart};
use pintle_wire::pintle::raft::{Entry, LogId, Membership, Vote};
use prost::Message;
use rand::rngs::StdRng;
use rand::{RngCore, SeedableRng};

const PART_BYTES: usize = 1 << 16;

/// Restarts a member with only its log, and waits for a leader.
fn restart_without_state(world: &mut World, member: Address) {
    world.stop(member);
    let disk = world.tamper(member);
    disk.volume = MemoryVolume::with_value_files();
    disk.snapshots = MemoryFiles::new();

    world.restart(member);
    world.leader();
}

#[test]
fn a_member_that_lost_its_state_fetches_a_snapshot() {
    let mut world = World::new().members(3).start();
    let (_, [lost, _]) = world.roles();
    for number in 0..10 {
        world.put(0, &format!("key-{number}"), "v").unwrap();
    }

    world.linearize(lost).unwrap();
    // Two snapshots, so that the log is purged up to the older one.
    for round in 0..2 {
        for member in 0..3 {
            world.snapshot(member);
        }
        world.put(0, &format!("round-{round}"), "v").unwrap();
        world.linearize(lost).unwrap();
    }
    world.run_until(|world| world.node(lost).progress().purged > 0);

    restart_without_state(&mut world, lost);
    assert_eq!(keys(&mut world, lost).len(), 12);
}

#[test]
fn a_member_that_lost_its_state_finds_members_added_later() {
    let mut world = World::new().members(3).start();
    world.put(0, "key", "v").unwrap();
    let (leader, [lost, other]) = world.roles();

    // In the end, its flags name none of the other members.
    for (gone, new) in [(other, 3), (leader, 4)] {
        world.retry(|world| add_member(world, lost, new));
        world.join(new);
        await_rejoin(&mut world, new);
        let member = world.id(gone);
        world.retry(|world| remove_member(world, lost, member));
        assert_eq!(world.await_failure(gone), FatalError::Removed { member });
    }

    for round in 0..2 {
        world.snapshot(lost);
        world.retry(|world| world.put(lost, &format!("round-{round}"), "v"));
    }
    world.run_until(|world| world.node(lost).progress().purged > 0);

    restart_without_state(&mut world, lost);
    await_rejoin(&mut world, lost);
    assert_eq!(keys(&mut world, lost).len(), 3);
}

/// The log of the former leader has entries that no other member has. Its directory also has a snapshot of the new leader,
/// which that log does not continue, so it rejoins.
#[test]
fn a_former_leader_starts_with_a_newer_snapshot_and_a_longer_log() {
    let mut world = World::new().members(3).start();
    let (former, others) = world.roles::<2>();
    world.put(former, "before", "1").unwrap();

    for other in others {
        world.stop(other);
    }
    // The leader accepts entries only for one election timeout after the others have stopped.
    let last = world.node(former).progress().last;
    for number in 0..100 {
        world.begin_put(former, &format!("lost-{number}"), "1");
    }
    world.run_until(|world| world.node(former).progress().last >= last + 50);
    world.stop(former);

    for other in others {
        world.restart(other);
    }
    let leader = world.leader();
    world.put(leader, "after", "1").unwrap();
    world.snapshot(leader);
    let name = snapshot_names(&world, leader).pop().unwrap();
    let snapshot = world.disk(leader).snapshots.bytes(&name);
    write_file(&world.tamper(former).snapshots, &name, &snapshot);

    world.restart(former);
    world.put(leader, "last", "1").unwrap();
    world.run_until(|world| world.node(former).revision() == world.node(leader).revision());
    assert_eq!(world.node(former).hash_kv(0).unwrap(), world.node(leader).hash_kv(0).unwrap());
}

#[test]
fn a_member_with_a_damaged_installed_snapshot_rejoins() {
    let mut world = World::new().members(3).start();
    let (leader, [victim, _]) = world.roles();
    let put_keys = |world: &mut World, count| {
        for number in 0..count {
            world.put(leader, &format!("k{number}"), [b'v'; 500]).unwrap();
        }
    };
    put_keys(&mut world, 5);
    world.snapshot(victim);
    let old = world.id(victim);
    let before = world.disk(victim).volume.after_crash(None);

    // While it is down, the others purge the log entries that it would need.
    world.isolate(victim);
    for _ in 0..3 {
        put_keys(&mut world, 20);
        world.snapshot(leader);
    }
    world.run_until(|world| world.node(leader).progress().purged > world.node(victim).progress().last);

    world.heal();
    world.run_until(|world| {
        world.node(victim).progress().purged > 0
            && world.node(victim).revision() == world.node(leader).revision()
    });

    let hash = world.node(leader).hash_kv(0).unwrap();
    world.stop(victim);
    let name = snapshot_names(&world, victim).pop().unwrap();
    let disk = world.tamper(victim);
    disk.snapshots.flip(&name, disk.snapshots.bytes(&name).len() / 2);
    // Its state database is the one from before the snapshot was installed: like sled, it guarantees no durability.
    disk.volume = before;

    world.restart(victim);
    assert_ne!(world.id(victim), old);
    world.run_until(|world| world.node(victim).hash_kv(0).is_ok_and(|found| found == hash));
}

/// The head of a snapshot, and then its content in parts.
fn parts(file: &SnapshotFile) -> Vec<SnapshotPart> {
    let log_id = |entry: EntryId| Some(LogId { term: entry.term, index: entry.index });
    let (membership_at, membership) = file.membership.clone().unwrap();
    let head = SnapshotHead {
        last: log_id(file.entry_id),
        membership_at: log_id(membership_at),
        membership: Some(Membership::decode(membership).unwrap()),
        bytes: file.size,
    };

    let content = (0..file.size).step_by(PART_BYTES).map(|offset| {
        let data = file.read(offset, PART_BYTES).unwrap();
        SnapshotPart { head: None, offset, crc32c: crc32c::crc32c(&data), data }
    });
    std::iter::once(SnapshotPart { head: Some(head), ..SnapshotPart::default() }).chain(content).collect()
}

/// A follower that is cut off, the vote of its leader, and the parts of a later snapshot of that leader.
fn follower_and_snapshot() -> (World, Address, Vote, Vec<SnapshotPart>) {
    let mut world = World::new().members(3).unannounced().start();
    let (leader, [follower, _]) = world.roles();
    world.isolate(follower);

    let mut random = StdRng::seed_from_u64(1);
    for number in 0..8 {
        // It can't be compressed.
        let mut value = vec![0; PART_BYTES / 3];
        random.fill_bytes(&mut value);
        world.put(leader, &format!("key-{number}"), value).unwrap();
    }
    world.snapshot(leader);

    let parts = parts(&world.node(leader).store().newest_snapshot().unwrap());
    let vote = Vote { term: world.node(leader).leadership().term, node: world.id(leader), committed: true };
    (world, follower, vote, parts)
}

/// Returns the offset of the next part, or `None` if the snapshot was installed.
fn install(world: &mut World, follower: Address, vote: Vote, parts: Vec<SnapshotPart>) -> Option<u64> {
    let request = move |part| Ok(InstallSnapshotRequest { vote: Some(vote), part: Some(part) });
    let requests = stream::iter(parts).map(request).boxed();
    let response =
        world.call(follower, async move |node| node.install_snapshot_for_peer(requests).await).unwrap();
    if response.vote.is_some() { None } else { Some(response.offset) }
}

#[test]
fn only_the_damaged_part_of_a_snapshot_is_sent_again() {
    let (mut world, follower, vote, mut parts) = follower_and_snapshot();
    let mut damaged = parts.clone();
    damaged[2].crc32c ^= 1;
    assert_eq!(install(&mut world, follower, vote, damaged), Some(parts[2].offset));

    parts.remove(1);
    assert_eq!(install(&mut world, follower, vote, parts), None);
    world.run_until(|world| world.node(follower).revision() > 8);
}

#[test]
fn a_snapshot_replaces_a_shorter_log_with_a_later_term() {
    let (mut world, follower, vote, parts) = follower_and_snapshot();
    let last_entry = |world: &World| world.node(follower).introduce_for_peer().log.unwrap().last;
    let append = |world: &mut World, vote: Vote, previous: LogId| {
        let entry = Entry { id: Some(LogId { term: vote.term, index: previous.index + 1 }), payload: None };
        let entries = vec![entry.encode_to_vec().into()];
        let request =
            AppendRequest { vote: Some(vote), previous: Some(previous), entries, ..Default::default() };
        let requests = stream::iter([Ok(request)]).boxed();
        world.call(follower, async move |node| node.append_for_peer(requests).next().await).unwrap().unwrap();
        assert_eq!(last_entry(world), entry.id);
    };

    // A leader that commits nothing, and its successor, which has more entries of the first term.
    let last = last_entry(&world).unwrap();
    append(&mut world, Vote { term: vote.term + 1, ..vote }, last);
    let successor = Vote { term: vote.term + 2, ..vote };
    let last_in_snapshot = parts[0].head.as_ref().unwrap().last.unwrap();

    assert_eq!(install(&mut world, follower, successor, parts), None);
    append(&mut world, successor, last_in_snapshot);
}
