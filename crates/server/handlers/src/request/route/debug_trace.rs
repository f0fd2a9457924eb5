//! `/debug/trace`: the traces of requests, for `pintle trace` and the Requests page.
//!
//! Without a query it lists the last ones and the last failures, and makes the server sample further requests.
//! `?id=` or `?auditID=` returns one with its steps, as far as the viewer may read the objects that they quote.

use super::{hidden_names, only_get};
use crate::server::Server;
use pintle_auth::{Attributes, Authorization, Authorized, Decision};
use pintle_context::{Change, FinishedTrace, ObjectRef, RecordedStep, Sensitivity};
use pintle_history::diff;
use pintle_identity::User;
use pintle_meta::value::to_json;
use pintle_meta::{Map, Reason, Status, Str, Value};
use pintle_transport::{Response, response};
use std::sync::Arc;
use std::time::Duration;

/// Order of the stages. Others, such as those of reads, come at the place of "".
const ORDER: [&str; 21] = [
    "authentication",
    "impersonation",
    "flow control",
    "authorization",
    "routing",
    "aggregation",
    "read body",
    LIVE_READ,
    "decoding",
    "mutating admission",
    "allocation",
    "preparation",
    "validation",
    "second authorization",
    "validating admission",
    "storage",
    "",
    "managed fields",
    "watches",
    "audit",
    "response",
];
/// Stages that most requests pass without work. They are shown only if they have a step.
const OPTIONAL: [&str; 2] = ["impersonation", "allocation"];
/// Name of the stage `storage` in a write that has only read from it.
const LIVE_READ: &str = "read live object";

pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    only_get(&request.received.head)?;

    let query = &request.received.query;
    let id = query.integer("id").map_err(Status::bad_request)?;
    let found = match (id, query.first("auditID")) {
        (Some(id), _) => server.monitoring.traces.find(|trace| u64::try_from(id) == Ok(trace.id)),
        (None, Some(audit_id)) => server.monitoring.traces.find(|trace| trace.audit_id == audit_id),
        (None, None) => {
            let traces = summaries(&server, &request.user, server.monitoring.traces.list()).await;
            let failures = summaries(&server, &request.user, server.monitoring.traces.failures()).await;
            return Ok(json(&Value::from([("traces", traces), ("failures", failures)])));
        }
    };

    let text = "this API server has no such trace; it keeps only the last ones of its own requests";
    let finished = found.ok_or_else(|| Status::failure(404, Reason::NotFound, text))?;
    let viewer = Viewer::new(&server.access.authorization, &request.user, &finished).await;

    let mut document = summary(&server, &request.user, &finished).await;
    document.insert("truncated", finished.trace.is_truncated);
    document.insert("outline", finished.trace.is_outline);
    document.insert("stages", stages(&finished, &viewer));
    Ok(json(&Value::Map(document)))
}

fn json(document: &Value) -> Response {
    response::bytes(200, "application/json", to_json(document))
}

async fn summaries(server: &Server, viewer: &User, traces: Vec<Arc<FinishedTrace>>) -> Value {
    let mut summaries = Vec::new();
    for finished in traces {
        summaries.push(Value::Map(summary(server, viewer, &finished).await));
    }
    summaries.into_iter().collect()
}

/// A request without its steps.
async fn summary(server: &Server, viewer: &User, finished: &FinishedTrace) -> Map {
    let path = if finished.trace.user == viewer.name && !viewer.is_constrained() {
        finished.path.clone()
    } else {
        hidden_names::in_path(&server.access.authorization, viewer, &finished.path).await
    };

    let mut summary = Map::new();
    summary.insert("id", i64::try_from(finished.id).unwrap_or(i64::MAX));
    summary.insert("auditID", finished.audit_id.as_str());
    summary.insert("user", finished.trace.user.as_str());
    summary.insert("method", finished.method.as_str());
    summary.insert("path", path);
    summary.insert("query", finished.query.as_str());
    summary.insert("time", finished.arrival.as_str());
    summary.insert("code", i64::from(finished.code));
    summary.insert("micros", micros(finished.time));
    summary
}

fn stages(finished: &FinishedTrace, viewer: &Viewer<'_>) -> Value {
    let timed = finished.stages.iter().map(|(name, ..)| *name).filter(|name| !OPTIONAL.contains(name));
    let mut names: Vec<&str> = Vec::new();
    for name in timed.chain(finished.trace.steps.iter().map(|step| step.stage)) {
        if !names.contains(&name) {
            names.push(name);
        }
    }

    let rank = |name: &str| ORDER.iter().position(|known| *known == name);
    names.sort_by_key(|name| rank(shown_name(finished, name)).or_else(|| rank("")));
    names.into_iter().map(|name| stage(finished, name, viewer)).collect()
}

/// The stage `storage` adds up two times: that of reading the live object, and that of the write. If another
/// stage has ended the request, only the read has happened, and it came before that stage.
fn shown_name<'a>(finished: &FinishedTrace, name: &'a str) -> &'a str {
    let trace = &finished.trace;
    let has_only_read =
        name == "storage" && trace.has_failed_step() && !trace.steps.iter().any(|step| step.stage == name);

    if has_only_read { LIVE_READ } else { name }
}

fn stage(finished: &FinishedTrace, name: &str, viewer: &Viewer<'_>) -> Value {
    let steps = || finished.trace.steps.iter().filter(|step| step.stage == name);
    let timed = finished.stages.iter().find(|(timed, ..)| *timed == name);
    let time_of_steps = || steps().filter_map(|step| step.time).reduce(Duration::saturating_add);

    let mut stage = Map::new();
    stage.insert("name", shown_name(finished, name));
    if let Some(time) = timed.map(|(_, _, time)| *time).or_else(time_of_steps) {
        stage.insert("micros", micros(time));
    }
    stage.insert("runs", timed.map_or(1, |(_, runs, _)| i64::from(*runs)));
    stage.insert("steps", steps().map(|recorded| step(recorded, viewer)).collect::<Value>());
    Value::Map(stage)
}

fn step(recorded: &RecordedStep, viewer: &Viewer<'_>) -> Value {
    let mut step = Map::new();
    step.insert("name", viewer.text(recorded.stage, &recorded.name));
    if let Some(verdict) = recorded.verdict {
        step.insert("verdict", verdict.as_str());
    }
    if let Some(time) = recorded.time {
        step.insert("micros", micros(time));
    }

    let mut notes: Vec<String> = Vec::new();
    for note in &recorded.notes {
        notes.push(
            viewer.denial(&note.sensitivity).unwrap_or_else(|| viewer.text(recorded.stage, &note.text)),
        );
    }

    match (&recorded.change, viewer.denial(&Sensitivity::Values)) {
        (None | Some(Change::Secret), _) => {}
        (Some(_), Some(denial)) => notes.push(denial),
        (Some(Change::TooLarge), None) => notes.push("(the change is too large to show)".to_owned()),
        (Some(Change::Parts { before, after }), None) => {
            step.insert("diff", diff::lines(before, after).into_iter().map(Value::from).collect::<Value>());
        }
    }

    // The number of hidden notes would tell the number of fields or watches.
    notes.dedup();
    step.insert("notes", notes.into_iter().map(Value::from).collect::<Value>());
    Value::Map(step)
}

fn micros(time: Duration) -> i64 {
    i64::try_from(time.as_micros()).unwrap_or(i64::MAX)
}

/// Stages whose steps may quote the URL of the request.
const QUOTING_STAGES: [&str; 4] = ["impersonation", "authorization", "second authorization", "response"];

/// Rights of a user to the objects of one trace. They see only what quotes objects that they may get or list.
struct Viewer<'a> {
    sources: &'a [ObjectRef],
    readable: Vec<&'a ObjectRef>,
    /// Names in the URL that the viewer may not see.
    hidden_names: Vec<Str>,
}

impl<'a> Viewer<'a> {
    async fn new(authorization: &Authorization, user: &User, finished: &'a FinishedTrace) -> Viewer<'a> {
        let trace = &finished.trace;
        let mut objects: Vec<&ObjectRef> = trace.sources.iter().collect();
        for note in trace.steps.iter().flat_map(|step| &step.notes) {
            if let Sensitivity::Object(object) = &note.sensitivity
                && !objects.contains(&object)
            {
                objects.push(object);
            }
        }

        let mut readable = Vec::new();
        for object in objects {
            if may_read(authorization, user, object).await {
                readable.push(object);
            }
        }

        let mut hidden = Vec::new();
        if trace.user != user.name || user.is_constrained() {
            let in_path = hidden_names::named_in(&finished.path).into_iter().map(|(_, object)| object);
            let mut targets: Vec<ObjectRef> = trace.target.iter().cloned().chain(in_path).collect();
            targets.dedup();

            for target in targets {
                if !hidden_names::may_see(authorization, user, &target).await {
                    hidden.push(target.name);
                }
            }
        }
        Viewer { sources: &trace.sources, readable, hidden_names: hidden }
    }

    /// The name or a note of a step in this stage, as the viewer may see it.
    fn text(&self, stage: &str, text: &str) -> String {
        if !QUOTING_STAGES.contains(&stage) {
            return text.to_owned();
        }
        self.hidden_names.iter().fold(text.to_owned(), |text, name| hidden_names::in_text(&text, name))
    }

    /// Text that replaces something of this sensitivity; `None` if the viewer may see it.
    fn denial(&self, sensitivity: &Sensitivity) -> Option<String> {
        let quoted: &[ObjectRef] = match sensitivity {
            Sensitivity::None => &[],
            Sensitivity::Object(object) => std::slice::from_ref(object),
            Sensitivity::Fields | Sensitivity::Values => self.sources,
        };
        let ObjectRef { resource, namespace, .. } =
            quoted.iter().find(|object| !self.readable.contains(object))?;

        let scope = if namespace.is_empty() { String::new() } else { format!(" in namespace {namespace}") };
        Some(format!("(hidden: you may not read {resource}{scope})"))
    }
}

async fn may_read(authorization: &Authorization, user: &User, object: &ObjectRef) -> bool {
    for verb in ["get", "list"] {
        let attributes = Attributes {
            namespace: &object.namespace,
            name: &object.name,
            ..Attributes::of_resource(user, verb, &object.resource.group, &object.resource.resource)
        };
        if authorization.evaluate(&attributes).await.decision == Decision::Allow {
            return true;
        }
    }
    false
}
