//! Requests on their whole way through flow control. Futures are polled by the test, on a paused clock.

mod properties;

use super::permit::PARKED_MAX;
use super::*;
use crate::{Rejection, Wait, wait_for_client, wait_for_webhook};
use proptest::test_runner::{Config, RngSeed};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::{Pin, pin};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::time::advance;

const WAIT_MAX: Duration = Duration::from_secs(15);

pub(super) fn seeded() -> Config {
    Config { cases: 64, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() }
}

pub(super) fn get(user: &str) -> Request<'_> {
    Request {
        user,
        groups: &[],
        verb: "get",
        path: "/api/v1/namespaces/shop/pods/web",
        is_resource: true,
        group: "",
        resource: "pods",
        subresource: "",
        namespace: "shop",
        is_read: true,
        is_long_running: false,
    }
}

/// Level with queues that lends all its seats.
fn level(name: &str, shares: u32) -> LevelSpec {
    LevelSpec {
        name: name.to_owned(),
        shares,
        lendable_percent: 100,
        queuing: Some(Queuing { queues: 64, hand_size: 1, length_limit: 100 }),
        ..LevelSpec::default()
    }
}

/// Level that neither lends nor borrows.
fn strict(name: &str, shares: u32) -> LevelSpec {
    LevelSpec { lendable_percent: 0, borrowing_limit_percent: Some(0), ..level(name, shares) }
}

/// FlowSchema for the group with the name of its level.
fn schema_of(level: &LevelSpec) -> SchemaSpec {
    SchemaSpec {
        name: level.name.clone(),
        level: level.name.clone(),
        precedence: 1000,
        distinguisher: Some(Distinguisher::ByUser),
        rules: vec![Rule::everything_of(&[&level.name])],
        ..SchemaSpec::default()
    }
}

fn poll<F: Future + ?Sized>(future: Pin<&mut F>) -> Poll<F::Output> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}

struct Server {
    control: Arc<FlowControl>,
    is_busy: Arc<AtomicBool>,
}

/// Request of a test. It ends when this is dropped.
struct TestRequest {
    usage: Arc<RequestUsage>,
    admission: Pin<Box<dyn Future<Output = Result<Permit, Rejection>>>>,
    outcome: Option<Result<Permit, Rejection>>,
}

impl Server {
    fn new(mode: Mode) -> Server {
        Server { control: Arc::new(FlowControl::new(mode)), is_busy: Arc::default() }
    }

    /// Server on which a share is a seat.
    fn with(levels: &[LevelSpec]) -> Server {
        let server = Server::new(Mode::PriorityAndFairness(levels.iter().map(|level| level.shares).sum()));
        server.configure(levels);
        server
    }

    fn busy(self) -> Server {
        self.is_busy.store(true, SeqCst);
        self
    }

    fn configure(&self, levels: &[LevelSpec]) {
        let schemas = levels.iter().map(schema_of).collect();
        let mut levels = levels.to_vec();
        levels.push(LevelSpec { name: CATCH_ALL.to_owned(), ..LevelSpec::default() });
        self.control.configure(levels, schemas);
    }

    fn send(&self, group: &str, user: &str) -> TestRequest {
        let usage: Arc<RequestUsage> = Arc::default();
        let admission = {
            let control = Arc::clone(&self.control);
            let is_busy = Arc::clone(&self.is_busy);
            let usage = Arc::clone(&usage);
            let groups = [group.to_owned()];
            let user = user.to_owned();
            async move {
                let classified = control.classify(
                    &Request { groups: &groups, ..get(&user) },
                    std::sync::Weak::<()>::new(),
                    &usage,
                );
                classified.admit(Instant::now() + WAIT_MAX, || is_busy.load(SeqCst)).await
            }
        };

        let mut request = TestRequest { usage, admission: Box::pin(admission), outcome: None };
        request.runs();
        request
    }

    fn send_many(&self, group: &str, user: &str, count: usize) -> Vec<TestRequest> {
        (0..count).map(|_| self.send(group, user)).collect()
    }

    fn seats(&self) -> u32 {
        self.control.seats.dispatcher.lock().levels.values().map(|state| state.level.seats()).sum()
    }
}

impl TestRequest {
    fn runs(&mut self) -> bool {
        if self.outcome.is_none()
            && let Poll::Ready(outcome) = poll(self.admission.as_mut())
        {
            self.outcome = Some(outcome);
        }
        matches!(self.outcome, Some(Ok(_)))
    }

    fn rejection(&mut self) -> Option<Rejection> {
        self.runs();
        self.usage.rejection.get().copied()
    }

    fn call_webhook(&self) -> crate::WebhookWait {
        let Poll::Ready(wait) = poll(pin!(self.usage.scope(async { wait_for_webhook() }))) else {
            unreachable!()
        };
        wait
    }

    fn level(&self) -> &str {
        &self.usage.flow.get().unwrap().level
    }
}

fn running(requests: &mut [TestRequest]) -> usize {
    requests.iter_mut().map(TestRequest::runs).filter(|runs| *runs).count()
}

#[tokio::test(start_paused = true)]
async fn first_schema_with_a_level_decides() {
    let server = Server::new(Mode::PriorityAndFairness(10));
    assert_eq!(server.send("system:masters", "ann").level(), EXEMPT);
    assert_eq!(server.send("staff", "ann").level(), CATCH_ALL);

    let schema = |name: &str, precedence| SchemaSpec {
        precedence,
        rules: vec![Rule::everything_of(&["staff"])],
        ..schema_of(&level(name, 1))
    };
    let schemas = vec![schema("a", 9), schema("c", 5), schema("b", 5), schema("dangling", 1)];
    server.control.configure(["a", "b", "c"].map(|name| level(name, 1)).into(), schemas);
    assert_eq!(server.send("staff", "ann").level(), "b");
    assert_eq!(server.send("system:masters", "ann").level(), EXEMPT);
}

#[tokio::test(start_paused = true)]
async fn server_with_room_limits_only_levels_with_a_borrowing_limit() {
    let half = LevelSpec { borrowing_limit_percent: Some(50), ..level("half", 4) };
    let server = Server::with(&[level("free", 1), strict("strict", 2), half]);

    for (name, expected) in [("free", 50), ("strict", 2), ("half", 6), ("unknown", 50)] {
        assert_eq!(running(&mut server.send_many(name, "ann", 50)), expected, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn busy_server_lends_and_takes_back_at_once() {
    let lender = LevelSpec { lendable_percent: 50, ..level("lender", 20) };
    let server = Server::with(&[level("borrower", 10), lender]).busy();
    let mut borrowers = server.send_many("borrower", "ann", 30);
    assert_eq!(running(&mut borrowers), 20);

    let mut lenders = server.send_many("lender", "bob", 20);
    assert_eq!(running(&mut lenders), 20);

    borrowers.drain(..10);
    assert_eq!(running(&mut borrowers), 10);

    drop(lenders);
    assert_eq!(running(&mut borrowers), 20);
}

#[tokio::test(start_paused = true)]
async fn current_limits_count_each_seat_for_one_level() {
    let server = Server::with(&[level("a", 10), level("b", 20), level("c", 40)]).busy();
    let limits = || Vec::from_iter(server.control.levels().iter().take(3).map(|level| level.current_limit));
    assert_eq!(limits(), [10, 20, 40]);

    let mut borrowers = server.send_many("a", "ann", 40);
    assert_eq!(running(&mut borrowers), 40);
    assert_eq!(limits(), [40, 10, 20]);
}

#[tokio::test(start_paused = true)]
async fn light_flow_passes_the_queued_flood_of_its_level() {
    let server = Server::with(&[level("shared", 10)]).busy();
    let mut flood = server.send_many("shared", "ann", 111);
    assert_eq!(running(&mut flood), 10);
    assert_eq!(flood[110].rejection(), Some(Rejection::QueueFull));
    assert!(server.send("shared", "bob").runs());

    server.is_busy.store(false, SeqCst);
    advance(Duration::from_secs(2)).await;
    assert_eq!(running(&mut flood), 110);
}

#[tokio::test(start_paused = true)]
async fn light_flows_pass_a_flood_that_began_while_the_server_had_room() {
    let server = Server::with(&[level("shared", 10)]);
    let mut flood = server.send_many("shared", "ann", 1005);
    assert_eq!(running(&mut flood), 1000);

    // They have the nominal seats, and as many more as the server has.
    let mut light: Vec<TestRequest> = (0..30).map(|user| server.send("shared", &user.to_string())).collect();
    assert_eq!(running(&mut light), 20);
}

#[tokio::test(start_paused = true)]
async fn requests_without_a_seat_are_rejected_with_their_reason() {
    let server = Server::with(&[strict("queuing", 1), LevelSpec { queuing: None, ..strict("rejecting", 0) }]);
    let rejections: Vec<_> =
        server.send_many("rejecting", "ann", 2).iter_mut().map(TestRequest::rejection).collect();
    assert_eq!(rejections, [None, Some(Rejection::ConcurrencyLimit)]);

    let mut requests = server.send_many("queuing", "ann", 3);

    let cancelled = requests.pop().unwrap().usage;
    assert_eq!(cancelled.rejection.get(), Some(&Rejection::Cancelled));

    advance(WAIT_MAX).await;
    assert_eq!(requests[1].rejection(), Some(Rejection::TimeOut));
    assert_eq!(requests[1].usage.waited(Wait::Queue), WAIT_MAX);
}

#[tokio::test(start_paused = true)]
async fn panic_passes_the_seat_on() {
    let server = Server::with(&[strict("one", 1)]);
    let first = server.send("one", "ann");
    let mut second = server.send("one", "ann");

    let handler = AssertUnwindSafe(move || {
        let _request = first;
        panic!("on purpose");
    });
    assert!(catch_unwind(handler).is_err());
    assert!(second.runs());
}

#[tokio::test(start_paused = true)]
async fn parallel_webhooks_are_one_wait_without_a_seat() {
    let server = Server::with(&[strict("one", 1)]);
    let write = server.send("one", "ann");
    let calls = [write.call_webhook(), write.call_webhook()];
    assert!(server.send("one", "webhook").runs());

    advance(Duration::from_secs(3)).await;
    drop(calls);
    assert_eq!(write.usage.waited(Wait::Webhook), Duration::from_secs(3));
    assert!(!server.send("one", "webhook").runs());
}

#[tokio::test(start_paused = true)]
async fn late_body_returns_the_seat_and_waits_for_another() {
    let server = Server::with(&[LevelSpec { queuing: None, ..strict("one", 1) }]);
    let write = server.send("one", "ann");
    let body = Notify::new();
    let mut reading = pin!(write.usage.scope(wait_for_client(body.notified())));
    assert!(poll(reading.as_mut()).is_pending());

    let mut other = server.send("one", "bob");
    assert!(other.runs());

    body.notify_one();
    assert!(poll(reading.as_mut()).is_pending());

    drop(other);
    assert!(poll(reading.as_mut()).is_ready());
    assert_eq!(server.seats(), 1);
}

#[tokio::test(start_paused = true)]
async fn parked_requests_are_bounded_for_each_flow() {
    let server = Server::with(&[level("shared", 10)]);
    let write = server.send("shared", "ann");
    let call = write.call_webhook();
    let _unread: Vec<_> =
        (1..PARKED_MAX).map(|_| StreamedResponse::new(write.usage.flow.get().unwrap())).collect();

    assert_eq!(server.send("shared", "ann").rejection(), Some(Rejection::ConcurrencyLimit));
    assert!(server.send("shared", "bob").runs());

    drop(call);
    assert!(server.send("shared", "ann").runs());
}

#[tokio::test(start_paused = true)]
async fn deleted_level_serves_the_requests_that_it_has() {
    let server = Server::with(&[strict("old", 1)]);
    let mut requests = server.send_many("old", "ann", 2);
    server.configure(&[]);
    let is_quiescing =
        || server.control.levels().iter().any(|level| level.name == "old" && level.is_quiescing);
    assert!(is_quiescing());

    requests.remove(0);
    assert!(requests[0].runs());

    drop(requests);
    assert!(!is_quiescing());
}

#[tokio::test(start_paused = true)]
async fn plain_limit_rejects_all_but_masters() {
    let server = Server::new(Mode::MaxInFlight { reads: 2, writes: 0 });
    let mut requests = server.send_many("staff", "ann", 3);
    assert_eq!(running(&mut requests), 2);
    assert_eq!(requests[2].rejection(), Some(Rejection::ConcurrencyLimit));
    assert_eq!(requests[0].usage.flow.get().unwrap().distinguisher, "ann");

    let mut master = server.send("system:masters", "root");
    assert!(master.runs());

    requests.remove(0);
    assert!(server.send("staff", "bob").runs());
}
