//! Lists and watches, parsed. A streaming list is a list, followed by a watch.

use super::Operations;
use crate::history::{self, Call, Moment};
use crate::metadata::version_of;
use crate::scenarios::objects::object::{Object, ends_initial_events, text};
use crate::scenarios::objects::selector::Selector;
use serde_json::Value;
use std::collections::BTreeMap;
use std::rc::Rc;

#[derive(Debug)]
pub(crate) struct List<'a> {
    /// At least one.
    pub(crate) pages: Vec<&'a Call>,
    /// When the client had read all that it got.
    pub(crate) ended: Moment,
    pub(crate) selector: Selector,
    pub(crate) freshness: Freshness,
    /// resourceVersion of the first page.
    pub(crate) version: u64,
    /// resourceVersion of a later page, if it is another.
    pub(crate) other_version: Option<u64>,
    pub(crate) items: Vec<Rc<Object>>,
    /// Whether the last page was read.
    pub(crate) is_complete: bool,
}

/// The resourceVersion that a list has asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Freshness {
    Latest,
    Exact(u64),
    NotOlderThan(u64),
}

#[derive(Debug)]
pub(crate) struct Watch<'a> {
    pub(crate) call: &'a Call,
    pub(crate) selector: Selector,
    /// resourceVersion after which it starts.
    pub(crate) start: u64,
    pub(crate) events: Vec<Event>,
    /// When it got a 410, as its response or as its last event.
    pub(crate) expired: Option<Moment>,
}

/// A list at an exact resourceVersion, or a later page, that was served or got a 410.
#[derive(Debug)]
pub(crate) struct PastRead<'a> {
    pub(crate) call: &'a Call,
    pub(crate) version: u64,
}

#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) received: Moment,
    pub(crate) version: u64,
    /// `None` for a bookmark, and for an object that is not the scenario's.
    pub(crate) change: Option<(EventType, Rc<Object>)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EventType {
    Added,
    Modified,
    Deleted,
}

impl EventType {
    const ALL: [EventType; 3] = [EventType::Added, EventType::Modified, EventType::Deleted];

    pub(crate) fn name(self) -> &'static str {
        match self {
            EventType::Added => "ADDED",
            EventType::Modified => "MODIFIED",
            EventType::Deleted => "DELETED",
        }
    }
}

impl Watch<'_> {
    /// The resourceVersion that it has reached.
    pub(crate) fn position(&self) -> u64 {
        self.events.last().map_or(self.start, |event| event.version)
    }
}

impl Freshness {
    fn of(call: &Call) -> Freshness {
        match requested_version(call) {
            None => Freshness::Latest,
            Some(version) if call.parameter("resourceVersionMatch").as_deref() == Some("Exact") => {
                Freshness::Exact(version)
            }
            Some(version) => Freshness::NotOlderThan(version),
        }
    }
}

impl<'a> List<'a> {
    fn new(call: &'a Call, version: u64) -> List<'a> {
        List {
            pages: Vec::new(),
            ended: call.ended,
            selector: Selector::of(call),
            freshness: Freshness::of(call),
            version,
            other_version: None,
            items: Vec::new(),
            is_complete: false,
        }
    }
}

impl<'a> Operations<'a> {
    /// Joins pages to lists by their continue tokens.
    pub(super) fn add_lists(&mut self, pages: Vec<&'a Call>) {
        // Two lists may have the same token. A page then continues either of them equally well.
        let mut unfinished: BTreeMap<(String, Selector), Vec<List<'a>>> = BTreeMap::new();

        for call in pages {
            let continued = call.parameter("continue").map(|token| (token, Selector::of(call)));
            let earlier_pages = continued.as_ref().and_then(|key| unfinished.get(key)?.last());
            self.add_past_read(call, earlier_pages.map(|list| list.version));

            let page = self.response(call);
            let Some(version) = version_of(&page) else { continue };
            let Some(items) = self.items(&page) else { continue };

            let list = match continued {
                None => Some(List::new(call, version)),
                Some(key) => unfinished.get_mut(&key).and_then(Vec::pop),
            };
            let Some(mut list) = list else { continue };

            list.pages.push(call);
            list.ended = list.ended.max(call.ended);
            list.items.extend(items);
            if version != list.version {
                list.other_version = Some(version);
            }

            let token = text(&page["metadata"]["continue"]);
            if token.is_empty() {
                self.lists.push(List { is_complete: true, ..list });
            } else {
                unfinished.entry((token, list.selector.clone())).or_default().push(list);
            }
        }
        self.lists.extend(unfinished.into_values().flatten());
    }

    /// `continued` is the resourceVersion of the list that the call continues.
    fn add_past_read(&mut self, call: &'a Call, continued: Option<u64>) {
        let version = match (continued, Freshness::of(call)) {
            (Some(version), _) | (None, Freshness::Exact(version)) => version,
            (None, Freshness::Latest | Freshness::NotOlderThan(_)) => return,
        };

        if matches!(call.code(), Some(200 | 410)) {
            self.past_reads.push(PastRead { call, version });
        }
    }

    /// Adds the watch if its response was a 410.
    pub(super) fn add_rejected_watch(&mut self, call: &'a Call) {
        if call.code() == Some(410)
            && let Some(start) = requested_version(call)
        {
            let selector = Selector::of(call);
            self.watches.push(Watch { call, selector, start, events: Vec::new(), expired: Some(call.ended) });
        }
    }

    pub(super) fn add_watch(&mut self, call: &'a Call, recorded: &[history::Event]) {
        let mut start = requested_version(call);
        let mut events = Vec::new();
        let mut expired = None;

        for history::Event { received, line } in recorded {
            let event: Value = serde_json::from_slice(line).unwrap_or_default();
            self.received.add(call, &event["object"]);
            if event["type"] == "ERROR" && event["object"]["code"] == 410 {
                expired = Some(*received);
            }

            // An error has no resourceVersion, and is the last event.
            let Some(version) = version_of(&event["object"]) else { break };

            if start.is_none() && ends_initial_events(&event["object"]) {
                let items = initial_state(std::mem::take(&mut events));
                let list = List::new(call, version);
                self.lists.push(List {
                    pages: vec![call],
                    ended: *received,
                    items,
                    is_complete: true,
                    ..list
                });
                start = Some(version);
                continue;
            }

            let event_type = EventType::ALL.into_iter().find(|event_type| event["type"] == event_type.name());
            let change = event_type.zip(self.object(&event["object"]));
            events.push(Event { received: *received, version, change });
        }

        if let Some(start) = start {
            self.watches.push(Watch { call, selector: Selector::of(call), start, events, expired });
        }
    }
}

fn requested_version(call: &Call) -> Option<u64> {
    call.parameter("resourceVersion")?.parse().ok()
}

/// An object that is added twice stays in the result twice.
fn initial_state(events: Vec<Event>) -> Vec<Rc<Object>> {
    let mut items: Vec<Rc<Object>> = Vec::new();

    for (event_type, object) in events.into_iter().filter_map(|event| event.change) {
        if event_type != EventType::Added {
            items.retain(|item| item.name != object.name);
        }
        if event_type != EventType::Deleted {
            items.push(object);
        }
    }
    items
}
