//! Procedures of an operator, in steps. Each step begins and ends with a healthy control plane. Faults and the ends of
//! rounds come between them.

use super::encryption::{ROTATION, RotationStep};
use super::faults::ApiFault;
use super::markers::Markers;
use super::plane::ControlPlane;
use super::upgrade::UpgradeStep;
use crate::failure::Failure;
use std::collections::VecDeque;

/// Something that a run must contain.
#[derive(Debug)]
pub(super) enum Step {
    /// With the name of its pass in the table of faults.
    Upgrade(&'static str, UpgradeStep),
    Rotation(RotationStep),
    Fault(ApiFault),
}

/// The steps that are left.
#[derive(Debug)]
pub(super) struct Steps {
    pending: VecDeque<Step>,
    /// One for each process that an upgrade has replaced.
    markers: Markers,
}

impl Steps {
    pub(super) fn new() -> Steps {
        Steps { pending: VecDeque::new(), markers: Markers::new("upgrade".to_owned()) }
    }

    pub(super) fn extend(&mut self, steps: impl IntoIterator<Item = Step>) {
        self.pending.extend(steps);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Whether an upgrade is not complete, so that processes of the earlier program may run.
    pub(super) fn has_upgrade(&self) -> bool {
        self.pending.iter().any(|step| matches!(step, Step::Upgrade(..)))
    }

    /// Takes the next step, if there is one.
    pub(super) async fn take_next(&mut self, plane: &mut ControlPlane) -> Result<(), Failure> {
        match self.pending.pop_front() {
            Some(Step::Upgrade(pass, step)) => {
                plane.nemesis.begin(pass);
                plane.upgrade(step, &mut self.markers).await.map_err(|failure| failure.under(pass))
            }
            Some(Step::Rotation(step)) => {
                plane.nemesis.begin(ROTATION);
                plane.rotate(step).await.map_err(|failure| failure.under(ROTATION))
            }
            Some(Step::Fault(fault)) => plane.inject(fault).await,
            None => Ok(()),
        }
    }
}
