//! Claims and their volumes. No object holds the data of a volume, so this only decides which volume a claim gets.
//!
//! An edit of an existing volume can erase its data, or take it from another claim. So there are only two: its reclaim policy
//! becomes `Retain`, or `--rebind-volumes` hands it from the former claim to the restored one.

use super::step::{Action, Former, Step};
use super::{StepError, Target, rules};
use crate::api_client::segment;
use http::{Method, StatusCode};
use pintle_meta::{Object, Value};
use std::collections::HashMap;

pub(super) const VOLUMES: &str = "/api/v1/persistentvolumes";
const VOLUME_NAME: [&str; 2] = ["spec", "volumeName"];
pub(super) const CLAIM_UID: [&str; 3] = ["spec", "claimRef", "uid"];
pub(super) const RECLAIM_POLICY: [&str; 2] = ["spec", "persistentVolumeReclaimPolicy"];

/// Keeps the controller from erasing the disk of a PersistentVolume, which it would do at once if the claim is gone
/// or has a new UID.
///
/// Upstream: persistentvolume.PersistentVolumeController.syncVolume
pub(super) fn retain(volume: &mut Step) {
    if !volume.wanted.text_at(&CLAIM_UID).is_empty() && volume.wanted.text_at(&RECLAIM_POLICY) != "Retain" {
        rules::set(&mut volume.wanted, &RECLAIM_POLICY, "Retain".into());
        volume.differences.push("with the reclaim policy Retain, so that its data is not erased".to_owned());
    }
}

/// Why an existing volume is not set back.
pub(super) const NOT_EDITED: &str =
    "a volume is never set back, because that could erase its data or take it from another claim";

/// Why the update from `live` to `wanted` is not made: it could erase the data of a volume.
pub(super) fn obstacle_to_update(former: &Former, live: &Value, wanted: &Value) -> Option<&'static str> {
    if former.is("PersistentVolume") {
        let mut retained = live.clone();
        rules::set(&mut retained, &RECLAIM_POLICY, "Retain".into());
        return (*wanted != retained).then_some(NOT_EDITED);
    }

    let replicas = |set: &Value| set["spec"]["replicas"].as_int();
    let loses_pods =
        replicas(wanted) < replicas(live) || wanted["spec"]["ordinals"] != live["spec"]["ordinals"];
    let deletes_claims = wanted.text_at(&["spec", rules::CLAIM_POLICY, "whenScaled"]) == "Delete";
    (former.is("StatefulSet") && loses_pods && deletes_claims)
        .then_some("it is not set back, because it would delete the claims of the Pods that it loses")
}

/// Names the existing volumes that have the CSI disk of a restored one. Only the user knows whether they may share it.
pub(super) async fn name_shared_disks(target: Target<'_>, steps: &mut [Step]) -> Result<(), StepError> {
    let disk = |volume: &Value| {
        ["driver", "volumeHandle"].map(|field| volume.text_at(&["spec", "csi", field]).to_owned())
    };
    let is_created = |step: &&mut Step| {
        step.former.is("PersistentVolume")
            && matches!(step.action, Action::Create)
            && !step.wanted["spec"]["csi"].is_null()
    };
    let created: Vec<&mut Step> = steps.iter_mut().filter(is_created).collect();
    if created.is_empty() {
        return Ok(());
    }

    let existing = match target.get(VOLUMES).await {
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => {
            for step in created {
                step.remarks.push("you may not list the volumes that could have its disk now".to_owned());
            }
            return Ok(());
        }
        other => other?.unwrap_or_default(),
    };
    let names: HashMap<_, _> =
        existing.items_at(&["items"]).iter().map(|volume| (disk(volume), volume.name())).collect();
    for step in created {
        let other = names.get(&disk(&step.wanted));
        step.remarks.extend(other.map(|name| format!("the volume {name} has the same disk")));
    }
    Ok(())
}

/// Sets the reclaim policy of an existing volume to `Retain`.
pub(super) async fn protect(target: Target<'_>, volume: &mut Step) -> Result<(), StepError> {
    let mut patch = Value::from([("metadata", Value::from([("uid", volume.uid().into())]))]);
    rules::set(&mut patch, &RECLAIM_POLICY, "Retain".into());
    volume.live = Some(target.patch(&volume.former.path()?, &patch).await?);
    Ok(())
}

/// Why a protected volume may lose its data anyway.
pub(super) async fn check_protection(target: Target<'_>, volume: &Step) -> Result<Option<String>, StepError> {
    let live = target.get(&volume.former.path()?).await?.unwrap_or_default();
    let was_released = |volume: &Value| matches!(volume.text_at(&["status", "phase"]), "Released" | "Failed");
    let problem = if live.text_at(&RECLAIM_POLICY) != "Retain" {
        "it is gone, or has another reclaim policy again"
    } else if volume.live.as_ref().is_some_and(was_released) {
        "its claim was gone already, so its provisioner may have begun to erase it"
    } else {
        return Ok(None);
    };
    Ok(Some(problem.to_owned()))
}

/// Decides which volume a removed claim gets. `restored` are the PersistentVolumes that this run is going to create.
pub(super) async fn plan(target: Target<'_>, claim: &mut Step, restored: &[Value]) -> Result<(), StepError> {
    let name = claim.former.object.text_at(&VOLUME_NAME).to_owned();
    if name.is_empty() {
        return Ok(());
    }
    if !may_get_volume(claim) {
        claim.differences.push(format!(
            "without its data: the volume {name} is not that of the claim that has its name now"
        ));
        return Ok(());
    }

    let path = format!("{VOLUMES}/{}", segment(&name)?);
    let volume = match target.get(&path).await {
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => {
            if claim.live.is_none() && !target.args.choices.rebind_volumes {
                return Err(StepError::Refused(format!(
                    "you may not read the volume {name}, which may be another one now; --rebind-volumes asks for it anyway"
                )));
            }
            claim.differences.push(format!("it may stay Pending: you may not read its volume {name}"));
            return Ok(());
        }
        other => other?
            .or_else(|| restored.iter().find(|volume| volume.name() == name).cloned())
            .unwrap_or_default(),
    };

    let bound_to = volume.text_at(&CLAIM_UID);
    let is_released = volume.text_at(&RECLAIM_POLICY) == "Retain" && bound_to == claim.uid();
    let is_free = is_free_for(&volume, &claim.former.object);
    let is_bound_again = claim.live.as_ref().is_some_and(|live| live.uid() == bound_to);

    // Only a reference to the former claim shows that it is the same volume. A free one may have another team's data.
    if is_free && claim.live.is_none() && !target.args.choices.rebind_volumes {
        return Err(StepError::Refused(format!(
            "a free volume has the name {name}, but may be another one; if it has the data of this claim, pass --rebind-volumes"
        )));
    }

    if is_released && target.args.choices.rebind_volumes {
        claim.remarks.push(format!("with its retained volume {name}"));
        claim.volume = Some(path);
    } else if is_released {
        claim
            .differences
            .push(format!("it stays Pending; --rebind-volumes binds its retained volume {name}"));
    } else if !is_free && !is_bound_again {
        claim
            .differences
            .push(format!("without its data: the volume {name} is deleted, or has another claim"));
        if matches!(claim.action, Action::Create) {
            ask_for_empty_volume(claim);
        }
    }
    Ok(())
}

/// Whether a volume exists, is not bound, and is not reserved for another claim.
fn is_free_for(volume: &Value, claim: &Value) -> bool {
    let reserved_for = ["namespace", "name"].map(|field| volume.text_at(&["spec", "claimRef", field]));
    !volume.is_null()
        && volume.text_at(&CLAIM_UID).is_empty()
        && (reserved_for == ["", ""] || reserved_for == [claim.namespace(), claim.name()])
}

/// The controller frees a volume whose claim names another one, so any claim could then get its data.
fn may_get_volume(claim: &Step) -> bool {
    let former = claim.former.object.text_at(&VOLUME_NAME);
    claim.live.as_ref().is_none_or(|live| live.text_at(&VOLUME_NAME) == former)
}

/// With its former source, the claim would wait for a snapshot that is gone, or silently get old data.
fn ask_for_empty_volume(claim: &mut Step) {
    claim.wanted.take_at(&VOLUME_NAME);
    let source = claim.wanted.take_at(&["spec", "dataSource"]);
    let reference = claim.wanted.take_at(&["spec", "dataSourceRef"]);

    if let Some(source) = source.or(reference) {
        let name = source.text_at(&["name"]);
        claim
            .differences
            .push(format!("it is not filled from its former source, the {} {name}", source.kind()));
    }
}

/// Hands the volume to the new claim, if it still names the former one.
pub(super) async fn rebind(target: Target<'_>, claim: &mut Step) -> Result<(), StepError> {
    let (Some(volume), Some(live)) = (&claim.volume, &claim.live) else { return Ok(()) };
    if !may_get_volume(claim) {
        claim
            .differences
            .push("its retained volume was not bound, because another claim has its name".to_owned());
        return Ok(());
    }

    let operation = |op: &str, value: &str| {
        Value::from([("op", op.into()), ("path", "/spec/claimRef/uid".into()), ("value", value.into())])
    };
    let patch = Value::from_iter([operation("test", claim.uid()), operation("replace", live.uid())]);
    target.send(Method::PATCH, volume, &patch).await?;
    claim.volume = None;
    Ok(())
}

/// How the volume of a claim that was read back differs from the one that it had.
pub(super) async fn check(
    target: Target<'_>,
    claim: &Step,
    live: &Value,
) -> Result<Option<String>, StepError> {
    let name = claim.former.object.text_at(&VOLUME_NAME);
    if name.is_empty() || !claim.differences.is_empty() {
        return Ok(None);
    }

    let volume = target.get(&format!("{VOLUMES}/{}", segment(name)?)).await?;
    let is_its_own =
        volume.is_some_and(|volume| volume.text_at(&CLAIM_UID) == live.uid() || is_free_for(&volume, live));
    Ok((!is_its_own).then(|| format!("its volume {name} is not bound to it")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    fn step(json: &str) -> Step {
        let object = parse(json.as_bytes()).unwrap();
        let former =
            Former { object: object.clone(), plural: String::new(), is_custom: false, namespace: None };
        Step { wanted: object, ..Step::new(former, Action::Create) }
    }

    #[test]
    fn volume_of_a_former_claim_is_not_reclaimed() {
        let mut unclaimed = step(r#"{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}"#);
        retain(&mut unclaimed);
        assert!(unclaimed.differences.is_empty());

        let mut claimed =
            step(r#"{"spec":{"persistentVolumeReclaimPolicy":"Delete","claimRef":{"uid":"former"}}}"#);
        retain(&mut claimed);
        assert_eq!((claimed.wanted.text_at(&RECLAIM_POLICY), claimed.differences.len()), ("Retain", 1));
    }

    #[test]
    fn volume_is_not_handed_to_a_faster_claim_that_does_not_name_it() {
        let mut claim = step(r#"{"spec":{"volumeName":"disk"}}"#);

        claim.live = Some(claim.wanted.clone());
        assert!(may_get_volume(&claim));
        claim.live = Some(Value::map());
        assert!(!may_get_volume(&claim));
    }
}
