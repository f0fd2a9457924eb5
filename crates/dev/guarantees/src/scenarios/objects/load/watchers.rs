//! The clients that list and watch as a reflector does, but change servers every few seconds.

use super::lists;
use super::pool::Pool;
use crate::client::{Client, Events, Request};
use crate::error::Error;
use crate::metadata::version_of;
use crate::scenarios::objects::draft::Draft;
use crate::scenarios::objects::kind::{SECOND_SUFFIX, Scope};
use crate::scenarios::objects::object::{COLORS, Object, ends_initial_events};
use crate::scenarios::objects::selector::{Requirement, Selector};
use rand::Rng;
use serde_json::Value;
use std::ops::Range;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// `timeoutSeconds` of a watch. kube-apiserver sends a bookmark two seconds earlier.
const TIMEOUT_SECONDS: Range<u64> = 4..12;

/// Longest wait for an event before the watcher looks whether it has something else to do.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The selector that a watcher takes each time that it lists.
pub(super) enum Choice {
    Fixed(Selector),
    Random(fn(&Pool, &mut Client) -> Selector),
}

pub(super) struct Watcher<'a> {
    client: Client,
    pool: &'a Pool,
    choice: Choice,
    selector: Selector,
    /// resourceVersion up to which it has the state; `None` if it has to list.
    position: Option<u64>,
    stream: Option<Stream>,
    may_stream_lists: bool,
}

struct Stream {
    events: Events,
    /// resourceVersion after which it has started; `None` for a streaming list.
    start: Option<u64>,
    /// The first event after this time is the last. If the watcher left between events, a lost one would be
    /// sent again.
    leave_after: Instant,
    /// Time at which the server must have ended the watch.
    deadline: Instant,
}

impl<'a> Watcher<'a> {
    pub(super) fn new(client: Client, pool: &'a Pool, choice: Choice) -> Watcher<'a> {
        let selector = Selector::default();

        Watcher { client, pool, choice, selector, position: None, stream: None, may_stream_lists: true }
    }

    /// Watches until the load is to stop. The watch stays open.
    pub(super) async fn watch(&mut self) {
        while !self.client.is_stopping() {
            self.step().await;
        }
    }

    /// Writes an object that it selects, and watches until it has passed that write. Only a later event
    /// proves a lost one.
    pub(super) async fn catch_up(&mut self) -> Result<(), Error> {
        let mut goal = None;

        while !self.client.is_out_of_time() {
            let written = self.write_selected_object().await;
            goal = goal.or(written);

            while self.step().await && !self.client.is_out_of_time() {
                if goal.is_some() && self.position >= goal {
                    return Ok(());
                }
                if goal.is_none() {
                    break;
                }
            }
        }

        let awaited = if goal.is_some() { "a watch of" } else { "a last write to" };
        Err(Error::Timeout(format!("{awaited} {}", self.pool.served_endpoint().collection())))
    }

    async fn write_selected_object(&mut self) -> Option<u64> {
        let color = COLORS.into_iter().find(|color| self.selector.matches_color(color))?;
        let suffix = if self.selector.scope == Scope::Second { SECOND_SUFFIX } else { "" };
        let mut draft = |name| Draft {
            endpoint: self.pool.served_endpoint().clone(),
            ..self.pool.draft(&mut self.client, name, color)
        };

        let request = match &self.selector.name {
            Some(Requirement::Is(name)) => draft(name.clone()).apply(),
            _ => draft(format!("round{}-last{suffix}", self.pool.round()))
                .create_with_generated_name(self.selector.only_node().unwrap_or_default()),
        };
        let call = self.client.send(request).await;

        Some(Object::parse(self.pool.kind, &call.response())?.version)
    }

    /// Connects, or reads one event. Returns whether it has succeeded.
    async fn step(&mut self) -> bool {
        let Some(stream) = &mut self.stream else {
            self.connect().await;
            if self.stream.is_none() {
                self.client.back_off().await;
            }
            return self.stream.is_some();
        };

        match timeout(POLL_INTERVAL, stream.events.next()).await {
            Ok(Some(event)) if event["type"] != "ERROR" && !event.is_null() => {
                let is_due = Instant::now() >= stream.leave_after;
                self.advance(&event, is_due);
                return true;
            }
            Ok(Some(error)) => {
                // The history records whether the watch ends without a further event. A slow server may take long.
                let _recorded = timeout_at(stream.deadline, stream.events.next()).await;

                if error["object"]["code"] == 410 {
                    self.position = None;
                }
            }
            Ok(None) => {}
            Err(_) if Instant::now() < stream.deadline => return false,
            Err(_) => {}
        }

        self.stream = None;
        self.client.back_off().await;
        false
    }

    fn advance(&mut self, event: &Value, is_due: bool) {
        let object = &event["object"];
        if self.position.is_none() && !ends_initial_events(object) {
            return;
        }
        self.position = version_of(object);

        let resumes_from_bookmark = event["type"] == "BOOKMARK" && self.client.random.random();
        if self.client.is_stopping() || !(is_due || resumes_from_bookmark) {
            return;
        }

        let start = self.stream.take().and_then(|stream| stream.start);
        match self.client.random.random_range(0..6) {
            0 | 1 => self.position = None,
            // As after a long disconnection, the next server has to replay its history.
            2 => self.position = start,
            _ => {}
        }
    }

    async fn connect(&mut self) {
        if self.position.is_none() {
            self.selector = match &self.choice {
                Choice::Fixed(selector) => selector.clone(),
                Choice::Random(choose) => choose(self.pool, &mut self.client),
            };
        }
        let get = Request::get(self.pool.path_for(&mut self.client, &self.selector));

        if self.position.is_none() {
            // Each watch is checked alone, so a list with another selector can give it its start.
            let listed = self.pool.affordable(&mut self.client, &self.selector);

            if self.may_stream_lists && listed == self.selector && self.client.random.random() {
                let request = get.with_parameter("sendInitialEvents", "true");
                return self.open(request.with_parameter("resourceVersionMatch", "NotOlderThan")).await;
            }
            self.position = lists::list(&mut self.client, self.pool, get.clone(), &listed).await;
        }

        if let Some(position) = self.position {
            self.open(get.with_parameter("resourceVersion", &position.to_string())).await;
        }
    }

    async fn open(&mut self, request: Request) {
        let seconds = self.client.random.random_range(TIMEOUT_SECONDS);
        let request = (self.selector.add_to(request))
            .with_parameter("watch", "true")
            .with_parameter("allowWatchBookmarks", "true")
            .with_parameter("timeoutSeconds", &seconds.to_string());

        let request = self.pool.encode(&mut self.client, request);
        let (call, events) = self.client.watch(request).await;
        match call.code() {
            Some(410) => self.position = None,
            Some(400 | 422) if self.position.is_none() => self.may_stream_lists = false,
            _ => {}
        }

        let lifetime = Duration::from_secs(seconds);
        let leave_after = Instant::now() + lifetime.mul_f64(self.client.random.random());
        let deadline = Instant::now() + lifetime + self.client.options().request_timeout;
        self.stream = events.map(|events| Stream { events, start: self.position, leave_after, deadline });
    }
}
