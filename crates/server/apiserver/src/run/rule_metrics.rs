//! Metrics of the validation rules of CRDs.
//!
//! Upstream: cel/metrics.CelMetrics

use ::metrics::{Histogram, histogram};
use pintle_schema::validation_rules::{RuleWork, set_rule_timer};
use std::sync::LazyLock;
use tokio::time::Instant;

static COMPILATIONS: LazyLock<Histogram> =
    LazyLock::new(|| histogram!("apiserver_cel_compilation_duration_seconds"));
static EVALUATIONS: LazyLock<Histogram> =
    LazyLock::new(|| histogram!("apiserver_cel_evaluation_duration_seconds"));

/// Creates the series, and measures all rules from now on.
pub(super) fn start() {
    LazyLock::force(&COMPILATIONS);
    LazyLock::force(&EVALUATIONS);
    set_rule_timer(time);
}

fn time(work: RuleWork, run: &mut dyn FnMut()) {
    let started = Instant::now();
    run();

    match work {
        RuleWork::Compilation => COMPILATIONS.record(started.elapsed()),
        RuleWork::Evaluation => EVALUATIONS.record(started.elapsed()),
    }
}
