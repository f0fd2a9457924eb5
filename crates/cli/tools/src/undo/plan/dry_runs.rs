//! Asks the server whether it would accept the writes of a plan.

use crate::undo::rules::{self, Phase};
use crate::undo::step::{Action, Step};
use crate::undo::{CREATE_MANAGER, StepError, Target, UPDATE_MANAGER, for_each_step};
use http::{Method, StatusCode};
use pintle_meta::{Object, Value};
use std::collections::HashSet;

/// The reason for which the server would reject this update.
pub(super) async fn update(
    target: Target<'_>,
    step: &Step,
    object: &Value,
) -> Result<Option<StepError>, StepError> {
    let url = format!("{}?dryRun=All&fieldManager={UPDATE_MANAGER}", step.former.path()?);
    rejection(target, Method::PUT, &url, object).await
}

/// The reason for which the server would reject the wanted object, once its name is free.
pub(super) async fn create(target: Target<'_>, step: &Step) -> Result<Option<StepError>, StepError> {
    let url = format!("{}?dryRun=All&fieldManager={CREATE_MANAGER}", step.former.collection()?);
    let mut object = step.wanted.clone();
    // If these are taken, the create asks for new ones.
    if step.former.is("Service") {
        rules::remove_cluster_ips(&mut object);
        rules::remove_node_ports(&mut object);
    }

    // The server looks for the name last, so it has accepted all else.
    let rejected = rejection(target, Method::POST, &url, &object).await?;
    Ok(rejected.filter(|error| !error.has_code(StatusCode::CONFLICT)))
}

async fn delete(target: Target<'_>, step: &Step) -> Result<Option<StepError>, StepError> {
    // The server ignores the query of a deletion that has a body.
    let options = Value::from([("dryRun", Value::from_iter([Value::from("All")]))]);
    rejection(target, Method::DELETE, &step.former.path()?, &options).await
}

async fn rejection(
    target: Target<'_>,
    method: Method,
    url: &str,
    body: &Value,
) -> Result<Option<StepError>, StepError> {
    let rejected = target.try_send(method, url, body).await?.err();
    Ok(rejected.map(|(error, _)| StepError::from(error)))
}

/// Adds to the rows of creates and deletions what the server has against them.
pub(super) async fn creates_and_deletions(target: Target<'_>, steps: &mut [Step]) {
    let creates = steps.iter().filter(|step| matches!(step.action, Action::Create));
    let namespaces = creates.clone().filter(|step| step.former.is("Namespace"));
    let new_namespaces: HashSet<String> =
        namespaces.map(|step| step.former.object.name().to_owned()).collect();
    let first_phase: Option<Phase> = creates.map(|step| step.phase).min();

    let is_possible = |step: &Step| {
        let object = &step.former.object;
        let is_served = target.discovery.of_kind(object.api_version(), object.kind()).is_some();
        is_served && !new_namespaces.contains(object.namespace())
    };

    for_each_step("checking", steps, async |step| {
        let rejected = match step.action {
            _ if step.has_failed() || !is_possible(step) => return,
            Action::Create => create(target, step).await,
            Action::Delete => delete(target, step).await,
            _ => return,
        };

        let may_need_earlier_row = matches!(step.action, Action::Create) && Some(step.phase) > first_phase;
        match rejected {
            Ok(None) => {}
            Ok(Some(error)) if may_need_earlier_row => {
                step.remarks.push(format!("without the earlier rows, the server rejects it: {error}"));
            }
            Ok(Some(error)) => step.mismatch = Some(format!("the server rejects it: {error}")),
            Err(error) => step.remarks.push(format!("its dry run has failed: {error}")),
        }
    })
    .await;
}
