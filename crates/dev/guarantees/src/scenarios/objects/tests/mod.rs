//! Hand-written recordings: for each check one that a correct cluster can produce, and one that it can't.

mod contents;
mod deletes;
mod expiry;
mod lists;
mod model;
mod pods;
mod runs;
mod storage;
mod watches;
mod writes;

use super::draft::Draft;
use super::kind::{Endpoint, Kind};
use super::object::Object;
use super::selector::{Requirement, Selector};
use crate::client::Request;
use crate::history::{CallId, History, Outcome, Recording, WatchEnd};
use crate::options::{Options, Scenario};
use crate::violation::{Guarantee, Violation};
use serde_json::{Value, json};
use std::time::Duration;

const COLLECTION: &str = "/api/v1/namespaces/test/configmaps";

/// A red object with the name `round0-0` and the UID `a`, as the write `wVERSION` has stored it.
fn at(version: u64) -> Object {
    Object {
        version,
        name: "round0-0".to_owned(),
        uid: "a".to_owned(),
        color: "red".to_owned(),
        write: format!("w{version}"),
        before: String::new(),
        padding: String::new(),
        node: String::new(),
        phase: String::new(),
        is_ending: false,
    }
}

impl Object {
    fn blue(self) -> Object {
        Object { color: "blue".to_owned(), ..self }
    }

    fn with_uid(self, uid: &str) -> Object {
        Object { uid: uid.to_owned(), ..self }
    }

    /// The same for a second name.
    fn other(self) -> Object {
        Object { name: "round0-1".to_owned(), ..self.with_uid("other") }
    }

    fn after(self, version: u64) -> Object {
        Object { before: format!("w{version}"), ..self }
    }

    /// The same content with another resourceVersion.
    fn again_at(self, version: u64) -> Object {
        Object { version, ..self }
    }

    fn draft(&self) -> Draft {
        self.draft_of(Kind::ConfigMap)
    }

    fn draft_of(&self, kind: Kind) -> Draft {
        let color = if self.color == "red" { "red" } else { "blue" };
        let padding = Some(self.padding.clone());

        Draft { endpoint: endpoint(kind), name: self.name.clone(), color, token: self.write.clone(), padding }
    }

    /// It has the content where each kind has it.
    fn json(&self) -> Value {
        let Object { version, name, uid, color, write, before, padding, node, phase, is_ending } = self;
        let content = json!({"write": write, "before": before, "padding": padding});
        let metadata = json!({"name": name, "uid": uid, "resourceVersion": version.to_string(), "labels": {"color": color}});

        let mut object = json!({"metadata": metadata, "data": content, "spec": content});
        object["metadata"]["annotations"] = content;
        object["spec"]["nodeName"] = node.as_str().into();
        object["status"]["phase"] = phase.as_str().into();
        if *is_ending {
            object["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
        }
        object
    }
}

fn endpoint(kind: Kind) -> Endpoint {
    let api_version = if kind == Kind::Custom { "example.com/v1" } else { "v1" };

    Endpoint { kind, api_version: api_version.to_owned(), namespace: "test".to_owned() }
}

fn red() -> Selector {
    Selector { color: Some(Requirement::Is("red".to_owned())), ..Selector::default() }
}

fn response(code: u16, body: Value) -> Outcome {
    Outcome::Response { code, body: body.to_string().into() }
}

fn stored(object: &Object) -> Outcome {
    response(200, object.json())
}

fn failure(code: u16, reason: &str) -> Outcome {
    response(code, json!({"kind": "Status", "reason": reason, "details": {"kind": "configmaps"}}))
}

fn lost() -> Outcome {
    Outcome::NoResponse("timed out".to_owned())
}

fn page(version: u64, items: &[Object], token: &str) -> Outcome {
    let items: Vec<Value> = items.iter().map(Object::json).collect();

    response(
        200,
        json!({"metadata": {"resourceVersion": version.to_string(), "continue": token}, "items": items}),
    )
}

fn event(event_type: &str, object: Object) -> Value {
    json!({"type": event_type, "object": object.json()})
}

fn bookmark(version: u64) -> Value {
    json!({"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": version.to_string()}}})
}

fn initial_events_end(version: u64) -> Value {
    let mut end = bookmark(version);
    end["object"]["metadata"]["annotations"] = json!({"k8s.io/initial-events-end": "true"});
    end
}

/// Calls that follow each other, unless a test uses `begin` and `end`.
struct Script {
    history: History,
    kind: Kind,
    watch_history: Option<Duration>,
}

impl Script {
    /// Starts with the create of `at(1)`.
    fn new() -> Script {
        Script::of(Kind::ConfigMap)
    }

    fn of(kind: Kind) -> Script {
        let script = Script { history: History::new(), kind, watch_history: None };
        script.create(at(1));
        script
    }

    fn begin(&self, request: Request) -> CallId {
        let body = request.body.map(|body| body.to_string()).unwrap_or_default();

        self.history.begin(
            self.kind.scenario(),
            request.server.unwrap_or_default(),
            request.method,
            request.target,
            body.into(),
        )
    }

    fn end(&self, call: CallId, outcome: Outcome) -> &Script {
        self.history.end(call, outcome);
        self
    }

    fn call(&self, request: Request, outcome: Outcome) -> &Script {
        self.end(self.begin(request), outcome)
    }

    fn create(&self, object: Object) -> &Script {
        self.call(object.draft_of(self.kind).create_on(&object.node), stored(&object))
    }

    fn merge(&self, object: Object) -> &Script {
        self.call(object.draft_of(self.kind).merge_patch(None), stored(&object))
    }

    fn patch(&self, object: Object) -> &Script {
        self.call(object.draft_of(self.kind).json_patch(), stored(&object))
    }

    fn get(&self, object: Object) -> &Script {
        self.call(Request::get(object.draft_of(self.kind).path()), stored(&object))
    }

    fn get_nothing(&self) -> &Script {
        self.call(Request::get(at(1).draft().path()), failure(404, "NotFound"))
    }

    fn try_delete(&self, preconditions: Value, outcome: Outcome) -> &Script {
        self.call(at(1).draft_of(self.kind).delete(preconditions), outcome)
    }

    fn delete(&self, uid: &str) -> &Script {
        self.try_delete(Value::Null, response(200, json!({"details": {"uid": uid}})))
    }

    fn list(&self, query: &str, version: u64, items: &[Object]) -> &Script {
        self.call(
            Request::get(format!("{}?{query}", endpoint(self.kind).collection())),
            page(version, items, ""),
        )
    }

    fn stream(&self, request: Request, events: &[Value]) -> &Script {
        self.stream_until(request, events, WatchEnd::Ended)
    }

    fn stream_until(&self, request: Request, events: &[Value], end: WatchEnd) -> &Script {
        let call = self.begin(request.with_parameter("watch", "true"));
        self.end(call, Outcome::Response { code: 200, body: Default::default() });

        let watch = self.history.begin_watch(call);
        for event in events {
            self.history.add_event(watch, event.to_string().into());
        }
        self.history.end_watch(watch, end);
        self
    }

    fn watch(&self, selector: &Selector, start: u64, events: &[Value]) -> &Script {
        self.stream(selector.add_to(self.watch_from(start)), events)
    }

    fn watch_from(&self, start: u64) -> Request {
        Request::get(format!("{}?resourceVersion={start}", endpoint(self.kind).collection()))
    }

    fn recording(&self) -> Recording {
        let options = Options::new(0, "test".to_owned());

        self.history.recording(Options { watch_history: self.watch_history, ..options })
    }

    /// The number of observations with this unit.
    fn count(&self, unit: &str) -> usize {
        let evidence = super::evidence(&self.recording(), self.kind);

        evidence.iter().find(|evidence| evidence.unit == unit).unwrap().count
    }

    #[track_caller]
    fn is_correct(&self) -> &Script {
        let violations = super::check(&self.recording(), self.kind);

        assert!(violations.is_empty(), "{violations:#?}");
        self
    }

    #[track_caller]
    fn violates(&self, guarantee: Guarantee, words: &str) -> Violation {
        let violations = super::check(&self.recording(), self.kind);
        let found =
            violations.iter().find(|found| found.guarantee == guarantee && found.message.contains(words));

        found
            .unwrap_or_else(|| panic!("expected {guarantee:?} with {words:?}, found {violations:#?}"))
            .clone()
    }
}

#[test]
fn failed_requests_are_no_evidence() {
    let counts = |script: &Script| {
        super::evidence(&script.recording(), script.kind)
            .iter()
            .map(|evidence| evidence.count)
            .collect::<Vec<_>>()
    };

    let script = Script { history: History::new(), kind: Kind::ConfigMap, watch_history: None };
    script.call(at(1).draft().create(), failure(403, "Forbidden")).list("", 1, &[]).watch(
        &red(),
        1,
        &[bookmark(1)],
    );
    assert_eq!(counts(&script), [0, 0, 0, 0, 0, 0]);

    script.create(at(2)).get(at(2)).list("", 2, &[at(2)]).watch(&red(), 1, &[event("ADDED", at(2))]);
    assert_eq!(counts(&script), [2, 2, 1, 1, 4, 0]);
}

#[test]
fn a_rendered_violation_has_its_calls_and_the_events_that_it_names() {
    let script = Script::new();
    script.merge(at(2)).merge(at(3)).merge(at(4));
    script.watch(&red(), 1, &[event("MODIFIED", at(3)), event("MODIFIED", at(4))]);

    let text = script.violates(Guarantee::CompleteWatches, "skipped").render(&script.recording());

    assert!(text.contains("PATCH /api/v1/namespaces/test/configmaps/round0-0 -> status 200"), "{text}");
    assert!(text.contains(r#""write":"w2""#), "{text}");
    assert!(text.contains("event 1 of 2"), "{text}");
    assert!(!text.contains("event 2 of 2"), "{text}");
}
