//! Plugin whose duration is measured.

use super::{Attributes, Rejection};
use crate::metrics::{AdmissionDurations, AdmissionPhase};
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

    /// Runs the plugin, whose time starts at `clock`. Leaves its end there for the next plugin, which
    /// halves the reads of the clock.
    ///
    /// # Errors
    /// That of the plugin.
    pub(super) fn run(
        &self,
        attributes: &Attributes<'_>,
        clock: &mut Instant,
        run: impl FnOnce(&P) -> Result<(), Rejection>,
    ) -> Result<(), Rejection> {
        let outcome = run(&self.plugin);

        let started = std::mem::replace(clock, Instant::now());
        self.durations.record(attributes.operation.position(), outcome.is_err(), *clock - started);
        outcome
    }
}
