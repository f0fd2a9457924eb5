//! Compares the responses that are copied from the stored message with the encoding of the object.

use super::*;
use crate::request::respond::Format;
use crate::request::write::stages::commit::CommitOptions;
use crate::request::write::stages::mutating_admission;
use crate::request::write::verbs::update::Replacement;
use http_body_util::BodyExt;
use pintle_schema::form;
use pintle_schema::protobuf::wire::ReverseWriter;
use pintle_schema::protobuf::{self, Envelope};

const POD: &str = r#"{"kind":"Pod","apiVersion":"v1","metadata":{"name":"p","namespace":"n"},
    "spec":{"nodeName":"m","containers":[{"name":"c","image":"i"}]}}"#;

#[tokio::test]
async fn each_write_of_a_pod_responds_with_its_stored_message() {
    let cluster = Cluster::storing(StoredAs::Protobuf).await;
    let ctx = context(&cluster, &cluster.endpoint("", "pods"), POD);

    let created = create(&ctx, POD, false).await;
    assert!(created.is_served_as_stored);
    assert_same_response(&ctx, &created).await;

    let labeled = add_label(&ctx, &created.object).await;
    assert!(labeled.is_served_as_stored);
    assert_same_response(&ctx, &labeled).await;

    let Deleted::Pending(marked) = cluster.delete("pods", &created.object, "{}").await else {
        panic!("the pod has no grace period")
    };
    assert!(marked.is_served_as_stored);
    assert_same_response(&ctx, &marked).await;

    let at_once = r#"{"gracePeriodSeconds":0}"#;
    let Deleted::Gone(last) = cluster.delete("pods", &created.object, at_once).await else {
        panic!("the pod still exists")
    };
    assert!(last.is_served_as_stored);
    assert_same_response(&ctx, &last).await;
}

#[tokio::test]
async fn dry_run_of_a_create_responds_without_a_resource_version() {
    let cluster = Cluster::storing(StoredAs::Protobuf).await;
    let ctx = context(&cluster, &cluster.endpoint("", "pods"), POD);

    let created = create(&ctx, POD, true).await;
    assert_eq!(created.object.resource_version(), "");
    assert_same_response(&ctx, &created).await;
}

#[tokio::test]
async fn unknown_fields_are_stored_but_not_in_the_response() {
    let cluster = Cluster::storing(StoredAs::Protobuf).await;
    let ctx = context(&cluster, &cluster.endpoint("", "pods"), POD);
    let mut created = create(&ctx, POD, false).await;

    let known = Envelope::read(&created.stored).unwrap().raw;
    let of_newer_server = protobuf::write_envelope("v1", "Pod", ReverseWriter::default(), |out| {
        out.text(99, b"newer");
        out.bytes(known);
    });
    let put = Op::put("/registry/pods/n/p", of_newer_server.unwrap());
    cluster.storage.txn(Txn::new().then(put)).await.unwrap();

    created.object.remove_meta("resourceVersion");
    let labeled = add_label(&ctx, &created.object).await;
    assert!(labeled.stored.windows(5).any(|bytes| bytes == b"newer"));
    assert_same_response(&ctx, &labeled).await;
}

#[tokio::test]
async fn scale_is_not_the_stored_message() {
    let cluster = Cluster::storing(StoredAs::Protobuf).await;
    let deployment = r#"{"kind":"Deployment","apiVersion":"apps/v1","metadata":{"name":"d","namespace":"n"},
        "spec":{"selector":{"matchLabels":{"a":"b"}},
        "template":{"metadata":{"labels":{"a":"b"}},"spec":{"containers":[{"name":"c","image":"i"}]}}}}"#;
    let deployments = cluster.endpoint("apps", "deployments");
    let created = create(&context(&cluster, &deployments, deployment), deployment, false).await;
    assert!(created.is_served_as_stored);

    let scales = deployments.with_subresource("scale").unwrap();
    assert_same_response(&context(&cluster, &scales, deployment), &created).await;
}

/// Context of a client that accepts protobuf.
fn context(cluster: &Cluster, endpoint: &ResourceEndpoint, object: &str) -> WriteContext {
    let object = parse(object.as_bytes()).unwrap();
    let mut ctx = WriteContext::loopback(&cluster.server, endpoint, &object).unwrap();
    ctx.negotiated.format = Format::Protobuf;
    ctx
}

async fn create(ctx: &WriteContext, object: &str, dry_run: bool) -> LiveObject {
    let version = ctx.endpoint.version();
    let mut object = decode::json(object.as_bytes(), &version.schema).unwrap().value;
    form::default(&ctx.endpoint.resource, version, &mut object);

    let mutated = mutating_admission::create(ctx, object, dry_run).await.unwrap();
    attempt::create(ctx, mutated, CommitOptions { dry_run, ..CommitOptions::default() }).await.unwrap()
}

async fn add_label(ctx: &WriteContext, object: &Value) -> LiveObject {
    let mut object = object.clone();
    let labels = Value::from([("a", "b".into())]);
    pintle_schema::object_meta::set_meta(&ctx.endpoint.version().schema, &mut object, "labels", labels);
    attempt::update(ctx, &Replacement(object), &WriteOptions::default()).await.unwrap().written
}

async fn assert_same_response(ctx: &WriteContext, live: &LiveObject) {
    let response = ctx.respond_with_live(200, live.clone()).unwrap();
    let encoded = ctx.respond(200, live.object.clone()).unwrap();
    assert_eq!(response.headers(), encoded.headers());

    let body = response.into_body().collect().await.unwrap().to_bytes();
    assert_eq!(body, encoded.into_body().collect().await.unwrap().to_bytes());
}
