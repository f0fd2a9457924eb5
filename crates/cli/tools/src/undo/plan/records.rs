//! Helm's next upgrade starts from the newest record of a release, and only one record may be deployed. So a plan that brings back the
//! current record of a release leaves that release alone if the cluster has another current one, which no row replaces.

use crate::api_client::segment;
use crate::undo::helm::{self, Record, Release};
use crate::undo::step::{Action, Former, Step};
use crate::undo::{StepError, Target, rules, verify};
use pintle_meta::{Object, Value};
use std::collections::{BTreeMap, HashSet};

pub(super) async fn check(target: Target<'_>, steps: &mut [Step], skipped: &[Step]) -> Result<(), StepError> {
    let rows: HashSet<String> = steps.iter().chain(skipped).map(|step| step.former.title()).collect();

    let mut releases: BTreeMap<String, BTreeMap<u64, usize>> = BTreeMap::new();
    for (position, step) in steps.iter().enumerate().filter(|(_, step)| is_stored_state(step)) {
        if let Some(record) = Record::of(&step.former) {
            releases.entry(list_path(&step.former, &record)?).or_default().insert(record.revision, position);
        }
    }

    for (path, records) in releases {
        let (&revision, &position) = records.last_key_value().expect("a release is only added with a record");
        let newest = steps[position].former.clone();
        if !records.values().any(|position| is_current(&steps[*position].former.object)) {
            continue;
        }
        if helm::is_running(&newest.object) {
            let status = helm::status(&newest.object);
            let text = format!(
                "its status is {status}, so the next upgrade fails; choose a moment before that run of Helm"
            );
            steps[position].differences.push(text);
        }

        let live = target.get(&path).await?.unwrap_or_default();
        let others = live.items_at(&["items"]).iter().filter_map(|object| {
            let mut other = newest.clone();
            rules::set(&mut other.object, &["metadata", "name"], object.name().into());
            let record = Record::of(&other).filter(|_| !rows.contains(&other.title()))?;
            (record.revision > revision || is_current(object)).then_some(record.revision)
        });
        let is_another = |position: &usize| {
            matches!(steps[*position].action, Action::Compare) && steps[*position].mismatch.is_some()
        };

        if let Some(other) = others.max() {
            let reason = format!(
                "its release has gone on to revision {other}, so it is left alone; to get the stored state, uninstall the release first"
            );
            leave_release_alone(steps, &newest, &reason);
        } else if records.values().any(|position| steps[*position].replacement.is_some()) {
            let remark =
                "objects that only the new installation has stay, and no longer belong to the release";
            steps[position].remarks.push(remark.to_owned());
        } else if records.values().any(is_another) {
            let reason = "its release was installed again; --overwrite brings back the former one";
            leave_release_alone(steps, &newest, reason);
        }
    }
    Ok(())
}

/// Whether Helm takes a record for the state of its release, and not for a part of its history.
fn is_current(record: &Value) -> bool {
    helm::status(record) == "deployed" || helm::is_running(record)
}

fn is_stored_state(step: &Step) -> bool {
    !step.is_new() && !step.has_failed() && !matches!(step.action, Action::Skip)
}

fn leave_release_alone(steps: &mut [Step], record: &Former, reason: &str) {
    let release = Release::of(record);
    for step in steps.iter_mut().filter(|step| is_stored_state(step) && Release::of(&step.former) == release)
    {
        if step.mismatch.is_some() && matches!(step.action, Action::Compare | Action::Exists) {
            step.is_pinned = true;
            step.mismatch = step.live.as_ref().and_then(|live| verify::difference(&step.former, live));
            step.differences.push(reason.to_owned());
        } else if !step.is_named || Record::of(&step.former).is_some() {
            leave_out(step, reason);
        }
    }
}

fn leave_out(step: &mut Step, reason: &str) {
    if matches!(step.action, Action::Create | Action::Update(_)) {
        step.action = Action::Skip;
        step.displaced = None;
        step.remarks.clear();
        step.differences.push(reason.to_owned());
    }
}

/// The path of all records of the release of one record.
pub(super) fn list_path(former: &Former, record: &Record) -> Result<String, StepError> {
    Ok(format!(
        "{}?labelSelector=owner%3Dhelm,name%3D{}",
        former.collection()?,
        segment(&record.release_name)?
    ))
}
