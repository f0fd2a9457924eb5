//! Admission plugins for the scheduling of pods.

mod anti_affinity;
mod declared_features;
mod default_toleration_seconds;
mod extended_resource_toleration;
mod node_selector;
mod priority;
mod resize;
mod runtime_class;
mod toleration_restriction;
mod tolerations;
mod topology_labels;

pub(crate) use anti_affinity::LimitPodHardAntiAffinityTopology;
pub(crate) use declared_features::NodeDeclaredFeatureValidator;
pub(crate) use default_toleration_seconds::DefaultTolerationSeconds;
pub(crate) use extended_resource_toleration::ExtendedResourceToleration;
pub(crate) use node_selector::{PodNodeSelector, SelectorError};
pub(crate) use priority::Priority;
pub(crate) use resize::PodResizeValidator;
pub(crate) use runtime_class::RuntimeClass;
pub(crate) use toleration_restriction::{PodTolerationRestriction, TolerationsError};
pub(crate) use topology_labels::PodTopologyLabels;

/// Field path of a pod's tolerations.
const TOLERATIONS: [&str; 2] = ["spec", "tolerations"];
