//! Helm's next upgrade starts from the newest record of a release. So that record must be one of the plan, and of a finished run.

use crate::api_client::segment;
use crate::undo::helm::{self, Record};
use crate::undo::step::{Action, Former, Step};
use crate::undo::{StepError, Target};
use pintle_meta::Object;
use std::collections::{BTreeMap, HashSet};

pub(super) async fn check(target: Target<'_>, steps: &mut [Step], skipped: &[Step]) -> Result<(), StepError> {
    let rows: HashSet<String> = steps.iter().chain(skipped).map(|step| step.former.title()).collect();

    let mut releases: BTreeMap<String, Vec<(u64, &mut Step)>> = BTreeMap::new();
    for step in steps.iter_mut().filter(|step| !step.is_new() && !matches!(step.action, Action::Skip)) {
        if let Some(record) = Record::of(&step.former).filter(|_| !step.has_failed()) {
            releases.entry(list_path(&step.former, &record)?).or_default().push((record.revision, step));
        }
    }

    for (path, mut records) in releases {
        records.sort_by_key(|(revision, _)| *revision);
        let (revision, newest) = records.last_mut().expect("a release is only added with a record");
        if helm::is_running(&newest.former.object) {
            let status = helm::status(&newest.former.object);
            let text = format!(
                "its status is {status}, so the next upgrade fails; choose a moment before that run of Helm"
            );
            newest.differences.push(text);
        }

        let live = target.get(&path).await?.unwrap_or_default();
        let later = live.items_at(&["items"]).iter().filter_map(|object| {
            let mut other = newest.former.clone();
            crate::undo::rules::set(&mut other.object, &["metadata", "name"], object.name().into());
            Record::of(&other).filter(|record| record.revision > *revision && !rows.contains(&other.title()))
        });
        let Some(later) = later.map(|record| record.revision).max() else { continue };

        // Otherwise the release would have two deployed revisions.
        let is_deployed_again = |step: &Step| {
            matches!(step.action, Action::Create | Action::Update(_))
                && helm::status(&step.former.object) == "deployed"
        };
        for (_, step) in records.iter_mut().filter(|(_, step)| is_deployed_again(step)) {
            step.fail(format!("its release has the later revision {later}; go back with Helm's rollback"));
        }
    }
    Ok(())
}

/// The path of all records of the release of one record.
pub(super) fn list_path(former: &Former, record: &Record) -> Result<String, StepError> {
    Ok(format!(
        "{}?labelSelector=owner%3Dhelm,name%3D{}",
        former.collection()?,
        segment(&record.release_name)?
    ))
}
