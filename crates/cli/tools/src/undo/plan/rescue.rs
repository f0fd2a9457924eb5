//! A deletion that is under way can't be stopped. But the data of a volume is only erased once its claim is gone, and the
//! reclaim policy `Retain` prevents that.

use crate::history_client::Notes;
use crate::undo::rules::{self, Phase};
use crate::undo::step::{Action, Former, Step};
use crate::undo::volumes::{CLAIM_UID, RECLAIM_POLICY, VOLUMES};
use crate::undo::{StepError, Target};
use http::StatusCode;
use pintle_meta::{Object, Value};
use std::collections::HashSet;

/// The steps that protect the volumes which the deletions in `steps` are about to erase.
pub(super) async fn steps_for(
    target: Target<'_>,
    steps: &[Step],
    notes: &mut Notes,
) -> Result<Vec<Step>, StepError> {
    let deletions = Deletions::of(steps);
    if deletions.uids.is_empty() {
        return Ok(Vec::new());
    }

    let volumes = match target.get(VOLUMES).await {
        Err(error) if error.has_code(StatusCode::FORBIDDEN) => {
            let note = "A deletion is under way, and may erase the data of volumes when it ends. You may not list \
                        PersistentVolumes, so ask an administrator now to set their reclaim policy to Retain.";
            notes.add_remark(note);
            return Ok(Vec::new());
        }
        other => other?.unwrap_or_default(),
    };

    let affected: Vec<&Value> =
        volumes.items_at(&["items"]).iter().filter(|volume| deletions.release(volume)).collect();
    if !affected.is_empty() {
        let note = "A deletion is under way, and erases each volume without the reclaim policy Retain when it ends. Apply \
                    the rows with `retain` at once. When the deletion has ended, make a new plan with --rebind-volumes.";
        notes.add_remark(note);
    }
    for volume in affected.iter().filter(|volume| rules::is_terminating(volume)) {
        let name = volume.name();
        let note = format!(
            "The PersistentVolume {name} is being deleted too. When it is gone, undelete it first, or its claim comes \
             back without data."
        );
        notes.add_remark(note);
    }
    Ok(affected
        .into_iter()
        .filter(|volume| volume.text_at(&RECLAIM_POLICY) != "Retain")
        .map(retain)
        .collect())
}

/// The namespaces, claims and volumes that are about to go.
struct Deletions<'a> {
    uids: HashSet<&'a str>,
    namespaces: HashSet<&'a str>,
}

impl<'a> Deletions<'a> {
    fn of(steps: &'a [Step]) -> Deletions<'a> {
        let wanted = steps.iter().filter(|step| !matches!(step.action, Action::Skip));
        let living = wanted.filter_map(|step| Some((&step.former, step.live.as_ref()?)));
        let terminating: HashSet<&str> = living
            .clone()
            .filter(|(_, live)| rules::is_terminating(live))
            .map(|(_, live)| live.uid())
            .collect();

        let mut deletions = Deletions { uids: HashSet::new(), namespaces: HashSet::new() };
        for (former, live) in living.filter(|(former, _)| rules::holds_data(former)) {
            let owners = live.owner_references().iter().map(|owner| owner.text_at(&["uid"]));
            if owners.chain([live.uid()]).any(|uid| terminating.contains(uid)) {
                deletions.uids.insert(live.uid());
                deletions.namespaces.extend(former.is("Namespace").then(|| live.name()));
            }
        }
        deletions
    }

    fn release(&self, volume: &Value) -> bool {
        self.uids.contains(volume.uid())
            || self.uids.contains(volume.text_at(&CLAIM_UID))
            || self.namespaces.contains(volume.text_at(&["spec", "claimRef", "namespace"]))
    }
}

fn retain(volume: &Value) -> Step {
    // The items of a list have no type.
    let mut object = volume.clone();
    rules::set(&mut object, &["apiVersion"], "v1".into());
    rules::set(&mut object, &["kind"], "PersistentVolume".into());

    let former = Former { object, plural: "persistentvolumes".to_owned(), is_custom: false, namespace: None };
    let remark = format!(
        "reclaim policy: {} -> Retain, so that its data is not erased",
        volume.text_at(&RECLAIM_POLICY)
    );
    Step {
        phase: Phase::Containers,
        live: Some(volume.clone()),
        remarks: vec![remark],
        ..Step::new(former, Action::Retain)
    }
}
