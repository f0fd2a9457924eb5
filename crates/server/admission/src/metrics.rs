//! Durations of admission.
//!
//! Upstream: admission.AdmissionMetrics

use metrics::{Histogram, Label, histogram};
use std::sync::OnceLock;
use std::time::Duration;

/// Label `operation`.
pub(crate) const ADMISSION_OPERATIONS: [&str; 4] = ["CREATE", "UPDATE", "DELETE", "CONNECT"];

/// Phase of admission: the label `type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdmissionPhase {
    /// Plugins may change the object.
    Admit,
    /// Plugins may only reject the request.
    Validate,
}

/// Durations of a plugin in one phase, or of the whole phase.
#[derive(Debug)]
pub(crate) struct AdmissionDurations {
    plugin: Option<&'static str>,
    phase: AdmissionPhase,
    accepted: ByOperation,
    rejected: ByOperation,
}

/// In the order of [`ADMISSION_OPERATIONS`]. A series is created when it is first used.
type ByOperation = [OnceLock<Histogram>; ADMISSION_OPERATIONS.len()];

impl AdmissionDurations {
    /// Series with the label `name`.
    pub(crate) fn of_plugin(name: &'static str, phase: AdmissionPhase) -> AdmissionDurations {
        AdmissionDurations { plugin: Some(name), ..AdmissionDurations::of_phase(phase) }
    }

    /// Series for all plugins of a phase together.
    pub(crate) fn of_phase(phase: AdmissionPhase) -> AdmissionDurations {
        AdmissionDurations { plugin: None, phase, accepted: Default::default(), rejected: Default::default() }
    }

    /// Records a duration. `operation` is an index in [`ADMISSION_OPERATIONS`].
    pub(crate) fn record(&self, operation: usize, is_rejected: bool, duration: Duration) {
        let histograms = if is_rejected { &self.rejected } else { &self.accepted };
        let histogram = histograms[operation].get_or_init(|| self.histogram(operation, is_rejected));
        histogram.record(duration);
    }

    /// Runs `work` and records its duration. As in kube-apiserver, a request that is given up counts as rejected.
    pub(crate) fn measure<T, E>(
        &self,
        operation: usize,
        work: impl Future<Output = Result<T, E>>,
    ) -> impl Future<Output = Result<T, E>> {
        pintle_calls::measure(work, move |outcome, duration| {
            self.record(operation, !outcome.is_some_and(Result::is_ok), duration);
        })
    }

    fn histogram(&self, operation: usize, is_rejected: bool) -> Histogram {
        let phase = match self.phase {
            AdmissionPhase::Admit => "admit",
            AdmissionPhase::Validate => "validate",
        };
        let mut labels = vec![
            Label::from_static_parts("operation", ADMISSION_OPERATIONS[operation]),
            Label::from_static_parts("rejected", if is_rejected { "true" } else { "false" }),
            Label::from_static_parts("type", phase),
        ];

        match self.plugin {
            Some(name) => {
                labels.push(Label::from_static_parts("name", name));
                histogram!("apiserver_admission_controller_admission_duration_seconds", labels)
            }
            None => histogram!("apiserver_admission_step_admission_duration_seconds", labels),
        }
    }
}
