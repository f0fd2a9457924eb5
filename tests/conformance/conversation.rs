//! Sends the steps of one case, and returns the responses in their stored form.

use crate::case::{Case, Step};
use crate::mask::Masks;
use crate::peers::{Client, Peers};
use crate::{Fallible, json};
use jiff::Timestamp;
use pintle_meta::Value;
use pintle_meta::value::Map;
use pintle_tests::Reply;
use regex::{Captures, Regex};
use std::sync::LazyLock;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const JSON: &str = "application/json";
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Number of times that a watch is sent if it times out before it has the recorded number of events.
const WATCH_ATTEMPTS: usize = 4;
/// Shortest `timeoutSeconds`. A watch that ends sooner has not timed out.
const WATCH_TIMEOUT_MIN: Duration = Duration::from_secs(1);

static VARIABLE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"(?-u)\{(\w+)\}").expect("a valid pattern"));

/// How a conversation waits.
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    /// Time limit for `until`, and for calls of the webhook.
    pub(crate) timeout: Duration,
    /// Pause after each write, for a server whose caches get it later.
    pub(crate) after_write: Duration,
}

struct Conversation<'a> {
    peers: &'a Peers,
    client: Client<'a>,
    pace: Pace,
    namespace: String,
    variables: Map,
    masks: Masks,
}

/// Runs a case, and returns a result for each step. All steps run, also after an error, because the last ones clean up.
/// `index` makes the name of the namespace unique on this server.
pub(crate) async fn run(
    peers: &Peers,
    case: &Case,
    index: usize,
    pace: Pace,
) -> Fallible<Vec<Fallible<Value>>> {
    // Recorded messages and protobuf depend on the length of this name.
    let namespace = format!("case{index:06}");
    let mut variables = peers.variables();
    variables.insert("ns", namespace.as_str());

    let masks = Masks {
        requests: case.steps.iter().map(|step| json::line(&step.request)).collect(),
        first_second: Some(Timestamp::from_second(Timestamp::now().as_second())?.to_string()),
    };
    let mut conversation = Conversation { peers, client: peers.client(), pace, namespace, variables, masks };

    peers.hook.forget();
    conversation.prepare(case).await?;

    let mut results = Vec::new();
    for step in &case.steps {
        results.push(conversation.step(step).await);
    }
    Ok(results)
}

impl Conversation<'_> {
    /// Creates the namespace, and the ServiceAccount that a controller would create.
    async fn prepare(&mut self, case: &Case) -> Fallible<()> {
        let objects = [
            ("namespace", "POST /api/v1/namespaces", "{ns}"),
            ("serviceAccount", "POST /api/v1/namespaces/{ns}/serviceaccounts", "default"),
        ];
        for (setting, request, name) in objects {
            // The only value of a setting is `false`. Without a namespace, there is no ServiceAccount either.
            if case.settings.get(setting).is_some() {
                break;
            }

            let body = Value::from([("metadata", Value::from([("name", name.into())]))]);
            let step = Step::new(&Value::from([("request", request.into()), ("body", body)]))?;
            let reply = self.send(&step).await?;
            if reply.status != 201 {
                return Err(format!("{request}: {}", String::from_utf8_lossy(&reply.body)).into());
            }
        }
        Ok(())
    }

    async fn step(&mut self, step: &Step) -> Fallible<Value> {
        if step.has("nextSecond") {
            self.masks.first_second = None;
            let second = Timestamp::now().as_second();
            while Timestamp::now().as_second() == second {
                sleep(POLL_INTERVAL).await;
            }
            return Ok(Value::map());
        }

        if step.has("hook") {
            let calls = self.calls(step).await?;
            return Ok(Value::from([("response", self.stored_body(step, &calls))]));
        }

        let (reply, body) = self.exchange(step).await?;
        for (name, pointer) in step.entries("save") {
            self.variables.insert(name, json::at(&body, &json::text(pointer)));
        }
        Ok(if step.is_compared() { self.stored(step, &reply, &body) } else { Value::map() })
    }

    /// Waits for the calls of the webhook that a step counts.
    async fn calls(&self, step: &Step) -> Fallible<Value> {
        let path = self.expand_text(step.text("hook"));
        let count = usize::try_from(step.request.get("count").and_then(Value::as_int).unwrap_or(1))?;

        let deadline = Instant::now() + self.pace.timeout;
        loop {
            let calls = self.peers.hook.calls(&path);
            if calls.len() >= count {
                return Ok(Value::from_iter(calls));
            }
            if Instant::now() > deadline {
                return Err(format!("the webhook got {} of {count} calls in time", calls.len()).into());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Sends a request until its condition holds. Returns the last response, and its body as the step reads it.
    async fn exchange(&mut self, step: &Step) -> Fallible<(Reply, Value)> {
        let begun = Instant::now();
        let mut attempts = 0;
        loop {
            let sent = Instant::now();
            let reply = self.send(step).await?;
            let body = read_body(step, &reply)?;

            // The server ends a watch after `timeoutSeconds`, also if a busy machine has not let it send the events.
            attempts += 1;
            let has_timed_out = reply.status == 200 && sent.elapsed() >= WATCH_TIMEOUT_MIN;
            if attempts < WATCH_ATTEMPTS && has_timed_out && lacks_events(step, &body) {
                continue;
            }

            let Some(unmet) = self.unmet_condition(step, &reply, &body) else { return Ok((reply, body)) };
            if begun.elapsed() > self.pace.timeout {
                return Err(unmet.into());
            }
            sleep(POLL_INTERVAL.max(begun.elapsed() / 8)).await;
        }
    }

    fn unmet_condition(&self, step: &Step, reply: &Reply, body: &Value) -> Option<String> {
        for (key, expected) in step.entries("until") {
            let actual = if key == "status" { Value::Int(reply.status.into()) } else { json::at(body, key) };
            let expected = self.expand(expected);
            if actual != expected {
                let expected = json::line(&expected);
                return Some(format!(
                    "{key} did not become {expected} in time; last response: {}",
                    json::line(body)
                ));
            }
        }
        None
    }

    async fn send(&mut self, step: &Step) -> Fallible<Reply> {
        let line = self.expand_text(step.text("request"));
        let (method, path) = line.split_once(' ').ok_or("no path")?;
        let body = match step.request.get("body") {
            Some(body) => json::line(&self.expand(body)),
            None => self.expand_text(step.text("raw")),
        };

        let mut request = http::Request::builder().method(method).uri(path.replace(' ', "%20"));
        for (name, value) in step.entries("headers") {
            request = request.header(name, json::text(&self.expand(value)));
        }
        let mut request = request.body(body)?;
        request.headers_mut().entry("accept").or_insert(JSON.parse()?);
        if step.has("body") || step.has("raw") {
            request.headers_mut().entry("content-type").or_insert(JSON.parse()?);
        }

        let user = if step.has("as") { self.expand_text(step.text("as")) } else { "admin".to_owned() };
        let reply = self.client.send(&user, request).await?;
        if method != "GET" && reply.status < 300 && !self.pace.after_write.is_zero() {
            sleep(self.pace.after_write).await;
        }
        Ok(reply)
    }

    fn stored(&self, step: &Step, reply: &Reply, body: &Value) -> Value {
        let mut stored = Map::new();
        stored.insert("status", i64::from(reply.status));
        if reply.header("content-type") != JSON {
            stored.insert("type", reply.header("content-type"));
        }

        let headers = reply.headers.get_all("warning").iter();
        let mut warnings: Vec<String> =
            headers.map(|warning| self.contract(&String::from_utf8_lossy(warning.as_bytes()))).collect();
        // kube-apiserver takes some warnings from Go maps, in random order.
        warnings.sort();
        if !warnings.is_empty() {
            stored.insert("warnings", warnings.into_iter().map(Value::from).collect::<Value>());
        }

        stored.insert("response", self.stored_body(step, body));
        stored.into()
    }

    fn stored_body(&self, step: &Step, body: &Value) -> Value {
        self.masks.apply(step, json::map_strings(body, &|text| self.contract(text).into()))
    }

    /// Replaces the variables in a value. A string that is only the variable of a number becomes that number.
    fn expand(&self, value: &Value) -> Value {
        json::map_strings(value, &|text| {
            let name = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
            match name.and_then(|name| self.variables.get(name)) {
                Some(Value::Int(number)) => Value::Int(*number),
                _ => self.expand_text(text).into(),
            }
        })
    }

    /// Braces around anything but the name of a variable stay.
    fn expand_text(&self, text: &str) -> String {
        let value =
            |found: &Captures<'_>| self.variables.get(&found[1]).map_or(found[0].to_owned(), json::text);
        VARIABLE.replace_all(text, value).into_owned()
    }

    /// Replaces the namespace and the addresses of this run by their variables.
    fn contract(&self, text: &str) -> String {
        self.peers.hook.mask_ports(text.replace(&self.namespace, "{ns}"))
    }
}

fn read_body(step: &Step, reply: &Reply) -> Fallible<Value> {
    let text = String::from_utf8_lossy(&reply.body).into_owned();
    match step.text("read") {
        "text" => Ok(text.into()),
        "events" => text.lines().filter(|line| !line.is_empty()).map(json::parse).collect(),
        _ => Ok(json::parse(&text).unwrap_or_else(|_| text.into())),
    }
}

/// Whether this is a watch with fewer events than were recorded.
fn lacks_events(step: &Step, body: &Value) -> bool {
    if step.text("read") != "events" {
        return false;
    }

    let events = body.items_at(&[]).len();
    let index = |pointer: &str| json::pointer_parts(pointer).first()?.parse::<usize>().ok();
    match step.recorded.get("response") {
        Some(Value::List(recorded)) => recorded.len() > events,
        Some(Value::Map(parts)) => {
            parts.iter().any(|(pointer, part)| !part.is_null() && index(pointer) >= Some(events))
        }
        _ => false,
    }
}
