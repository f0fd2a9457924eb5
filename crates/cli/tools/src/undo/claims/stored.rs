//! The claims that the workloads of an undo had, and the volumes that those claims had.

use super::{has_data, is_bound_for_good, is_used_by, may_use_claims, names_claims};
use crate::history_client::{HistoryClient, Notes, at, since};
use crate::undo::removals::{former_of, parse_object, read_changes};
use crate::undo::step::{Action, Former, Step};
use crate::undo::volumes::{self, VOLUME_NAME};
use crate::undo::{NO_NAMESPACE, StepError, Target, Work, rules};
use futures_util::{StreamExt, stream};
use http::StatusCode;
use pintle_command::failure::Failure;
use pintle_meta::{Object, Value};
use pintle_reports::history::{ChangeAction, DeletedReport, When};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

/// Requests for history that are under way at the same time. A server works on only a few.
const READS_AT_ONCE: usize = 2;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(in crate::undo) struct StoredClaims {
    /// From history, only those that were deleted since. A saved plan has the others too.
    pub(in crate::undo) stored: Vec<StoredClaim>,
    /// Whether history may lack the deletion of a claim.
    pub(in crate::undo) is_incomplete: bool,
}

#[derive(Clone, Serialize, Deserialize)]
pub(in crate::undo) struct StoredClaim {
    pub(in crate::undo) former: Former,
    /// Its PersistentVolume, if that is known.
    pub(in crate::undo) volume: Option<Former>,
    /// The revisions at which it existed.
    pub(in crate::undo) revisions: Range<u64>,
}

impl StoredClaims {
    /// Adds claims that exist, with their volumes, for a plan that is saved. They may be gone when it is applied.
    pub(in crate::undo) async fn add_live(
        &mut self,
        target: Target<'_>,
        claims: &[Value],
    ) -> Result<(), StepError> {
        let former = |mut object: Value, kind: &str, plural: &str| {
            // The items of a list have no type.
            rules::set(&mut object, &["apiVersion"], "v1".into());
            rules::set(&mut object, &["kind"], kind.to_owned().into());
            Former { object, plural: plural.to_owned(), is_custom: false, namespace: None }
        };

        for claim in claims.iter().filter(|claim| is_bound_for_good(claim)) {
            let volume = match target.get(&volumes::path_of(claim.text_at(&VOLUME_NAME))?).await {
                Err(error) if error.has_code(StatusCode::FORBIDDEN) => None,
                other => other?,
            };
            self.stored.push(StoredClaim {
                former: former(claim.clone(), "PersistentVolumeClaim", "persistentvolumeclaims"),
                volume: volume.map(|volume| former(volume, "PersistentVolume", "persistentvolumes")),
                revisions: 0..u64::MAX,
            });
        }
        Ok(())
    }
}

impl StoredClaim {
    /// Whether it existed beside the stored version of a step's object.
    pub(in crate::undo) fn was_beside(&self, step: &Step) -> bool {
        self.revisions.contains(&step.revision)
            && self.former.object.namespace() == step.former.object.namespace()
    }
}

/// The claims that were deleted after the stored versions of the workloads among the steps.
pub(in crate::undo) async fn read_removed(
    client: &HistoryClient,
    steps: &[Step],
) -> Result<StoredClaims, Failure> {
    let is_written = |step: &&Step| matches!(step.action, Action::Create | Action::Update(_));
    let users = Vec::from_iter(steps.iter().filter(is_written).filter(|step| may_use_claims(&step.former)));
    let Some(first) = users.iter().map(|step| step.revision).min() else {
        return Ok(StoredClaims::default());
    };

    let namespaces = BTreeSet::from_iter(users.iter().map(|step| step.former.object.namespace()));
    let scope = match Vec::from_iter(namespaces)[..] {
        [namespace] if namespace != NO_NAMESPACE => ("namespace", namespace.to_owned()),
        _ => ("allNamespaces", "true".to_owned()),
    };
    let parameters =
        vec![scope, ("resource", "persistentvolumeclaims".to_owned()), since(When::Revision(first))];
    let mut notes = Notes::default();
    let changes = read_changes(client, parameters, &mut notes, |_| false).await?;

    let mut claims = StoredClaims { stored: Vec::new(), is_incomplete: !notes.gaps.is_empty() };
    let mut creations = HashMap::new();
    for change in &changes {
        claims.is_incomplete |= change.problem.is_some();
        if change.action == ChangeAction::Created {
            creations.insert(change.key(), change.revision);
        } else if change.action == ChangeAction::Deleted
            && let Some(former) = former_of(change, change.before.as_deref())?.filter(has_data)
        {
            let created = creations.get(&change.key()).copied().unwrap_or_default();
            claims.stored.push(StoredClaim { former, volume: None, revisions: created..change.revision });
        }
    }
    claims.stored.retain(|claim| users.iter().any(|step| claim.revisions.contains(&step.revision)));
    Ok(claims)
}

/// Selects the claims that the removed workloads had, unless they still exist. Their controllers would create empty ones.
pub(in crate::undo) async fn select_with_workloads(
    target: Target<'_>,
    work: &mut Work,
) -> Result<(), StepError> {
    for claim in &work.claims.stored {
        let uses = |step: &&Step| {
            matches!(step.action, Action::Create)
                && names_claims(&step.former)
                && !rules::has_finished(&step.former)
                && claim.was_beside(step)
                && is_used_by(&step.former.object, claim.former.object.name())
        };
        let Some(revision) = work.steps.iter().find(uses).map(|step| step.revision) else { continue };

        // Such a claim is wanted even if its own deletion had begun before that of its workload.
        if let Some(row) = work.steps.iter_mut().find(|step| step.former.title() == claim.former.title()) {
            row.is_named = true;
            continue;
        }

        let live = match target.get(&claim.former.path()?).await {
            Err(error) if error.has_code(StatusCode::FORBIDDEN) => None,
            other => other?,
        };
        if live.is_none_or(|live| live.uid() != claim.former.object.uid()) {
            let step = Step::new(claim.former.clone(), Action::Create);
            work.steps.push(Step { is_named: true, revision, former_volume: claim.volume.clone(), ..step });
        }
    }
    Ok(())
}

/// Reads from history the volume that each claim had.
pub(in crate::undo) async fn read_volumes(client: &HistoryClient, work: &mut Work) {
    let mut wanted = Vec::new();
    let mut rows = BTreeSet::new();
    for step in work.steps.iter_mut().filter(|step| has_data(&step.former) && !step.is_new()) {
        rows.insert(step.former.object.uid());
        wanted.push((&step.former, step.revision, &mut step.former_volume));
    }
    for claim in work.claims.stored.iter_mut().filter(|claim| !rows.contains(claim.former.object.uid())) {
        wanted.push((&claim.former, claim.revisions.end - 1, &mut claim.volume));
    }

    let reads = stream::iter(wanted).for_each_concurrent(READS_AT_ONCE, async |(claim, revision, volume)| {
        *volume = read_volume(client, claim.object.text_at(&VOLUME_NAME), revision).await;
    });
    reads.await;
}

/// `None` if it did not exist, is hidden or can't be read. The row of its claim then says that its disk is unknown, if that matters.
async fn read_volume(client: &HistoryClient, name: &str, revision: u64) -> Option<Former> {
    let parameters = [
        ("view", "object".to_owned()),
        ("resource", "persistentvolumes".to_owned()),
        ("name", name.to_owned()),
        at(When::Revision(revision)),
    ];
    let stored = client.page::<DeletedReport>(&parameters, None).await.ok()?.objects.pop()?;
    Some(Former {
        object: parse_object(&stored.json).ok()?,
        plural: stored.plural,
        is_custom: false,
        namespace: None,
    })
}
