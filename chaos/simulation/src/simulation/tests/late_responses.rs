//! Slow disks and distant members, with the timeouts of production.

use super::run_for;
use crate::host::MEMBERS;
use crate::network::{Address, NetworkQuality};
use crate::random::Random;
use crate::simulation::{SECOND, Simulation};
use futures_util::{FutureExt, StreamExt, stream};
use pintle_raftstore::executor::{self, Device, SimulationGuard, Speed};
use pintle_raftstore::node::Node;
use pintle_raftstore::raft::RaftTimeouts;
use pintle_wire::etcdserverpb::PutRequest;
use pintle_wire::pintle::peer::{AppendRequest, ReadIndexRequest};
use pintle_wire::pintle::raft::{LogId, Vote};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::sleep;

const MILLISECOND: u64 = SECOND / 1000;
/// Time after which a test no longer waits for a task.
const TASK_TIMEOUT: u64 = 30 * SECOND;

const RELIABLE: NetworkQuality =
    NetworkQuality { delay: 1000, late: u64::MAX, lost: u64::MAX, duplicated: u64::MAX };

/// A cluster of three, whose network and disks have become slow after its start.
struct Cluster {
    simulation: Simulation,
    leader: Address,
    follower: Address,
    _simulated: SimulationGuard,
}

impl Cluster {
    fn start(seed: u64, round_trip_millis: u64, sync_millis: u64) -> Cluster {
        let simulated = executor::simulate(seed);
        let mut simulation = Simulation::new(Random::new(seed), false);
        // Large enough that the log is not purged.
        simulation.scale = 100;
        simulation.net.set_quality(RELIABLE);
        for host in &mut simulation.hosts {
            host.timeouts = RaftTimeouts::default();
        }
        simulation.start_initial_members(MEMBERS);
        simulation.run_until("the cluster did not start", Simulation::is_settled);
        // Until the members have announced themselves, and raised the cluster version.
        run_for(&mut simulation, 2 * SECOND);

        simulation.net.set_distance(round_trip_millis * MILLISECOND / 2);
        for host in &mut simulation.hosts {
            host.speeds.set(Device::Log, Speed::Slow(Duration::from_millis(sync_millis)));
        }
        let leader = simulation.leader().unwrap();
        Cluster { simulation, leader, follower: (leader + 1) % MEMBERS, _simulated: simulated }
    }

    fn spawn<F>(&self, address: Address, work: impl FnOnce(Node) -> F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let up = self.simulation.net.up(address).unwrap();
        up.runtime.spawn(work(up.node))
    }

    fn wait<T>(&mut self, task: JoinHandle<T>) -> T {
        let deadline = self.simulation.net.now() + TASK_TIMEOUT;
        while !task.is_finished() && self.simulation.net.now() < deadline {
            self.simulation.step();
        }

        assert_eq!(self.simulation.violations, Vec::<String>::new());
        task.now_or_never().expect("the task has ended in time").unwrap()
    }

    fn term(&self) -> u64 {
        self.simulation.nodes().map(|node| node.leadership().term).max().unwrap()
    }

    /// Time until a write on the follower succeeds, in milliseconds.
    fn time_to_write(&mut self) -> u64 {
        let begun = self.simulation.net.now();
        let writing = self.spawn(self.follower, |node| async move {
            while node.put(put()).await.is_err() {
                sleep(Duration::from_millis(10)).await;
            }
        });

        self.wait(writing);
        (self.simulation.net.now() - begun) / MILLISECOND
    }
}

fn put() -> PutRequest {
    PutRequest { key: "key".into(), value: "value".into(), ..PutRequest::default() }
}

#[test]
fn quiet_distant_members_keep_their_leader_and_serve_reads() {
    let mut cluster = Cluster::start(1, 300, 0);
    let term = cluster.term();

    for address in 0..MEMBERS {
        run_for(&mut cluster.simulation, 2 * SECOND);
        let read = cluster.spawn(address, |node| async move { node.linearize().await });
        assert_eq!(cluster.wait(read), Ok(()));
    }
    assert_eq!(cluster.term(), term);
}

#[test]
fn busy_members_with_slow_disks_keep_their_leader_and_fail_no_write() {
    for (round_trip, sync) in [(300, 600), (0, 1500)] {
        let mut cluster = Cluster::start(1, round_trip, sync);
        let term = cluster.term();

        let mut writes = Vec::new();
        for address in (0..MEMBERS).cycle().take(30) {
            writes.push(cluster.spawn(address, |node| async move { node.put(put()).await.map(drop) }));
            run_for(&mut cluster.simulation, 150 * MILLISECOND);
        }

        for write in writes {
            assert_eq!(cluster.wait(write), Ok(()), "syncs of {sync} ms");
        }
        assert_eq!(cluster.term(), term, "syncs of {sync} ms");
    }
}

#[test]
fn dead_leader_is_replaced_in_spite_of_slow_disks_and_distance() {
    for (round_trip, sync, limit) in [(0, 600, 6000), (300, 0, 6000), (300, 600, 12_000)] {
        let mut cluster = Cluster::start(1, round_trip, sync);
        run_for(&mut cluster.simulation, SECOND);

        cluster.simulation.shut_down(cluster.leader);

        let outage = cluster.time_to_write();
        assert!(outage < limit, "{outage} ms with round trips of {round_trip} ms and syncs of {sync} ms");
    }
}

#[test]
fn distant_followers_do_not_split_the_vote() {
    for seed in 1..=4 {
        let mut cluster = Cluster::start(seed, 300, 0);
        run_for(&mut cluster.simulation, SECOND + seed * 70 * MILLISECOND);
        let term = cluster.term();

        cluster.simulation.shut_down(cluster.leader);

        cluster.time_to_write();
        assert_eq!(cluster.term(), term + 1, "seed {seed}");
    }
}

#[test]
fn leader_stays_while_its_slow_disk_purges_the_log() {
    let mut cluster = Cluster::start(1, 0, 0);
    let term = cluster.term();
    let first = cluster.spawn(cluster.leader, |node| async move {
        node.snapshot_now().await?;
        node.put(put()).await.map(drop)
    });
    assert_eq!(cluster.wait(first), Ok(()));
    run_for(&mut cluster.simulation, 100 * MILLISECOND);

    // The second snapshot lets it purge the log up to the first.
    cluster.simulation.hosts[cluster.leader].speeds.set(Device::Log, Speed::Slow(Duration::from_secs(3)));
    let second = cluster.spawn(cluster.leader, |node| async move { node.snapshot_now().await });
    assert_eq!(cluster.wait(second), Ok(()));
    run_for(&mut cluster.simulation, 5 * SECOND);

    assert!(cluster.simulation.hosts[cluster.leader].node().unwrap().progress().purged > 0);
    assert_eq!(cluster.term(), term);
}

#[test]
fn alarm_of_a_distant_member_is_known() {
    let mut cluster = Cluster::start(1, 700, 0);

    cluster.simulation.hosts[cluster.follower].disk.set_full(true);
    run_for(&mut cluster.simulation, 5 * SECOND);

    let alarms = cluster.simulation.hosts[cluster.leader].node().unwrap().alarms();
    let members: Vec<_> = alarms.iter().map(|alarm| Some(alarm.member)).collect();
    assert_eq!(members, [cluster.simulation.hosts[cluster.follower].disk.member()]);
}

#[test]
fn hung_leader_is_replaced_within_two_seconds() {
    let mut cluster = Cluster::start(1, 0, 0);

    cluster.simulation.hosts[cluster.leader].pause(false);

    let outage = cluster.time_to_write();
    assert!(outage < 2000, "{outage} ms");
}

#[test]
fn late_response_does_not_confirm_a_read_that_began_after_its_request() {
    let mut cluster = Cluster::start(1, 300, 0);
    run_for(&mut cluster.simulation, SECOND);

    // The heartbeats of both followers have arrived, and their responses are on the way.
    let confirmed = cluster.spawn(cluster.leader, |node| async move { node.linearize().await });
    assert_eq!(cluster.wait(confirmed), Ok(()));
    run_for(&mut cluster.simulation, 200 * MILLISECOND);
    for follower in 0..MEMBERS {
        cluster.simulation.net.cut(cluster.leader, follower);
    }

    let read = cluster.spawn(cluster.leader, |node| async move { node.linearize().await });
    assert!(cluster.wait(read).is_err());
}

#[test]
fn late_response_to_entries_does_not_answer_a_later_request_with_the_commit_index() {
    let mut cluster = Cluster::start(1, 300, 0);
    cluster.simulation.hosts[cluster.follower]
        .speeds
        .set(Device::Log, Speed::Slow(Duration::from_millis(200)));
    let first = cluster.spawn(cluster.leader, |node| async move { node.put(put()).await.map(drop) });
    assert_eq!(cluster.wait(first), Ok(()));
    run_for(&mut cluster.simulation, SECOND);

    // Both followers have the entry when the read begins. The first response commits it, and the leader announces that
    // before the second one arrives.
    let write = cluster.spawn(cluster.leader, |node| async move { node.put(put()).await.map(drop) });
    run_for(&mut cluster.simulation, 200 * MILLISECOND);
    for follower in 0..MEMBERS {
        cluster.simulation.net.cut(cluster.leader, follower);
    }
    let read = cluster.spawn(cluster.leader, |node| async move { node.linearize().await });

    assert_eq!(cluster.wait(write), Ok(()));
    assert!(cluster.wait(read).is_err());
}

#[test]
fn read_on_a_follower_takes_one_round_trip() {
    let mut cluster = Cluster::start(1, 300, 0);
    run_for(&mut cluster.simulation, SECOND);
    let begun = cluster.simulation.net.now();

    let read = cluster.spawn(cluster.follower, |node| async move { node.linearize().await });

    assert_eq!(cluster.wait(read), Ok(()));
    let millis = (cluster.simulation.net.now() - begun) / MILLISECOND;
    assert!(millis < 600, "{millis} ms");
}

#[test]
fn request_for_the_read_index_confirms_the_leader_only_with_a_voter_of_its_term() {
    let mut cluster = Cluster::start(1, 0, 0);
    let term = cluster.term();
    let leader = cluster.simulation.hosts[cluster.leader].disk.member().unwrap();
    let voter = cluster.simulation.hosts[cluster.follower].disk.member().unwrap();
    // No heartbeat can confirm a read.
    for follower in 0..MEMBERS {
        cluster.simulation.net.cut(cluster.leader, follower);
    }

    let requests = [(voter, term), (voter, term + 1), (leader, term), (0xabc, term), (0, 0)];
    let reads = requests.map(|(follower, term)| {
        let request = ReadIndexRequest { follower, term };
        cluster.spawn(cluster.leader, move |node| async move { node.read_index_for_peer(request).await })
    });

    assert_eq!(reads.map(|read| cluster.wait(read).is_ok()), [true, false, false, false, false]);
}

#[test]
fn heartbeat_does_not_acknowledge_entries_that_are_not_durable() {
    let mut cluster = Cluster::start(1, 0, 0);
    for follower in (0..MEMBERS).filter(|address| *address != cluster.leader) {
        cluster.simulation.hosts[follower].speeds.set(Device::Log, Speed::Hung);
    }

    let write = cluster.spawn(cluster.leader, |node| async move { node.put(put()).await });
    run_for(&mut cluster.simulation, SECOND);

    let heartbeat_behind_last_entry = |entries: u64| {
        cluster.spawn(cluster.follower, move |node| async move {
            let leadership = node.leadership();
            let term = leadership.term;
            let vote = Some(Vote { term, node: leadership.leader.unwrap(), committed: true });
            let previous = Some(LogId { term, index: node.progress().last - entries });
            let request = AppendRequest { vote, previous, ..AppendRequest::default() };
            node.append_for_peer(stream::iter([Ok(request)]).boxed()).next().await
        })
    };
    let of_durable_entry = heartbeat_behind_last_entry(1);
    let of_pending_entry = heartbeat_behind_last_entry(0);
    run_for(&mut cluster.simulation, SECOND);

    assert!(matches!(cluster.wait(of_durable_entry), Some(Ok(_))));
    assert!(!of_pending_entry.is_finished());
    assert!(!write.is_finished());
}

#[test]
fn lease_does_not_expire_while_its_keep_alive_waits_for_the_quorum() {
    let mut cluster = Cluster::start(1, 300, 0);

    let renewal = cluster.spawn(cluster.leader, |node| async move {
        let (id, _, _) = node.lease_grant(2, 0).await?;
        node.lease_keep_alive(id).await?;
        sleep(Duration::from_millis(1900)).await;
        node.lease_keep_alive(id).await
    });

    assert_eq!(cluster.wait(renewal), Ok(2));
}

#[test]
fn leader_hands_over_without_failing_a_forwarded_write() {
    let mut cluster = Cluster::start(1, 300, 600);
    let successor = cluster.simulation.hosts[cluster.follower].disk.member().unwrap();
    let third = (cluster.follower + 1) % MEMBERS;

    // The leader has appended the entry when the transfer begins, and not committed it.
    let write = cluster.spawn(third, |node| async move { node.put(put()).await.map(drop) });
    run_for(&mut cluster.simulation, 200 * MILLISECOND);
    let transfer =
        cluster.spawn(cluster.leader, move |node| async move { node.move_leader(successor).await });

    assert_eq!(cluster.wait(write), Ok(()));
    assert_eq!(cluster.wait(transfer), Ok(()));
}
