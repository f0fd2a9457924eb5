//! Request bodies that are malformed, too large, nested too deeply, or of another kind.

use super::Victim;
use crate::fixtures::{CONFIG_MAPS, RAW, with_raw};
use pintle_tests::{Connection, Identity, Protocol, Reply, request};
use serde_json::{Value as Json, json};

async fn post_as(connection: &mut Connection, content_type: &str, body: impl Into<bytes::Bytes>) -> Reply {
    connection.send(request("POST", CONFIG_MAPS, &[("content-type", content_type)], body)).await.unwrap()
}

#[tokio::test]
async fn malformed_bodies_are_rejected() {
    let victim = Victim::new().await;
    let mut connection = victim.server.connect(Identity::Admin, Protocol::H2).await;
    for (content_type, body) in [
        ("application/json", "{"),
        ("application/json", ""),
        ("application/json", "[]"),
        ("application/json", "\"text\""),
        ("application/json", r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":[]}"#),
        ("application/json", r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":1}}"#),
        ("application/json", r#"{"apiVersion":"v1","kind":"ConfigMap","data":{"a":{}}}"#),
        ("application/json", "{\"kind\":\"\u{0}\"}"),
        ("application/yaml", "a: [b"),
        ("application/yaml", "\t- a"),
        ("application/yaml", "a: *nowhere"),
        ("application/yaml", "a: &x [*x]"),
    ] {
        let reply = post_as(&mut connection, content_type, body).await;
        assert_eq!(reply.status, 400, "{content_type} {body:?}: {}", reply.text());
        assert!(reply.text().contains(r#""kind":"Status""#), "{body:?}: {}", reply.text());
    }

    let reply = post_as(&mut connection, "application/json", vec![0xff, 0xfe, 0x00]).await;
    assert_eq!(reply.status, 400);
    let reply = post_as(&mut connection, "image/png", "{}").await;
    assert_eq!(reply.status, 415, "{}", reply.text());
    // `null` decodes to an object without fields, which fails validation.
    let reply = post_as(&mut connection, "application/json", "null").await;
    assert_eq!(reply.status, 422, "{}", reply.text());
    victim.assert_healthy().await;
}

#[tokio::test]
async fn create_with_body_of_another_kind_returns_400() {
    let victim = Victim::new().await;
    let mut connection = victim.server.connect(Identity::Admin, Protocol::H2).await;
    for body in [
        r#"{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a"}}"#,
        r#"{"apiVersion":"apps/v1","kind":"ConfigMap","metadata":{"name":"a"}}"#,
        r#"{"apiVersion":"a/b/c","kind":"ConfigMap","metadata":{"name":"a"}}"#,
        r#"{"apiVersion":"v1","kind":"Nonsense","metadata":{"name":"a"}}"#,
    ] {
        let reply = post_as(&mut connection, "application/json", body).await;
        assert_eq!(reply.status, 400, "{body}: {}", reply.text());
    }
    victim.assert_healthy().await;
}

#[tokio::test]
async fn create_with_body_over_3_mib_returns_413() {
    let victim = Victim::new().await;
    let mut large =
        br#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"data":{"a":""#.to_vec();
    large.resize(8 * 1024 * 1024, b'x');

    for protocol in Protocol::ALL {
        let mut connection = victim.server.connect(Identity::Admin, protocol).await;
        for (length, status) in [(3 << 20, 201), ((3 << 20) + 1, 413)] {
            let mut body = serde_json::json!({"metadata": {"generateName": "a"}}).to_string().into_bytes();
            body.resize(length, b' ');
            assert_eq!(connection.post(CONFIG_MAPS, body).await.status, status, "{protocol:?}");
        }

        // The server may close the connection during the upload, so that the response may be lost.
        let upload = request("POST", CONFIG_MAPS, &[("content-type", "application/json")], large.clone());
        match connection.send(upload).await {
            Ok(reply) => assert_eq!(reply.status, 413, "{protocol:?}: {}", reply.text()),
            Err(error) => assert!(!error.is_timeout(), "{protocol:?}: {error}"),
        }
    }
    victim.assert_healthy().await;
}

#[tokio::test]
async fn deeply_nested_bodies_are_rejected() {
    let victim = Victim::new().await;
    let mut connection = victim.server.connect(Identity::Admin, Protocol::H2).await;
    let depth = 100_000;
    for (content_type, body) in [
        ("application/json", "[".repeat(depth)),
        ("application/json", r#"{"a":"#.repeat(depth)),
        ("application/json", format!("{}1}}", r#"{"a":"#.repeat(depth))),
        ("application/json", with_raw(&json!({"data": RAW}), &("[".repeat(depth) + &"]".repeat(depth)))),
        ("application/yaml", "[".repeat(depth)),
        ("application/yaml", "{a: ".repeat(depth)),
        ("application/yaml", "- ".repeat(depth)),
        ("application/yaml", billion_laughs()),
    ] {
        let reply = post_as(&mut connection, content_type, body.clone()).await;
        assert!((400..500).contains(&reply.status), "{content_type} {:.20}: {}", body, reply.text());
    }
    victim.assert_healthy().await;
}

/// "Billion laughs" in YAML: aliases that expand a few hundred bytes to billions of nodes.
fn billion_laughs() -> String {
    let mut text = "a0: &a0 [l, l, l, l, l, l, l, l, l, l]\n".to_owned();
    for level in 1..10 {
        let below = format!("*a{}", level - 1);
        text += &format!("a{level}: &a{level} [{}]\n", vec![below; 10].join(", "));
    }
    text
}

#[tokio::test]
async fn oversized_json_patches_are_rejected() {
    let victim = Victim::new().await;
    let mut connection = victim.server.connect(Identity::Admin, Protocol::H2).await;
    let object =
        r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"data":{"a":"0123456789"}}"#;
    assert_eq!(connection.post(CONFIG_MAPS, object).await.status, 201);

    let copy = |step: u32| json!({"op": "copy", "from": "/metadata", "path": format!("/metadata/annotations/x{step}")});
    let doubling: Json = (0..60).map(copy).collect();
    let many = Json::from(vec![json!({"op": "test", "path": "/data/a", "value": "0123456789"}); 10_001]);
    for body in [doubling.to_string(), many.to_string(), "[{}]".to_owned()] {
        let headers = [("content-type", "application/json-patch+json")];
        let reply =
            connection.send(request("PATCH", &format!("{CONFIG_MAPS}/a"), &headers, body)).await.unwrap();
        assert!((400..500).contains(&reply.status), "{}: {}", reply.status, reply.text());
    }
    victim.assert_healthy().await;
}

/// `data` of a ControllerRevision accepts any JSON value.
const REVISIONS: &str = "/apis/apps/v1/namespaces/default/controllerrevisions";

fn revision(name: &str, data: &str) -> String {
    let revision = json!({
        "apiVersion": "apps/v1", "kind": "ControllerRevision", "metadata": {"name": name}, "revision": 1, "data": RAW,
    });
    with_raw(&revision, data)
}

#[tokio::test]
async fn json_patch_that_doubles_the_nesting_depth_returns_422() {
    let victim = Victim::new().await;
    let mut connection = victim.server.connect(Identity::Admin, Protocol::H2).await;
    assert_eq!(connection.post(REVISIONS, revision("a", r#"{"a":[]}"#)).await.status, 201);

    // Each operation doubles the depth.
    let copies = (0..18).map(|turn| {
        let innermost = "/0".repeat((1 << turn) - 1);
        json!({"op": "copy", "from": "/data/a", "path": format!("/data/a{innermost}/-")})
    });
    let patch = copies.collect::<Json>().to_string();

    let headers = [("content-type", "application/json-patch+json")];
    let reply = connection.send(request("PATCH", &format!("{REVISIONS}/a"), &headers, patch)).await.unwrap();
    assert_eq!(reply.status, 422, "{}", reply.text());
    victim.assert_healthy().await;
}

/// The server adds managed fields, which nest deeper than the object itself.
#[tokio::test]
async fn object_with_maximum_nesting_depth_can_be_read_and_patched() {
    let victim = Victim::new().await;
    let mut connection = victim.server.connect(Identity::Admin, Protocol::H2).await;

    let mut created = 0;
    for levels in 9_990..10_002 {
        let name = format!("a{levels}");
        let data = format!("{}{{}}{}", r#"{"a":"#.repeat(levels - 1), "}".repeat(levels - 1));
        let reply = connection.post(REVISIONS, revision(&name, &data)).await;
        assert!(matches!(reply.status, 201 | 400..=499), "{levels}: {} {:.200}", reply.status, reply.text());
        assert_eq!(connection.get(REVISIONS, &[]).await.status, 200, "{levels}");
        if reply.status == 201 {
            created += 1;
            let path = format!("{REVISIONS}/{name}");
            assert_eq!(connection.get(&path, &[]).await.status, 200, "{levels}");
            let headers = [("content-type", "application/merge-patch+json")];
            let patch = r#"{"revision":2}"#;
            let reply = connection.send(request("PATCH", &path, &headers, patch)).await.unwrap();
            assert_eq!(reply.status, 200, "{levels}: {:.200}", reply.text());
        }
    }
    assert!(created > 0);
    victim.assert_healthy().await;
}
