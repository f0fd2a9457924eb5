//! Waits for memory, with a paused clock.

use super::*;
use crate::{Flow, Rejection, RequestUsage};
use bytes::Bytes;
use futures_util::FutureExt;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, advance};

const MIB: usize = 1 << 20;
const WAIT: Duration = Duration::from_secs(15);

struct Fixture {
    budget: Arc<MemoryBudget>,
    connection: OpenConnection,
    flow: Arc<Flow>,
}

impl Fixture {
    /// A budget of 100 MiB without a margin.
    fn new() -> Fixture {
        let budget = Arc::<MemoryBudget>::default();
        budget.resize(100 * MIB, 0);
        let flow = Arc::new(Flow::new("schema", "level", "user", false, 1));
        Fixture { connection: budget.connect().unwrap(), budget, flow }
    }

    /// A request that has arrived after all earlier ones, and has reserved `mib` for its body.
    async fn request(&self, mib: usize) -> (Arc<RequestMemory>, Arc<RequestUsage>) {
        advance(Duration::from_millis(1)).await;
        let request = self.connection.memory().begin_request(0, 0).unwrap();
        let usage = Arc::<RequestUsage>::default();
        let arrived = Instant::now();
        let deadline = arrived + WAIT;
        request.set_wait(MemoryWait {
            usage: Arc::clone(&usage),
            arrived,
            deadline,
            injected_failures: 0..0,
        });
        request.admit(&self.flow, Part::Body, mib * MIB).unwrap();
        (request, usage)
    }
}

#[tokio::test(start_paused = true)]
async fn request_is_rejected_only_when_its_wait_is_over() {
    let fixture = Fixture::new();
    let _running = [fixture.request(40).await, fixture.request(40).await];
    let (request, usage) = fixture.request(0).await;

    let began = Instant::now();
    assert_eq!(request.reserve(Part::Objects, 30 * MIB).await, Err(NoMemory));
    assert_eq!(began.elapsed(), WAIT);
    assert_eq!(usage.rejection.get(), Some(&Rejection::Memory));
    assert_eq!(request.wait_to_start_again().now_or_never(), Some(Err(NoMemory)), "that is final");
}

#[tokio::test(start_paused = true)]
async fn large_requests_of_a_flow_get_memory_in_order_and_small_ones_pass() {
    let fixture = Fixture::new();
    let [running, _other] = [fixture.request(40).await, fixture.request(30).await];
    let (first, _) = fixture.request(0).await;
    let (second, _) = fixture.request(0).await;
    let (small, _) = fixture.request(0).await;

    let mut first_waits = pin!(first.reserve(Part::Objects, 35 * MIB));
    assert_eq!(first_waits.as_mut().now_or_never(), None);
    let mut second_waits = pin!(second.reserve(Part::Objects, 5 * MIB));
    assert_eq!(second_waits.as_mut().now_or_never(), None, "it would fit, but is later");
    assert_eq!(small.try_reserve(Part::Objects, MIB / 2), Ok(()));

    drop(running);
    assert_eq!(second_waits.as_mut().now_or_never(), None);
    assert_eq!(first_waits.now_or_never(), Some(Ok(())));
    assert_eq!(second_waits.now_or_never(), Some(Ok(())));
}

#[tokio::test(start_paused = true)]
async fn handlers_that_block_each_other_start_again_with_only_their_bodies() {
    let fixture = Fixture::new();
    let requests = [fixture.request(30).await.0, fixture.request(30).await.0, fixture.request(30).await.0];
    for request in &requests {
        request.keep_body(Bytes::from(vec![0; MIB]));
        assert_eq!(request.try_reserve(Part::Objects, 19 * MIB), Err(NoMemory));
    }

    let began = Instant::now();
    let handlers = requests.map(async |request| {
        request.wait_to_start_again().await.unwrap();
        assert_eq!(request.reserved(Part::Objects), 0, "a handler learns from it that it has stored nothing");
        request.try_reserve(Part::Body, 30 * MIB).unwrap();
        request.try_reserve(Part::Objects, 19 * MIB).unwrap();
        tokio::task::yield_now().await;
    });
    futures_util::future::join_all(handlers).await;
    assert_eq!(began.elapsed(), Duration::ZERO);
    assert!(fixture.budget.used() < MIB);
}

#[tokio::test(start_paused = true)]
async fn requests_that_wait_hold_a_bounded_part_of_the_budget() {
    let fixture = Fixture::new();
    let _running = fixture.request(45).await;
    let [(first, _), (second, usage)] = [fixture.request(20).await, fixture.request(20).await];

    let mut first_waits = pin!(first.reserve(Part::Objects, 25 * MIB));
    assert_eq!(first_waits.as_mut().now_or_never(), None);
    assert_eq!(second.reserve(Part::Objects, 25 * MIB).now_or_never(), Some(Err(NoMemory)));
    assert_eq!(usage.rejection.get(), Some(&Rejection::Memory));
}

#[tokio::test(start_paused = true)]
async fn queue_of_a_heavy_flow_leaves_room_for_other_flows() {
    let fixture = Fixture::new();
    fixture.budget.resize(100 * MIB, 16 * MIB);
    let _running = [fixture.request(44).await, fixture.request(44).await];
    let late = fixture.request(0).await.0;
    // As for the window of a body, which is charged when a request arrives.
    late.set(Part::Body, 12 * MIB);
    let mut waits = pin!(late.reserve(Part::Objects, 20 * MIB));
    assert_eq!(waits.as_mut().now_or_never(), None);

    let other = fixture.connection.memory().begin_request(0, 0).unwrap();
    let light = Arc::new(Flow::new("schema", "level", "light", false, 1));
    assert_eq!(other.admit(&light, Part::Body, 10 * MIB), Ok(()));
}

#[tokio::test(start_paused = true)]
async fn values_that_fit_no_budget_do_not_wait() {
    let fixture = Fixture::new();
    let (request, _) = fixture.request(0).await;
    assert_eq!(request.try_reserve_values(80 * MIB), Err(NoMemory));
    assert_eq!(request.wait_to_start_again().now_or_never(), Some(Err(NoMemory)));
}
