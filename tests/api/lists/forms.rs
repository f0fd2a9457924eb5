//! One list in every encoding and as a Table or partial metadata: the same objects, streamed or encoded as a
//! whole, and `null` where Go encodes an empty list as nil.

use super::list;
use crate::fixtures::{CONFIG_MAPS, PODS, SERVICE_ACCOUNTS, json_text, pod_spec};
use pintle_meta::value::{parse, to_pretty_json};
use pintle_meta::{GroupVersion, Object, Value};
use pintle_schema::protobuf::Envelope;
use pintle_schema::yaml;
use pintle_tests::{Connection, Server, request};
use serde_json::json;

const PARTIAL: &str = ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
const TABLE: &str = ";as=Table;g=meta.k8s.io;v=v1";

async fn get(connection: &mut Connection, path: &str, accept: &str) -> Vec<u8> {
    let reply = connection.list(path, &[("accept", accept)]).await;
    assert_eq!(reply.status, 200, "{accept}: {}", String::from_utf8_lossy(&reply.body));
    reply.body.to_vec()
}

#[tokio::test]
async fn long_list_has_the_same_objects_in_every_encoding() {
    let (server, mut connection) = Server::start().with_admin().await;
    for index in 0..150 {
        let text = format!("line\n {index} ").repeat(300);
        let metadata = json!({"name": format!("m{index:03}"), "annotations": {"a": text}});
        connection.create(CONFIG_MAPS, &json!({"metadata": metadata, "data": {"k": text}})).await;
    }

    for shape in ["", PARTIAL, TABLE] {
        let query = if shape == TABLE { "includeObject=Object&" } else { "" };
        let path = format!("{CONFIG_MAPS}?{query}");
        let json = get(&mut connection, &path, &format!("application/json{shape}")).await;
        assert!(json.len() > 400_000, "long enough to be streamed: {}", json.len());
        let plain = parse(&json).unwrap();
        let wanted = objects(&plain);
        assert_eq!(wanted.len(), 150, "{shape}");

        let pretty = format!("{path}pretty=true");
        let pretty = get(&mut connection, &pretty, &format!("application/json{shape}")).await;
        let parsed = parse(&pretty).unwrap();
        assert!(pretty == to_pretty_json(&parsed), "streamed JSON differs from the whole encoding: {shape}");
        assert!(objects(&parsed) == wanted, "{shape}");

        let in_yaml = get(&mut connection, &path, &format!("application/yaml{shape}")).await;
        let parsed = yaml::parse(&in_yaml).unwrap().value;
        assert!(in_yaml == yaml::emit(&parsed), "streamed YAML differs from the whole encoding: {shape}");
        assert!(objects(&parsed) == wanted, "{shape}");

        if shape != TABLE {
            let accept = format!("application/vnd.kubernetes.protobuf{shape}");
            let message = get(&mut connection, &path, &accept).await;
            let envelope = Envelope::read(&message).unwrap();
            assert_eq!(envelope.kind.as_str(), plain.kind());
            let kind = GroupVersion::new("", "v1").with_kind(plain.kind());
            let read = envelope.document(pintle_catalog::catalog().kind(&kind).unwrap()).unwrap();
            let names = |list: &Value| -> Vec<String> {
                objects(list).iter().map(|object| object.name().to_owned()).collect()
            };
            assert_eq!(names(&read), names(&plain), "{shape}");
        }
    }
    server.stop().await;
}

#[tokio::test]
async fn repeated_gets_and_lists_return_the_bytes_of_the_decoded_object() {
    let (server, mut connection) = Server::start().with_admin().await;
    connection.create(CONFIG_MAPS, &json!({"metadata": {"name": "m"}, "data": {"k": "<\n"}})).await;
    let one = format!("{CONFIG_MAPS}/m");
    let all = format!("{CONFIG_MAPS}?fieldSelector=metadata.name%3Dm");

    // Each of them is the first to read one version of the object.
    for (version, paths) in [[&one, &all], [&all, &one]].into_iter().enumerate() {
        let map = json!({"metadata": {"name": "m"}, "data": {"k": format!("<{version}")}}).to_string();
        let update = request("PUT", &one, &[("content-type", "application/json")], map);
        assert_eq!(connection.open(update).await.unwrap().status(), 200);

        // Indented JSON is always decoded.
        let decoded =
            parse(&get(&mut connection, &format!("{one}?pretty=true"), "application/json").await).unwrap();
        assert_eq!(decoded.text_at(&["data", "k"]), format!("<{version}"));
        let object = json_text(&decoded);
        let item = object.replacen(r#""kind":"ConfigMap","apiVersion":"v1","#, "", 1);

        for path in paths.into_iter().flat_map(|path| [path; 3]) {
            let body = String::from_utf8(get(&mut connection, path, "application/json").await).unwrap();
            if *path == one {
                assert_eq!(body, format!("{object}\n"));
            } else {
                assert!(body.ends_with(&format!("\"items\":[{item}]}}\n")), "{body}");
            }
        }
    }
    server.stop().await;
}

#[tokio::test]
async fn rows_and_metadata_of_pods_are_those_of_the_decoded_objects() {
    let (server, mut connection) = Server::start().with_admin().await;
    connection.create(SERVICE_ACCOUNTS, &json!({"metadata": {"name": "web"}})).await;
    let mut spec = pod_spec();
    spec["serviceAccountName"] = json!("web");
    for name in ["a", "b"] {
        connection
            .create(PODS, &json!({"metadata": {"name": name, "annotations": {"a": "<"}}, "spec": spec}))
            .await;
    }

    for shape in [PARTIAL, TABLE] {
        let accept = format!("application/json{shape}");
        let copied = parse(&get(&mut connection, PODS, &accept).await).unwrap();
        // Indented JSON is always decoded.
        let decoded = parse(&get(&mut connection, &format!("{PODS}?pretty=true"), &accept).await).unwrap();

        assert_eq!(objects(&copied).len(), 2);
        assert!(objects(&copied) == objects(&decoded), "{shape}");
    }
    server.stop().await;
}

/// Objects of a list or a Table, without the cells, which contain the object's age.
fn objects(list: &Value) -> Vec<Value> {
    let items = |member: &str| list.get(member).and_then(Value::as_list).map(|items| items.iter().cloned());
    match items("rows") {
        Some(rows) => rows.map(|row| row["object"].clone()).collect(),
        None => items("items").unwrap().collect(),
    }
}

#[tokio::test]
async fn empty_list_has_null_items_where_go_encodes_nil() {
    let (server, mut connection) = Server::start().with_admin().await;
    let roles = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles";
    let beta = PARTIAL.replace("v=v1", "v=v1beta1");
    for (path, shape, member, is_null) in [
        (CONFIG_MAPS, "", "items", false),
        (CONFIG_MAPS, PARTIAL, "items", true),
        (CONFIG_MAPS, &beta, "items", true),
        (CONFIG_MAPS, TABLE, "rows", false),
        // Has only the default columns.
        (roles, TABLE, "rows", true),
    ] {
        let path = format!("{path}?labelSelector=none");
        let accept = format!("application/json{shape}");
        let reply = connection.list(&path, &[("accept", accept.as_str())]).await;
        let empty = list(&reply);
        assert_eq!(empty[member] == Value::Null, is_null, "{path} {shape}: {}", reply.text());
        assert!(empty[member].as_list().is_none_or(|items| items.is_empty()));

        // The server's own writes may raise the revision between the two lists.
        let path = format!("{path}&resourceVersion={}&resourceVersionMatch=Exact", empty.resource_version());
        let in_yaml = get(&mut connection, &path, &format!("application/yaml{shape}")).await;
        assert_eq!(String::from_utf8(in_yaml), String::from_utf8(yaml::emit(&empty)));
    }
    server.stop().await;
}
