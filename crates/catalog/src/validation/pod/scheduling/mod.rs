//! Scheduling: affinity, topology spread constraints and tolerations.
//!
//! Persistent volumes and resource slices have node selectors too.

mod affinity;
mod label_keys;
mod node_selector;
mod ratchet;
mod spread;
#[cfg(test)]
mod tests;
mod tolerations;

pub(super) use affinity::{POD_AFFINITIES, PREFERRED, REQUIRED, validate_affinity};
pub(in crate::validation) use node_selector::validate_node_selector;
pub(super) use spread::validate_topology_spread_constraints;
pub(in crate::validation) use tolerations::{validate_taint_effect, validate_tolerations};
