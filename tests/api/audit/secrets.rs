//! The rules for Secrets apply to each way of reading one.

use super::Audited;
use crate::fixtures::{RBAC, SECRETS};
use pintle_meta::Value;
use serde_json::json;

const JSON: (&str, &str) = ("content-type", "application/json");
/// The password, and the same in base64.
const PASSWORD: [&str; 2] = ["hunter2", "aHVudGVyMg"];

/// Level, user, verb, object and status of each event about Secrets.
fn accesses(events: &[Value]) -> Vec<String> {
    let about_secrets = events.iter().filter(|event| event.text_at(&["objectRef", "resource"]) == "secrets");
    let describe = |event: &Value| {
        let paths: [&[&str]; 6] = [
            &["level"],
            &["user", "username"],
            &["impersonatedUser", "username"],
            &["verb"],
            &["objectRef", "namespace"],
            &["objectRef", "name"],
        ];
        let code = event["responseStatus"]["code"].as_int().unwrap();
        format!("{},{code}", paths.map(|path| event.text_at(path)).join(","))
    };
    about_secrets.map(describe).collect()
}

#[tokio::test]
async fn each_read_of_a_secret_has_an_event_and_none_has_the_content() {
    let rules = "- {level: Metadata, resources: [{resources: [secrets]}], omitStages: [RequestReceived]}\n\
                 - {level: RequestResponse}";
    let audited = Audited::start(rules, &[]).await;
    let secret = json!({"metadata": {"name": "db"}, "stringData": {"password": PASSWORD[0]}});
    let role = json!({"metadata": {"name": "a"}, "rules": [{"nonResourceURLs": ["*"], "verbs": ["get"]}]});
    let binding = json!({
        "metadata": {"name": "a"}, "roleRef": {"kind": "ClusterRole", "name": "a"},
        "subjects": [{"kind": "User", "name": "eve"}],
    });
    for (path, object) in [
        (SECRETS.to_owned(), secret),
        (format!("{RBAC}/clusterroles"), role),
        (format!("{RBAC}/clusterrolebindings"), binding),
    ] {
        assert_eq!(audited.send("setup", "POST", &path, &[JSON], &object.to_string()).await.status, 201);
    }

    let object = "resource=secrets&namespace=default&name=db";
    let namespace = "namespace=default&since=0&objects=true";
    let as_eve = [("impersonate-user", "eve")];
    let cases = [
        (object, &[][..], &["Metadata,admin,,get,default,db,200"][..]),
        (namespace, &[], &["Metadata,admin,,list,default,,200"]),
        (object, &as_eve, &["Metadata,admin,eve,get,default,db,403", "Metadata,admin,eve,list,default,,403"]),
        (namespace, &as_eve, &[]),
    ];
    for (id, (query, headers, expected)) in cases.into_iter().enumerate() {
        let id = format!("history-{id}");
        let reply =
            audited.send(&id, "GET", &format!("/debug/history?secrets=true&{query}"), headers, "").await;
        assert_eq!(reply.text().contains(PASSWORD[1]), headers.is_empty(), "{id}: {}", reply.text());
        assert_eq!(accesses(&audited.events(&id)), expected, "{id}");
    }

    // Each of these errors quotes the stored password, or the one in the patch.
    let apply = r#"{"apiVersion":"v1","kind":"Secret","stringData":{"a":["hunter2"]}}"#;
    for (media_type, patch) in [
        ("application/merge-patch+json", r#"{"data":{"a":1}}"#),
        ("application/strategic-merge-patch+json", r#"{"data":{"a":"hunter2!"}}"#),
        ("application/apply-patch+yaml", apply),
    ] {
        let path = format!("{SECRETS}/db?fieldManager=a");
        let reply = audited.send(media_type, "PATCH", &path, &[("content-type", media_type)], patch).await;
        let expected = format!("Metadata,admin,,patch,default,db,{}", reply.status);
        assert_eq!(accesses(&audited.events(media_type)), [expected]);
    }

    let log = std::fs::read_to_string(audited.directory.path().join("audit.log")).unwrap();
    assert_eq!(log.lines().find(|line| PASSWORD.iter().any(|form| line.contains(form))), None);
}
