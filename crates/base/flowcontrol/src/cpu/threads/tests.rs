//! A poll that waits for a channel stands for one that computes: it keeps its thread for as long as the test wants.

use super::*;
use crate::cpu::tests::{flow, poll_once, spin};
use crate::cpu::{SLICE, check_slice, yield_to_cohort};
use std::pin::pin;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::task::coop::consume_budget;
use tokio::time::{advance, sleep, timeout};

const HANG_TIMEOUT: Duration = Duration::from_secs(120);

fn threads() -> RequestThreads {
    RequestThreads::for_current_runtime(1 << 20)
}

/// Starts a request, whose result the test must get in time.
fn request<F>(threads: &RequestThreads, flow: &Arc<Flow>, work: F) -> impl Future<Output = F::Output> + use<F>
where
    F: Future<Output: Send> + Send + 'static,
{
    let task = threads.spawn(flow, &Arc::default(), work);
    async move { timeout(HANG_TIMEOUT, task).await.unwrap() }
}

/// A request with a poll that lasts until `end` is dropped. It then returns the nice value of its thread.
struct LongPoll<F> {
    has_begun: oneshot::Receiver<()>,
    end: SyncSender<()>,
    result: F,
}

fn long_poll(threads: &RequestThreads, flow: &Arc<Flow>) -> LongPoll<impl Future<Output = i32> + use<>> {
    let (begun, has_begun) = oneshot::channel();
    let (end, ended) = sync_channel(1);
    let result = request(threads, flow, async move {
        begun.send(()).unwrap();
        ended.recv().unwrap_err();
        rustix::process::getpriority_process(None).unwrap()
    });
    LongPoll { has_begun, end, result }
}

async fn begin<F>(poll: &mut LongPoll<F>) {
    timeout(HANG_TIMEOUT, &mut poll.has_begun).await.unwrap().unwrap();
}

async fn end(poll: LongPoll<impl Future<Output = i32>>) -> i32 {
    drop(poll.end);
    poll.result.await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn long_polls_of_many_flows_stop_neither_timers_nor_other_requests() {
    let threads = threads();
    let flows: Vec<_> = (0..10).map(|user| flow(&user.to_string())).collect();
    // They arrive together, so some are in the batch of a thread whose first poll does not end.
    let mut polls: Vec<_> = flows.iter().cycle().take(40).map(|flow| long_poll(&threads, flow)).collect();
    for poll in &mut polls {
        begin(poll).await;
    }

    request(&threads, &flow("other"), async { sleep(SLICE).await }).await;
    request(&threads, &flows[0], async {}).await;
    assert!(threads.is_contended(), "flow control must not take this server for idle");

    for poll in polls {
        end(poll).await;
    }
    request(&threads, &flows[0], async {}).await;
}

#[tokio::test(start_paused = true)]
async fn threads_are_contended_while_requests_wait() {
    let threads = threads();
    let flood = flow("flood");
    // No thread starts before this task waits.
    let _task = threads.spawn(&flood, &Arc::default(), async {});
    assert!(!threads.is_contended());

    assert!(!threads.is_light(&flood) && threads.is_light(&flow("other")));
    let _ = poll_once(pin!(advance(Duration::from_millis(10))));
    assert!(threads.is_contended());
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn only_long_polls_without_a_processor_get_a_low_priority() {
    let threads = threads();
    let flood = flow("flood");
    let mut first = long_poll(&threads, &flood);
    begin(&mut first).await;
    let mut second = long_poll(&threads, &flood);
    begin(&mut second).await;
    request(&threads, &flood, async {}).await;

    let usual = rustix::process::getpriority_process(None).unwrap();
    assert_eq!(end(second).await, (usual + 10).min(19));
    assert_eq!(end(first).await, usual);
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

/// Order in which requests run their stages, if they enter the queue together. With the paused clock, no poll takes
/// time, and so none is long.
async fn order_of_stages(requests: usize, stages: &'static str) -> String {
    let threads = threads();
    let flow = flow("writer");
    let order = Arc::new(Mutex::new(String::new()));

    // The first thread only starts when this task waits.
    let start = |_| {
        let order = Arc::clone(&order);
        threads.spawn(&flow, &Arc::default(), async move {
            for stage in stages.chars() {
                order.lock().push(stage);
                yield_to_cohort().await;
            }
        })
    };
    let tasks: Vec<_> = (0..requests).map(start).collect();

    // The paused clock does not advance while blocking work runs.
    let runtime = Handle::current();
    let all = JoinSet::from_iter(tasks).join_all();
    tokio::task::spawn_blocking(move || runtime.block_on(all)).await.unwrap();
    order.lock().clone()
}

#[tokio::test(start_paused = true)]
async fn requests_that_have_waited_together_run_each_stage_in_a_row() {
    assert_eq!(order_of_stages(2, "12").await, "1212");
    assert_eq!(order_of_stages(4, "12").await, "11112222");
}

#[tokio::test(start_paused = true)]
async fn yields_to_a_cohort_do_not_extend_the_turn() {
    let threads = threads();
    let request = Request::new(&threads, &flow("writer"), &Arc::default());
    let _task = Arc::clone(&request).spawn(async {
        loop {
            yield_to_cohort().await;
        }
    });

    let mut next_stage = threads.next_batch(&mut threads.0.state.lock()).pop();
    request.join_cohort();
    let mut polls = 0;
    while let Some(job) = next_stage {
        job.run();
        polls += 1;
        next_stage = request.take_next_stage();
    }

    // Each poll is charged with 5 µs.
    assert_eq!(polls, 200);
}
