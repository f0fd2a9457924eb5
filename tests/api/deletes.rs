//! Deletion: collections with pagination and selectors, preconditions, and objects that are already being
//! deleted. Also writes that are too large with their managed fields.

use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_tests::{Connection, Protocol, Reply, Server, Who, request};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

async fn started() -> (Server, Connection) {
    let server = Server::start();
    let connection = server.connect(Who::Admin, Protocol::H2).await;
    (server, connection)
}

async fn delete(connection: &mut Connection, path: &str, options: &str) -> Reply {
    connection.send(request("DELETE", path, &JSON, options.to_owned())).await.unwrap()
}

async fn create(connection: &mut Connection, path: &str, body: String) -> Value {
    let created = connection.post(path, body).await;
    assert_eq!(created.status, 201, "{path}: {}", created.text());
    parse(&created.body).unwrap()
}

async fn names(connection: &mut Connection, path: &str) -> Vec<String> {
    names_of(&connection.get(path, &[]).await)
}

fn names_of(list: &Reply) -> Vec<String> {
    assert_eq!(list.status, 200, "{}", list.text());
    let list = parse(&list.body).unwrap();
    list["items"].as_list().unwrap().iter().map(|item| item.name().to_owned()).collect()
}

#[tokio::test]
async fn delete_collection_supports_pagination_and_selectors() {
    let (server, mut connection) = started().await;
    for (name, color) in [("a", "red"), ("b", "blue"), ("c", "red"), ("d", "red"), ("e", "blue")] {
        let map = format!(r#"{{"metadata":{{"name":"{name}","labels":{{"color":"{color}"}}}}}}"#);
        create(&mut connection, MAPS, map).await;
    }
    // A dry run returns the objects and deletes nothing.
    let dry_run = delete(&mut connection, &format!("{MAPS}?labelSelector=color=red&dryRun=All"), "").await;
    assert_eq!(names_of(&dry_run), ["a", "c", "d"]);
    // With a limit, one page is deleted.
    let page = delete(&mut connection, &format!("{MAPS}?labelSelector=color=red&limit=1"), "").await;
    assert_eq!(names_of(&page), ["a"]);
    let token = parse(&page.body).unwrap().text_at(&["metadata", "continue"]).to_owned();
    assert!(!token.is_empty(), "{}", page.text());
    assert_eq!(names(&mut connection, MAPS).await, ["b", "c", "d", "e"]);
    let rest = delete(&mut connection, &format!("{MAPS}?labelSelector=color=red&continue={token}"), "").await;
    assert_eq!(names_of(&rest), ["c", "d"]);
    let one = delete(&mut connection, &format!("{MAPS}?fieldSelector=metadata.name=e"), "").await;
    assert_eq!(names_of(&one), ["e"]);
    assert_eq!(names(&mut connection, MAPS).await, ["b"]);
    for (query, code) in [("limit=x", 400), ("resourceVersion=x", 400), ("continue=x", 400)] {
        assert_eq!(delete(&mut connection, &format!("{MAPS}?{query}"), "").await.status, code, "{query}");
    }
    assert_eq!(names(&mut connection, MAPS).await, ["b"], "rejected requests delete nothing");
    server.stop().await;
}

#[tokio::test]
async fn delete_with_failed_precondition_returns_409_and_the_current_value() {
    let (server, mut connection) = started().await;
    let map = create(&mut connection, MAPS, r#"{"metadata":{"name":"a"}}"#.into()).await;
    let body = r#"{"metadata":{"name":"n"}}"#;
    let namespace = create(&mut connection, "/api/v1/namespaces", body.into()).await;
    for (path, precondition, expected) in [
        (
            format!("{MAPS}/a"),
            r#"{"uid":"other"}"#,
            format!("the UID in the precondition (other) does not match the UID in record ({})", map.uid()),
        ),
        (
            format!("{MAPS}/a"),
            r#"{"resourceVersion":"1"}"#,
            format!(
                "the ResourceVersion in the precondition (1) does not match the ResourceVersion in record ({})",
                map.resource_version()
            ),
        ),
        (
            "/api/v1/namespaces/n".into(),
            r#"{"uid":"other"}"#,
            format!(
                "Operation cannot be fulfilled on namespaces \"n\": Precondition failed: UID in precondition: other, UID in object meta: {}",
                namespace.uid()
            ),
        ),
    ] {
        let rejected =
            delete(&mut connection, &path, &format!(r#"{{"preconditions":{precondition}}}"#)).await;
        assert_eq!(rejected.status, 409, "{path}");
        let status = parse(&rejected.body).unwrap();
        assert!(status.text_at(&["message"]).contains(&expected), "{}\n{expected}", rejected.text());
    }
    let bogus = r#"{"apiVersion":"a/b/c","kind":"DeleteOptions"}"#;
    assert_eq!(delete(&mut connection, &format!("{MAPS}/a"), bogus).await.status, 400);
    let right = format!(r#"{{"preconditions":{{"uid":"{}"}}}}"#, map.uid());
    assert_eq!(delete(&mut connection, &format!("{MAPS}/a"), &right).await.status, 200);
    server.stop().await;
}

#[tokio::test]
async fn delete_accepts_preconditions_in_the_query() {
    let (server, mut connection) = started().await;
    let map = create(&mut connection, MAPS, r#"{"metadata":{"name":"a"}}"#.into()).await;
    let path = format!("{MAPS}/a");
    for query in ["resourceVersion=1", "uid=other", "uid=other&resourceVersion=1"] {
        let rejected = delete(&mut connection, &format!("{path}?{query}"), "").await;
        assert_eq!(rejected.status, 409, "{query}: {}", rejected.text());
    }
    let right = format!("{path}?resourceVersion={}&uid={}", map.resource_version(), map.uid());
    // Options in the body replace those in the query.
    let rejected = delete(&mut connection, &right, r#"{"preconditions":{"uid":"other"}}"#).await;
    assert_eq!(rejected.status, 409, "{}", rejected.text());
    assert_eq!(delete(&mut connection, &right, "").await.status, 200);
    server.stop().await;
}

#[tokio::test]
async fn deleted_object_has_the_resource_version_of_its_deletion() {
    let (server, mut connection) = started().await;
    let version = |object: &Value| object.resource_version().parse::<u64>().unwrap();
    // One object is deleted at once, the other is marked for deletion first.
    for (path, body) in [
        ("/api/v1/namespaces/default/serviceaccounts", r#"{"metadata":{"name":"a"}}"#),
        (
            "/api/v1/namespaces/default/pods",
            r#"{"metadata":{"name":"a"},"spec":{"containers":[{"name":"c","image":"i"}]}}"#,
        ),
    ] {
        let created = create(&mut connection, path, body.into()).await;
        let dry = delete(&mut connection, &format!("{path}/a?dryRun=All"), "").await;
        assert_eq!(version(&parse(&dry.body).unwrap()), version(&created), "{}", dry.text());
        let gone = delete(&mut connection, &format!("{path}/a"), "").await;
        let gone = parse(&gone.body).unwrap();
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
    let (server, mut connection) = started().await;
    let namespaces = "/api/v1/namespaces";
    let body = r#"{"metadata":{"name":"n","finalizers":["example.com/x"]}}"#;
    create(&mut connection, namespaces, body.into()).await;
    let path = format!("{namespaces}/n");
    let first = parse(&delete(&mut connection, &path, "").await.body).unwrap();
    assert_eq!(
        (first.text_at(&["status", "phase"]), first.deletion_grace_period_seconds()),
        ("Terminating", None)
    );
    let finalized = r#"{"metadata":{"name":"n","finalizers":["example.com/x"]},"spec":{}}"#;
    let finalized = request("PUT", &format!("{path}/finalize"), &JSON, finalized);
    assert_eq!(connection.send(finalized).await.unwrap().status, 200);
    let again = delete(&mut connection, &path, "").await;
    assert_eq!(again.status, 200, "{}", again.text());
    let again = parse(&again.body).unwrap();
    assert_eq!(again.deletion_grace_period_seconds(), Some(0));
    assert_eq!(again.deletion_timestamp(), first.deletion_timestamp());
    server.stop().await;
}

#[tokio::test]
async fn second_delete_ignores_the_propagation_policy() {
    let (server, mut connection) = started().await;
    let pods = "/api/v1/namespaces/default/pods";
    let pod = r#"{"metadata":{"name":"p"},"spec":{"nodeName":"n","containers":[{"name":"c","image":"i"}]}}"#;
    create(&mut connection, pods, pod.into()).await;
    let first = delete(&mut connection, &format!("{pods}/p"), r#"{"gracePeriodSeconds":30}"#).await;
    let second = delete(&mut connection, &format!("{pods}/p"), r#"{"propagationPolicy":"Orphan"}"#).await;
    assert_eq!((first.status, second.status), (200, 200));
    assert_eq!(first.text(), second.text(), "nothing was written");
    // A namespace waits for its controller, and is not marked twice.
    let namespaces = "/api/v1/namespaces";
    create(&mut connection, namespaces, r#"{"metadata":{"name":"n"}}"#.into()).await;
    let path = format!("{namespaces}/n");
    let first = delete(&mut connection, &path, "").await;
    let second = delete(&mut connection, &path, r#"{"propagationPolicy":"Foreground"}"#).await;
    assert_eq!(first.text(), second.text(), "nothing was written");
    server.stop().await;
}

#[tokio::test]
async fn object_too_large_with_managed_fields_is_stored_without_them() {
    let (server, mut connection) = started().await;
    let pods = "/api/v1/namespaces/default/pods";
    let env: Vec<String> =
        (0..16_000).map(|at| format!(r#"{{"name":"E{at:05}","value":"{}"}}"#, "v".repeat(30))).collect();
    // The fields of the account are those that admission would set, so that an update with the same manifest
    // is valid.
    let account = r#""serviceAccountName":"default","automountServiceAccountToken":false"#;
    let pod = |name: &str, image: &str| {
        format!(
            r#"{{"apiVersion":"v1","kind":"Pod","metadata":{{"name":"{name}"}},"spec":{{{account},"containers":[{{"name":"c","image":"{image}","env":[{}]}}]}}}}"#,
            env.join(",")
        )
    };
    let created = create(&mut connection, pods, pod("p", "i")).await;
    assert!(
        created.at(&["metadata", "managedFields"]).is_none(),
        "managed fields would exceed the size limit"
    );
    let put = request("PUT", &format!("{pods}/p"), &JSON, pod("p", "j"));
    let put = connection.send(put).await.unwrap();
    assert_eq!(put.status, 200, "{}", put.text());
    assert!(parse(&put.body).unwrap().at(&["metadata", "managedFields"]).is_none());
    // Server-side apply requires managed fields.
    let apply = [("content-type", "application/apply-patch+yaml")];
    let applied = request("PATCH", &format!("{pods}/q?fieldManager=m"), &apply, pod("q", "i"));
    let applied = connection.send(applied).await.unwrap();
    assert_eq!(applied.status, 500);
    assert!(applied.text().contains("etcdserver: request is too large"), "{}", applied.text());
    server.stop().await;
}
