//! A poll that waits for a channel stands for one that computes: it keeps its thread for as long as the test wants.

use super::long_polls::THREADS_PER_WORKER;
use super::*;
use crate::cpu::tests::{flow, poll_once, spin};
use crate::cpu::{LONG_POLL, SLICE, check_slice};
use crate::operation::Operation;
use std::pin::pin;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::task::coop::consume_budget;
use tokio::time::{advance, sleep, timeout};

const HANG_TIMEOUT: Duration = Duration::from_secs(120);

fn threads() -> RequestThreads {
    RequestThreads::for_current_runtime(1 << 20, Arc::default())
}

/// Starts a request, whose result the test must get in time.
fn request<F>(threads: &RequestThreads, flow: &Arc<Flow>, work: F) -> impl Future<Output = F::Output> + use<F>
where
    F: Future<Output: Send> + Send + 'static,
{
    let task = threads.spawn(flow, &Arc::default(), work);
    async move { timeout(HANG_TIMEOUT, task).await.unwrap() }
}

/// A request with a poll that lasts until `end` is dropped.
struct LongPoll<F> {
    has_begun: oneshot::Receiver<()>,
    end: SyncSender<()>,
    result: F,
}

fn long_poll(
    threads: &RequestThreads,
    flow: &Arc<Flow>,
    operation: u64,
) -> LongPoll<impl Future<Output = ()> + use<>> {
    let usage = Arc::<RequestUsage>::default();
    usage.operation.set(Operation(operation)).unwrap();

    let (begun, has_begun) = oneshot::channel();
    let (end, ended) = sync_channel(1);
    let result = threads.spawn(flow, &usage, async move {
        begun.send(()).unwrap();
        ended.recv().unwrap_err();
    });
    LongPoll { has_begun, end, result }
}

async fn begin<F>(poll: &mut LongPoll<F>) {
    timeout(HANG_TIMEOUT, &mut poll.has_begun).await.unwrap().unwrap();
}

async fn end(poll: LongPoll<impl Future<Output = ()>>) {
    drop(poll.end);
    timeout(HANG_TIMEOUT, poll.result).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn long_polls_of_many_flows_stop_neither_timers_nor_other_requests() {
    let threads = threads();
    let flows: Vec<_> = (0..6).map(|user| flow(&user.to_string())).collect();
    // They arrive together, so some are in the batch of a thread whose first poll does not end.
    let mut polls: Vec<_> = flows.iter().cycle().take(40).map(|flow| long_poll(&threads, flow, 0)).collect();
    for poll in &mut polls[..flows.len()] {
        begin(poll).await;
    }

    request(&threads, &flow("other"), async { sleep(SLICE).await }).await;
    assert!(threads.is_contended(), "flow control must not take this server for idle");

    for poll in polls {
        end(poll).await;
    }
}

/// Number of long polls that run at once, if these flows ask for forty. It waits for `expected` of them.
async fn concurrent_long_polls(flows: usize, operations: u64, expected: usize) -> usize {
    let threads = threads();
    let flows: Vec<_> = (0..flows).map(|user| flow(&user.to_string())).collect();
    let start = |(flow, number)| long_poll(&threads, flow, number % operations);
    let polls: Vec<_> = flows.iter().cycle().zip(0..40_u64).map(start).collect();
    let begun = || polls.iter().filter(|poll| !poll.has_begun.is_empty()).count();

    let reached = async {
        while begun() < expected {
            sleep(LONG_POLL).await;
        }
    };
    timeout(HANG_TIMEOUT, reached).await.unwrap();
    // Without a bound, the monitor would start further threads meanwhile.
    sleep(20 * LONG_POLL).await;
    let concurrent = begun();

    JoinSet::from_iter(polls.into_iter().map(|poll| async move {
        let _kept_open = poll.has_begun;
        drop(poll.end);
        timeout(HANG_TIMEOUT, poll.result).await.unwrap();
    }))
    .join_all()
    .await;
    concurrent
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn threads_are_bounded_for_one_operation_for_one_flow_and_in_total() {
    assert_eq!(concurrent_long_polls(1, 1, 2).await, 2);
    assert_eq!(concurrent_long_polls(1, 40, 4).await, 4);
    assert_eq!(concurrent_long_polls(40, 1, THREADS_PER_WORKER - 1).await, THREADS_PER_WORKER - 1);
    assert_eq!(concurrent_long_polls(40, 2, THREADS_PER_WORKER - 1).await, THREADS_PER_WORKER - 1);
    assert_eq!(concurrent_long_polls(40, 40, THREADS_PER_WORKER).await, THREADS_PER_WORKER);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn twenty_flows_with_different_long_polls_leave_a_thread_for_another_flow() {
    let threads = threads();
    let flows: Vec<_> = (0..20).map(|user| flow(&user.to_string())).collect();
    let start = |(flow, operation)| long_poll(&threads, flow, operation);
    let polls: Vec<_> = flows.iter().cycle().zip(1..=200).map(start).collect();

    // Two threads for each flow, and then as many as they can get.
    while polls.iter().filter(|poll| !poll.has_begun.is_empty()).count() < 2 * flows.len() {
        request(&threads, &flow("other"), async { sleep(LONG_POLL).await }).await;
    }
    for _ in 0..20 {
        request(&threads, &flow("other"), async { sleep(LONG_POLL).await }).await;
    }
    assert!(threads.0.state.lock().long_polls.len() >= 2 * flows.len());

    let results: Vec<_> = polls.into_iter().map(|poll| (poll.result, poll.has_begun)).collect();
    for (result, _kept_open) in results {
        timeout(HANG_TIMEOUT, result).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn long_polls_of_one_operation_do_not_stop_the_other_operations_of_their_flow() {
    let threads = threads();
    let user = flow("user");
    let mut polls: Vec<_> = (0..40).map(|_| long_poll(&threads, &user, 1)).collect();
    for poll in &mut polls[..2] {
        begin(poll).await;
    }

    request(&threads, &user, async { sleep(SLICE).await }).await;
    for poll in polls {
        end(poll).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn long_polls_of_other_flows_do_not_stop_a_flow_that_has_one() {
    let threads = threads();
    let flows: Vec<_> = (0..6).map(|user| flow(&user.to_string())).collect();
    let mut polls: Vec<_> = flows.iter().map(|flow| long_poll(&threads, flow, 1)).collect();
    for poll in &mut polls {
        begin(poll).await;
    }

    request(&threads, &flows[0], async { sleep(SLICE).await }).await;
    for poll in polls {
        end(poll).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn work_moves_to_a_request_thread_when_it_asks_for_a_permit() {
    let is_request_thread = || std::thread::current().name() == Some("request");
    let usage = Arc::<RequestUsage>::default();
    usage.flow.set(flow("reader")).unwrap();
    let of_request = usage.scope(async { threads().of_current_request() }).await;

    let work = Box::pin(async move {
        sleep(SLICE).await;
        let before = is_request_thread();
        WorkPermit::acquire().await;
        sleep(SLICE).await;
        (before, is_request_thread())
    });
    assert_eq!(timeout(HANG_TIMEOUT, of_request.run(work)).await.unwrap(), (false, true));
}

#[tokio::test(start_paused = true)]
async fn threads_are_contended_while_requests_wait() {
    let threads = threads();
    let flood = flow("flood");
    // No thread starts before this task waits.
    let _task = threads.spawn(&flood, &Arc::default(), async {});
    assert!(!threads.is_contended());

    let _ = poll_once(pin!(advance(Duration::from_millis(10))));
    assert!(threads.is_contended());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn flow_goes_on_while_each_long_poll_has_a_processor() {
    let threads = threads();
    let user = flow("user");
    let mut poll = long_poll(&threads, &user, 0);
    begin(&mut poll).await;

    request(&threads, &user, async {}).await;
    assert_eq!(threads.0.state.lock().long_polls.len(), 1);
    end(poll).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn panic_goes_to_the_caller_and_dropping_cancels() {
    let threads = threads();
    let flow = flow("user");

    let mut tasks = JoinSet::new();
    tasks.spawn(threads.spawn(&flow, &Arc::default(), async { panic!("on purpose") }));
    assert!(tasks.join_next().await.unwrap().unwrap_err().is_panic());

    let (held, is_dropped) = oneshot::channel::<()>();
    drop(request(&threads, &flow, async move {
        std::future::pending::<()>().await;
        drop(held);
    }));
    timeout(HANG_TIMEOUT, is_dropped).await.unwrap().unwrap_err();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn work_in_slices_lets_its_own_flow_go_on_and_pays() {
    let threads = threads();
    let flow = flow("lister");
    let usage = Arc::default();
    let (done, mut is_done) = oneshot::channel();

    let list = threads.spawn(&flow, &usage, async move {
        loop {
            spin(2 * SLICE);
            check_slice();
            consume_budget().await;
            if is_done.try_recv().is_ok() {
                return;
            }
        }
    });
    request(&threads, &flow, async { done.send(()).unwrap() }).await;

    list.await;
    assert!(usage.cpu_time() >= SLICE, "{usage:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stop_waits_for_the_poll_of_cancelled_work_and_ends_the_threads() {
    let threads = threads();
    let flow = Arc::new(Flow::new("stopped", "", "", true, 0));
    let mut poll = long_poll(&threads, &flow, 1);
    begin(&mut poll).await;
    // Another thread runs this, and is idle afterwards.
    request(&threads, &flow, async {}).await;

    drop(poll.result);
    let mut stopping = pin!(threads.stop());
    assert!(timeout(10 * LONG_POLL, &mut stopping).await.is_err());

    drop(poll.end);
    timeout(HANG_TIMEOUT, stopping).await.unwrap();
    assert_eq!(Arc::strong_count(&threads.0), 1, "a thread, a task or a request is left");
}
