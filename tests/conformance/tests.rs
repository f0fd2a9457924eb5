//! Replays each area as one test, and shows that the replay finds what it should.

use crate::area::Area;
use crate::peers::Program;
use crate::replay::{self, Pending};
use crate::{read_text, record};
use indicatif::ProgressBar;
use pintle_tests::pintle;
use serde_json::{Value, json};

macro_rules! areas {
    ($($area:ident),* $(,)?) => {
        const TESTED: &[&str] = &[$(stringify!($area)),*];

        mod area {
            $(
                #[test]
                fn $area() {
                    super::assert_area_matches(&stringify!($area).replace('_', "-"));
                }
            )*
        }
    };
}

areas! {
    aggregation, audit, auth, crd, discovery, edges, kinds_core, kinds_rest, kinds_workloads, list, patch, plugins,
    policy, reports, review, smoke, ssa, subresources, watch, webhook, write,
}

fn assert_area_matches(name: &str) {
    let area = Area::read(name).unwrap_or_else(|error| panic!("{error}"));
    let failures = failures(&area, &[], &Pending::read().unwrap());
    assert!(failures.is_empty(), "{}\n\nreplay one case with `cargo conform NAME`", failures.join("\n"));
}

fn failures(area: &Area, flags: &[&str], pending: &Pending) -> Vec<String> {
    let result = replay::area(area, Program::Pintle(pintle(), flags), pending, &ProgressBar::hidden());
    result.unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn every_area_has_a_test() {
    let tested: Vec<String> = TESTED.iter().map(|name| name.replace('_', "-")).collect();
    assert_eq!(tested, Area::names().unwrap(), "list the area in `areas!`");
}

#[test]
fn files_have_the_layout_of_the_recorder() {
    for area in Area::select(&[]).unwrap() {
        let is_formatted = area.text() == read_text(&Area::file(&area.name)).unwrap();
        assert!(is_formatted, "{}.json has another layout; run `cargo conform format`", area.name);
    }
}

#[test]
fn pending_cases_exist_and_have_a_reason() {
    for name in Pending::read().unwrap().0.into_keys() {
        let areas = Area::select(std::slice::from_ref(&name)).unwrap();
        assert!(areas[0].cases.iter().any(|case| case.name() == name), "pending.txt: no case {name}");
    }
    assert!(Pending::parse("a/b \n").is_err());
}

#[test]
fn unknown_names_are_errors() {
    for name in ["wirte", "smoke/nothing", "smo"] {
        let error = Area::select(&[name.to_owned()]).err().unwrap().to_string();
        assert!(error.starts_with(&format!("no case starts with {name}")), "{error}");
    }
}

#[test]
fn wrong_default_is_found() {
    let areas = Area::select(&["kinds-workloads/pod-create-read".to_owned()]).unwrap();
    let failures =
        failures(&areas[0], &["--default-not-ready-toleration-seconds=7"], &Pending::parse("").unwrap());

    let difference = "/response/spec/tolerations/0/tolerationSeconds: recorded 300, got 7";
    assert!(failures.concat().contains(difference), "{failures:?}");
}

#[test]
fn each_part_of_a_response_is_compared_and_pending_cases_must_differ() {
    let text = "text/plain; charset=utf-8";
    let case = |name: &str, mut step: Value| {
        step["request"] = json!("GET /livez/ping");
        json!({"name": format!("a/{name}"), "steps": [step]})
    };
    let cases = json!([
        case("same", json!({"response": "ok", "type": text, "status": 200})),
        case("status", json!({"response": "ok", "type": text, "status": 201})),
        case("type", json!({"response": "ok", "status": 200})),
        case("warning", json!({"response": "ok", "type": text, "status": 200, "warnings": ["w"]})),
        case("new", json!({})),
        case("pending", json!({"response": "ok", "type": text, "status": 201})),
        case("fixed", json!({"response": "ok", "type": text, "status": 200})),
    ]);
    let area = Area::parse("a", &cases.to_string()).unwrap();

    let differs = |name, line| format!("a/{name} differs\n  step 1: GET /livez/ping\n    {line}");
    assert_eq!(
        failures(&area, &[], &Pending::parse("a/pending a reason\na/fixed a reason").unwrap()),
        [
            differs("status", "/status: recorded 201, got 200"),
            differs("type", r#"/type: recorded nothing, got "text/plain; charset=utf-8""#),
            differs("warning", r#"/warnings: recorded ["w"], got nothing"#),
            differs("new", "not recorded; run `cargo conform record a/new`"),
            "a/fixed matches; remove it from pending.txt".to_owned(),
        ]
    );
}

#[test]
fn recorder_writes_and_renews_responses_but_keeps_a_case_that_fails() {
    let case = |name: &str, user: &str, recorded: &Value| {
        let mut step = recorded.clone();
        step["request"] = json!("GET /api/v1/namespaces/{ns}");
        step["only"] = json!(["/metadata/name", "/metadata/uid"]);
        step["as"] = json!(user);
        json!({"name": format!("a/{name}"), "steps": [step]})
    };
    let response = json!({"status": 200, "response": {"/metadata/name": "{ns}", "/metadata/uid": "<uid>"}});
    let outdated = json!({"status": 404});
    let area = |new: &Value, old: &Value| {
        let cases =
            [case("new", "admin", new), case("old", "admin", old), case("fails", "nobody", &outdated)];
        Area::parse("a", &json!(cases).to_string()).unwrap()
    };

    let mut recorded = area(&json!({}), &outdated);
    let failed = record::area(&mut recorded, Program::Pintle(pintle(), &[]), &ProgressBar::hidden()).unwrap();

    assert_eq!(failed, 1);
    assert_eq!(recorded.text(), area(&response, &response).text());
}
