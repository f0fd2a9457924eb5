//! `Value`: the type of documents in all requests.
//!
//! Containers are shared and copied on write. A clone only increments a counter, and an edit copies only the containers
//! that lead to it. Trees of any depth are dropped with a small stack. Numbers are as in Go: integers that fit in an
//! i64 are `Int`, all others are `Float`.

mod go_json;
mod json;
mod key_tree;
mod list;
mod lossy;
mod map;
mod print;
mod reader;
mod release;
mod words;

pub use ecow::EcoString as Str;
pub use go_json::syntax_error;
pub use json::{
    DEPTH_MAX, ParseError, STACK_SIZE, STORED_DEPTH_MAX, check_depth, parse, parse_regular,
    replace_invalid_text,
};
pub use list::List;
pub use lossy::{Lossy, Original, lossy_text};
pub use map::Map;
pub use print::{
    INDENTED_LEVELS_MAX, float_text, to_json, to_pretty_json, write_json, write_json_string, write_json_text,
    write_json_utf8,
};
pub use reader::JsonReader;
pub use words::same_text;

/// A JSON document, or a part of one.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Value {
    /// JSON `null`, which is Go's nil.
    #[default]
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// An integer that fits in an i64.
    Int(i64),
    /// Any other number.
    Float(f64),
    /// A number in raw JSON as it is written there, such as `1.0`, or one with more digits than a float has.
    Number(Str),
    /// Text. Short strings are stored inline, longer ones are shared.
    String(Str),
    /// Text in a built-in object that stands for something else, such as invalid UTF-8. So code that looks for
    /// strings there uses [`Value::as_str`], or matches on [`Value::plain`].
    Lossy(std::sync::Arc<Lossy>),
    /// An ordered list.
    List(List),
    /// A map: in the order of declaration for Go structs, sorted for Go maps.
    Map(Map),
}

impl Value {
    /// An empty map.
    pub fn map() -> Value {
        Value::Map(Map::new())
    }

    /// Whether this is `Null`.
    #[inline]
    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null)
    }

    /// The text, if this is a string.
    #[inline]
    pub fn as_str(&self) -> Option<&str> {
        match self.plain() {
            Value::String(text) => Some(text),
            _ => None,
        }
    }

    /// The integer, if this is one.
    #[inline]
    pub fn as_int(&self) -> Option<i64> {
        match self {
            Value::Int(number) => Some(*number),
            _ => None,
        }
    }

    /// The boolean, if this is one.
    #[inline]
    pub fn as_bool(&self) -> Option<bool> {
        match self {
            Value::Bool(flag) => Some(*flag),
            _ => None,
        }
    }

    /// The list, if this is one.
    #[inline]
    pub fn as_list(&self) -> Option<&List> {
        match self {
            Value::List(list) => Some(list),
            _ => None,
        }
    }

    /// The map, if this is one.
    #[inline]
    pub fn as_map(&self) -> Option<&Map> {
        match self {
            Value::Map(map) => Some(map),
            _ => None,
        }
    }

    /// The map for editing, if this is one.
    pub fn as_map_mut(&mut self) -> Option<&mut Map> {
        match self {
            Value::Map(map) => Some(map),
            _ => None,
        }
    }

    /// The list for editing, if this is one.
    pub fn as_list_mut(&mut self) -> Option<&mut List> {
        match self {
            Value::List(list) => Some(list),
            _ => None,
        }
    }

    /// The entry `key`, if this is a map that contains it.
    #[inline]
    pub fn get(&self, key: &str) -> Option<&Value> {
        self.as_map()?.get(key)
    }

    /// The value at the path `keys`.
    #[inline]
    pub fn at(&self, keys: &[&str]) -> Option<&Value> {
        keys.iter().try_fold(self, |value, key| value.get(key))
    }

    /// The text at the path `keys`. Absent text is empty, like Go's zero value.
    pub fn text_at(&self, keys: &[&str]) -> &str {
        self.at(keys).and_then(Value::as_str).unwrap_or_default()
    }

    /// The items of the list at the path `keys`. An absent list is empty, like Go's zero value.
    pub fn items_at(&self, keys: &[&str]) -> &[Value] {
        self.at(keys).and_then(Value::as_list).map_or(&[], |list| list)
    }

    /// The texts in the list at the path `keys`.
    pub fn texts_at<'a>(&'a self, keys: &[&str]) -> impl Iterator<Item = &'a str> + Clone + use<'a> {
        self.items_at(keys).iter().filter_map(Value::as_str)
    }

    /// The value at the path `keys` for editing. Creates the maps on the path where they are absent or null. `None`
    /// when the path contains another type than a map.
    pub fn entry_at(&mut self, keys: &[&str]) -> Option<&mut Value> {
        keys.iter().try_fold(self, |value, key| {
            if value.is_null() {
                *value = Value::map();
            }
            Some(value.as_map_mut()?.entry(key))
        })
    }

    /// Removes the value at the path `keys` and returns it.
    pub fn take_at(&mut self, keys: &[&str]) -> Option<Value> {
        let (last, path) = keys.split_last()?;
        // Maps stay shared if there is nothing to remove.
        self.at(keys)?;

        let mut value = self;
        for key in path {
            value = value.as_map_mut()?.get_mut(key)?;
        }
        value.as_map_mut()?.remove(last)
    }

    /// Whether Go's `omitempty` would omit this value: false, 0, "", nil or an empty container. Go never omits a
    /// struct, so this must not be called for a struct.
    #[inline]
    pub fn is_empty(&self) -> bool {
        match self {
            Value::Null => true,
            Value::Bool(flag) => !flag,
            Value::Int(number) => *number == 0,
            Value::Float(number) => *number == 0.0,
            Value::Number(_) | Value::Lossy(_) => false,
            Value::String(text) => text.is_empty(),
            Value::List(list) => list.is_empty(),
            Value::Map(map) => map.is_empty(),
        }
    }

    /// Whether `other` can replace this value without any effect. Containers are only compared by their addresses.
    pub fn is_identical(&self, other: &Value) -> bool {
        match (self, other) {
            (Value::Map(map), Value::Map(other)) => map.shares(other),
            (Value::List(list), Value::List(other)) => list.shares(other),
            (Value::Float(number), Value::Float(other)) => number.to_bits() == other.to_bits(),
            _ => self == other,
        }
    }

    /// Whether the value has at most `levels` nested containers. The recursion is no deeper than that.
    pub fn nests_within(&self, levels: usize) -> bool {
        match self {
            Value::List(list) => levels > 0 && list.iter().all(|item| item.nests_within(levels - 1)),
            Value::Map(map) => map.nests_within(levels),
            _ => true,
        }
    }

    /// Go type of this value in an unstructured object.
    pub fn go_type(&self) -> &'static str {
        match self {
            Value::Null => "<nil>",
            Value::Bool(_) => "bool",
            Value::Int(_) => "int64",
            Value::Float(_) | Value::Number(_) => "float64",
            Value::String(_) | Value::Lossy(_) => "string",
            Value::List(_) => "[]interface {}",
            Value::Map(_) => "map[string]interface {}",
        }
    }

    /// The name of this value's type in the errors of Go's JSON decoder.
    pub fn json_kind(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Bool(_) => "bool",
            Value::Int(_) | Value::Float(_) | Value::Number(_) => "number",
            Value::String(_) | Value::Lossy(_) => "string",
            Value::List(_) => "array",
            Value::Map(_) => "object",
        }
    }
}

impl From<bool> for Value {
    fn from(flag: bool) -> Value {
        Value::Bool(flag)
    }
}

impl From<i64> for Value {
    fn from(number: i64) -> Value {
        Value::Int(number)
    }
}

impl From<&str> for Value {
    #[inline]
    fn from(text: &str) -> Value {
        Value::String(Str::from(text))
    }
}

impl From<String> for Value {
    fn from(text: String) -> Value {
        Value::String(Str::from(text))
    }
}

impl From<Str> for Value {
    fn from(text: Str) -> Value {
        Value::String(text)
    }
}

impl From<Map> for Value {
    fn from(map: Map) -> Value {
        Value::Map(map)
    }
}

impl From<List> for Value {
    fn from(list: List) -> Value {
        Value::List(list)
    }
}

impl<const N: usize> From<[(&str, Value); N]> for Value {
    fn from(entries: [(&str, Value); N]) -> Value {
        Value::Map(entries.into_iter().map(|(key, value)| (Str::from(key), value)).collect())
    }
}

impl FromIterator<Value> for Value {
    fn from_iter<I: IntoIterator<Item = Value>>(items: I) -> Value {
        Value::List(items.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clone_is_not_changed_by_edits_of_the_original() {
        let mut pod = parse(br#"{"metadata":{"labels":{"a":"1"}}}"#).unwrap();
        let before = pod.clone();
        *pod.entry_at(&["metadata", "labels", "a"]).unwrap() = "2".into();

        assert_eq!(before.text_at(&["metadata", "labels", "a"]), "1");
        assert_eq!(pod.text_at(&["metadata", "labels", "a"]), "2");
    }

    #[test]
    fn deep_trees_drop_on_a_small_stack() {
        let build_and_drop = || {
            let mut value = Value::Int(1);
            for turn in 0..200_000 {
                value = match turn % 2 {
                    0 => [value].into_iter().collect(),
                    _ => Value::from([("k", value)]),
                };
            }
            drop(value);
        };
        std::thread::Builder::new().stack_size(64 << 10).spawn(build_and_drop).unwrap().join().unwrap();
    }

    #[test]
    fn a_value_stays_small() {
        assert_eq!(size_of::<Value>(), 24);
    }
}
