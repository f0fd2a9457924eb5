//! Deletion: collections with pagination and selectors, preconditions, and objects that are already being
//! deleted. Also writes that are too large with their managed fields.

use crate::fixtures::{CONFIG_MAPS, PODS, SERVICE_ACCOUNTS, named, plain_pod};
use pintle_meta::{Object, Value};
use pintle_tests::{Connection, Reply, Server, request};
use serde_json::{Value as Json, json};
use std::fmt::Display;

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

async fn delete(connection: &mut Connection, path: &str, options: &(impl Display + ?Sized)) -> Reply {
    connection.send(request("DELETE", path, &JSON, options.to_string())).await.unwrap()
}

async fn names(connection: &mut Connection, path: &str) -> Vec<String> {
    names_of(&connection.get(path, &[]).await)
}

fn names_of(list: &Reply) -> Vec<String> {
    assert_eq!(list.status, 200, "{}", list.text());
    list.json().items_at(&["items"]).iter().map(|item| item.name().to_owned()).collect()
}

#[tokio::test]
async fn delete_collection_supports_pagination_and_selectors() {
    let (server, mut connection) = Server::start().with_admin().await;
    for (name, color) in [("a", "red"), ("b", "blue"), ("c", "red"), ("d", "red"), ("e", "blue")] {
        connection
            .create(CONFIG_MAPS, &json!({"metadata": {"name": name, "labels": {"color": color}}}))
            .await;
    }

    // A dry run returns the objects and deletes nothing.
    let dry_run =
        delete(&mut connection, &format!("{CONFIG_MAPS}?labelSelector=color=red&dryRun=All"), "").await;
    assert_eq!(names_of(&dry_run), ["a", "c", "d"]);

    // With a limit, one page is deleted.
    let page = delete(&mut connection, &format!("{CONFIG_MAPS}?labelSelector=color=red&limit=1"), "").await;
    assert_eq!(names_of(&page), ["a"]);
    let token = page.json().text_at(&["metadata", "continue"]).to_owned();
    assert!(!token.is_empty(), "{}", page.text());
    assert_eq!(names(&mut connection, CONFIG_MAPS).await, ["b", "c", "d", "e"]);

    let rest =
        delete(&mut connection, &format!("{CONFIG_MAPS}?labelSelector=color=red&continue={token}"), "").await;
    assert_eq!(names_of(&rest), ["c", "d"]);
    let by_name = delete(&mut connection, &format!("{CONFIG_MAPS}?fieldSelector=metadata.name=e"), "").await;
    assert_eq!(names_of(&by_name), ["e"]);
    assert_eq!(names(&mut connection, CONFIG_MAPS).await, ["b"]);

    for (query, code) in [("limit=x", 400), ("resourceVersion=x", 400), ("continue=x", 400)] {
        assert_eq!(
            delete(&mut connection, &format!("{CONFIG_MAPS}?{query}"), "").await.status,
            code,
            "{query}"
        );
    }
    assert_eq!(names(&mut connection, CONFIG_MAPS).await, ["b"], "rejected requests delete nothing");
    server.stop().await;
}

#[tokio::test]
async fn delete_with_failed_precondition_returns_409_and_the_current_value() {
    let (server, mut connection) = Server::start().with_admin().await;
    let map = connection.create(CONFIG_MAPS, &named("a")).await;
    let namespace = connection.create("/api/v1/namespaces", &named("n")).await;
    let map_path = format!("{CONFIG_MAPS}/a");

    let mismatch = |field: &str, sent: &str, stored: &str| {
        format!("the {field} in the precondition ({sent}) does not match the {field} in record ({stored})")
    };
    let of_namespace = format!(
        "Operation cannot be fulfilled on namespaces \"n\": Precondition failed: UID in precondition: other, \
         UID in object meta: {}",
        namespace.uid()
    );
    for (path, preconditions, expected) in [
        (map_path.as_str(), json!({"uid": "other"}), mismatch("UID", "other", map.uid())),
        (
            &map_path,
            json!({"resourceVersion": "1"}),
            mismatch("ResourceVersion", "1", map.resource_version()),
        ),
        ("/api/v1/namespaces/n", json!({"uid": "other"}), of_namespace),
    ] {
        let rejected = delete(&mut connection, path, &json!({"preconditions": preconditions})).await;
        assert_eq!(rejected.status, 409, "{path}");
        assert!(rejected.message().contains(&expected), "{}\n{expected}", rejected.text());
    }

    let bogus = r#"{"apiVersion":"a/b/c","kind":"DeleteOptions"}"#;
    assert_eq!(delete(&mut connection, &map_path, bogus).await.status, 400);
    let right = json!({"preconditions": {"uid": map.uid()}});
    assert_eq!(delete(&mut connection, &map_path, &right).await.status, 200);
    server.stop().await;
}

#[tokio::test]
async fn delete_accepts_preconditions_in_the_query() {
    let (server, mut connection) = Server::start().with_admin().await;
    let map = connection.create(CONFIG_MAPS, &named("a")).await;
    let path = format!("{CONFIG_MAPS}/a");

    for query in ["resourceVersion=1", "uid=other", "uid=other&resourceVersion=1"] {
        let rejected = delete(&mut connection, &format!("{path}?{query}"), "").await;
        assert_eq!(rejected.status, 409, "{query}: {}", rejected.text());
    }

    let right = format!("{path}?resourceVersion={}&uid={}", map.resource_version(), map.uid());
    // The preconditions of the body count too.
    let rejected = delete(&mut connection, &right, r#"{"preconditions":{"uid":"other"}}"#).await;
    assert_eq!(rejected.status, 409, "{}", rejected.text());
    assert_eq!(delete(&mut connection, &right, "").await.status, 200);
    server.stop().await;
}

#[tokio::test]
async fn deleted_object_has_the_resource_version_of_its_deletion() {
    let (server, mut connection) = Server::start().with_admin().await;
    let version = |object: &Value| object.resource_version().parse::<u64>().unwrap();
    // One object is deleted at once, the other is marked for deletion first.
    for (path, body) in [(SERVICE_ACCOUNTS, named("a")), (PODS, plain_pod("a"))] {
        let created = connection.create(path, &body).await;

        let dry = delete(&mut connection, &format!("{path}/a?dryRun=All"), "").await;
        assert_eq!(version(&dry.json()), version(&created), "{}", dry.text());
        let gone = delete(&mut connection, &format!("{path}/a"), "").await.json();
        assert!(version(&gone) > version(&created), "{gone:?}");

        // Not the latest list, because the server also writes by itself, for example its Lease.
        let list_at = |version: u64| format!("{path}?resourceVersion={version}&resourceVersionMatch=Exact");
        assert!(names(&mut connection, &list_at(version(&gone) - 1)).await.contains(&"a".to_owned()));
        assert!(!names(&mut connection, &list_at(version(&gone))).await.contains(&"a".to_owned()));
    }
    server.stop().await;
}

#[tokio::test]
async fn delete_of_finalized_namespace_sets_the_grace_period() {
    let (server, mut connection) = Server::start().with_admin().await;
    let namespaces = "/api/v1/namespaces";
    let body = r#"{"metadata":{"name":"n","finalizers":["example.com/x"]}}"#;
    connection.create(namespaces, body).await;
    let path = format!("{namespaces}/n");

    let first = delete(&mut connection, &path, "").await.json();
    assert_eq!(first.text_at(&["status", "phase"]), "Terminating");
    assert_eq!(first.deletion_grace_period_seconds(), None);

    let finalized = r#"{"metadata":{"name":"n","finalizers":["example.com/x"]},"spec":{}}"#;
    let finalized = request("PUT", &format!("{path}/finalize"), &JSON, finalized);
    assert_eq!(connection.send(finalized).await.unwrap().status, 200);

    let again = delete(&mut connection, &path, "").await;
    assert_eq!(again.status, 200, "{}", again.text());
    let again = again.json();
    assert_eq!(again.deletion_grace_period_seconds(), Some(0));
    assert_eq!(again.deletion_timestamp(), first.deletion_timestamp());
    server.stop().await;
}

#[tokio::test]
async fn second_delete_ignores_the_propagation_policy() {
    let (server, mut connection) = Server::start().with_admin().await;
    let pod = r#"{"metadata":{"name":"p"},"spec":{"nodeName":"n","containers":[{"name":"c","image":"i"}]}}"#;
    connection.create(PODS, pod).await;
    let first = delete(&mut connection, &format!("{PODS}/p"), r#"{"gracePeriodSeconds":30}"#).await;
    let second = delete(&mut connection, &format!("{PODS}/p"), r#"{"propagationPolicy":"Orphan"}"#).await;
    assert_eq!((first.status, second.status), (200, 200));
    assert_eq!(first.text(), second.text(), "nothing was written");

    // A namespace waits for its controller, and is not marked twice.
    let namespaces = "/api/v1/namespaces";
    connection.create(namespaces, &named("n")).await;
    let path = format!("{namespaces}/n");
    let first = delete(&mut connection, &path, "").await;
    let second = delete(&mut connection, &path, r#"{"propagationPolicy":"Foreground"}"#).await;
    assert_eq!(first.text(), second.text(), "nothing was written");
    server.stop().await;
}

#[tokio::test]
async fn object_too_large_with_managed_fields_is_stored_without_them() {
    let (server, mut connection) = Server::start().with_admin().await;
    let variable = |index: u32| json!({"name": format!("E{index:05}"), "value": "v".repeat(30)});
    let env: Json = (0..16_000).map(variable).collect();
    // The fields of the account are those that admission would set, so that an update with the same manifest
    // is valid.
    let pod = |name: &str, image: &str| {
        let containers = json!([{"name": "c", "image": image, "env": env}]);
        let spec = json!({
            "serviceAccountName": "default", "automountServiceAccountToken": false, "containers": containers,
        });
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}).to_string()
    };

    let created = connection.create(PODS, &pod("p", "i")).await;
    assert!(created.at(&["metadata", "managedFields"]).is_none(), "they would exceed the size limit");

    let put = request("PUT", &format!("{PODS}/p"), &JSON, pod("p", "j"));
    let put = connection.send(put).await.unwrap();
    assert_eq!(put.status, 200, "{}", put.text());
    assert!(put.json().at(&["metadata", "managedFields"]).is_none());

    // Server-side apply requires managed fields.
    let apply = [("content-type", "application/apply-patch+yaml")];
    let applied = request("PATCH", &format!("{PODS}/q?fieldManager=m"), &apply, pod("q", "i"));
    let applied = connection.send(applied).await.unwrap();
    applied.assert_contains(500, "etcdserver: request is too large");
    server.stop().await;
}
