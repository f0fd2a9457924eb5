//! Runs the steps of a case on one server: waits until CRDs and policies are in effect, and deletes all objects
//! at the end.

use crate::case::{CONTINUE, FIRST_VERSION, MERGE_PATCH, NAME, RESOURCE_VERSION, Step};
use crate::{data, tree};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_tests::{Connection, TOKEN, request};
use std::sync::LazyLock;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time limit for a CRD or policy to take effect. After it, the next step shows what is wrong.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

static MARKERS: LazyLock<Value> =
    LazyLock::new(|| data::document(&data::path("markers.yaml")).expect("a valid file of the repository"));

/// Response of a server, with the name of the run replaced by [`NAME`].
#[derive(Default)]
pub(super) struct Reply {
    /// 0 if the server reset the stream.
    pub(super) status: u16,
    pub(super) warnings: Vec<String>,
    pub(super) text: String,
    /// Whether the object has the resourceVersion of the one before it.
    pub(super) is_unchanged: bool,
}

impl Reply {
    /// The body as a document, or else as a string.
    pub(super) fn document(&self) -> Value {
        parse(self.text.as_bytes()).unwrap_or_else(|_| self.text.as_str().into())
    }

    pub(super) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }
}

pub(super) struct Client {
    connection: Connection,
    /// Replaces [`NAME`] in this run.
    pub(super) name: String,
    resource_version: String,
    first_version: String,
    continue_token: String,
    /// Paths of the objects that this run has created.
    created: Vec<String>,
}

impl Client {
    pub(super) fn new(connection: Connection) -> Client {
        Client {
            connection,
            name: NAME.to_owned(),
            resource_version: String::new(),
            first_version: String::new(),
            continue_token: String::new(),
            created: Vec::new(),
        }
    }

    /// Sends a step, and waits for its effect on the following ones.
    pub(super) async fn step(&mut self, step: &Step) -> Reply {
        let mut reply = self.request(step).await;
        if !reply.is_success() || step.is_dry_run() {
            return reply;
        }

        if step.is_watch() {
            reply.text = events_of_case(&reply.text);
            return reply;
        }

        let object = reply.document();
        if object.get("items").is_some() || object.get("rows").is_some() {
            // The resourceVersion of a list also counts the writes of other cases.
            self.continue_token = object.text_at(&["metadata", "continue"]).to_owned();
        } else if !object.resource_version().is_empty() && step.method != "DELETE" {
            reply.is_unchanged = object.resource_version() == self.resource_version;
            self.resource_version = object.resource_version().to_owned();
            if self.first_version.is_empty() {
                self.first_version.clone_from(&self.resource_version);
            }
        }

        if reply.status == 201 && !object.uid().is_empty() {
            self.remember(step, &object);
            self.wait_for_effect(&object).await;
        }
        reply
    }

    /// Deletes the objects of this run, whatever their finalizers.
    pub(super) async fn clean_up(&mut self) {
        self.resource_version.clear();
        self.first_version.clear();
        self.continue_token.clear();

        while let Some(path) = self.created.pop() {
            let delete = Step::new("DELETE", format!("{path}?gracePeriodSeconds=0"), Value::Null);
            let object = self.request(&delete).await.document();
            // The server removes the finalizer of a CRD.
            if object.finalizers().next().is_some() && object.kind() != "CustomResourceDefinition" {
                let patch = Value::from([("metadata", Value::from([("finalizers", Value::Null)]))]);
                self.request(&Step::patch(MERGE_PATCH, path, patch)).await;
            }
        }
    }

    /// Sends one request.
    pub(super) async fn request(&mut self, step: &Step) -> Reply {
        let body = if step.body.is_null() { String::new() } else { tree::json(&step.body) };
        let body = body.replace(NAME, &self.name).replace(RESOURCE_VERSION, &self.resource_version);
        let path = step.path.replace(NAME, &self.name).replace(CONTINUE, &self.continue_token);
        let path = path.replace(FIRST_VERSION, &self.first_version);
        let type_header = if step.method == "GET" { "accept" } else { "content-type" };
        let headers =
            [("authorization", TOKEN), (type_header, step.content_type.as_str()), ("user-agent", "test")];

        let reply = match self.connection.send(request(&step.method, &path, &headers, body)).await {
            Ok(reply) => reply,
            Err(error) => return Reply { text: error.to_string(), ..Reply::default() },
        };

        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace(&self.name, NAME);
        Reply {
            status: reply.status,
            warnings: reply.headers.get_all("warning").iter().map(|value| text(value.as_bytes())).collect(),
            text: text(&reply.body),
            is_unchanged: false,
        }
    }

    fn remember(&mut self, step: &Step, object: &Value) {
        let mut path = step.path.split('?').next().unwrap_or_default().to_owned();
        if step.method == "POST" {
            path = format!("{path}/{}", object.name());
        }
        self.created.push(path);
    }

    async fn wait_for_effect(&mut self, object: &Value) {
        if object.kind() == "CustomResourceDefinition" {
            let group = object.text_at(&["spec", "group"]);
            let plural = object.text_at(&["spec", "names", "plural"]);
            let list = Step::new("GET", format!("/apis/{group}/v1/{plural}"), Value::Null);
            self.poll(&list, Reply::is_success).await;
            return;
        }

        // A server loads policies in the order of their creation, so a later one shows that this one is loaded.
        let Some(marker) = MARKERS.get(object.kind()) else { return };
        if object.text_at(&["spec", "policyName"]) != NAME {
            return;
        }
        for step in Step::all_in(marker) {
            self.request(&step).await;
            self.remember(&step, &step.body);
        }
        for probe in Step::all_in(&MARKERS["probe"]) {
            self.poll(&probe, |reply| reply.text.contains("is-loaded")).await;
        }
    }

    async fn poll(&mut self, step: &Step, is_done: impl Fn(&Reply) -> bool) {
        let deadline = Instant::now() + EFFECT_TIMEOUT;
        while !is_done(&self.request(step).await) && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// The events of a watch as one document, without those of concurrent cases and without periodic bookmarks.
fn events_of_case(stream: &str) -> String {
    const KEPT: [&str; 3] = [NAME, r#"{"type":"ERROR""#, "k8s.io/initial-events-end"];

    let events: Vec<&str> =
        stream.lines().filter(|event| KEPT.iter().any(|part| event.contains(part))).collect();
    format!(r#"{{"events":[{}]}}"#, events.join(","))
}
