//! Contents of events by audit level.

use super::{Audited, stages};
use crate::fixtures::{ADMISSION, CONFIG_MAPS, PROTOBUF, SECRETS, SERVICES, core_rule, json_text, named};
use pintle_meta::Value;
use pintle_tests::Protocol;
use serde_json::json;

const JSON: (&str, &str) = ("content-type", "application/json");

fn json(value: Option<&Value>) -> String {
    value.map(json_text).unwrap_or_default()
}

#[tokio::test]
async fn objects_are_recorded_by_level_and_whatever_their_encoding() {
    let rules = "- {level: Metadata, resources: [{resources: [secrets]}]}\n\
                 - {level: Request, resources: [{resources: [services]}]}\n\
                 - {level: RequestResponse, omitManagedFields: true}";
    let audited = Audited::start(rules, &[]).await;

    let secret = r#"{"metadata":{"name":"s"},"stringData":{"password":"hidden"}}"#;
    let created = audited.send("secret", "POST", SECRETS, &[JSON], secret).await;
    assert_eq!(created.status, 201, "{}", created.text());
    let event = audited.events("secret").pop().unwrap();
    assert!(event.get("requestObject").or(event.get("responseObject")).is_none());
    // The URL of a create has no name.
    assert_eq!(
        json(event.get("objectRef")),
        r#"{"resource":"secrets","namespace":"default","name":"s","apiVersion":"v1"}"#
    );
    assert_eq!(json(event.get("responseStatus")), r#"{"metadata":{},"code":201}"#);
    // On a busy machine, the request may be slow enough for annotations about its latency.
    let annotations = event["annotations"].as_map().unwrap().iter();
    let others = annotations.filter(|(key, _)| !key.starts_with("apiserver.latency.k8s.io/"));
    assert_eq!(
        others.map(|(key, value)| format!("{key}={}", json(Some(value)))).collect::<Vec<_>>(),
        [r#"authorization.k8s.io/decision="allow""#, r#"authorization.k8s.io/reason="""#]
    );
    assert_eq!(event.text_at(&["user", "username"]), "admin");

    let service = r#"{"metadata":{"name":"s"},"spec":{"clusterIP":"None","ports":[{"port":80}]}}"#;
    audited.send("service", "POST", SERVICES, &[JSON], service).await;
    let event = audited.events("service").pop().unwrap();
    // Defaults are set, but not what admission and allocation add.
    let object = event.get("requestObject").unwrap();
    assert_eq!(object.text_at(&["spec", "type"]), "ClusterIP");
    assert!(object.at(&["spec", "clusterIPs"]).is_none() && event.get("responseObject").is_none());

    // kubernetes/kubernetes#139419: events of a server-side apply with YAML were lost.
    let apply = ("content-type", "application/apply-patch+yaml");
    let yaml = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\ndata:\n  k: v\n";
    let path = format!("{CONFIG_MAPS}/a?fieldManager=test");
    assert_eq!(audited.send("apply", "PATCH", &path, &[apply], yaml).await.status, 201);
    let event = audited.events("apply").pop().unwrap();
    let patch = r#"{"apiVersion":"v1","data":{"k":"v"},"kind":"ConfigMap","metadata":{"name":"a"}}"#;
    assert_eq!(json(event.get("requestObject")), patch);

    for (index, accept) in ["application/json", "application/yaml", PROTOBUF].into_iter().enumerate() {
        for path in [CONFIG_MAPS.to_owned(), format!("{CONFIG_MAPS}/a")] {
            let id = format!("get-{index}-{}", path.len());
            let reply = audited.send(&id, "GET", &path, &[("accept", accept)], "").await;
            assert_eq!(reply.status, 200);

            let event = audited.events(&id).pop().unwrap();
            let object = json(event.get("responseObject"));
            assert!(object.contains(r#""data":{"k":"v"}"#) && !object.contains("managedFields"), "{object}");
            if index == 0 {
                assert!(reply.text().contains("managedFields"));
            }
        }
    }
    audited.server.stop().await;
}

#[tokio::test]
async fn long_lists_are_recorded_while_they_are_sent() {
    let audited = Audited::start("- {level: RequestResponse, verbs: [list]}", &[]).await;
    let text = "x".repeat(100_000);
    for name in ["a", "b", "c"] {
        let object = json!({"metadata": {"name": name}, "data": {"k": text}}).to_string();
        assert_eq!(audited.send("create", "POST", CONFIG_MAPS, &[JSON], &object).await.status, 201);
    }
    assert!(audited.events("create").is_empty());

    let list = audited.send("list", "GET", CONFIG_MAPS, &[], "").await;
    let events = audited.until("list", "ResponseComplete").await;
    assert_eq!(events.last().unwrap().get("responseObject"), Some(&list.json()));
    audited.server.stop().await;
}

#[tokio::test]
async fn errors_are_recorded_with_their_status() {
    let audited = Audited::start("- level: RequestResponse", &[]).await;
    let missing = audited.send("missing", "GET", &format!("{CONFIG_MAPS}/none"), &[], "").await;
    let event = audited.events("missing").pop().unwrap();
    let status = concat!(
        r#"{"metadata":{},"status":"Failure","message":"configmaps \"none\" not found","reason":"NotFound","#,
        r#""details":{"name":"none","kind":"configmaps"},"code":404}"#,
    );
    assert_eq!(json(event.get("responseStatus")), status);
    assert_eq!(event.get("responseObject"), Some(&missing.json()));

    let options = r#"{"propagationPolicy":"Background"}"#;
    audited.send("create", "POST", CONFIG_MAPS, &[JSON], r#"{"metadata":{"name":"a"}}"#).await;
    audited.send("delete", "DELETE", &format!("{CONFIG_MAPS}/a"), &[JSON], options).await;
    let event = audited.events("delete").pop().unwrap();
    assert_eq!(event.text_at(&["responseStatus", "status"]), "Success");
    assert_eq!(event.at(&["responseStatus", "code"]), Some(&Value::Int(200)));
    assert_eq!(
        json(event.get("requestObject")),
        r#"{"kind":"DeleteOptions","apiVersion":"meta.k8s.io/__internal","propagationPolicy":"Background"}"#
    );
    audited.server.stop().await;
}

#[tokio::test]
async fn failed_login_has_one_event_without_a_user() {
    let rules = "- {level: None, users: ['']}\n- {level: None, userGroups: ['system:unauthenticated']}\n- level: Metadata";
    let audited = Audited::start(rules, &["--anonymous-auth=false"]).await;

    for (id, path, headers, code) in [
        ("login", "/api/v1/pods", &[("authorization", "Bearer wrong"), ("audit-id", "login")][..], 401),
        ("nobody", "/api/v1/pods", &[("audit-id", "nobody")], 401),
        ("timeout", "/api/v1/pods?timeout=5", &[("audit-id", "timeout")], 400),
    ] {
        let reply = audited.server.connect(Protocol::H1).await.get(path, headers).await;
        assert_eq!((reply.status, reply.header("audit-id")), (code, id));

        let events = audited.events(id);
        assert_eq!(stages(&events), ["ResponseStarted"]);
        assert_eq!(json(events[0].get("user")), "{}");
        assert_eq!(events[0].at(&["responseStatus", "code"]), Some(&Value::Int(i64::from(code))));
        assert!(!json(Some(&events[0])).contains("wrong"), "the token is in the log");
    }
    audited.server.stop().await;
}

#[tokio::test]
async fn failures_of_policies_are_all_recorded_since_1_37() {
    let policy = json!({"metadata": {"name": "p"}, "spec": {
        "matchConstraints": {"resourceRules": [core_rule("CREATE", "secrets")]},
        "validations": [{"expression": "false"}, {"expression": "1 > 2"}],
    }});
    let binding =
        json!({"metadata": {"name": "b"}, "spec": {"policyName": "p", "validationActions": ["Audit"]}});

    for (flag, count) in [("--emulated-version=1.36", 1), ("--emulated-version=1.37", 2)] {
        let audited = Audited::start("- {level: Metadata}", &[flag]).await;
        audited.server.create(&format!("{ADMISSION}/validatingadmissionpolicies"), &policy).await;
        audited.server.create(&format!("{ADMISSION}/validatingadmissionpolicybindings"), &binding).await;

        assert_eq!(audited.send("a", "POST", SECRETS, &[JSON], &named("a")).await.status, 201);
        let event = audited.until("a", "ResponseComplete").await.pop().unwrap();
        let failures =
            event.text_at(&["annotations", "validation.policy.admission.k8s.io/validation_failure"]);
        assert_eq!(failures.matches("expressionIndex").count(), count, "{failures}");
    }
}
