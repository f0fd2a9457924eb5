//! The ConfigMaps of a correct API server, for the requests of the scenario only.

use super::{event, failure, initial_events_end, page, response, stored};
use crate::history::{Call, Outcome};
use crate::metadata::version_of;
use crate::scenarios::objects::object::{Object, round_of, text};
use crate::scenarios::objects::operations::name_in;
use crate::scenarios::objects::selector::Selector;
use http::Method;
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Debug)]
struct Change {
    old: Option<Object>,
    new: Option<Object>,
}

/// The change with the index N has the resourceVersion N + 1.
#[derive(Debug, Default)]
pub(super) struct Model {
    changes: Vec<Change>,
    objects: BTreeMap<String, Object>,
}

impl Model {
    pub(super) fn version(&self) -> u64 {
        self.changes.len() as u64
    }

    pub(super) fn serve(&mut self, call: &Call) -> Outcome {
        let name = name_in(call);

        match call.method {
            Method::GET if name == "configmaps" => self.list(call),
            Method::GET => self.get(name),
            Method::PATCH if call.is_empty_patch() => self.get(name),
            Method::DELETE => self.delete(name, &call.request()["preconditions"]),
            _ => self.write(call),
        }
    }

    /// The names that a delete of a collection lists, and its response.
    pub(super) fn list_for_deletion(&self, call: &Call) -> (Vec<String>, Outcome) {
        let selector = call.parameter("labelSelector").unwrap();
        let is_selected = |object: &&Object| {
            let Some(round) = round_of(&object.name) else { return false };
            match selector.strip_prefix("round<") {
                Some(end) => round < end.parse().unwrap(),
                None => selector == format!("round={round},color={}", object.color),
            }
        };

        let items: Vec<Object> = self.objects.values().filter(is_selected).cloned().collect();
        (items.iter().map(|item| item.name.clone()).collect(), page(self.version(), &items, ""))
    }

    pub(super) fn delete(&mut self, name: &str, preconditions: &Value) -> Outcome {
        let Some(object) = self.objects.get(name) else { return failure(404, "NotFound") };
        let holds =
            |field: &str, actual: &str| preconditions[field].is_null() || preconditions[field] == actual;
        if !holds("uid", &object.uid) || !holds("resourceVersion", &object.version.to_string()) {
            return failure(409, "Conflict");
        }

        let outcome = response(200, json!({"details": {"uid": object.uid}}));
        self.changes.push(Change { old: self.objects.remove(name), new: None });
        outcome
    }

    pub(super) fn initial_events(&self, selector: &Selector) -> Vec<Value> {
        let selected = self.objects.values().filter(|object| selector.matches(object));
        let end = initial_events_end(self.version());

        selected.map(|object| event("ADDED", object.clone())).chain([end]).collect()
    }

    pub(super) fn events_after(&self, version: u64, selector: &Selector) -> Vec<Value> {
        let select = |object: &Option<Object>| object.clone().filter(|object| selector.matches(object));
        let changes = self.changes[version as usize..].iter().zip(version + 1..);

        let events =
            changes.filter_map(|(change, version)| match (select(&change.old), select(&change.new)) {
                (None, None) => None,
                (None, Some(new)) => Some(event("ADDED", new)),
                (Some(_), Some(new)) => Some(event("MODIFIED", new)),
                (Some(old), None) => Some(event("DELETED", old.again_at(version))),
            });
        events.collect()
    }

    fn get(&self, name: &str) -> Outcome {
        self.objects.get(name).map_or_else(|| failure(404, "NotFound"), stored)
    }

    fn write(&mut self, call: &Call) -> Outcome {
        let request = call.request();
        let version = self.version() + 1;
        let name = match request["metadata"]["generateName"].as_str() {
            Some(prefix) => format!("{prefix}x{version}"),
            None if call.method == Method::POST => text(&request["metadata"]["name"]),
            None => name_in(call).to_owned(),
        };

        let old = self.objects.get(&name).cloned();
        let mut new = match &old {
            Some(_) if call.method == Method::POST => return failure(409, "AlreadyExists"),
            Some(old) if version_of(&request).is_some_and(|required| required != old.version) => {
                return failure(409, "Conflict");
            }
            Some(old) => old.clone().again_at(version),
            None if call.method != Method::POST && call.parameter("force").is_none() => {
                return failure(404, "NotFound");
            }
            None => Object { name: name.clone(), uid: format!("uid{version}"), ..super::at(version) },
        };

        if request.is_array() {
            new.before = std::mem::replace(&mut new.write, text(&request[1]["value"]));
            new.color = text(&request[2]["value"]);
        } else {
            new.write = text(&request["data"]["write"]);
            new.color = text(&request["metadata"]["labels"]["color"]);
        }
        if new.color.contains(' ') {
            return failure(422, "Invalid");
        }

        if call.is_write() {
            self.objects.insert(name, new.clone());
            self.changes.push(Change { old, new: Some(new.clone()) });
        }
        stored(&new)
    }

    /// A continue token is `VERSION/LAST_NAME`.
    fn list(&self, call: &Call) -> Outcome {
        let token = call.parameter("continue").unwrap_or_default();
        let (version, last_name) = match token.split_once('/') {
            Some((version, name)) => (Some(version.to_owned()), name),
            None => (call.parameter("resourceVersion"), ""),
        };
        let version = version.map_or(self.version(), |version| version.parse().unwrap());
        let version = if version == 0 { self.version().saturating_sub(10) } else { version };

        let mut objects = self.objects.clone();
        for Change { old, new } in self.changes[version as usize..].iter().rev() {
            if let Some(new) = new {
                objects.remove(&new.name);
            }
            objects.extend(old.clone().map(|old| (old.name.clone(), old)));
        }

        let selector = Selector::of(call);
        let mut items: Vec<Object> = objects
            .into_values()
            .filter(|object| selector.matches(object) && *object.name > *last_name)
            .collect();
        let limit: usize = call.parameter("limit").map_or(0, |limit| limit.parse().unwrap());
        if limit == 0 || items.len() <= limit {
            return page(version, &items, "");
        }

        items.truncate(limit);
        page(version, &items, &format!("{version}/{}", items[limit - 1].name))
    }
}
