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

pub(in crate::admission) use anti_affinity::LimitPodHardAntiAffinityTopology;
pub(in crate::admission) use declared_features::NodeDeclaredFeatureValidator;
pub(in crate::admission) use default_toleration_seconds::DefaultTolerationSeconds;
pub(in crate::admission) use extended_resource_toleration::ExtendedResourceToleration;
pub(in crate::admission) use node_selector::PodNodeSelector;
pub(in crate::admission) use priority::Priority;
pub(in crate::admission) use resize::PodResizeValidator;
pub(in crate::admission) use runtime_class::RuntimeClass;
pub(in crate::admission) use toleration_restriction::PodTolerationRestriction;
pub(in crate::admission) use topology_labels::PodTopologyLabels;

/// Field path of a pod's tolerations.
const TOLERATIONS: [&str; 2] = ["spec", "tolerations"];
