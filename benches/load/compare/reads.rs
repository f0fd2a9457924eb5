//! The rows that read. Their namespace has `--pods` Pods, and as many custom resources.

use super::operation::{Exchange, Operation};
use super::rows::Row;
use super::worker::Worker;
use crate::encoding::Encoding::{Json, Protobuf};
use crate::failure::Failure;
use http::StatusCode;
use pintle_soak::Call;

/// The ConfigMap with 900 KB of random text.
pub(super) const LARGE_OBJECT: &str = "large";

const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";
const METADATA_JSON: &str = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";
const METADATA_PROTOBUF: &str =
    "application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";
const YAML: &str = "application/yaml";
const DISCOVERY: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
const OPENAPI_V2: &str = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf";

pub(super) const ROWS: &[Row] = &[
    Row::requests("get-pod", "get a Pod", Operation::read(get_pod)),
    Row::requests("get-table", "get a Pod's table", Operation::read(|it| Ok(get_pod(it)?.accept(TABLE)))),
    Row::requests(
        "get-custom",
        "get a custom resource",
        Operation::read(|it| Ok(Json.get(format!("{}/{}", it.widgets(), it.next_name())))),
    ),
    Row::requests("get-large", "get 900 KB", Operation::read(get_large).large()),
    Row::requests("get-large-gzip", "get 900 KB, gzip", Operation::read(|it| gzip(get_large(it)?)).large()),
    Row::requests(
        "get-missing",
        "get a missing Pod",
        Operation::read(|it| Ok(Json.get(format!("{}/missing", it.pods()))))
            .with(Exchange::Rejected(StatusCode::NOT_FOUND)),
    ),
    Row::requests("denied", "denied get, impersonated", Operation::read(get_pod).with(Exchange::Denied)),
    Row::requests("connect", "new TLS connection", Operation::read(get_pod).with(Exchange::Connect)),
    Row::requests("list-json", "list Pods, JSON", Operation::list(list_pods).large()),
    Row::requests("list-protobuf", "list Pods, protobuf", Operation::list(list_in_protobuf).large()),
    Row::requests("list-gzip", "list Pods, gzip", Operation::list(|it| gzip(list_pods(it)?)).large()),
    Row::requests(
        "list-yaml",
        "list Pods, YAML",
        Operation::list(|it| Ok(list_pods(it)?.accept(YAML))).large(),
    ),
    Row::requests(
        "list-table",
        "list Pods, table",
        Operation::list(|it| Ok(list_pods(it)?.accept(TABLE))).large(),
    ),
    Row::requests(
        "list-metadata-json",
        "list Pods' metadata, JSON",
        Operation::list(|it| Ok(list_pods(it)?.accept(METADATA_JSON))).large(),
    ),
    Row::requests(
        "list-metadata",
        "list Pods' metadata, protobuf",
        Operation::list(|it| Ok(list_pods(it)?.accept(METADATA_PROTOBUF))).large(),
    ),
    Row::requests(
        "list-page",
        "list a page of 100 Pods",
        Operation::list(|it| query(it, "limit=100")).large(),
    ),
    Row::requests("list-by-label", "list by a label, no match", Operation::list(list_by_label)),
    Row::requests(
        "list-by-new-label",
        "list by another label each time",
        Operation::list(|it| query(it, &format!("labelSelector=key-{}%3Dnone", it.turn))).large(),
    ),
    Row::requests(
        "list-by-field",
        "list by a field without an index",
        Operation::list(|it| query(it, "fieldSelector=spec.serviceAccountName%3Dnone")).large(),
    ),
    Row::requests(
        "list-by-phase",
        "list by the phase and such a field",
        Operation::list(|it| query(it, "fieldSelector=status.phase%3DPending,spec.schedulerName%3Dnone"))
            .large(),
    ),
    Row::requests("list-custom", "list custom resources", Operation::list(list_custom).large()),
    Row::requests(
        "list-custom-table",
        "list custom resources, table",
        Operation::list(|it| Ok(list_custom(it)?.accept(TABLE))).large(),
    ),
    Row::requests(
        "list-custom-metadata",
        "list their metadata, protobuf",
        Operation::list(|it| Ok(list_custom(it)?.accept(METADATA_PROTOBUF))).large(),
    ),
    Row::requests(
        "stream-json",
        "streaming list, JSON",
        Operation::list(list_pods).large().with(Exchange::Stream),
    ),
    Row::requests(
        "stream-protobuf",
        "streaming list, protobuf",
        Operation::list(list_in_protobuf).large().with(Exchange::Stream),
    ),
    Row::requests(
        "stream-by-label",
        "streaming list, no match",
        Operation::list(list_by_label).with(Exchange::Stream),
    ),
    Row::requests(
        "discovery",
        "aggregated discovery",
        Operation::read(|_| gzip(Call::get("/apis").accept(DISCOVERY))),
    ),
    Row::requests("discovery-core", "discovery of v1", Operation::read(|_| Ok(Json.get("/api/v1")))),
    Row::requests(
        "openapi-v3",
        "OpenAPI v3 of v1, gzip",
        Operation::read(|_| gzip(Json.get("/openapi/v3/api/v1"))).large(),
    ),
    Row::requests(
        "openapi-v2",
        "OpenAPI v2, protobuf, gzip",
        Operation::read(|_| gzip(Call::get("/openapi/v2").accept(OPENAPI_V2))).large(),
    ),
    Row::requests("readyz", "/readyz", Operation::read(|_| Ok(Call::get("/readyz")))),
    Row::requests("metrics", "/metrics, gzip", Operation::read(|_| gzip(Call::get("/metrics"))).large()),
];

fn get_pod(worker: &Worker) -> Result<Call, Failure> {
    Ok(Json.get(format!("{}/{}", worker.pods(), worker.next_name())))
}

fn get_large(worker: &Worker) -> Result<Call, Failure> {
    Ok(Json.get(format!("{}/{LARGE_OBJECT}", worker.core("configmaps"))))
}

fn list_pods(worker: &Worker) -> Result<Call, Failure> {
    Ok(Json.get(worker.pods()))
}

fn list_in_protobuf(worker: &Worker) -> Result<Call, Failure> {
    Ok(Protobuf.get(worker.pods()))
}

fn list_by_label(worker: &Worker) -> Result<Call, Failure> {
    query(worker, "labelSelector=app%3Dnone")
}

fn list_custom(worker: &Worker) -> Result<Call, Failure> {
    Ok(Json.get(worker.widgets()))
}

/// A list of Pods with this query.
fn query(worker: &Worker, query: &str) -> Result<Call, Failure> {
    Ok(Json.get(format!("{}?{query}", worker.pods())))
}

fn gzip(call: Call) -> Result<Call, Failure> {
    Ok(Call { gzip: true, ..call })
}
