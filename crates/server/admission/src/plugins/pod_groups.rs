//! Plugins for PodGroups, which act only with the feature gate `GenericWorkload`.

use crate::{Attributes, Lister, Mutates, Operation, Rejection, Validates, WatchedResource};
use pintle_catalog::fields::set_at;
use pintle_config::Gate;
use pintle_meta::field::go_quote;
use pintle_meta::{Object, Value};

const FINALIZER: &str = "scheduling.k8s.io/podgroup-protection";

/// PodGroupProtection: adds a finalizer to new PodGroups, so that they are deleted only after their pods.
#[derive(Debug)]
pub(crate) struct PodGroupProtection;

impl Mutates for PodGroupProtection {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        group: &mut Value,
        _: &dyn Lister,
    ) -> Result<(), Rejection> {
        let is_protected = group.finalizers().any(|finalizer| finalizer == FINALIZER);
        if is_active(attributes) && attributes.creates_object() && !is_protected {
            let all: Value = group.finalizers().chain([FINALIZER]).map(Value::from).collect();
            set_at(attributes.schema, group, &["metadata", "finalizers"], all);
        }
        Ok(())
    }
}

/// PodGroupWorkloadExists: rejects a new PodGroup whose Workload or template does not exist.
#[derive(Debug)]
pub(crate) struct PodGroupWorkloadExists;

impl Validates for PodGroupWorkloadExists {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        group: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let reference = &group["spec"]["podGroupTemplateRef"]["workload"];
        if !is_active(attributes) || !attributes.creates_object() || reference.is_null() {
            return Ok(());
        }
        let reject = |why: String| Err(attributes.forbid(group, format!("PodGroup rejected: {why}")));

        let name = reference.text_at(&["workloadName"]);
        let quoted = go_quote(name);
        let Some(workload) = lister.get(WatchedResource::Workloads, name)? else {
            return reject(format!("Workload {quoted} not found"));
        };
        if workload.deletion_timestamp().is_some() {
            return reject(format!("Workload {quoted} is being deleted"));
        }

        let template = reference.text_at(&["podGroupTemplateName"]);
        let templates = workload.items_at(&["spec", "podGroupTemplates"]);
        if !templates.iter().any(|other| other.text_at(&["name"]) == template) {
            return reject(format!("PodGroupTemplate {} not found in Workload {quoted}", go_quote(template)));
        }
        Ok(())
    }
}

/// JobValidation: rejects a change of the parallelism of a Job whose pods are scheduled as a gang.
#[derive(Debug)]
pub(crate) struct JobValidation;

impl Validates for JobValidation {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        job: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let Operation::Update { old } = attributes.operation else { return Ok(()) };
        if !attributes.subresource.is_empty() {
            return Ok(());
        }
        if !is_active(attributes) || job["spec"]["parallelism"] == old["spec"]["parallelism"] {
            return Ok(());
        }

        let groups = match old["spec"]["template"]["spec"]["schedulingGroup"]["podGroupName"].as_str() {
            Some(name) => Vec::from_iter(lister.get(WatchedResource::PodGroups, name)?),
            None => {
                let mut groups = lister.all(WatchedResource::PodGroups)?;
                groups.retain(|group| is_controlled_by(group, old));
                groups
            }
        };

        let Some(gang) = groups.iter().find(|group| !group["spec"]["schedulingPolicy"]["gang"].is_null())
        else {
            return Ok(());
        };

        let why = format!(
            "cannot change parallelism for a Job referencing gang-scheduled PodGroup {}",
            go_quote(gang.name())
        );
        Err(attributes.forbid(job, why))
    }
}

fn is_active(attributes: &Attributes<'_>) -> bool {
    attributes.gates.is_enabled(Gate::GenericWorkload)
}

fn is_controlled_by(object: &Value, owner: &Value) -> bool {
    let mut owners = object.meta_list("ownerReferences").iter();
    let controller = owners.find(|reference| reference["controller"].as_bool() == Some(true));
    controller.is_some_and(|controller| controller.text_at(&["uid"]) == owner.uid())
}
