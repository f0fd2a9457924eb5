//! Which claims a workload uses, which ones it had, and which ones exist now. No owner reference says that, so the selection of an
//! undo does not know it.

mod live;
mod stored;

pub(super) use live::LiveClaims;
pub(super) use stored::{StoredClaim, StoredClaims, read_removed, read_volumes, select_with_workloads};

use super::rules::{self, Phase};
use super::step::Former;
use super::volumes::VOLUME_NAME;
use pintle_meta::{Object, ObjectMut, Value};

/// Whether it is a claim whose data should outlive a Pod.
pub(super) fn has_data(former: &Former) -> bool {
    former.is("PersistentVolumeClaim") && is_bound_for_good(&former.object)
}

/// [`has_data`] for an object that is known to be a claim.
pub(super) fn is_bound_for_good(claim: &Value) -> bool {
    !claim.text_at(&VOLUME_NAME).is_empty() && !is_ephemeral(claim)
}

/// An ephemeral volume has the name `POD-VOLUME`. A Pod also owns the claims `TEMPLATE-POD` of its StatefulSet when it is scaled away.
///
/// Upstream: ephemeral.VolumeClaimName
fn is_ephemeral(claim: &Value) -> bool {
    claim.owner_references().iter().any(|owner| {
        let pod = owner.text_at(&["name"]);
        owner.kind() == "Pod"
            && claim.name().starts_with(&format!("{pod}-"))
            && !claim.name().ends_with(&format!("-{pod}"))
    })
}

/// A StatefulSet deletes a claim by giving it to the Pod that it scales away. The claim comes back without that owner.
pub(super) fn release_from_pod(former: &mut Former) {
    let claim = &former.object;
    let is_its_pod = |owner: &Value| {
        owner.kind() == "Pod" && claim.name().ends_with(&format!("-{}", owner.text_at(&["name"])))
    };
    if former.is("PersistentVolumeClaim") && claim.owner_references().iter().any(is_its_pod) {
        former.object.remove_meta("ownerReferences");
    }
}

/// Whether an object of this kind can start Pods with claims, also through a controller or an operator.
pub(super) fn may_use_claims(former: &Former) -> bool {
    former.is_custom || former.is("HorizontalPodAutoscaler") || names_claims(former)
}

/// Whether it is a built-in workload that has a claim among its volumes or templates.
pub(super) fn names_claims(former: &Former) -> bool {
    let workload = &former.object;
    rules::phase(former) == Phase::Workloads
        && (mounted(workload).next().is_some()
            || !workload.items_at(&["spec", "volumeClaimTemplates"]).is_empty())
}

/// Whether a built-in workload wants a Pod that has the claim with this name.
pub(super) fn is_used_by(workload: &Value, claim: &str) -> bool {
    let replicas = workload["spec"]["replicas"].as_int().unwrap_or(1);
    replicas > 0
        && (mounted(workload).any(|name| name == claim)
            || position_in(workload, claim).is_some_and(|position| (0..replicas).contains(&position)))
}

/// If a template of the StatefulSet gives a claim this name, the position of its Pod among the replicas, counted from 0.
///
/// Upstream: statefulset.getPersistentVolumeClaimName
pub(super) fn position_in(set: &Value, claim: &str) -> Option<i64> {
    let (start, ordinal) = claim.rsplit_once('-')?;
    let template = start.strip_suffix(set.name())?.strip_suffix('-')?;
    let templates = set.items_at(&["spec", "volumeClaimTemplates"]);

    let first = set["spec"]["ordinals"]["start"].as_int().unwrap_or_default();
    let ordinal: i64 = ordinal.parse().ok()?;
    templates.iter().any(|other| other.name() == template).then_some(ordinal - first)
}

/// Whether a HorizontalPodAutoscaler scales this StatefulSet.
pub(super) fn scales(autoscaler: &Value, set: &Value) -> bool {
    let target = &autoscaler["spec"]["scaleTargetRef"];
    target.kind() == "StatefulSet"
        && target.text_at(&["name"]) == set.name()
        && autoscaler.namespace() == set.namespace()
}

/// Names of the claims among the volumes of a Pod, or of a template of Pods.
fn mounted(workload: &Value) -> impl Iterator<Item = &str> {
    let spec = &workload["spec"];
    let pods = [spec, &spec["template"]["spec"], &spec["jobTemplate"]["spec"]["template"]["spec"]];
    let volumes = pods.into_iter().flat_map(|pod| pod.items_at(&["volumes"]));
    volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    fn object(json: &str) -> Value {
        parse(json.replace('\'', "\"").as_bytes()).unwrap()
    }

    #[test]
    fn stateful_set_uses_the_claims_of_its_replicas() {
        let set = object(
            "{'metadata':{'name':'db'},'spec':{'replicas':2,'ordinals':{'start':1},'volumeClaimTemplates':[{'metadata':{'name':'data'}}],
              'template':{'spec':{'volumes':[{'persistentVolumeClaim':{'claimName':'shared'}}]}}}}",
        );
        let claims =
            ["data-db-0", "data-db-1", "data-db-2", "data-db-3", "logs-db-1", "data-other-db-1", "shared"];
        let used = Vec::from_iter(claims.into_iter().filter(|claim| is_used_by(&set, claim)));
        assert_eq!(used, ["data-db-1", "data-db-2", "shared"]);
    }

    #[test]
    fn claim_of_a_pod_that_is_scaled_away_is_not_ephemeral() {
        let claim = |name: &str| {
            object(&format!(
                "{{'metadata':{{'name':'{name}','ownerReferences':[{{'kind':'Pod','name':'db-1'}}]}}}}"
            ))
        };
        assert!(is_ephemeral(&claim("db-1-scratch")));
        assert!(!is_ephemeral(&claim("data-db-1")));
    }
}
