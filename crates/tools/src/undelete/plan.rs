//! Orders the objects, and finds out which of them are missing. It only reads.

use super::{StepError, UndeleteArgs, rules};
use crate::api_client::{ApiError, segment};
use crate::history_client::{HistoryClient, collection_path, get};
use crate::manifests::Manifest;
use http::StatusCode;
use pintle_command::terminal::progress_bar;
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_reports::history::DeletedObject;
use std::collections::HashMap;

/// Owners that are followed from one object. References may form a circle.
const OWNERS_MAX: usize = 32;

/// One object, and what becomes of it.
pub(super) struct Step {
    /// As it was, apart from a claim's lost volume and a volume's reclaim policy.
    pub(super) object: Value,
    pub(super) is_custom: bool,
    /// Path to create it at.
    pub(super) collection: String,
    pub(super) path: String,
    pub(super) state: State,
    /// What differs from before, for the table.
    pub(super) remarks: Vec<String>,
    /// Path of a claim's volume, if that is to be bound again.
    pub(super) volume: Option<String>,
}

pub(super) enum State {
    Missing,
    /// With its new UID.
    Created(String),
    /// With its current UID.
    Exists(String),
    Skipped(&'static str),
    Failed(String),
}

impl Step {
    /// `Deployment shop/web`
    pub(super) fn title(&self) -> String {
        match self.object.namespace() {
            "" => format!("{} {}", self.object.kind(), self.object.name()),
            namespace => format!("{} {namespace}/{}", self.object.kind(), self.object.name()),
        }
    }

    /// Gives up what was planned for the object, because somebody else has created `live` in its place.
    pub(super) fn yield_to(&mut self, live: &Value) {
        // The controller frees a volume whose claim is bound to another one, so any claim could get its data.
        let volume_name = ["spec", "volumeName"];
        if live.text_at(&volume_name) != self.object.text_at(&volume_name) {
            self.volume = None;
        }

        if self.volume.is_none() {
            self.remarks.clear();
        }
        self.remarks.extend(rules::remark_on_race(&self.object).map(str::to_owned));
    }

    /// Fails if `live` only has the name of this Namespace: it must not get the Secrets of an earlier tenant.
    pub(super) fn check_tenant(&self, live: &Value, args: &UndeleteArgs) -> Result<(), StepError> {
        let is_recreated = self.is("Namespace") && !rules::is_same_namespace(&self.object, live);
        if is_recreated && !args.into_recreated_namespace {
            return Err(StepError::NamespaceRecreated(self.object.name().to_owned()));
        }
        Ok(())
    }

    pub(super) fn is(&self, kind: &str) -> bool {
        !self.is_custom && self.object.kind() == kind
    }
}

/// The steps in the order of creation. The first is that of the named object.
pub(super) async fn make(
    client: &HistoryClient,
    objects: &[DeletedObject],
    args: &UndeleteArgs,
) -> Result<Vec<Step>, StepError> {
    let mut steps = Vec::new();
    for deleted in objects {
        let object = parse(deleted.json.as_bytes()).map_err(|error| client.api.failed(error))?;
        let collection = collection_path(object.api_version(), object.namespace(), &deleted.plural)?;
        steps.push(Step {
            path: format!("{collection}/{}", segment(object.name())?),
            collection,
            object,
            is_custom: deleted.is_custom,
            state: State::Missing,
            remarks: Vec::new(),
            volume: None,
        });
    }

    let mut steps = in_order(steps);
    let built_in: Vec<Value> =
        steps.iter().filter(|step| !step.is_custom).map(|step| step.object.clone()).collect();
    let restores_crd = steps.first().is_some_and(|root| root.is("CustomResourceDefinition"));
    let progress = progress_bar("{msg} {wide_bar} {pos}/{len}", "planning", steps.len() as u64);

    for (index, step) in steps.iter_mut().enumerate() {
        progress.inc(1);
        let api_version = step.object.api_version();
        let resource = client.discovery.of_kind(api_version, step.object.kind());
        let is_served = resource.is_some_and(|resource| resource.api_version == api_version);

        // The named object is wanted in any case.
        let is_named = index == 0;
        if !is_named && let Some(reason) = rules::skip_reason(&step.object, step.is_custom, &built_in) {
            step.state = State::Skipped(reason);
        } else if is_served || restores_crd {
            compare_with_cluster(client, step, args).await?;
        } else {
            step.state = State::Failed(format!("{api_version} has no such kind now; undelete its CRD first"));
        }
    }

    if let Some(root) = steps.first_mut() {
        check_namespace(client, root).await?;
    }
    Ok(steps)
}

/// Fails a step whose namespace is known to be deleted.
async fn check_namespace(client: &HistoryClient, step: &mut Step) -> Result<(), StepError> {
    let namespace = step.object.namespace().to_owned();
    if namespace.is_empty() {
        return Ok(());
    }

    let path = format!("/api/v1/namespaces/{}", segment(&namespace)?);
    let is_deleted = match get(client, &path).await {
        Err(ApiError::Status { code: StatusCode::FORBIDDEN, .. }) => false,
        other => other?.is_none(),
    };
    if is_deleted {
        step.state = State::Failed(format!("its namespace is deleted; undelete namespace/{namespace}"));
    }
    Ok(())
}

/// Each object directly follows its owner, so that an operator has little time to create a new Secret or claim.
/// Unless the first one is a namespace or a CRD, only its dependents stay.
fn in_order(mut steps: Vec<Step>) -> Vec<Step> {
    let Some((root, others)) = steps.split_first_mut() else { return steps };
    let has_all = root.is("Namespace") || root.is("CustomResourceDefinition");
    others.sort_by_cached_key(|step| {
        let phase = Manifest { location: String::new(), object: step.object.clone() }.phase();
        (phase, !rules::precedes_workloads(&step.object))
    });

    let positions: HashMap<&str, usize> = steps.iter().map(|step| step.object.uid()).zip(0..).collect();
    let owner_of = |index: usize| {
        let references = steps[index].object.owner_references().iter();
        references.filter_map(|reference| positions.get(reference.text_at(&["uid"])).copied()).min()
    };
    let lineage_of = |index: usize| {
        let mut lineage = vec![index];
        while lineage[0] > 0
            && lineage.len() <= OWNERS_MAX
            && let Some(owner) = owner_of(lineage[0])
        {
            lineage.insert(0, owner);
        }
        lineage
    };

    let lineages: Vec<Vec<usize>> = (0..steps.len()).map(lineage_of).collect();
    let mut ranked: Vec<(Vec<usize>, Step)> = lineages.into_iter().zip(steps).collect();
    ranked.retain(|(lineage, _)| has_all || lineage[0] == 0);
    ranked.sort_by(|(first, _), (second, _)| first.cmp(second));
    ranked.into_iter().map(|(_, step)| step).collect()
}

async fn compare_with_cluster(
    client: &HistoryClient,
    step: &mut Step,
    args: &UndeleteArgs,
) -> Result<(), StepError> {
    let live = match get(client, &step.path).await {
        // The create will tell.
        Err(ApiError::Status { code: StatusCode::FORBIDDEN, .. }) => None,
        other => other?,
    };

    if let Some(live) = &live {
        step.state = match live.deletion_timestamp() {
            Some(_) => State::Failed("it is still being deleted; wait until it is gone".to_owned()),
            None => {
                step.check_tenant(live, args)?;
                State::Exists(live.uid().to_owned())
            }
        };
    }

    if step.is("PersistentVolume") && live.is_none() {
        step.remarks.extend(rules::retain_volume(&mut step.object).map(str::to_owned));
    }

    // A claim that an earlier run has created may still wait for its volume.
    let volume = step.object.text_at(&["spec", "volumeName"]);
    let needs_volume = live.is_none_or(|live| {
        live.uid() != step.object.uid() && live.text_at(&["spec", "volumeName"]) == volume
    });
    if step.is("PersistentVolumeClaim") && !volume.is_empty() && needs_volume {
        plan_volume(client, step, args).await?;
    }
    Ok(())
}

async fn plan_volume(client: &HistoryClient, claim: &mut Step, args: &UndeleteArgs) -> Result<(), StepError> {
    let name = claim.object.text_at(&["spec", "volumeName"]).to_owned();
    let path = format!("/api/v1/persistentvolumes/{}", segment(&name)?);
    let volume = match get(client, &path).await {
        Err(ApiError::Status { code: StatusCode::FORBIDDEN, .. }) => {
            claim.remarks.push(format!("it may stay Pending: you may not read its volume {name}"));
            return Ok(());
        }
        other => other?.unwrap_or_default(),
    };

    let bound_to = volume.text_at(&["spec", "claimRef", "uid"]);
    let is_retained = volume.text_at(&["spec", "persistentVolumeReclaimPolicy"]) == "Retain";
    let is_released = is_retained && bound_to == claim.object.uid();
    let is_free = !volume.is_null() && bound_to.is_empty();

    if is_released && args.rebind_volumes {
        claim.remarks.push(format!("with its retained volume {name}"));
        claim.volume = Some(path);
    } else if is_released {
        claim.remarks.push(format!("it stays Pending; --rebind-volumes binds its retained volume {name}"));
    } else if !is_free && matches!(claim.state, State::Missing) {
        claim.remarks.push(format!("without its data: the volume {name} is deleted, or has another claim"));
        claim.object.take_at(&["spec", "volumeName"]);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(volume: &str) -> Value {
        Value::from([("spec", Value::from([("volumeName", volume.into())]))])
    }

    #[test]
    fn volume_is_not_handed_to_a_faster_claim_that_does_not_name_it() {
        let mut step = Step {
            object: claim("disk"),
            is_custom: false,
            collection: String::new(),
            path: String::new(),
            state: State::Missing,
            remarks: vec!["with its retained volume disk".to_owned()],
            volume: Some("disk".to_owned()),
        };

        step.yield_to(&claim("disk"));
        assert!(step.volume.is_some());

        step.yield_to(&claim(""));
        assert_eq!(step.volume, None);
        assert!(!step.remarks.concat().contains("retained"), "{:?}", step.remarks);
    }
}
