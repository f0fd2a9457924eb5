//! A rejected request has one rejected step. Only audit and the response follow its stage, and the command says
//! what to do next.

use super::{Fixture, assert_in_order, assert_lacks};
use crate::fixtures::{CONFIG_MAPS, rule, with};
use pintle_meta::Value;
use pintle_meta::value::parse;
use serde_json::{Value as Json, json};

pub(super) async fn check(fixture: &mut Fixture) {
    let live = config_map("wine", &json!({"data": {"red": "rioja"}})).to_string();
    fixture.cluster.ok("POST", &format!("{CONFIG_MAPS}?fieldManager=sommelier"), &live).await;
    fixture.grant("patcher", json!([rule("patch", "", "configmaps", "")])).await;

    each_stage_is_named(fixture).await;
    conflict_names_the_field_and_its_manager(fixture).await;
    each_rejected_object_has_its_error(fixture).await;
}

/// A ConfigMap with the members of `more`.
fn config_map(name: &str, more: &Json) -> Json {
    with(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}), more)
}

async fn each_stage_is_named(fixture: &Fixture) {
    let plain = json!({});
    let unknown_field = json!({"date": {"red": "merlot"}});
    let conflict = json!({"data": {"red": "merlot"}});
    let invalid_key = json!({"data": {"no spaces": ""}});
    let outdated = json!({"metadata": {"name": "wine", "resourceVersion": "1"}});

    for (arguments, object, stage, help) in [
        ("-f -", config_map("wine", &unknown_field), "decoding", "kubectl explain"),
        ("-f -", config_map("beer", &unknown_field), "decoding", "kubectl explain"),
        ("-f - --create", config_map("beer", &unknown_field), "decoding", "kubectl explain"),
        ("-f - --field-manager=", config_map("beer", &plain), "decoding", "or the flag"),
        ("-f -", config_map("wine", &conflict), "managed fields", "--force-conflicts"),
        ("-f - -n absent", config_map("beer", &plain), "mutating admission", "create the missing object"),
        ("-f -", config_map("beer", &invalid_key), "validation", "correct these fields"),
        ("-f - --as patcher", config_map("beer", &plain), "second authorization", "`to allow it`"),
        ("-f - --create", config_map("wine", &plain), "storage", "leave out --create"),
        ("-f -", config_map("wine", &outdated), "storage", "remove metadata.resourceVersion"),
    ] {
        assert_rejected(fixture, arguments, &object.to_string(), stage, help).await;
    }

    assert_rejected(fixture, "get configmaps beer", "", "read", "check the name").await;
    assert_rejected(fixture, "get tokenreviews", "", "routing", "lists the verbs").await;
}

async fn assert_rejected(fixture: &Fixture, arguments: &str, input: &str, stage: &str, help: &str) {
    let ended = fixture.trace(&format!("{arguments} -o json"), input).await;
    assert_eq!(ended.code, Some(1), "{ended:?}");
    assert_in_order(&ended.stderr, &[&format!("rejected in the stage `{stage}` help:"), help]);

    let trace = parse(ended.stdout.as_bytes()).unwrap();
    let has_rejected = |stage: &Value| {
        stage.items_at(&["steps"]).iter().any(|step| step.text_at(&["verdict"]) == "rejected")
    };
    let last_stages = trace.items_at(&["stages"]).iter().skip_while(|stage| !has_rejected(stage));
    let names: Vec<&str> = last_stages.map(|stage| stage.text_at(&["name"])).collect();
    assert_eq!(names, [stage, "audit", "response"], "{ended:?}");
    assert_eq!(ended.stdout.matches(r#""rejected""#).count(), 1, "{ended:?}");
}

async fn conflict_names_the_field_and_its_manager(fixture: &Fixture) {
    let object = config_map("wine", &json!({"data": {"red": "merlot"}}));
    let ended = fixture.trace("-f -", &object.to_string()).await;

    assert_in_order(
        &ended.stdout,
        &[
            "read live object",
            r#"field managers rejected .data.red: conflict with "sommelier""#,
            "409 Conflict",
        ],
    );
}

async fn each_rejected_object_has_its_error(fixture: &Fixture) {
    let secret =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "key"}, "data": "hunter2"});
    let items = [config_map("beer", &json!({"date": {}})), config_map("water", &json!({})), secret];
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});

    let ended = fixture.trace("-f -", &list.to_string()).await;
    assert_in_order(
        &ended.stderr,
        &[
            r#"error: ConfigMap "beer": rejected"#,
            r#"error: Secret "key": rejected"#,
            "shows the hidden message",
        ],
    );
    assert_lacks(&ended.stderr, &["water", "hunter2"]);
    assert_lacks(&ended.stdout, &["hunter2"]);
}
