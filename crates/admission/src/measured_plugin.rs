//! Plugin whose duration is measured.

use super::{Attributes, Rejection};
use pintle_config::{AdmissionDurations, AdmissionPhase};
use std::sync::Arc;
use tokio::time::Instant;

/// Plugin in one phase, for one resource.
#[derive(Debug)]
pub(super) struct MeasuredPlugin<P: ?Sized> {
    pub(super) name: &'static str,
    plugin: Arc<P>,
    durations: AdmissionDurations,
}

impl<P: ?Sized> MeasuredPlugin<P> {
    pub(super) fn new(name: &'static str, phase: AdmissionPhase, plugin: Arc<P>) -> MeasuredPlugin<P> {
        MeasuredPlugin { name, plugin, durations: AdmissionDurations::of_plugin(name, phase) }
    }

    /// Runs the plugin.
    ///
    /// # Errors
    /// That of the plugin.
    pub(super) fn run(
        &self,
        attributes: &Attributes<'_>,
        run: impl FnOnce(&P) -> Result<(), Rejection>,
    ) -> Result<(), Rejection> {
        let started = Instant::now();
        let outcome = run(&self.plugin);
        self.durations.record(attributes.operation.position(), outcome.is_err(), started.elapsed());
        outcome
    }
}
