//! The form in which objects have arrived: their encoding and their API version.

use crate::client::{ONLY_METADATA, protobuf};
use crate::history::Call;
use crate::metadata::name_of;
use crate::scenarios::objects::object::is_own;
use serde_json::Value;

/// What successful responses and events have contained.
#[derive(Debug, Default)]
pub(crate) struct Received<'a> {
    /// Number of objects of the scenario, with repetitions.
    pub(crate) objects: usize,
    pub(crate) protobuf_objects: usize,
    /// Calls with a response or an event that could not be decoded.
    pub(crate) undecodable: Vec<&'a Call>,
    /// Calls that got an object in another API version than that of their path, with that version.
    pub(crate) other_versions: Vec<(&'a Call, String)>,
}

impl<'a> Received<'a> {
    /// Adds a response, or the object of an event. It is `Null` if it could not be decoded.
    pub(super) fn add(&mut self, call: &'a Call, document: &Value) {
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
