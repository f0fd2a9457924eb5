//! Replays each area as one test, and shows that the replay finds what it should.

use crate::area::Area;
use crate::peers::Program;
use crate::replay::{self, Pending};
use crate::{read_text, record};
use indicatif::ProgressBar;
use pintle_tests::pintle;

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
    let ping = r#""request": "GET /livez/ping", "response": "ok""#;
    let text = r#""type": "text/plain; charset=utf-8""#;
    let cases = [
        ("same", format!(r#"{ping}, {text}, "status": 200"#)),
        ("status", format!(r#"{ping}, {text}, "status": 201"#)),
        ("type", format!(r#"{ping}, "status": 200"#)),
        ("warning", format!(r#"{ping}, {text}, "status": 200, "warnings": ["w"]"#)),
        ("new", r#""request": "GET /livez/ping""#.to_owned()),
        ("pending", format!(r#"{ping}, {text}, "status": 201"#)),
        ("fixed", format!(r#"{ping}, {text}, "status": 200"#)),
    ];
    let cases = cases.map(|(name, step)| format!(r#"{{"name": "a/{name}", "steps": [{{{step}}}]}}"#));
    let area = Area::parse("a", &format!("[{}]", cases.join(","))).unwrap();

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
    let case = |name: &str, user: &str, response: &str| {
        let request =
            r#""request": "GET /api/v1/namespaces/{ns}", "only": ["/metadata/name", "/metadata/uid"]"#;
        format!(r#"{{"name": "a/{name}", "steps": [{{{request}, "as": "{user}"{response}}}]}}"#)
    };
    let response = r#", "status": 200, "response": {"/metadata/name": "{ns}", "/metadata/uid": "<uid>"}"#;
    let outdated = r#", "status": 404"#;
    let area = |new, old| {
        let cases = [case("new", "admin", new), case("old", "admin", old), case("fails", "nobody", outdated)];
        Area::parse("a", &format!("[{}]", cases.join(","))).unwrap()
    };

    let mut recorded = area("", outdated);
    let failed = record::area(&mut recorded, Program::Pintle(pintle(), &[]), &ProgressBar::hidden()).unwrap();

    assert_eq!(failed, 1);
    assert_eq!(recorded.text(), area(response, response).text());
}
