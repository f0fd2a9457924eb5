//! The clients and the checks together, in simulated time, on a model behind an unreliable network.

use super::model::Model;
use super::*;
use crate::client::protobuf;
use crate::connection::{Body, Connection, SendError};
use crate::history::{Call, Moment};
use crate::report::Summary;
use crate::scenarios::objects::operations::name_in;
use crate::workload::{Workload, check};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use http::Method;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::sync::Arc;
use tokio::time::{Instant, sleep};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// What happens to a correct cluster: lost requests and responses, late writes, and times without any
    /// watch.
    Failures,
    /// The event with this number is lost.
    DropEvent(usize),
    /// The JSON patch with this number is applied twice.
    RepeatPatch(usize),
}

#[derive(Clone, Debug)]
struct Server {
    fault: Fault,
    start: Instant,
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    model: Model,
    random: StdRng,
    late_writes: Vec<Call>,
    events: usize,
    patches: usize,
}

impl Server {
    /// True once in `times`, if there are failures.
    fn fails(&self, times: u32) -> bool {
        self.fault == Fault::Failures && self.state.lock().random.random_ratio(1, times)
    }

    /// Changes during these times are in no event.
    fn has_no_watches(&self) -> bool {
        self.fault == Fault::Failures && self.start.elapsed().as_secs() % 8 >= 5
    }

    async fn delay(&self) {
        let millis = self.state.lock().random.random_range(1..60);
        sleep(Duration::from_millis(millis)).await;
    }

    async fn serve(&self, call: &Call) -> Outcome {
        if !call.path().contains("/configmaps") {
            return response(if call.method == Method::GET { 404 } else { 201 }, Value::Null);
        }

        if call.method == Method::DELETE && name_in(call) == "configmaps" {
            let (names, outcome) = self.state.lock().model.list_for_deletion(call);
            for name in names {
                self.delay().await;
                self.state.lock().model.delete(&name, &Value::Null);
            }
            return outcome;
        }

        let mut state = self.state.lock();
        let outcome = state.model.serve(call);
        if call.is_write()
            && call.body.starts_with(b"[")
            && matches!(outcome, Outcome::Response { code: 200, .. })
        {
            state.patches += 1;
            if self.fault == Fault::RepeatPatch(state.patches) {
                state.model.serve(call);
            }
        }
        outcome
    }

    async fn serve_unreliably(&self, call: Call) -> Outcome {
        if self.fails(40) {
            let late_write = self.state.lock().late_writes.pop();
            if let Some(write) = late_write {
                self.serve(&write).await;
            }
        }
        if call.is_write() && self.fails(12) {
            self.state.lock().late_writes.push(call);
            return failure(504, "Timeout");
        }

        let outcome = self.serve(&call).await;
        if self.fails(8) { lost() } else { outcome }
    }

    fn watch(&self, call: &Call) -> Body {
        let selector = Selector::of(call);
        let state = self.state.lock();
        let (initial, start) = match call.parameter("resourceVersion") {
            Some(version) => (Vec::new(), version.parse().unwrap()),
            None => (state.model.initial_events(&selector), state.model.version()),
        };

        let later = stream::unfold((self.clone(), selector, start), async |(server, selector, position)| {
            server.delay().await;
            if server.has_no_watches() {
                return None;
            }

            let (events, position) = server.next_events(&selector, position);
            Some((stream::iter(events), (server, selector, position)))
        });
        stream::iter(initial).chain(later.flatten()).map(|event| Ok(format!("{event}\n").into())).boxed()
    }

    fn next_events(&self, selector: &Selector, position: u64) -> (Vec<Value>, u64) {
        let mut state = self.state.lock();
        let mut events = state.model.events_after(position, selector);

        events.retain(|_| {
            state.events += 1;
            self.fault != Fault::DropEvent(state.events)
        });
        if state.random.random_ratio(1, 50) {
            events.push(bookmark(state.model.version()));
        }
        (events, state.model.version())
    }
}

impl Connection for Server {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<http::Response<Body>, SendError>> {
        Box::pin(async move {
            let call = as_call(request);
            self.delay().await;

            let outcome = match call.parameter("watch") {
                Some(_) if self.has_no_watches() => failure(410, "Expired"),
                Some(_) => return Ok(http::Response::new(self.watch(&call))),
                None => self.serve_unreliably(call).await,
            };
            self.delay().await;

            let Outcome::Response { code, body } = outcome else {
                return Err(SendError::NoResponse("lost".to_owned()));
            };
            Ok(http::Response::builder().status(code).body(stream::iter([Ok(body)]).boxed()).unwrap())
        })
    }
}

fn as_call(request: http::Request<Bytes>) -> Call {
    let moment = Moment { order: 0, elapsed: Duration::ZERO };
    let is_protobuf = request.headers().get("content-type").is_some_and(|name| name == protobuf::MEDIA_TYPE);
    let body = if is_protobuf {
        protobuf::decode(request.body()).unwrap().to_string().into()
    } else {
        request.body().clone()
    };

    Call {
        id: CallId(0),
        scenario: Scenario::Objects,
        server: 0,
        method: request.method().clone(),
        target: request.uri().to_string(),
        body,
        begun: moment,
        ended: moment,
        outcome: lost(),
    }
}

async fn run(seed: u64, fault: Fault, seconds: u64) -> Recording {
    let random = StdRng::seed_from_u64(seed);
    let state = State { model: Model::default(), random, late_writes: Vec::new(), events: 0, patches: 0 };
    let server: Arc<dyn Connection> =
        Arc::new(Server { fault, start: Instant::now(), state: Arc::new(Mutex::new(state)) });
    let options = Options {
        scenarios: vec![Scenario::Objects],
        resting_objects: 10,
        ..Options::new(seed, "test".to_owned())
    };

    let mut workload = Workload::start(vec![server], options);
    sleep(Duration::from_secs(seconds)).await;

    let (recording, errors) = workload.finish().await;
    assert!(errors.is_empty(), "seed {seed}: {errors:?}");
    recording
}

fn seeds() -> std::ops::Range<u64> {
    if std::env::var_os("PINTLE_LONG_TESTS").is_some() { 0..100 } else { 0..2 }
}

#[tokio::test(start_paused = true)]
async fn failures_of_a_correct_cluster_are_no_violations() {
    for seed in seeds() {
        let recording = run(seed, Fault::Failures, 25).await;
        let summary = Summary::of(&recording);

        if let Some(violation) = check(&recording).first() {
            panic!("seed {seed}: {}", violation.render(&recording));
        }
        assert!(summary.unchecked().is_empty() && summary.relists > 0, "seed {seed}: {summary}");
    }
}

#[tokio::test(start_paused = true)]
async fn one_dropped_event_or_repeated_patch_is_found() {
    let violated = |recording: Recording| check(&recording).first().map(|violation| violation.guarantee);

    for seed in seeds() {
        let event = Fault::DropEvent(20 + seed as usize);
        assert_eq!(violated(run(seed, event, 5).await), Some(Guarantee::CompleteWatches), "seed {seed}");

        let patch = Fault::RepeatPatch(1 + seed as usize % 5);
        assert_eq!(violated(run(seed, patch, 5).await), Some(Guarantee::WritesApplyOnce), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_seed_replays_its_run() {
    let first = run(7, Fault::Failures, 3).await;
    let second = run(7, Fault::Failures, 3).await;

    assert_eq!(format!("{first:?}"), format!("{second:?}"));
}
