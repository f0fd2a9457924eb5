//! Accounts over time, with a paused clock.

use super::*;
use crate::Rejection;

const MINUTE: Duration = Duration::from_secs(60);

fn start(accounts: &Accounts, user: &str, verb: &str) -> (Meter, Arc<RequestUsage>) {
    let usage = Arc::new(RequestUsage::default());
    let mut meter = accounts.meter(Key::new(&["kubectl"], verb, &["pods"]), &usage);
    meter.authenticated(user);
    (meter, usage)
}

/// Lets time pass while intervals end.
async fn run_for(accounts: &Accounts, seconds: u64) {
    let running = tokio::time::timeout(Duration::from_secs(seconds), accounts.run());
    running.await.unwrap_err();
}

async fn counts(accounts: &Accounts, window: Duration) -> Vec<Counts> {
    let (rows, _) = accounts.read(window).await;
    rows.iter().map(|account| account.counts).collect()
}

#[tokio::test(start_paused = true)]
async fn request_is_charged_when_it_ends() {
    let accounts = Accounts::default();
    let (meter, usage) = start(&accounts, "alice", "get");
    usage.add_cpu_time(Duration::from_micros(3));
    usage.rejection.set(Rejection::QueueFull).unwrap();
    meter.usage().sent.add_bytes(40);
    assert_eq!(counts(&accounts, MINUTE).await, []);

    drop(meter);

    let expected = Account {
        user: "alice".to_owned(),
        agent: "kubectl".to_owned(),
        verb: "get".to_owned(),
        resource: "pods".to_owned(),
        counts: Counts { cpu_nanoseconds: 3000, requests: 1, bytes: 40, rejected: 1, ..Counts::default() },
    };
    assert_eq!(accounts.read(MINUTE).await.0, [expected]);
}

#[tokio::test(start_paused = true)]
async fn requests_leave_the_window() {
    let accounts = Accounts::default();
    drop(start(&accounts, "alice", "get"));

    run_for(&accounts, 65).await;
    assert_eq!(counts(&accounts, MINUTE).await.len(), 1);

    run_for(&accounts, 12).await;
    let (rows, covered) = accounts.read(MINUTE).await;
    assert_eq!(rows, []);
    assert!((MINUTE..MINUTE + INTERVAL).contains(&covered), "{covered:?}");
    assert_eq!(counts(&accounts, WINDOW_MAX).await.len(), 1);

    run_for(&accounts, 300).await;
    assert_eq!(counts(&accounts, Duration::MAX).await, []);
}

#[tokio::test(start_paused = true)]
async fn open_watch_counts_while_it_runs_and_only_once() {
    let accounts = Accounts::default();
    let (mut meter, usage) = start(&accounts, "alice", "watch");
    meter.start_stream();

    usage.sent.add_event();
    let first = Counts { requests: 1, events: 1, watches: 1, ..Counts::default() };
    assert_eq!(counts(&accounts, MINUTE).await, [first]);

    run_for(&accounts, 95).await;
    assert_eq!(counts(&accounts, MINUTE).await, [Counts { watches: 1, ..Counts::default() }]);

    usage.sent.add_event();
    drop(meter);
    assert_eq!(counts(&accounts, MINUTE).await, [Counts { events: 1, ..Counts::default() }]);
    assert_eq!(counts(&accounts, WINDOW_MAX).await, [Counts { events: 2, watches: 0, ..first }]);
}

#[tokio::test]
async fn watches_of_all_threads_and_slices_are_added_up() {
    let accounts = Accounts::default();
    let watch = |_| {
        let (mut meter, _) = start(&accounts, "alice", "watch");
        meter.start_stream();
        meter
    };
    let _own: Vec<Meter> = (0..600).map(watch).collect();
    let _of_other_thread = std::thread::scope(|scope| scope.spawn(|| watch(0)).join().unwrap());

    let expected = Counts { requests: 601, watches: 601, ..Counts::default() };
    assert_eq!(counts(&accounts, MINUTE).await, [expected]);
}
