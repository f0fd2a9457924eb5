//! The rows that write, and those that send an object which is not stored. Each measurement has a new namespace.

use super::operation::{Exchange, Operation};
use super::rows::Row;
use super::worker::Worker;
use crate::encoding::Encoding::{Json, Protobuf};
use crate::encoding::apply;
use crate::failure::Failure;
use crate::manifests::status::{self, Container};
use crate::manifests::{self, Reference};
use crate::objects;
use pintle_meta::Object;
use pintle_soak::Call;
use pintle_soak::media_type::{APPLY, JSON_PATCH, MERGE_PATCH};

pub(super) const ROWS: &[Row] = &[
    Row::requests("create-configmap", "create a ConfigMap", Operation::write(create_config_map)),
    Row::requests("create-secret", "create a Secret", Operation::write(create_secret)),
    Row::requests("create-large", "create 900 KB", Operation::write(create_large).large()),
    Row::requests("create-pod", "create a Pod, JSON", Operation::write(create_pod)),
    Row::requests(
        "create-pod-protobuf",
        "create a Pod, protobuf",
        Operation::write(|it| Protobuf.create(it.pods(), &manifests::pod(&it.new_name()))),
    ),
    Row::requests("dry-run", "create a Pod, dry run", Operation::write(dry_run)),
    Row::requests("create-event", "create an Event", Operation::write(create_event)),
    Row::requests(
        "delete-pod",
        "create and delete a Pod",
        Operation::write(create_pod).with(Exchange::CreateAndDelete),
    ),
    Row::requests(
        "delete-service",
        "create and delete a Service",
        Operation::write(create_service).with(Exchange::CreateAndDelete),
    ),
    Row::requests("patch-status", "patch a Pod's status", Operation::write(patch_status).after(create_pod)),
    Row::requests("merge-patch", "merge patch of a label", Operation::write(merge_patch).after(create_pod)),
    Row::requests("json-patch", "JSON patch of a label", Operation::write(json_patch).after(create_pod)),
    Row::requests(
        "update-pod",
        "update a Pod, JSON",
        Operation::write(update_pod).after(create_pod).with(Exchange::Keep),
    ),
    RENEW_LEASE,
    Row::requests("apply-deployment", "apply a Deployment", Operation::write(apply_deployment)),
    Row::requests("apply-yaml", "apply a Deployment, YAML", Operation::write(apply_yaml)),
    Row::requests("scale", "scale a Deployment", Operation::write(scale).after(apply_deployment)),
    Row::requests(
        "create-custom",
        "create a custom resource",
        Operation::write(|it| Json.create(it.widgets(), &manifests::widget(&it.new_name(), 3))),
    ),
    Row::requests(
        "apply-custom",
        "apply a custom resource",
        Operation::write(|it| Ok(apply(&it.own(&it.widgets()), &manifests::widget(&it.name, it.turn)))),
    ),
    Row::requests("token", "request a token", Operation::write(request_token)),
    Row::requests("access-review", "SubjectAccessReview", Operation::write(review_access)),
];

/// It is not the Lease of a node, so it is not held.
pub(super) const RENEW_LEASE: Row = Row::requests(
    "renew-lease",
    "renew a Lease",
    Operation::write(renew_lease).after(create_lease).with(Exchange::Keep),
);

/// Keeps two storage clusters equally busy.
pub(super) const TWO_RESOURCES: Row = Row::requests(
    "two-resources",
    "create a ConfigMap or a Secret",
    Operation::write(|it| if rand::random() { create_secret(it) } else { create_config_map(it) }),
);

fn create_config_map(worker: &Worker) -> Result<Call, Failure> {
    Json.create(worker.core("configmaps"), &manifests::config_map(&worker.new_name()))
}

fn create_secret(worker: &Worker) -> Result<Call, Failure> {
    Json.create(worker.core("secrets"), &manifests::secret(&worker.new_name()))
}

fn create_large(worker: &Worker) -> Result<Call, Failure> {
    Json.create(worker.core("configmaps"), &manifests::large_config_map(&worker.new_name()))
}

fn create_pod(worker: &Worker) -> Result<Call, Failure> {
    Json.create(worker.pods(), &manifests::pod(&worker.new_name()))
}

fn dry_run(worker: &Worker) -> Result<Call, Failure> {
    Ok(Call { path: format!("{}?dryRun=All", worker.pods()), ..create_pod(worker)? })
}

fn create_event(worker: &Worker) -> Result<Call, Failure> {
    let pod = Reference { api_version: "v1", kind: "Pod", name: &worker.name, uid: "1" };
    Protobuf.create(worker.core("events"), &manifests::event(&worker.namespace, &pod, "Started"))
}

fn create_service(worker: &Worker) -> Result<Call, Failure> {
    let name = worker.new_name();
    let service = format!(r#"{{"metadata":{{"name":"{name}"}},"spec":{{"ports":[{{"port":80}}]}}}}"#);
    Ok(Call::create(worker.core("services"), &service))
}

/// A strategic merge patch with a response in protobuf, as kubelets send it.
fn patch_status(worker: &Worker) -> Result<Call, Failure> {
    let container = if worker.turn.is_multiple_of(2) { Container::Waiting } else { Container::Ready };
    let patch = status::pod(worker.object.uid(), container, worker.turn, None);
    Ok(Protobuf.patch(format!("{}/status", prepared_pod(worker)), patch))
}

fn merge_patch(worker: &Worker) -> Result<Call, Failure> {
    let patch = format!(r#"{{"metadata":{{"labels":{{"turn":"{}"}}}}}}"#, worker.turn);
    Ok(Call::patch(prepared_pod(worker), MERGE_PATCH, patch))
}

fn json_patch(worker: &Worker) -> Result<Call, Failure> {
    let patch = format!(r#"[{{"op":"add","path":"/metadata/labels/turn","value":"{}"}}]"#, worker.turn);
    Ok(Call::patch(prepared_pod(worker), JSON_PATCH, patch))
}

/// The Pod as the server has returned it, with its managed fields.
fn update_pod(worker: &Worker) -> Result<Call, Failure> {
    let mut pod = worker.object.clone();
    manifests::set(&mut pod, &["metadata", "labels", "turn"], worker.turn.to_string());
    Json.update(prepared_pod(worker), &pod)
}

fn prepared_pod(worker: &Worker) -> String {
    format!("{}/{}", worker.pods(), worker.object.name())
}

fn create_lease(worker: &Worker) -> Result<Call, Failure> {
    Protobuf.create(worker.leases(), &objects::lease(&worker.namespace, &worker.name, 0, ""))
}

fn renew_lease(worker: &Worker) -> Result<Call, Failure> {
    Protobuf.update(worker.own(&worker.leases()), &manifests::renewed(worker.object.clone(), worker.turn))
}

fn apply_deployment(worker: &Worker) -> Result<Call, Failure> {
    Ok(apply(&worker.own(&worker.deployments()), &manifests::deployment(&worker.name, worker.turn)))
}

fn apply_yaml(worker: &Worker) -> Result<Call, Failure> {
    let yaml = pintle_schema::yaml::emit(&manifests::deployment(&worker.name, worker.turn));
    Ok(Call::patch(apply_deployment(worker)?.path, APPLY, yaml))
}

fn scale(worker: &Worker) -> Result<Call, Failure> {
    let patch = format!(r#"{{"spec":{{"replicas":{}}}}}"#, worker.turn);
    Ok(Call::patch(format!("{}/scale", worker.own(&worker.deployments())), MERGE_PATCH, patch))
}

fn request_token(worker: &Worker) -> Result<Call, Failure> {
    Ok(Call::create(format!("{}/default/token", worker.core("serviceaccounts")), r#"{"spec":{}}"#))
}

fn review_access(_: &Worker) -> Result<Call, Failure> {
    let review = r#"{"spec":{"user":"nobody","resourceAttributes":{"verb":"get","resource":"pods"}}}"#;
    Ok(Call::create("/apis/authorization.k8s.io/v1/subjectaccessreviews", review))
}
