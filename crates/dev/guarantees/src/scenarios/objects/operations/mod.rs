//! The calls of the scenario, parsed. It judges nothing.

mod reads;

pub(super) use reads::{Event, EventType, Freshness, List, PastRead, Watch};

use super::kind::Kind;
use super::object::{Object, is_own, text};
use crate::client::{CRDS, ONLY_METADATA, protobuf};
use crate::history::{Call, Recording};
use crate::metadata::{is_terminating, name_of, version_of};
use http::Method;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;

#[derive(Debug, Default)]
pub(super) struct Operations<'a> {
    pub(super) kind: Kind,
    /// Creates, updates, patches and bindings, by their tokens.
    pub(super) writes: BTreeMap<String, Write<'a>>,
    pub(super) deletes: Vec<Delete<'a>>,
    pub(super) collection_deletes: Vec<CollectionDelete<'a>>,
    /// Gets and empty patches that have returned an object.
    pub(super) gets: Vec<Get<'a>>,
    /// Requests of any method to which the response was that the object does not exist.
    pub(super) not_found: Vec<&'a Call>,
    pub(super) lists: Vec<List<'a>>,
    pub(super) watches: Vec<Watch<'a>>,
    /// Lists and watches of nothing but metadata. They are kept apart, because their objects lack the content that
    /// the timeline compares.
    pub(super) metadata_lists: Vec<List<'a>>,
    pub(super) metadata_watches: Vec<Watch<'a>>,
    pub(super) past_reads: Vec<PastRead<'a>>,
    pub(super) received: Received<'a>,
    /// Number of acknowledged changes of the CRD.
    pub(super) crd_changes: usize,
    /// Whether objects may be stored again without a change.
    pub(super) has_rewrites: bool,
    /// Most versions are seen many times, but kept once.
    objects: BTreeSet<Rc<Object>>,
}

#[derive(Debug)]
pub(super) struct Write<'a> {
    pub(super) call: &'a Call,
    pub(super) verb: Verb,
    /// Empty if the server generates it.
    pub(super) name: String,
    /// `None` if it keeps the one of the object, as do `padding` and `node`.
    pub(super) color: Option<String>,
    pub(super) padding: Option<String>,
    pub(super) node: Option<String>,
    /// The resourceVersion that the object must have.
    pub(super) precondition: Option<u64>,
    /// The stored object, if the response has it.
    pub(super) result: Option<Rc<Object>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    Create,
    Apply,
    JsonPatch,
    /// An update or a merge patch.
    Update,
    Bind,
}

#[derive(Debug)]
pub(super) struct Delete<'a> {
    pub(super) call: &'a Call,
    pub(super) required_uid: Option<String>,
    pub(super) required_version: Option<u64>,
    /// UID in the response, if the delete was acknowledged.
    pub(super) deleted_uid: Option<String>,
}

/// It lists, and then deletes by name: so it may delete a newer object than the listed one, and fail after
/// some deletes.
#[derive(Debug)]
pub(super) struct CollectionDelete<'a> {
    pub(super) call: &'a Call,
    pub(super) rounds: Range<u64>,
    /// The objects in the response, if it was acknowledged.
    pub(super) listed: Option<Vec<Rc<Object>>>,
}

#[derive(Debug)]
pub(super) struct Get<'a> {
    pub(super) call: &'a Call,
    pub(super) object: Rc<Object>,
}

/// The name of the object in the path, or the plural of a collection.
pub(super) fn name_in(call: &Call) -> &str {
    let path = call.path().trim_end_matches("/binding").trim_end_matches("/status");

    path.rsplit('/').next().unwrap_or_default()
}

/// Whether the outcome allows that the call has changed something.
pub(super) fn may_be_applied(call: &Call) -> bool {
    call.is_write() && (call.is_acknowledged() || call.is_unknown())
}

impl<'a> Operations<'a> {
    pub(super) fn of(recording: &'a Recording, kind: Kind) -> Operations<'a> {
        let has_rewrites = recording.options.has_rewrites;
        let mut operations = Operations { kind, has_rewrites, ..Operations::default() };
        let mut pages = Vec::new();

        for call in recording.calls_of(kind.scenario()) {
            if call.path().starts_with(CRDS) && call.method == Method::PATCH && call.is_acknowledged() {
                operations.crd_changes += 1;
            }
            if !call.path().split('/').any(|segment| segment == kind.plural()) {
                continue;
            }

            let is_collection = name_in(call) == kind.plural();
            match call.method {
                Method::GET if call.parameter("watch").is_some() => operations.add_rejected_watch(call),
                Method::GET if is_collection => pages.push(call),
                Method::GET => operations.add_get(call),
                Method::PATCH if call.is_empty_patch() => operations.add_get(call),
                Method::DELETE if is_collection => operations.add_collection_delete(call),
                Method::DELETE => operations.add_delete(call),
                _ => operations.add_write(call),
            }
            // A missing namespace, a version that is not served, and a server that is starting also give a 404.
            if call.code() == Some(404) && call.response()["details"]["kind"] == kind.plural() {
                operations.not_found.push(call);
            }
        }

        operations.add_lists(pages);
        for (call, watch) in recording.watches_of(kind.scenario()) {
            operations.add_watch(call, &watch.events);
        }

        operations.metadata_lists =
            operations.lists.extract_if(.., |list| list.selector.is_only_metadata).collect();
        operations.metadata_watches =
            operations.watches.extract_if(.., |watch| watch.selector.is_only_metadata).collect();
        operations
    }

    /// Parses a response, and notes the form of a successful one.
    fn response(&mut self, call: &'a Call) -> Value {
        let response = call.response();
        if call.is_acknowledged() {
            self.received.add(call, &response);
        }
        response
    }

    fn object(&mut self, object: &Value) -> Option<Rc<Object>> {
        let object = Object::parse(self.kind, object)?;
        if let Some(known) = self.objects.get(&object) {
            return Some(known.clone());
        }

        let object = Rc::new(object);
        self.objects.insert(object.clone());
        Some(object)
    }

    fn items(&mut self, list: &Value) -> Option<Vec<Rc<Object>>> {
        Some(list["items"].as_array()?.iter().filter_map(|item| self.object(item)).collect())
    }

    fn add_get(&mut self, call: &'a Call) {
        let response = self.response(call);
        if let Some(object) = self.object(&response) {
            self.gets.push(Get { call, object });
        }
    }

    fn add_write(&mut self, call: &'a Call) {
        let request = call.request();
        let verb = match call.method {
            Method::POST if request["kind"] == "Binding" => Verb::Bind,
            Method::POST => Verb::Create,
            _ if request.is_array() => Verb::JsonPatch,
            _ if call.parameter("force").is_some() => Verb::Apply,
            _ => Verb::Update,
        };

        let field = |path: &str| match request.as_array() {
            Some(patch) => patch
                .iter()
                .find(|operation| operation["path"] == path)
                .map(|operation| text(&operation["value"])),
            None => request.pointer(path).map(text),
        };
        let token = field(&self.kind.pointer("write")).unwrap_or_default();
        let color = field("/metadata/labels/color");
        let padding = field(&self.kind.pointer("padding"));
        let node = match verb {
            Verb::Create => Some(text(&request["spec"]["nodeName"])),
            Verb::Bind => Some(text(&request["target"]["name"])),
            Verb::Apply | Verb::JsonPatch | Verb::Update => None,
        };
        let name =
            if verb == Verb::Create { text(&request["metadata"]["name"]) } else { name_in(call).to_owned() };

        // A write to a terminating Pod removes it, and returns an object that was never stored.
        let response = self.response(call);
        let is_stored = may_be_applied(call) && !is_terminating(&response);
        let result = if is_stored { self.object(&response) } else { None };

        let precondition = version_of(&request);
        self.writes.insert(token, Write { call, verb, name, color, padding, node, precondition, result });
    }

    fn add_delete(&mut self, call: &'a Call) {
        let preconditions = &call.request()["preconditions"];

        // The response is a `Status`, or the deleted Pod.
        let response = self.response(call);
        let uid = response["details"]["uid"].as_str().or(response["metadata"]["uid"].as_str());
        let deleted_uid = if call.is_acknowledged() { uid } else { None };

        self.deletes.push(Delete {
            call,
            required_uid: preconditions["uid"].as_str().map(str::to_owned),
            required_version: preconditions["resourceVersion"]
                .as_str()
                .and_then(|version| version.parse().ok()),
            deleted_uid: deleted_uid.map(str::to_owned),
        });
    }

    fn add_collection_delete(&mut self, call: &'a Call) {
        if call.code().is_none() && !call.is_unknown() {
            return;
        }

        let rounds = selected_rounds(call).unwrap_or(0..u64::MAX);
        let response = self.response(call);
        let listed = self.items(&response);
        self.collection_deletes.push(CollectionDelete { call, rounds, listed });
    }
}

/// Parses the selectors `round<N` and `round=N,color=C`.
fn selected_rounds(call: &Call) -> Option<Range<u64>> {
    let selector = call.parameter("labelSelector")?;
    if let Some(end) = selector.strip_prefix("round<") {
        return Some(0..end.parse().ok()?);
    }

    let (round, _) = selector.strip_prefix("round=")?.split_once(',')?;
    let round: u64 = round.parse().ok()?;
    Some(round..round + 1)
}

/// The form in which successful responses and events have delivered objects: their encoding and their API version.
#[derive(Debug, Default)]
pub(super) struct Received<'a> {
    /// Number of objects of the scenario, with repetitions.
    pub(super) objects: usize,
    pub(super) protobuf_objects: usize,
    /// Calls with a response or an event that could not be decoded.
    pub(super) undecodable: Vec<&'a Call>,
    /// Calls that got an object in another API version than that of their path, with that version.
    pub(super) other_versions: Vec<(&'a Call, String)>,
}

impl<'a> Received<'a> {
    /// Adds a response, or the object of an event. It is `Null` if it could not be decoded.
    fn add(&mut self, call: &'a Call, document: &Value) {
        if document.is_null() {
            self.undecodable.push(call);
        }

        let items = document["items"].as_array().map_or(std::slice::from_ref(document), Vec::as_slice);
        let objects: Vec<&Value> = items.iter().filter(|item| is_own(name_of(item))).collect();
        self.objects += objects.len();
        if protobuf::is_marked(document) {
            self.protobuf_objects += objects.len();
        }

        // Metadata alone comes in the version `meta.k8s.io/v1`.
        if call.parameter(ONLY_METADATA).is_some() {
            return;
        }

        // The items of built-in kinds have no version of their own.
        let mut versions = objects.iter().filter_map(|object| object["apiVersion"].as_str());
        if let Some(other) = versions.find(|version| !call.path().contains(&format!("/{version}/"))) {
            self.other_versions.push((call, other.to_owned()));
        }
    }
}
