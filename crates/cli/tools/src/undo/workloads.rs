//! A workload with its former spec may still be down. This names those that are not ready, and what would heal them. It waits for
//! nothing, and does not decide the exit status.

use super::step::{Action, Former, Step};
use super::{REQUESTS_AT_ONCE, StepError, Target, rules};
use crate::history_client::{collection_path, object_arguments};
use futures_util::{StreamExt, stream};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_meta::{Object, Value};

/// Sentences about each workload of the steps that is not ready.
pub(super) async fn not_ready(target: Target<'_>, steps: &[Step]) -> Vec<String> {
    let is_workload =
        |former: &Former| ["Deployment", "StatefulSet", "DaemonSet"].iter().any(|kind| former.is(kind));
    let is_touched =
        |step: &&Step| !step.has_failed() && !step.is_new() && !matches!(step.action, Action::Skip);
    let workloads =
        steps.iter().filter(is_touched).map(|step| &step.former).filter(|former| is_workload(former));

    let look = async |former: &Former| {
        let found = diagnose(target, former).await;
        found.unwrap_or_else(|error| {
            Some(format!("It is unknown whether {} is ready: {error}", former.title()))
        })
    };
    let found: Vec<Option<String>> =
        stream::iter(workloads).map(look).buffered(REQUESTS_AT_ONCE).collect().await;
    found.into_iter().flatten().collect()
}

async fn diagnose(target: Target<'_>, former: &Former) -> Result<Option<String>, StepError> {
    let Some(live) = target.get(&former.path()?).await? else { return Ok(None) };
    let status = &live["status"];
    let [ready, wanted] = if former.is("DaemonSet") {
        [&status["numberReady"], &status["desiredNumberScheduled"]]
    } else {
        [&status["readyReplicas"], &live["spec"]["replicas"]]
    }
    .map(|count| count.as_int().unwrap_or_default());
    if ready >= wanted {
        return Ok(None);
    }

    let namespace = live.namespace();
    let state = format!("{} has {ready} of {wanted} Pods ready.", former.title());
    let pods = pods_of(target, &live).await?;
    let waiting = Vec::from_iter(pods.items_at(&["items"]).iter().filter(|pod| is_waiting(pod)));
    let of_pod = |pod: &Value| object_arguments(&format!("pod/{}", pod.name()), namespace);

    // A StatefulSet waits for its broken Pod to become ready before it replaces it: kubernetes/kubernetes#67250.
    let is_observed = status["observedGeneration"].as_int() == Some(live.generation());
    let set = Former { object: live.clone(), ..former.clone() };
    let is_stuck = |pod: &&&Value| {
        let is_its_own = pod.owner_references().iter().any(|owner| owner.text_at(&["uid"]) == live.uid());
        is_observed && set.is("StatefulSet") && is_its_own && rules::gets_newer_template(pod, &set)
    };

    Ok(Some(if let Some(pod) = waiting.iter().find(is_stuck) {
        let command = target.advice.kubectl(&format!("delete {}", of_pod(pod)));
        format!(
            "{state} Its Pod {} has another template, and stays until you delete it: {command}",
            pod.name()
        )
    } else if let Some(pod) = waiting.first() {
        let command = target.advice.kubectl(&format!("describe {}", of_pod(pod)));
        format!("{state} Its Pod {} is {}. If that lasts, {command} shows why.", pod.name(), reason(pod))
    } else {
        let object = object_arguments(&format!("{}/{}", former.resource(), live.name()), namespace);
        format!(
            "{state} If no Pods come, {} shows why.",
            target.advice.kubectl(&format!("describe {object}"))
        )
    }))
}

/// The Pods with the labels of a workload's template.
async fn pods_of(target: Target<'_>, workload: &Value) -> Result<Value, StepError> {
    let labels = workload["spec"]["selector"]["matchLabels"].as_map();
    let labels = labels.or(workload["spec"]["template"]["metadata"]["labels"].as_map());
    let pairs = labels.into_iter().flat_map(|labels| labels.iter());
    let selector =
        Vec::from_iter(pairs.map(|(name, value)| format!("{name}={}", value.as_str().unwrap_or_default())));

    let pods = collection_path("v1", workload.namespace(), "pods")?;
    let path = format!("{pods}?labelSelector={}", utf8_percent_encode(&selector.join(","), NON_ALPHANUMERIC));
    Ok(target.get(&path).await?.unwrap_or_default())
}

fn is_waiting(pod: &Value) -> bool {
    let is_ready = |condition: &Value| {
        condition.text_at(&["type"]) == "Ready" && condition.text_at(&["status"]) == "True"
    };
    !rules::is_terminating(pod) && !pod.items_at(&["status", "conditions"]).iter().any(is_ready)
}

/// As in the column STATUS of `kubectl get pods`.
fn reason(pod: &Value) -> String {
    let containers =
        ["initContainerStatuses", "containerStatuses"].map(|field| pod.items_at(&["status", field]));
    let mut reasons =
        containers.into_iter().flatten().filter_map(|status| status["state"]["waiting"]["reason"].as_str());
    match (reasons.next(), pod.text_at(&["status", "phase"])) {
        (Some(reason), _) => format!("in {reason}"),
        (None, "Running") => "running, but not ready".to_owned(),
        (None, phase) => phase.to_owned(),
    }
}
