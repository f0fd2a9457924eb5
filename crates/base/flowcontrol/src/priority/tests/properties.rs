//! Properties of the dispatcher under generated requests and configurations.

use super::*;
use crate::WebhookWait;
use proptest::prelude::*;

const LEVELS: [&str; 3] = ["a", "b", "c"];

#[derive(Clone, Debug)]
enum Step {
    Send {
        level: usize,
        user: u8,
    },
    /// Ends a request, whatever it does.
    Drop(usize),
    CallWebhook(usize),
    EndWebhook(usize),
    Configure(Vec<LevelSpec>),
    SetBusy(bool),
    Advance(u64),
}

fn levels() -> impl Strategy<Value = Vec<LevelSpec>> {
    let queuing = (1..4_u32, 1..6_u32).prop_map(|(queues, length_limit)| Queuing {
        queues,
        hand_size: 1,
        length_limit,
    });
    let settings = (1..4_u32, 0..=100_u32, prop::option::of(0..200_u32), prop::option::of(queuing));
    prop::collection::vec(settings, 0..=LEVELS.len()).prop_map(|all| {
        let spec = |(name, (shares, lendable_percent, borrowing_limit_percent, queuing))| LevelSpec {
            lendable_percent,
            borrowing_limit_percent,
            queuing,
            ..level(name, shares)
        };
        LEVELS.into_iter().zip(all).map(spec).collect()
    })
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => (0..LEVELS.len(), 0..3_u8).prop_map(|(level, user)| Step::Send { level, user }),
        4 => (0..100_usize).prop_map(Step::Drop),
        2 => (0..100_usize).prop_map(Step::CallWebhook),
        1 => (0..100_usize).prop_map(Step::EndWebhook),
        1 => levels().prop_map(Step::Configure),
        1 => any::<bool>().prop_map(Step::SetBusy),
        1 => (0..8000_u64).prop_map(Step::Advance),
    ]
}

fn on_paused_clock(test: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(test);
}

fn remove<T>(all: &mut Vec<T>, choice: usize) {
    if !all.is_empty() {
        all.remove(choice % all.len());
    }
}

/// The levels count exactly the seats that requests hold, and none has a queue while it has a seat of its own.
fn assert_invariants(server: &Server, requests: &[TestRequest]) {
    let is_seated =
        |request: &&TestRequest| matches!(request.usage.ticket.get().unwrap().state(), State::Seated(_));
    assert_eq!(server.seats() as usize, requests.iter().filter(is_seated).count());

    for state in server.control.seats.dispatcher.lock().levels.values() {
        assert!(state.queues.is_empty() || state.level.seats() >= state.limits.nominal, "{state:?}");
    }
}

async fn run_steps(first: Vec<LevelSpec>, steps: Vec<Step>) {
    let server = Server::new(Mode::PriorityAndFairness(4)).busy();
    server.configure(&first);
    let mut requests: Vec<TestRequest> = Vec::new();
    let mut calls: Vec<WebhookWait> = Vec::new();

    for step in steps {
        match step {
            Step::Send { level, user } => requests.push(server.send(LEVELS[level], &user.to_string())),
            Step::Drop(choice) => remove(&mut requests, choice),
            Step::CallWebhook(choice) => {
                let chosen = choice % requests.len().max(1);
                if requests.get_mut(chosen).is_some_and(TestRequest::runs) {
                    calls.push(requests[chosen].call_webhook());
                }
            }
            Step::EndWebhook(choice) => remove(&mut calls, choice),
            Step::Configure(levels) => server.configure(&levels),
            Step::SetBusy(is_busy) => server.is_busy.store(is_busy, SeqCst),
            Step::Advance(millis) => advance(Duration::from_millis(millis)).await,
        }
        running(&mut requests);
        assert_invariants(&server, &requests);
    }

    // No time passes here, so each request that waits must get a seat.
    calls.clear();
    requests.retain_mut(|request| request.rejection().is_none());
    while !requests.is_empty() {
        let position =
            requests.iter_mut().position(TestRequest::runs).expect("requests wait although none runs");
        requests.remove(position);
    }

    assert_eq!(server.seats(), 0);
    for flow in server.control.flows.all() {
        let account = &flow.seats;
        assert_eq!(account.seats.load(SeqCst) + account.parked.load(SeqCst), 0);
        assert!(account.tickets.lock().is_empty());
    }
}

/// Keeps `demands[i]` requests open at level `i`, and replaces one that runs, many times. Returns the seats.
async fn settled_seats(shares: &[u32], demands: &[usize], spare: u32) -> Vec<usize> {
    let mut levels: Vec<LevelSpec> =
        LEVELS.iter().zip(shares).map(|(name, shares)| level(name, *shares)).collect();
    levels.push(level("idle", spare));
    let server = Server::with(&levels).busy();
    let mut open: Vec<Vec<TestRequest>> =
        LEVELS.iter().zip(demands).map(|(name, demand)| server.send_many(name, "ann", *demand)).collect();

    for _ in 0..60 {
        for (name, requests) in LEVELS.iter().zip(&mut open) {
            let position = requests.iter_mut().position(TestRequest::runs).unwrap();
            requests.remove(position);
            requests.push(server.send(name, "ann"));
        }
    }
    open.iter_mut().map(|requests| running(requests)).collect()
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn no_seat_is_lost_and_no_request_starves(first in levels(), steps in prop::collection::vec(step(), 1..80)) {
        on_paused_clock(run_steps(first, steps));
    }
}

proptest! {
    #![proptest_config(Config { cases: 16, ..seeded() })]

    /// The first level wants less than its own seats; the others want more than there are.
    #[test]
    fn levels_share_spare_seats_by_their_shares(shares in [5..10_u32, 5..10_u32, 5..10_u32], spare in 1..20_u32) {
        on_paused_clock(async {
            let seats = settled_seats(&shares, &[3, 50, 50], spare).await;
            assert_eq!(seats[0], 3);

            let rest = f64::from(shares.iter().sum::<u32>() + spare - 3);
            let fair = rest * f64::from(shares[1]) / f64::from(shares[1] + shares[2]);
            assert!((seats[1] as f64 - fair).abs() <= 2.0, "{seats:?}");
            assert!((seats[2] as f64 - (rest - fair)).abs() <= 2.0, "{seats:?}");
        });
    }
}
