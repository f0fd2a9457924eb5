//! LimitPodHardAntiAffinityTopology: a pod may keep other pods off its node, but not out of a whole zone.

use crate::{Attributes, Lister, Rejection, Validates};
use pintle_meta::Value;

const HOSTNAME: &str = "kubernetes.io/hostname";
const TERMS: [&str; 4] =
    ["spec", "affinity", "podAntiAffinity", "requiredDuringSchedulingIgnoredDuringExecution"];

/// Upstream: antiaffinity.Plugin
#[derive(Debug)]
pub(crate) struct LimitPodHardAntiAffinityTopology;

impl Validates for LimitPodHardAntiAffinityTopology {
    fn validate(&self, attributes: &Attributes<'_>, pod: &Value, _: &dyn Lister) -> Result<(), Rejection> {
        if !attributes.writes_object() {
            return Ok(());
        }

        let mut keys = pod.items_at(&TERMS).iter().map(|term| term.text_at(&["topologyKey"]));
        let Some(key) = keys.find(|key| *key != HOSTNAME) else { return Ok(()) };
        let why = format!(
            "affinity.PodAntiAffinity.RequiredDuringScheduling has TopologyKey {key} but only key {HOSTNAME} \
             is allowed"
        );
        Err(attributes.forbid(pod, why))
    }
}
