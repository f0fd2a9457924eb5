//! The rules of the budget, without a clock: the tests inspect and reclaim in place of the monitor.

use super::*;
use crate::Flow;
use bytes::Bytes;
use proptest::prelude::*;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const MIB: usize = 1 << 20;
const CAPACITY: usize = 900 * MIB;
const MARGIN: usize = 64 * MIB;

fn budget() -> Arc<MemoryBudget> {
    let budget = MemoryBudget::default();
    budget.resize(CAPACITY, MARGIN);
    Arc::new(budget)
}

fn flow(user: &str) -> Arc<Flow> {
    Arc::new(Flow::new("schema", "level", user, false, 1))
}

/// A request on a connection of its own.
struct Client {
    connection: OpenConnection,
    request: Arc<RequestMemory>,
    unsent: Option<Bytes>,
}

impl Client {
    fn admitted(budget: &Arc<MemoryBudget>, flow: &Arc<Flow>, bytes: usize) -> Result<Client, NoMemory> {
        let connection = budget.connect()?;
        let request = connection.memory().begin_request(0, 0)?;
        request.admit(flow, Part::Response, bytes)?;
        Ok(Client { connection, request, unsent: None })
    }

    fn stall(&mut self) {
        self.unsent = Some(self.request.unsent(Bytes::from_static(b"unread"), false));
    }

    fn is_closed(&self) -> bool {
        self.connection.memory().is_closed()
    }
}

/// Requests of 1 MiB, until one is rejected.
fn flood(budget: &Arc<MemoryBudget>, flow: &Arc<Flow>) -> Vec<Client> {
    std::iter::from_fn(|| Client::admitted(budget, flow, MIB).ok()).collect()
}

fn inspect_twice(budget: &MemoryBudget) {
    budget.inspect_connections();
    budget.inspect_connections();
}

#[test]
fn body_stays_charged_until_the_handler_and_its_task_have_ended() {
    let budget = budget();
    let client = Client::admitted(&budget, &flow("slow"), 0).unwrap();
    client.request.try_reserve(Part::Body, 10 * MIB).unwrap();

    let task = client.request.begin_task();
    client.request.handler_returned();
    assert!(budget.used() > 10 * MIB);

    drop(task);
    assert!(budget.used() < MIB);
}

#[test]
fn shared_event_counts_once_against_the_response_that_holds_it_longest() {
    let budget = budget();
    let [fast, slow] = ["fast", "slow"].map(flow);
    let clients = [&fast, &slow, &slow].map(|flow| Client::admitted(&budget, flow, 0).unwrap());
    let held_mib = || [fast.memory.held(), slow.memory.held(), budget.used()].map(|bytes| bytes / MIB);

    let event = Bytes::from(vec![0; 2 * MIB]);
    let [first, second, third] = clients.each_ref().map(|client| client.request.unsent_event(event.clone()));
    assert_eq!(held_mib(), [2, 0, 2]);
    drop((first, third));
    assert_eq!(held_mib(), [0, 2, 2]);
    drop(second);
    assert_eq!(held_mib(), [0, 0, 0]);
}

#[test]
fn one_flow_gets_eight_ninths_and_others_go_on() {
    let budget = budget();
    let heavy = flow("heavy");
    let clients = flood(&budget, &heavy);

    assert!((795 * MIB..=802 * MIB).contains(&heavy.memory.held()), "{}", heavy.memory.held());
    assert!(budget.is_tight());
    assert!(Client::admitted(&budget, &flow("other"), 90 * MIB).is_ok());

    drop(clients);
    assert_eq!(budget.used(), 0);
    assert!(Client::admitted(&budget, &heavy, MIB).is_ok());
}

/// Watches that are all admitted, and then each produce an event of 1 MiB if they may. Nobody reads them.
fn unread_watches(budget: &Arc<MemoryBudget>, flows: impl Iterator<Item = Arc<Flow>>) -> Vec<Client> {
    let event = Bytes::from(vec![0; MIB]);
    let mut watches: Vec<_> = flows.map(|flow| Client::admitted(budget, &flow, 0).unwrap()).collect();

    for watch in &mut watches {
        if watch.request.may_produce() {
            watch.unsent = Some(watch.request.unsent(event.clone(), false));
        }
    }
    watches
}

#[test]
fn watches_of_a_heavy_flow_wait_until_its_stalled_connections_are_closed() {
    let budget = budget();
    let light = unread_watches(&budget, std::iter::once(flow("light")));
    let mut heavy = unread_watches(&budget, std::iter::repeat_n(flow("heavy"), 2000));

    let waiting = heavy.pop().unwrap();
    assert!(budget.used() < CAPACITY);
    assert!(!waiting.request.may_produce());
    assert!(light[0].request.may_produce());

    inspect_twice(&budget);
    budget.reclaim();
    heavy.retain(|watch| !watch.is_closed());
    assert!(waiting.request.may_produce());
    assert!(!waiting.is_closed() && !light[0].is_closed());

    drop((light, heavy));
    assert_eq!(budget.unsent.load(Relaxed), 0);
}

#[test]
fn watches_of_many_flows_stay_within_the_margin() {
    let budget = budget();
    let _watches = unread_watches(&budget, (0..2000).map(|number| flow(&number.to_string())));
    assert!((CAPACITY..=CAPACITY + MARGIN + MIB).contains(&budget.used()), "{}", budget.used());
}

#[test]
fn watch_never_waits_for_memory_that_stays_in_use() {
    let budget = budget();
    let heavy = flood(&budget, &flow("heavy"));

    budget.resize(CAPACITY / 8 * 7, 2 * MARGIN);
    assert!(heavy[0].request.may_produce());

    let mut paused = unread_watches(&budget, (0..40).map(|number| flow(&number.to_string())));
    assert!(!heavy[0].request.may_produce());

    inspect_twice(&budget);
    budget.reclaim();
    paused.retain(|watch| !watch.is_closed());
    assert!(heavy[0].request.may_produce());
}

#[test]
fn waiting_watch_closes_no_more_connections_of_light_flows_than_it_needs() {
    let budget = budget();
    let mut kubelet = Client::admitted(&budget, &flow("kubelet"), 0).unwrap();
    kubelet.unsent = Some(kubelet.request.unsent(Bytes::from(vec![0; 10_000]), false));

    let heavy = flood(&budget, &flow("heavy"));
    let paused = unread_watches(&budget, (0..20).map(|number| flow(&number.to_string())));
    assert!(!heavy[0].request.may_produce());

    inspect_twice(&budget);
    budget.reclaim();
    assert!(!kubelet.is_closed());
    // Half of the allowance is 8 MiB.
    assert_eq!(paused.iter().filter(|watch| !watch.is_closed()).count(), 7);
}

#[test]
fn responses_grow_until_the_budget_is_exceeded() {
    let budget = budget();
    let lists = flood(&budget, &flow("heavy"));

    let grown = lists.iter().filter(|list| list.request.grow(Part::Response, 3 * MIB).is_ok()).count();

    assert!((50..100).contains(&grown), "{grown}");
    assert!(budget.used() <= CAPACITY + MARGIN / 2);
}

#[test]
fn light_flow_goes_on_however_far_others_exceed_the_budget() {
    let budget = budget();
    let heavy = flow("heavy");
    let clients = flood(&budget, &heavy);
    for client in &clients {
        client.request.set(Part::Response, 10 * MIB);
    }

    let _others: Vec<_> = (0..8).map(|number| flood(&budget, &flow(&number.to_string()))).collect();

    assert!(Client::admitted(&budget, &flow("light"), 100 * 1024).is_ok());
    assert!(budget.used_of_margin.load(Relaxed) <= MARGIN);
    assert!(clients[0].connection.memory().begin_request(0, 0).is_err());
}

#[test]
fn margin_is_free_again_when_its_charges_fit_into_the_budget() {
    let budget = budget();
    budget.resize(MARGIN, MARGIN);

    let admit = |number: usize| Client::admitted(&budget, &flow(&number.to_string()), MIB).ok();
    let _watches: Vec<_> = (0..).map_while(admit).collect();

    budget.resize(budget.used(), MARGIN);
    assert!(Client::admitted(&budget, &flow("light"), 8 * MIB).is_ok());
}

#[test]
fn open_requests_are_allocated_and_their_reservations_are_not() {
    let budget = budget();
    let client = Client::admitted(&budget, &flow("writer"), 100 * MIB).unwrap();
    let before = budget.allocated();
    assert!(before < MIB);

    let _watch = client.connection.memory().begin_request(0, 0).unwrap();
    assert!(budget.allocated() > before);
}

#[test]
fn request_that_is_larger_than_the_budget_is_served_alone() {
    let budget = budget();

    let flow = flow("large");
    let _first = Client::admitted(&budget, &flow, 10 * CAPACITY).unwrap();
    assert!(Client::admitted(&budget, &flow, 10 * CAPACITY).is_err());
}

#[test]
fn rejection_changes_nothing() {
    let budget = budget();
    let clients = flood(&budget, &flow("heavy"));
    let used = budget.used();

    assert_eq!(clients[0].request.try_reserve(Part::Body, 50 * MIB), Err(NoMemory));
    assert_eq!(budget.used(), used);
}

#[test]
fn piece_of_a_response_counts_until_it_is_dropped_unless_it_is_shared() {
    let budget = budget();
    let Client { connection, request, .. } = Client::admitted(&budget, &flow("reader"), 0).unwrap();

    let data = Bytes::from(vec![7; MIB]);
    let shared = request.unsent(data.clone(), true);
    assert!(budget.used() < MIB);

    let own = request.unsent(data.clone(), false);
    assert!(own == data);
    drop((connection, request, shared));
    assert!(budget.used() > MIB);

    drop(own);
    assert_eq!(budget.used(), 0);
}

#[test]
fn stalled_responses_of_the_heaviest_flow_end_only_when_another_needs_the_memory() {
    let budget = budget();
    let mut heavy = flood(&budget, &flow("heavy"));
    let mut light = Client::admitted(&budget, &flow("light"), MIB).unwrap();
    light.stall();
    for client in &mut heavy[100..] {
        client.stall();
    }

    inspect_twice(&budget);
    assert!(budget.reclaim().is_none());

    let other = flow("other");
    assert!(Client::admitted(&budget, &other, 200 * MIB).is_err());
    assert_eq!(budget.reclaim().unwrap().distinguisher, "heavy");
    assert!(!light.is_closed());
    assert!(!heavy[..100].iter().any(Client::is_closed), "they wait for the server");

    heavy.retain(|client| !client.is_closed());
    assert!(heavy.len() > 500, "{} are left", heavy.len());
    assert!(Client::admitted(&budget, &other, 200 * MIB).is_ok());
}

#[test]
fn response_that_makes_progress_is_not_stalled() {
    let budget = budget();
    let mut client = Client::admitted(&budget, &flow("reader"), 0).unwrap();
    for _ in 0..5 {
        client.stall();
        budget.inspect_connections();
        assert_eq!(client.connection.memory().activity.stalled_bytes(), 0);
    }

    budget.inspect_connections();
    assert_eq!(client.connection.memory().activity.stalled_bytes(), 6);
}

#[test]
fn running_requests_are_interrupted_only_beyond_the_margin() {
    let budget = budget();
    let heavy = flood(&budget, &flow("heavy"));
    let light = Client::admitted(&budget, &flow("light"), MIB).unwrap();
    inspect_twice(&budget);

    budget.resize(budget.used() - MARGIN / 2, MARGIN);
    assert!(budget.reclaim().is_none());

    budget.resize(400 * MIB, MARGIN);
    assert!(budget.reclaim().is_some());
    assert!(heavy[0].is_closed() && !light.is_closed());
    assert!(budget.reclaim().is_none(), "closed connections are about to release their memory");
}

#[test]
fn flood_of_connections_loses_its_oldest() {
    let budget = budget();
    let user = Client::admitted(&budget, &flow("user"), 0).unwrap();
    let mut connections: Vec<_> = std::iter::from_fn(|| budget.connect().ok()).collect();
    assert!(budget.used() < CAPACITY + MIB);

    let newest = connections.pop().unwrap();
    let _health_check = newest.memory().begin_request(0, 0).unwrap();

    budget.reclaim();
    assert!(connections[0].memory().is_closed());
    assert!(!newest.memory().is_closed() && !user.is_closed());

    connections.retain(|connection| !connection.memory().is_closed());
    assert!(budget.connect().is_ok());
}

#[test]
fn large_buffers_leave_room_for_new_connections() {
    let budget = budget();
    let mut connections = Vec::new();

    loop {
        let connection = budget.connect().unwrap();
        if connection.memory().set_buffers(Buffers { bounded: 0, incomplete: 4 * MIB }).is_err() {
            assert!(connection.memory().is_closed());
            break;
        }
        connections.push(connection);
    }
    assert!(budget.used() < CAPACITY);
}

#[test]
fn output_and_an_incomplete_frame_are_charged_also_without_room() {
    let budget = budget();
    let clients = flood(&budget, &flow("heavy"));
    let used = budget.used();
    budget.resize(used / 2, MARGIN);

    let buffers = Buffers { bounded: MIB, incomplete: 16 * 1024 };
    assert_eq!(clients[0].connection.memory().set_buffers(buffers), Ok(()));
    assert!(budget.used() > used + MIB / 2);
    assert!(!clients[0].is_closed());
}

#[test]
fn stalled_shared_data_is_closed_whatever_its_charge() {
    let budget = budget();
    let client = Client::admitted(&budget, &flow("watcher"), 0).unwrap();
    let _event = client.request.unsent(Bytes::from(vec![0; MIB]), true);
    assert!(budget.close_stalled().is_none());

    inspect_twice(&budget);
    assert!(budget.close_stalled().is_some() && client.is_closed());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn admitted_memory_is_bounded_and_all_of_it_returns(
        steps in prop::collection::vec((0..4_usize, 0..5_usize, 0..60 * MIB), 0..200),
    ) {
        let budget = budget();
        let flows: Vec<_> = (0..5).map(|number| flow(&number.to_string())).collect();
        let mut clients = Vec::new();

        for (action, number, bytes) in steps {
            match action {
                0 | 1 => clients.extend(Client::admitted(&budget, &flows[number], bytes).ok()),
                2 if number < clients.len() => drop(clients.remove(number)),
                3 if number < clients.len() => {
                    let is_reserved = clients[number].request.try_reserve(Part::Body, bytes).is_ok();
                    prop_assert!(!is_reserved || clients[number].request.reserved(Part::Body) >= bytes);
                }
                _ => {}
            }

            prop_assert!(budget.used() <= CAPACITY + MARGIN);
            let accounts = flows.iter().chain([&budget.new_connections]);
            prop_assert_eq!(budget.used(), accounts.map(|flow| flow.memory.held()).sum::<usize>());
        }

        drop(clients);
        prop_assert_eq!(budget.used(), 0);
        prop_assert_eq!(budget.used_of_margin.load(Relaxed), 0);
    }
}
