//! The scheduler on a runtime. With the paused clock nothing takes time, so tests make the charges.

use super::slice::thread_cpu_time;
use super::*;
use crate::{Flow, RequestUsage, Wait};
use parking_lot::Mutex;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use tokio::sync::Notify;
use tokio::task::coop::consume_budget;
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Instant, advance};

pub(super) fn flow(name: &str) -> Arc<Flow> {
    Arc::new(Flow::new("schema", "level", name, false, 10))
}

fn usage_of(flow: &Arc<Flow>) -> Arc<RequestUsage> {
    let usage = Arc::<RequestUsage>::default();
    usage.flow.set(Arc::clone(flow)).unwrap();
    usage
}

fn request<F: Future>(
    cpu: &CpuScheduler,
    usage: &Arc<RequestUsage>,
    work: F,
) -> impl Future<Output = F::Output> + use<F> {
    let cpu = cpu.clone();
    let usage = Arc::clone(usage);
    async move { cpu.request(&usage, &CpuAccount::default()).run(pin!(work)).await }
}

/// A busy server, and the flow that has made it so.
async fn flooded() -> (CpuScheduler, Arc<Flow>) {
    let cpu = CpuScheduler::for_current_runtime();
    advance(Duration::from_secs(1)).await;
    let flood = flow("flood");
    assert!(cpu.charge(&flood.cpu, flood.shares(), Duration::from_millis(50), Instant::now()));
    (cpu, flood)
}

pub(super) fn poll_once<F: Future>(work: Pin<&mut F>) -> Poll<F::Output> {
    work.poll(&mut Context::from_waker(Waker::noop()))
}

fn waiters(cpu: &CpuScheduler) -> usize {
    cpu.update(|state| state.queue.len())
}

pub(super) fn spin(time: Duration) {
    let end = thread_cpu_time() + time;
    while thread_cpu_time() < end {}
}

#[tokio::test(start_paused = true)]
async fn only_the_heavy_flow_waits_and_only_while_the_server_is_busy() {
    let (cpu, flood) = flooded().await;
    let runs_at_once =
        |flow: &Arc<Flow>| poll_once(pin!(request(&cpu, &usage_of(flow), async {}))).is_ready();
    let other = flow("other");

    assert!(!runs_at_once(&flood));
    assert!(runs_at_once(&other));
    assert_eq!(waiters(&cpu), 0, "a cancelled request leaves the queue");

    advance(Duration::from_millis(10)).await;
    assert!(runs_at_once(&flood));
}

#[tokio::test(start_paused = true)]
async fn request_waits_when_it_gets_a_heavy_flow() {
    let (cpu, flood) = flooded().await;
    let usage = Arc::<RequestUsage>::default();
    let mut request = pin!(request(&cpu, &usage, async {
        usage.flow.set(Arc::clone(&flood)).unwrap();
        cpu.enter_flow(&usage).await;
    }));
    assert!(poll_once(request.as_mut()).is_pending());
    assert!(poll_once(request.as_mut()).is_pending());
    assert!(!cpu.is_contended());

    // The clock moves before any other task runs.
    let _ = poll_once(pin!(advance(Duration::from_millis(10))));
    assert!(cpu.is_contended());

    request.await;
    assert!(!cpu.is_contended());
    assert_eq!(usage.waited(Wait::Queue), Duration::from_millis(10));
}

#[tokio::test(start_paused = true)]
async fn other_tasks_and_those_that_they_wake_go_before_a_flood() {
    let (cpu, flood) = flooded().await;
    let order = Arc::new(Mutex::new(Vec::new()));
    let mut tasks = JoinSet::new();
    for _ in 0..10 {
        let order = Arc::clone(&order);
        tasks.spawn(request(&cpu, &usage_of(&flood), async move { order.lock().push("flood") }));
    }

    let recorded = Arc::clone(&order);
    tasks.spawn(async move {
        for _ in 0..5 {
            JoinSet::from_iter([async {}]).join_all().await;
        }
        recorded.lock().push("storage");
    });

    tasks.join_all().await;
    assert_eq!(order.lock()[..2], ["storage", "flood"]);
}

#[tokio::test(start_paused = true)]
async fn requests_that_go_on_after_a_wait_skip_the_queue_for_one_slice() {
    const REQUESTS: usize = 300;

    let (cpu, flood) = flooded().await;
    let started = Mutex::new(0);
    let stored = Notify::new();
    let work = || async {
        *started.lock() += 1;
        stored.notified().await;
    };

    let mut requests: Vec<_> =
        (0..REQUESTS).map(|_| Box::pin(request(&cpu, &usage_of(&flood), work()))).collect();
    for request in &mut requests {
        let before = *started.lock();
        while poll_once(request.as_mut()).is_pending() && *started.lock() == before {
            yield_now().await;
        }
    }

    cpu.charge(&flood.cpu, flood.shares(), Duration::from_millis(50), Instant::now());
    stored.notify_waiters();
    requests.retain_mut(|request| poll_once(request.as_mut()).is_pending());

    // Each poll costs its overhead of 5 µs.
    assert_eq!(requests.len(), REQUESTS - 100);
    assert_eq!(waiters(&cpu), requests.len());
}

#[tokio::test(start_paused = true)]
async fn turn_that_is_never_taken_delays_nobody() {
    let (cpu, flood) = flooded().await;
    let mut stuck = pin!(request(&cpu, &usage_of(&flood), async {}));
    assert!(poll_once(stuck.as_mut()).is_pending());

    request(&cpu, &usage_of(&flood), async {}).await;
}

/// Adds a waiter that goes last. While it waits, the server is busy and the flow is not light.
fn add_waiter(cpu: &CpuScheduler, flow: &Flow) {
    cpu.update(|state| {
        let ticket = state.queue.ticket(queue::Lane::Short, u64::MAX);
        state.queue.insert(&flow.cpu, 10, ticket, Waker::noop().clone());
    });
}

#[tokio::test]
async fn long_work_yields_at_the_first_check_after_its_slice() {
    let cpu = CpuScheduler::for_current_runtime();
    let items = Mutex::new(0);
    let work = async {
        loop {
            spin(SLICE / 2);
            *items.lock() += 1;
            check_slice();
            consume_budget().await;
        }
    };

    let usage = usage_of(&flow("lister"));
    let _: Poll<()> = poll_once(pin!(request(&cpu, &usage, work)));
    assert!(*items.lock() <= 3, "{items:?}");
}

#[tokio::test]
async fn connection_yields_after_256_kib() {
    count_sent(250 * 1024);
    assert!(poll_once(pin!(consume_budget())).is_ready());
    count_sent(6 * 1024);
    assert!(poll_once(pin!(consume_budget())).is_pending());
}

#[tokio::test]
async fn request_pays_for_its_polls_but_not_for_sleep() {
    let cpu = CpuScheduler::for_current_runtime();
    let usage = usage_of(&flow("user"));
    let work = async {
        spin(Duration::from_millis(3));
        std::thread::sleep(Duration::from_millis(200));
        tokio::task::yield_now().await;
        spin(Duration::from_millis(3));
    };

    request(&cpu, &usage, work).await;
    assert!((5..200).contains(&usage.cpu_time().as_millis()), "{usage:?}");
}

/// Whether the body may be polled now. It then has nothing to send, or yields if it `is_behind`.
fn gets_polled(body: &mut BodyCpu, is_behind: bool) -> bool {
    let mut is_polled = false;
    let poll = |context: &mut Context<'_>| -> Poll<()> {
        is_polled = true;
        if is_behind { yield_while_busy(context) } else { Poll::Pending }
    };
    let _ = body.poll_frame(&mut Context::from_waker(Waker::noop()), poll, |()| 0);
    is_polled
}

#[tokio::test(start_paused = true)]
async fn watch_needs_turns_only_at_first_and_when_it_is_behind() {
    let (cpu, flood) = flooded().await;
    let mut watch = cpu.body(&flood, &usage_of(&flood), true);

    assert!(!gets_polled(&mut watch, false));
    while !gets_polled(&mut watch, false) {
        yield_now().await;
    }

    cpu.charge(&flood.cpu, flood.shares(), Duration::from_millis(50), Instant::now());
    advance(SLICE).await;
    assert!(gets_polled(&mut watch, true));
    advance(SLICE).await;
    assert!(!gets_polled(&mut watch, true));
    assert!(!watch.may_send_shared());
}

#[tokio::test(start_paused = true)]
async fn watch_sends_shared_frames_without_a_turn_for_a_slice() {
    let cpu = CpuScheduler::for_current_runtime();
    let flow = flow("watcher");
    let mut watch = cpu.body(&flow, &usage_of(&flow), true);

    assert!(!watch.may_send_shared());

    for _ in 0..3 {
        watch.set_idle();
        watch.sent_shared(300_000);
        assert!(watch.may_send_shared());
    }
    watch.sent_shared(300_000);
    assert!(!watch.may_send_shared());
}

#[tokio::test(start_paused = true)]
async fn watch_that_is_behind_sends_shared_frames_in_its_turn_and_pays_for_them() {
    let (cpu, _flood) = flooded().await;
    let flow = flow("watcher");
    let mut watch = cpu.body(&flow, &usage_of(&flow), true);
    assert!(gets_polled(&mut watch, true));

    assert!(watch.may_send_shared());
    watch.sent_shared(50_000_000);

    assert!(!watch.may_send_shared());
    assert!(!gets_polled(&mut watch, true), "its flow has to wait for the next turn");
}

#[tokio::test(start_paused = true)]
async fn watch_is_behind_if_its_selector_skips_many_changes() {
    for (skipped, needs_turn) in [(2, false), (32, true)] {
        let cpu = CpuScheduler::for_current_runtime();
        let flood = flow("flood");
        let mut watch = cpu.body(&flood, &usage_of(&flood), true);

        let scan = |_: &mut Context<'_>| -> Poll<()> {
            for _ in 0..skipped {
                check_slice();
            }
            Poll::Pending
        };
        let _ = watch.poll_frame(&mut Context::from_waker(Waker::noop()), scan, |()| 0);

        advance(SLICE).await;

        add_waiter(&cpu, &flood);
        assert_eq!(gets_polled(&mut watch, false), !needs_turn);
    }
}

#[tokio::test(start_paused = true)]
async fn flow_pays_for_the_bytes_of_its_bodies() {
    let (cpu, _flood) = flooded().await;
    let streamed = flow("streamed");
    let mut body = cpu.body(&streamed, &usage_of(&streamed), false);
    poll_fn(|context| body.poll_frame(context, |_| Poll::Ready(()), |()| 5_000_000)).await;
    assert!(!cpu.may_run(&streamed.cpu, Instant::now()));

    let whole = flow("whole");
    cpu.charge_whole_body(&whole, &usage_of(&whole), 5_000_000);
    assert!(!cpu.may_run(&whole.cpu, Instant::now()));
}
