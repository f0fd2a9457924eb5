//! Claims and their volumes. No object holds the data of a volume, so this only decides which volume a claim gets.
//!
//! An edit of an existing volume can erase its data, or take it from another claim. So an undo makes only two: its reclaim policy
//! becomes `Retain`, or `--rebind-volumes` hands it from the former claim to the restored one.

use super::step::{Action, Former, Step};
use super::{StepError, Target, rules};
use crate::api_client::segment;
use crate::history_client::shell_word;
use http::{Method, StatusCode};
use pintle_meta::{Object, Value};
use std::collections::HashMap;

const VOLUMES: &str = "/api/v1/persistentvolumes";
pub(super) const VOLUME_NAME: [&str; 2] = ["spec", "volumeName"];
pub(super) const CLAIM_UID: [&str; 3] = ["spec", "claimRef", "uid"];
pub(super) const CLAIM_NAMESPACE: [&str; 3] = ["spec", "claimRef", "namespace"];
pub(super) const RECLAIM_POLICY: [&str; 2] = ["spec", "persistentVolumeReclaimPolicy"];
/// The fields in the spec of a volume that say nothing about its disk.
const OTHER_THAN_SOURCE: [&str; 7] = [
    "accessModes",
    "capacity",
    "claimRef",
    "mountOptions",
    "persistentVolumeReclaimPolicy",
    "storageClassName",
    "volumeAttributesClassName",
];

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

/// Whether the update from `live` to `wanted` is one of a volume, and does more than make it safer.
pub(super) fn is_unsafe_update(former: &Former, live: &Value, wanted: &Value) -> bool {
    let mut retained = live.clone();
    rules::set(&mut retained, &RECLAIM_POLICY, "Retain".into());
    former.is("PersistentVolume") && *wanted != retained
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

/// A claim without its disk asks for a new volume, but the controller prefers any free one of its class, whatever data that has. So
/// such a claim is created only if there is none.
///
/// Upstream: persistentvolume.PersistentVolumeController.syncUnboundClaim
pub(super) async fn keep_from_free_volumes(target: Target<'_>, steps: &mut [Step]) -> Result<(), StepError> {
    let unbound = Vec::from_iter(
        steps.iter_mut().filter(|step| step.lacks_data && step.writes() && step.live.is_none()),
    );
    if unbound.is_empty() || target.args.keep_going {
        return Ok(());
    }

    let volumes = match target.list(VOLUMES).await {
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => None,
        other => Some(other?),
    };
    for claim in unbound {
        let class = ["spec", "storageClassName"];
        let could_get = |volume: &&Value| {
            is_free_for(volume, &claim.wanted) && volume.text_at(&class) == claim.wanted.text_at(&class)
        };
        let which = match volumes.as_ref().map(|volumes| volumes.iter().find(could_get)) {
            Some(Some(volume)) => format!("the free volume {}", volume.name()),
            Some(None) => continue,
            None => "a free volume that you may not list".to_owned(),
        };
        claim.fail(format!("it could get {which}, with the data of others; --keep-going creates it anyway"));
    }
    Ok(())
}

/// Decides which volume a removed claim gets. `restored` are the PersistentVolumes that this run is going to create.
pub(super) async fn plan(target: Target<'_>, claim: &mut Step, restored: &[Value]) -> Result<(), StepError> {
    let name = claim.former.object.text_at(&VOLUME_NAME).to_owned();
    if name.is_empty() {
        return Ok(());
    }
    if !may_get_volume(claim) {
        lose_data(claim, &format!("the volume {name} is not that of the claim that has its name now"));
        return Ok(());
    }

    let path = path_of(&name)?;
    let was_retained =
        claim.former_volume.as_ref().is_some_and(|volume| volume.object.text_at(&RECLAIM_POLICY) == "Retain");
    let disk = match target.get(&path).await {
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => Disk::Unknown(format!(
            "you may not read the volume {name}, which may be another one now; ask an administrator"
        )),
        Ok(None) if was_retained && !restored.iter().any(|volume| volume.name() == name) => {
            // An empty claim would be in the way of the disk, which has probably outlived its volume.
            let command = target.advice.pintle(&format!("undelete {}", shell_word(&format!("pv/{name}"))));
            Disk::Unknown(format!(
                "its retained volume {name} is deleted; if the disk still exists, first run {command}"
            ))
        }
        other => {
            let volume = other?.or_else(|| restored.iter().find(|volume| volume.name() == name).cloned());
            Disk::find(
                &claim.former.object,
                claim.former_volume.as_ref(),
                claim.live.as_ref(),
                volume.as_ref(),
            )
        }
    };

    let rebinds = target.args.choices.rebind_volumes;
    match disk {
        Disk::Bound => {}
        Disk::Released if rebinds => {
            claim.remarks.push(format!("with its retained volume {name}"));
            claim.volume = Some(path);
        }
        Disk::Released => {
            claim
                .differences
                .push(format!("it stays Pending; --rebind-volumes binds its retained volume {name}"));
        }
        // Another claim may have used the disk in between.
        Disk::Free if !rebinds && claim.live.is_none() => {
            return Err(StepError::Refused(format!("its volume {name} is free; --rebind-volumes binds it")));
        }
        Disk::Free => {}
        Disk::Unknown(reason) if claim.live.is_none() && !target.args.keep_going => {
            return Err(StepError::Refused(format!("{reason}; --keep-going creates it without its data")));
        }
        Disk::Unknown(reason) | Disk::Lost(reason) => lose_data(claim, &reason),
    }
    Ok(())
}

/// What has become of the disk of a removed claim.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Disk {
    /// Its volume names the claim that has taken the place of the removed one.
    Bound,
    /// Its volume is retained, and still names the removed claim.
    Released,
    /// Its volume names no claim, and has kept the data.
    Free,
    /// It is gone or somebody else's, for this reason.
    Lost(String),
    /// It may or may not have the data, for this reason.
    Unknown(String),
}

impl Disk {
    /// `successor` is the claim, and `volume` the PersistentVolume, that have the names of the stored ones now.
    pub(super) fn find(
        claim: &Value,
        stored_volume: Option<&Former>,
        successor: Option<&Value>,
        volume: Option<&Value>,
    ) -> Disk {
        let name = claim.text_at(&VOLUME_NAME);
        let Some(volume) = volume else { return Disk::Lost(format!("the volume {name} is deleted")) };
        let stored = stored_volume.map(|stored| &stored.object);
        if stored.is_some_and(|stored| stored.uid() != volume.uid() && source(stored) != source(volume)) {
            return Disk::Lost(format!("the volume {name} has another disk now"));
        }

        let is_retained = |volume: &Value| volume.text_at(&RECLAIM_POLICY) == "Retain";
        let bound_to = volume.text_at(&CLAIM_UID);
        if successor.is_some_and(|successor| successor.uid() == bound_to) {
            return Disk::Bound;
        }
        if bound_to == claim.uid() && is_retained(volume) {
            return Disk::Released;
        }
        if bound_to == claim.uid() {
            return Disk::Unknown(format!(
                "its volume {name} is about to be erased; if the row `retain` is in time, run this command again"
            ));
        }
        if !is_free_for(volume, claim) {
            return Disk::Lost(format!("the volume {name} has another claim"));
        }

        // A provisioner of local disks wipes one, and then offers it again under the same name.
        match stored {
            Some(stored) if is_retained(stored) || (stored.uid() == volume.uid() && is_retained(volume)) => {
                Disk::Free
            }
            Some(_) => {
                Disk::Lost(format!("the volume {name} was not retained, so its disk may have been wiped"))
            }
            None => Disk::Unknown(format!(
                "a free volume has the name {name}, but history does not show which disk it had"
            )),
        }
    }
}

/// The fields that say which disk a volume is.
fn source(volume: &Value) -> Value {
    let mut spec = volume["spec"].clone();
    for field in OTHER_THAN_SOURCE {
        spec.take_at(&[field]);
    }
    spec
}

pub(super) fn path_of(volume: &str) -> Result<String, StepError> {
    Ok(format!("{VOLUMES}/{}", segment(volume)?))
}

fn lose_data(claim: &mut Step, reason: &str) {
    claim.lacks_data = true;
    claim.differences.push(format!("without its data: {reason}"));
    if matches!(claim.action, Action::Create) {
        ask_for_empty_volume(claim);
    }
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

    let volume = target.get(&path_of(name)?).await?;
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
    fn claim_gets_only_the_disk_that_it_had() {
        let claim = step(r#"{"metadata":{"uid":"former"},"spec":{"volumeName":"v"}}"#).former.object;
        let volume = |uid: &str, disk: &str, policy: &str, claim: &str| {
            let spec = format!(
                r#"{{"csi":{{"volumeHandle":"{disk}"}},"persistentVolumeReclaimPolicy":"{policy}","claimRef":{{"uid":"{claim}"}}}}"#
            );
            step(&format!(r#"{{"metadata":{{"uid":"{uid}"}},"spec":{spec}}}"#)).former
        };

        for (policy_then, now, expected) in [
            (Some("Delete"), volume("1", "a", "Retain", "former"), "Released"),
            (Some("Delete"), volume("1", "a", "Delete", "former"), "Unknown"),
            (Some("Delete"), volume("1", "a", "Retain", ""), "Free"),
            (Some("Delete"), volume("2", "a", "Retain", ""), "Lost"),
            (Some("Recycle"), volume("1", "a", "Recycle", ""), "Lost"),
            (Some("Retain"), volume("2", "a", "Retain", ""), "Free"),
            (Some("Retain"), volume("2", "b", "Retain", ""), "Lost"),
            (Some("Retain"), volume("2", "b", "Retain", "former"), "Lost"),
            (Some("Retain"), volume("1", "a", "Retain", "theirs"), "Lost"),
            (None, volume("1", "a", "Retain", "former"), "Released"),
            (None, volume("1", "a", "Retain", ""), "Unknown"),
        ] {
            let stored = policy_then.map(|policy| volume("1", "a", policy, "former"));
            let found = format!("{:?}", Disk::find(&claim, stored.as_ref(), None, Some(&now.object)));
            assert!(found.starts_with(expected), "{policy_then:?}, {:?}: {found}", now.object);
        }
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
