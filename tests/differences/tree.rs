//! Positions in a document, and edits at them.

use pintle_meta::Value;
use pintle_meta::value::to_json;

/// Keys and list indexes that lead from the root of a document to a value.
pub(crate) type Path = Vec<String>;

/// Entries of a map, or items of a list with their indexes.
pub(crate) fn children(value: &Value) -> Vec<(String, &Value)> {
    match value {
        Value::Map(map) => map.iter().map(|(key, child)| (key.to_string(), child)).collect(),
        Value::List(list) => list.iter().enumerate().map(|(index, item)| (index.to_string(), item)).collect(),
        _ => Vec::new(),
    }
}

/// Paths of all values below the root. A container comes before its content, and a list item before the earlier
/// ones, so that removing a value changes no path that follows, but for those of its content.
pub(crate) fn paths(root: &Value) -> Vec<Path> {
    let mut all = Vec::new();
    for (key, child) in children(root).into_iter().rev() {
        all.push(vec![key.clone()]);
        for mut path in paths(child) {
            path.insert(0, key.clone());
            all.push(path);
        }
    }
    all
}

pub(crate) fn get_mut<'a>(root: &'a mut Value, path: &[String]) -> Option<&'a mut Value> {
    path.iter().try_fold(root, |value, key| match value {
        Value::Map(map) => map.get_mut(key),
        Value::List(list) => list.get_mut(key.parse().ok()?),
        _ => None,
    })
}

pub(crate) fn remove(root: &mut Value, path: &[String]) -> Option<Value> {
    let (key, parent) = path.split_last()?;
    match get_mut(root, parent)? {
        Value::Map(map) => map.remove(key),
        Value::List(list) => {
            let index = key.parse::<usize>().ok().filter(|index| *index < list.len())?;
            Some(list.remove(index))
        }
        _ => None,
    }
}

/// Sets the value at a path of keys, and replaces whatever is in the way.
pub(crate) fn set(root: &mut Value, keys: &[&str], value: impl Into<Value>) {
    let Some((key, rest)) = keys.split_first() else {
        *root = value.into();
        return;
    };
    if root.as_map().is_none() {
        *root = Value::map();
    }
    if let Some(map) = root.as_map_mut() {
        set(map.entry(key), rest, value);
    }
}

/// Compact JSON.
pub(crate) fn json(value: &Value) -> String {
    String::from_utf8_lossy(&to_json(value)).into_owned()
}
