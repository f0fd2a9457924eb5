//! PodResizeValidator: rejects a resize of a scheduled pod to more than its node's allocatable resources.

use crate::plugins::amounts::Amounts;
use crate::{Attributes, Lister, Operation, Rejection, Validates, WatchedResource};
use pintle_catalog::amounts::quantities;
use pintle_meta::field::go_quote;
use pintle_meta::status::Cause;
use pintle_meta::{Object, Quantity, Value};

const OS_LABEL: &str = "kubernetes.io/os";

#[derive(Debug)]
pub(crate) struct PodResizeValidator;

impl Validates for PodResizeValidator {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        pod: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let Operation::Update { old } = attributes.operation else { return Ok(()) };
        let name = pod.text_at(&["spec", "nodeName"]);
        // The generation changes only when the resize changes the spec.
        if attributes.subresource != "resize" || name.is_empty() || old.generation() == pod.generation() {
            return Ok(());
        }

        let Some(node) = lister.get(WatchedResource::Nodes, name)? else {
            return Err(attributes.forbid(pod, format!("node {} not found", go_quote(name))));
        };

        let os = node.labels().and_then(|labels| labels.get(OS_LABEL)?.as_str()).unwrap_or("linux");
        if os != "linux" {
            let why = format!(
                "pod resize is only supported on linux nodes, node {} is {}",
                go_quote(name),
                go_quote(os)
            );
            return Err(with_cause(attributes.forbid(pod, why), "UnsupportedPlatform"));
        }

        let shortages = shortages(pod, &node);
        if shortages.is_empty() {
            return Ok(());
        }

        let why = format!("node didn't have enough allocatable resources: {}", shortages.join("; "));
        Err(with_cause(attributes.forbid(pod, why), "NodeCapacity"))
    }
}

/// Messages for the resources of which the pod requests more than the node's allocatable amount.
fn shortages(pod: &Value, node: &Value) -> Vec<String> {
    let requests = Amounts::of_pod(pod).requests;
    let overhead = quantities(&pod["spec"]["overhead"]);
    let allocatable = quantities(&node["status"]["allocatable"]);

    let mut messages = Vec::new();
    let mut check = |resource: &str, number: fn(&Quantity) -> i64| {
        let mut requested = requests.get(resource).cloned().unwrap_or_default();
        if let Some(overhead) = overhead.get(resource) {
            requested.add(overhead);
        }

        let available = allocatable.get(resource).cloned().unwrap_or_default();
        if requested > available {
            messages.push(format!(
                "{resource}, requested: {}, allocatable: {}",
                number(&requested),
                number(&available)
            ));
        }
    };

    check("cpu", Quantity::milli_value);
    check("memory", Quantity::value);
    messages
}

/// Adds a machine-readable cause to the rejection.
fn with_cause(mut rejection: Rejection, reason: &str) -> Rejection {
    let cause = Cause { reason: reason.into(), message: String::new(), field: String::new() };
    rejection.status.details.get_or_insert_default().causes.push(cause);
    rejection
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::WatchedResource::Nodes;
    use crate::testing::{FakeLister, Json, TestRequest, json};

    #[test]
    fn resize_beyond_allocatable_is_rejected() {
        let lister = FakeLister::default()
            .with(Nodes, r#"{"metadata":{"name":"n"},"status":{"allocatable":{"cpu":"2","memory":"1Ki"}}}"#)
            .with(Nodes, r#"{"metadata":{"name":"w","labels":{"kubernetes.io/os":"windows"}}}"#);
        let pod = |generation: i64, node: &str, requests: &Json| {
            let container = json!({"name": "c", "resources": {"requests": requests}});
            let spec = json!({"nodeName": node, "overhead": {"cpu": "500m"}, "containers": [container]});
            json!({"metadata": {"name": "p", "generation": generation}, "spec": spec})
        };
        let large = &json!({"cpu": "1600m", "memory": "2Ki"});
        let none = &json!({});

        for (generation, node, requests, wanted) in [
            (2, "n", &json!({"cpu": "1500m", "memory": "1Ki"}), None),
            (1, "n", large, None),
            (2, "", large, None),
            (
                2,
                "n",
                large,
                Some(
                    "node didn't have enough allocatable resources: cpu, requested: 2100, allocatable: 2000; memory, \
                     requested: 2048, allocatable: 1024",
                ),
            ),
            (2, "w", none, Some("pod resize is only supported on linux nodes, node \"w\" is \"windows\"")),
            (2, "x", none, Some("node \"x\" not found")),
        ] {
            let request =
                TestRequest::update("v1/Pod", &pod(1, node, none), &pod(generation, node, requests));
            let rejected = request.through("resize").validated(&PodResizeValidator, &lister);
            let wanted = wanted.map_or(Ok(()), |why| Err(format!("pods \"p\" is forbidden: {why}")));
            assert_eq!(rejected, wanted, "{generation} {node}");
        }
    }
}
