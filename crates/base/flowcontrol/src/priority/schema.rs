//! A FlowSchema in use: its level, and the metrics of its requests.

use super::level::Level;
use super::ticket::Seats;
use super::{Distinguisher, LevelSpec, Request, SchemaSpec};
use crate::Rejection;
use metrics::{Counter, Gauge, Histogram, Label, counter, gauge, histogram};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// FlowSchema that a request has matched.
#[derive(Debug)]
pub struct Schema {
    /// UID of the FlowSchema; empty for a mandatory one whose object is missing.
    pub uid: String,
    /// UID of its level, likewise.
    pub level_uid: String,
    pub(super) spec: SchemaSpec,
    pub(super) level: Arc<Level>,
    /// Shares of the level.
    pub(super) shares: u32,
    pub(super) seats: Arc<Seats>,
    /// `None` if the level has no queues.
    queue_lengths: Option<Histogram>,
    /// Each series exists from its first use.
    running: OnceLock<RunningMetrics>,
    queued: OnceLock<[Gauge; 2]>,
    waits: OnceLock<Histogram>,
    /// Of regular requests, and of watches.
    executions: [OnceLock<Histogram>; 2],
}

/// Metrics that every request changes.
#[derive(Debug)]
pub(super) struct RunningMetrics {
    pub(super) dispatched: Counter,
    pub(super) requests: Gauge,
    pub(super) seats: Gauge,
    pub(super) estimated_seats: Histogram,
}

impl Schema {
    pub(super) fn new(
        spec: SchemaSpec,
        level_spec: &LevelSpec,
        level: Arc<Level>,
        seats: Arc<Seats>,
    ) -> Schema {
        let mut schema = Schema {
            uid: spec.uid.clone(),
            level_uid: level_spec.uid.clone(),
            spec,
            level,
            shares: level_spec.shares,
            seats,
            queue_lengths: None,
            running: OnceLock::new(),
            queued: OnceLock::new(),
            waits: OnceLock::new(),
            executions: Default::default(),
        };

        // Dashboards must show an empty queue as 0, also if no request has ever waited in it.
        if level_spec.queuing.is_some() {
            schema.add_queued(0);
            schema.queue_lengths =
                Some(histogram!("apiserver_flowcontrol_request_queue_length_after_enqueue", schema.labels()));
        }
        schema
    }

    /// Counts a rejection, and returns `Retry-After` in seconds.
    pub fn reject(&self, rejection: Rejection) -> u64 {
        let labels = self.labels_with("reason", rejection.as_str());
        counter!("apiserver_flowcontrol_rejected_requests_total", labels).increment(1);
        self.level.reject(rejection)
    }

    pub(super) fn matches(&self, request: &Request<'_>) -> bool {
        self.spec.rules.iter().any(|rule| rule.matches(request))
    }

    pub(super) fn distinguisher<'a>(&self, request: &Request<'a>) -> &'a str {
        match self.spec.distinguisher {
            Some(Distinguisher::ByUser) => request.user,
            Some(Distinguisher::ByNamespace) => request.namespace,
            None => "",
        }
    }

    pub(super) fn running(&self) -> &RunningMetrics {
        self.running.get_or_init(|| RunningMetrics {
            dispatched: counter!("apiserver_flowcontrol_dispatched_requests_total", self.labels()),
            requests: gauge!("apiserver_flowcontrol_current_executing_requests", self.labels()),
            seats: gauge!("apiserver_flowcontrol_current_executing_seats", self.labels()),
            estimated_seats: histogram!("apiserver_flowcontrol_work_estimated_seats", self.labels()),
        })
    }

    /// Changes the number of requests in queues.
    pub(super) fn add_queued(&self, change: i32) {
        let gauges = self.queued.get_or_init(|| {
            [
                gauge!("apiserver_flowcontrol_current_inqueue_requests", self.labels()),
                gauge!("apiserver_flowcontrol_current_inqueue_seats", self.labels()),
            ]
        });
        for gauge in gauges {
            gauge.increment(change);
        }
    }

    /// Records how many requests a new one has found in its queue: 0 if it got a seat at once. kube-apiserver puts
    /// each request into a queue first, so the recorded length includes the request itself.
    #[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
    pub(super) fn record_requests_ahead(&self, ahead: usize) {
        if let Some(lengths) = &self.queue_lengths {
            lengths.record((ahead + 1) as f64);
        }
    }

    /// Records the wait of a request that was not rejected on arrival. As in kube-apiserver, it has the label
    /// `execute="true"` also if it gave up.
    pub(super) fn record_wait(&self, time: Duration) {
        self.waits.get_or_init(|| self.wait_histogram("true")).record(time);
    }

    pub(super) fn record_rejection_on_arrival(&self) {
        self.wait_histogram("false").record(Duration::ZERO);
    }

    pub(super) fn record_execution(&self, is_watch: bool, time: Duration) {
        let histogram = self.executions[usize::from(is_watch)].get_or_init(|| {
            let labels = self.labels_with("type", if is_watch { "watch" } else { "regular" });
            histogram!("apiserver_flowcontrol_request_execution_seconds", labels)
        });
        histogram.record(time);
    }

    fn wait_histogram(&self, execute: &'static str) -> Histogram {
        histogram!(
            "apiserver_flowcontrol_request_wait_duration_seconds",
            self.labels_with("execute", execute)
        )
    }

    fn labels(&self) -> Vec<Label> {
        vec![
            Label::new("flow_schema", self.spec.name.clone()),
            Label::new("priority_level", self.level.name.clone()),
        ]
    }

    fn labels_with(&self, key: &'static str, value: &'static str) -> Vec<Label> {
        let mut labels = self.labels();
        labels.push(Label::from_static_parts(key, value));
        labels
    }
}
