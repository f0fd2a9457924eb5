//! Lists and watches, parsed. A streaming list is a list, followed by a watch.

use super::Operations;
use crate::history::{self, Call, Moment};
use crate::scenarios::objects::object::{Object, Selector, ends_initial_events, text, version_of};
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

impl<'a> List<'a> {
    fn new(call: &'a Call, version: u64) -> List<'a> {
        let freshness = match requested_version(call) {
            None => Freshness::Latest,
            Some(version) if call.parameter("resourceVersionMatch").as_deref() == Some("Exact") => {
                Freshness::Exact(version)
            }
            Some(version) => Freshness::NotOlderThan(version),
        };

        List {
            pages: Vec::new(),
            ended: call.ended,
            selector: Selector::of(call),
            freshness,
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
            let page = call.response();
            let Some(version) = version_of(&page) else { continue };
            let Some(items) = self.items(&page) else { continue };

            let list = match call.parameter("continue") {
                None => Some(List::new(call, version)),
                Some(token) => unfinished.get_mut(&(token, Selector::of(call))).and_then(Vec::pop),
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

    pub(super) fn add_watch(&mut self, call: &'a Call, recorded: &[history::Event]) {
        let mut start = requested_version(call);
        let mut events = Vec::new();

        for history::Event { received, line } in recorded {
            let event: Value = serde_json::from_slice(line).unwrap_or_default();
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
            self.watches.push(Watch { call, selector: Selector::of(call), start, events });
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
