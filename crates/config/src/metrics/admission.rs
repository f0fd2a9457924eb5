//! Durations of admission.
//!
//! Upstream: admission.AdmissionMetrics

use metrics::{Histogram, Label, histogram};
use std::sync::OnceLock;
use std::time::Duration;

/// Label `operation`.
pub const ADMISSION_OPERATIONS: [&str; 4] = ["CREATE", "UPDATE", "DELETE", "CONNECT"];

/// Phase of admission: the label `type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdmissionPhase {
    /// Mutating.
    Admit,
    /// Validating.
    Validate,
}

/// Durations of a plugin in one phase, or of the whole phase.
#[derive(Debug)]
pub struct AdmissionDurations {
    plugin: Option<&'static str>,
    phase: AdmissionPhase,
    /// By operation, first those of accepted requests. Created when they are used.
    handles: [OnceLock<Histogram>; 2 * ADMISSION_OPERATIONS.len()],
}

impl AdmissionDurations {
    /// Durations of a plugin.
    pub fn of_plugin(name: &'static str, phase: AdmissionPhase) -> AdmissionDurations {
        AdmissionDurations { plugin: Some(name), phase, handles: Default::default() }
    }

    /// Durations of a whole phase.
    pub fn of_phase(phase: AdmissionPhase) -> AdmissionDurations {
        AdmissionDurations { plugin: None, phase, handles: Default::default() }
    }

    /// Records a duration. `operation` is a position in the list CREATE, UPDATE, DELETE, CONNECT.
    pub fn record(&self, operation: usize, is_rejected: bool, duration: Duration) {
        let handle = &self.handles[operation + usize::from(is_rejected) * ADMISSION_OPERATIONS.len()];
        handle.get_or_init(|| self.handle(operation, is_rejected)).record(duration);
    }

    fn handle(&self, operation: usize, is_rejected: bool) -> Histogram {
        let mut labels = vec![
            Label::from_static_parts("operation", ADMISSION_OPERATIONS[operation]),
            Label::from_static_parts("rejected", if is_rejected { "true" } else { "false" }),
            Label::from_static_parts(
                "type",
                if self.phase == AdmissionPhase::Admit { "admit" } else { "validate" },
            ),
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
