//! Maps that keep the JSON or the bytes from which they were decoded.

use super::{Content, Decoded, Map, Source};
use crate::value::json::read_object;
use crate::value::key_tree::KeyTree;
use crate::value::{Str, Value, lossy_text};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

impl Map {
    /// A map that keeps `json` as text until its entries are needed. `None` unless `json` is an object that only
    /// contains objects, is not empty, and is what printing the map gives.
    pub fn from_key_tree(json: &[u8]) -> Option<Map> {
        let (map, length) = Map::from_key_tree_at_start(json)?;
        if length == json.len() { Some(map) } else { None }
    }

    /// [`Map::from_key_tree`] for the start of `json`, with the length of that text.
    pub(in crate::value) fn from_key_tree_at_start(json: &[u8]) -> Option<(Map, usize)> {
        let tree = KeyTree::read(json)?;
        let length = tree.json().len();
        Some((Map(Content::Json(Arc::new(tree))), length))
    }

    /// The map of a JSON object that the caller has printed, kept as text if [`Map::from_key_tree`] accepts it.
    ///
    /// # Panics
    /// If `json` is not a JSON object.
    pub fn from_printed(json: &[u8]) -> Map {
        Map::from_key_tree(json).unwrap_or_else(|| read_object(json))
    }

    /// The compact JSON of a map that is kept as text. Code that visits whole documents uses it to avoid parsing.
    #[inline]
    pub fn as_json(&self) -> Option<&[u8]> {
        self.key_tree().map(KeyTree::json)
    }

    /// Whether the map is kept as text in which the keys of each object are sorted.
    pub fn is_sorted_json(&self) -> bool {
        self.key_tree().is_some_and(KeyTree::is_sorted)
    }

    /// This map, which was parsed from `json`, with that text as its [`Map::raw_json`].
    #[must_use]
    pub fn with_raw_json(self, json: &[u8]) -> Map {
        self.with_source(Source::RawJson(json.into()))
    }

    /// The text of a RawExtension as its client wrote it, until the map is edited. It may have white space, duplicate
    /// keys and invalid characters. Comparisons ignore it.
    #[inline]
    pub fn raw_json(&self) -> Option<&[u8]> {
        match self.source()? {
            Source::RawJson(json) => Some(json),
            Source::Keys(_) => None,
        }
    }

    /// The entries alone, without any text or bytes that the map keeps.
    #[cold]
    pub fn parsed(&self) -> &Map {
        match &self.0 {
            Content::Entries { .. } => self,
            Content::Json(tree) => tree.parsed(),
            Content::Decoded(decoded) => &decoded.map,
        }
    }

    /// A sorted map whose keys are Go strings. Invalid bytes read as U+FFFD. A key that would then equal another one
    /// gets a number at its end, so that no entry is lost or hidden from validation.
    pub fn from_byte_keys(entries: BTreeMap<&[u8], Value>) -> Map {
        let mut by_text = BTreeMap::new();
        let mut invalid = Vec::new();
        for (bytes, value) in entries {
            if let Ok(key) = std::str::from_utf8(bytes) {
                by_text.insert(Str::from(key), value);
            } else {
                invalid.push((bytes, value));
            }
        }

        let mut keys = HashMap::new();
        let mut number = 0usize;
        for (bytes, value) in invalid {
            let text = lossy_text(bytes);
            let mut key = text.clone();
            while by_text.contains_key(&key) {
                number += 1;
                key = format!("{text}{number}").into();
            }
            by_text.insert(key.clone(), value);
            keys.insert(key, bytes.into());
        }

        let map = Map::from_unique(by_text.into_iter());
        if keys.is_empty() { map } else { map.with_source(Source::Keys(keys)) }
    }

    /// The bytes that Go has for `key`.
    #[inline]
    pub fn key_bytes<'a>(&'a self, key: &'a str) -> &'a [u8] {
        match self.source() {
            Some(Source::Keys(keys)) if let Some(bytes) = keys.get(key) => bytes,
            _ => key.as_bytes(),
        }
    }

    /// This map with the [`Map::key_bytes`] of `other`, from which it was rebuilt.
    #[must_use]
    pub fn with_key_bytes_of(self, other: &Map) -> Map {
        match other.source() {
            Some(keys @ Source::Keys(_)) => self.with_source(keys.clone()),
            Some(Source::RawJson(_)) | None => self,
        }
    }

    #[inline]
    pub(super) fn key_tree(&self) -> Option<&KeyTree> {
        match &self.0 {
            Content::Entries { .. } | Content::Decoded(_) => None,
            Content::Json(tree) => Some(tree),
        }
    }

    /// Drops the JSON, which an edit makes wrong, and returns the map that has the entries. The bytes of keys stay.
    #[cold]
    pub(super) fn without_text(&mut self) -> &mut Map {
        if !matches!(self.source(), Some(Source::Keys(_))) {
            *self = self.parsed().clone();
            return self;
        }

        let Content::Decoded(decoded) = &mut self.0 else { unreachable!("it has a source") };
        &mut Arc::make_mut(decoded).map
    }

    #[inline]
    fn source(&self) -> Option<&Source> {
        match &self.0 {
            Content::Decoded(decoded) => Some(&decoded.source),
            Content::Entries { .. } | Content::Json(_) => None,
        }
    }

    fn with_source(self, source: Source) -> Map {
        Map(Content::Decoded(Arc::new(Decoded { map: self.parsed().clone(), source })))
    }
}
