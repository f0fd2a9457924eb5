//! What a step has changed in an object. Only the parts that differ are kept, so a small change of a large
//! object is small.

use super::record::Secrecy;
use pintle_meta::value::to_json;
use pintle_meta::{List, Map, ObjectMut, Str, Value};
use std::collections::BTreeMap;

/// Maximum size of the changed parts, before and after together, in bytes of JSON.
const SIZE_MAX: usize = 32 * 1024;
/// Depth from which values are kept whole. Each level compares all below it again.
const DEPTH_MAX: usize = 16;

/// Maps of a Secret whose values are masked. Tools copy the whole Secret to an annotation, such as kubectl's
/// `last-applied-configuration`, and webhooks may copy a value to a label.
const SECRET_MAPS: [&[&str]; 4] =
    [&["data"], &["stringData"], &["metadata", "annotations"], &["metadata", "labels"]];

/// Change of an object, without its managed fields.
#[derive(Debug, PartialEq, Eq)]
pub enum Change {
    /// The parts that differ, as JSON. A changed item of a list is a member such as
    /// `containers[0, name=app]`.
    Parts {
        /// Before the step.
        before: Box<[u8]>,
        /// After the step.
        after: Box<[u8]>,
    },
    /// It is too large to keep.
    TooLarge,
    /// It may contain a secret value.
    Secret,
}

/// Members that differ between two maps.
#[derive(Default)]
struct Difference {
    before: Map,
    after: Map,
}

impl Change {
    /// `None` if the objects are equal.
    pub(super) fn between(before: &Value, after: &Value, secrecy: Secrecy) -> Option<Change> {
        let before = without_managed_fields(before);
        let after = without_managed_fields(after);
        if before == after {
            return None;
        }

        if matches!(secrecy, Secrecy::NoObject | Secrecy::Unknown) {
            return Some(Change::Secret);
        }

        let (before, after) = changed_parts(&before, &after, secrecy == Secrecy::Masked)?;
        let before = to_json(&before);
        let after = to_json(&after);
        if before.len() + after.len() > SIZE_MAX {
            return Some(Change::TooLarge);
        }
        Some(Change::Parts { before: before.into(), after: after.into() })
    }

    pub(super) fn size(&self) -> usize {
        match self {
            Change::Parts { before, after } => before.len() + after.len(),
            Change::TooLarge | Change::Secret => 0,
        }
    }
}

/// The parts of two objects that differ, as in [`Change::Parts`]. `masks_secret` hides the values of a Secret.
/// `None` unless both are maps.
pub fn changed_parts(before: &Value, after: &Value, masks_secret: bool) -> Option<(Value, Value)> {
    let difference = Difference::of(before.as_map()?, after.as_map()?, 0);
    let mut before = Value::Map(difference.before);
    let mut after = Value::Map(difference.after);

    if masks_secret {
        mask_secret(&mut before, "(hidden)");
        mask_secret(&mut after, "(hidden, new)");
    }
    Some((before, after))
}

impl Difference {
    fn of(before: &Map, after: &Map, depth: usize) -> Difference {
        let mut difference = Difference::default();
        let mut unmatched: BTreeMap<&Str, &Value> = after.iter().collect();

        for (key, old) in before.iter() {
            match unmatched.remove(key) {
                Some(new) => difference.add(key, old, new, depth),
                None => difference.before.push(key.clone(), old.clone()),
            }
        }
        for (key, new) in unmatched {
            difference.after.push(key.clone(), new.clone());
        }
        difference
    }

    /// Adds a member that both maps have.
    fn add(&mut self, key: &Str, old: &Value, new: &Value, depth: usize) {
        if old == new {
            return;
        }

        match (old, new) {
            (Value::Map(old), Value::Map(new)) if depth < DEPTH_MAX => {
                let below = Difference::of(old, new, depth + 1);
                self.before.push(key.clone(), below.before.into());
                self.after.push(key.clone(), below.after.into());
            }
            (Value::List(old), Value::List(new)) if depth < DEPTH_MAX && have_same_items(key, old, new) => {
                for (at, (old, new)) in old.iter().zip(new.iter()).enumerate() {
                    self.add(&item_key(key, at, old), old, new, depth + 1);
                }
            }
            _ => {
                self.before.push(key.clone(), old.clone());
                self.after.push(key.clone(), new.clone());
            }
        }
    }
}

/// Whether two lists have maps with the same names in the same order, and their keys stay short.
fn have_same_items(key: &str, old: &List, new: &List) -> bool {
    const KEY_MAX: usize = 64;

    let is_same = |(old, new): (&Value, &Value)| old.as_map().is_some() && old["name"] == new["name"];
    key.len() <= KEY_MAX && old.len() == new.len() && old.iter().zip(new.iter()).all(is_same)
}

fn item_key(list: &str, at: usize, item: &Value) -> Str {
    match item.text_at(&["name"]) {
        "" => format!("{list}[{at}]").into(),
        name => format!("{list}[{at}, name={name}]").into(),
    }
}

fn without_managed_fields(object: &Value) -> Value {
    let mut object = object.clone();
    object.remove_meta("managedFields");
    object
}

/// Replaces the values of a Secret, and of its annotations and labels, by `text`.
pub fn mask_secret(secret: &mut Value, text: &str) {
    for path in SECRET_MAPS {
        if secret.at(path).is_none() {
            continue;
        }

        let Some(members) = secret.entry_at(path).and_then(Value::as_map_mut) else { continue };
        for (_, value) in members.iter_mut() {
            *value = text.into();
        }
    }
}
