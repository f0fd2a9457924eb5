//! What must be unchanged when a saved plan is applied. The objects themselves show most of that, also after
//! the history has expired.

use super::later_changes::LaterChanges;
use super::records;
use crate::api_client::segment;
use crate::history_client::{HistoryClient, Notes};
use crate::undo::helm::Record;
use crate::undo::step::{Action, Step, as_json};
use crate::undo::{StepError, Target, edits};
use http::StatusCode;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::printable;
use pintle_meta::{Object, Value};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Serialize, Deserialize)]
pub(in crate::undo) struct Preconditions {
    /// By the former UIDs of their objects.
    writes: BTreeMap<String, Write>,
    /// The UIDs of the namespaces of the plan, and of all records of its Helm releases.
    context: BTreeSet<String>,
    /// The revision of the cluster when the plan was saved.
    revision: u64,
    #[serde(skip)]
    later: LaterChanges,
}

#[derive(PartialEq, Serialize, Deserialize)]
enum Write {
    Create,
    Update(Version),
    Delete(Version),
    Replace(Version),
    /// Only in plans of 0.5. A volume is retained whether or not the plan has its row.
    Retain,
}

/// One version of an object, apart from its status.
#[derive(PartialEq, Serialize, Deserialize)]
struct Version {
    uid: String,
    /// Its generation, or else its resourceVersion. It also shows a change that was taken back.
    counter: String,
    #[serde(with = "as_json")]
    content: Value,
}

impl Preconditions {
    pub(super) async fn of(target: Target<'_>, steps: &[Step]) -> Result<Preconditions, Failure> {
        let writes = steps.iter().filter_map(|step| Some((step.uid().to_owned(), Write::of(step)?)));
        let context = read_context(target, steps).await.map_err(failed)?;
        Ok(Preconditions {
            revision: current_revision(target, steps).await.map_err(failed)?,
            later: LaterChanges::default(),
            writes: writes.collect(),
            context: context.iter().map(|object| object.uid().to_owned()).collect(),
        })
    }

    pub(in crate::undo) async fn read_later_changes(
        &mut self,
        client: &HistoryClient,
        caller: Option<&str>,
        steps: &[Step],
        notes: &mut Notes,
    ) -> Result<(), Failure> {
        self.later = LaterChanges::read(client, caller, steps, self.revision, notes).await?;
        Ok(())
    }

    /// Fails each step whose write was not planned for this version of its object. Fails as a whole if a namespace was
    /// created again, or if Helm has made another revision.
    pub(super) async fn check(&self, target: Target<'_>, steps: &mut [Step]) -> Result<(), StepError> {
        // An earlier run may have created these. Their steps compare them with the former objects.
        let restored: BTreeSet<&str> = steps
            .iter()
            .filter(|step| step.is_restored())
            .filter_map(|step| Some(step.live.as_ref()?.uid()))
            .collect();
        let context = read_context(target, steps).await?;
        if let Some(new) = context
            .iter()
            .find(|object| !self.context.contains(object.uid()) && !restored.contains(object.uid()))
        {
            let kind = if new.namespace().is_empty() { "namespace" } else { "Helm record" };
            let problem =
                format!("the {kind} {} was created after the plan was saved", printable(new.name()));
            return Err(StepError::Refused(format!("{problem}; nothing was changed, so make a new plan")));
        }

        for step in steps {
            let Some(write) = Write::of(step) else { continue };
            let planned = self.writes.get(step.uid());
            let ends_replacement = matches!((planned, &write), (Some(Write::Replace(_)), Write::Create))
                && self.later.has_begun_to_replace(step);

            if planned != Some(&write) && !ends_replacement {
                step.fail("it has changed since the plan was saved; make a new plan");
            } else if let Some(reason) = self.later.objection(step) {
                step.fail(format!("{reason}; make a new plan"));
            }
        }
        Ok(())
    }
}

/// Any list has it, and the user may list the resources of the plan.
async fn current_revision(target: Target<'_>, steps: &[Step]) -> Result<u64, StepError> {
    for step in steps {
        let list = target.get(&format!("{}?limit=1", step.former.collection()?)).await?;
        if let Some(revision) = list.and_then(|list| list.resource_version().parse().ok()) {
            return Ok(revision);
        }
    }
    Err(StepError::Refused("the plan has no row that could be applied, so it is not saved".to_owned()))
}

/// The namespaces of the steps, and the records of their releases.
async fn read_context(target: Target<'_>, steps: &[Step]) -> Result<Vec<Value>, StepError> {
    let mut paths = BTreeSet::new();
    for former in steps.iter().map(|step| &step.former).filter(|former| !former.object.namespace().is_empty())
    {
        let namespace = former.object.namespace();
        paths.insert(format!("/api/v1/namespaces/{}", segment(namespace)?));
        if let Some(record) = Record::of(former) {
            paths.insert(records::list_path(former, &record)?);
        }
    }

    let mut objects = Vec::new();
    for path in paths {
        match target.get(&path).await {
            Ok(Some(list)) if list.kind().ends_with("List") => {
                objects.extend_from_slice(list.items_at(&["items"]))
            }
            Err(error) if error.has_code(StatusCode::FORBIDDEN) => {
                return Err(StepError::Refused(format!(
                    "a saved plan can't be checked with your rights: {error}"
                )));
            }
            other => objects.extend(other?),
        }
    }
    Ok(objects)
}

impl Write {
    fn of(step: &Step) -> Option<Write> {
        match (&step.action, &step.live, &step.displaced) {
            _ if step.has_failed() => None,
            (Action::Create, _, Some(displaced)) => Some(Write::Replace(Version::of(displaced))),
            (Action::Create, _, None) => Some(Write::Create),
            (Action::Update(_), Some(live), _) => Some(Write::Update(Version::of(live))),
            (Action::Delete, Some(live), _) => Some(Write::Delete(Version::of(live))),
            _ => None,
        }
    }
}

impl Version {
    fn of(object: &Value) -> Version {
        let counter = match object.generation() {
            0 => object.resource_version().to_owned(),
            generation => generation.to_string(),
        };
        Version { uid: object.uid().to_owned(), counter, content: edits::content(object) }
    }
}
