//! Compares objects field by field, and undoes edits without touching what others have changed since.
//!
//! A field is set back only if nobody else has changed it since, and it still has the value that the edit gave it. For
//! example, if an edit has changed the image and the replicas, and somebody has scaled the Deployment since, only the image
//! is set back.

use super::rules;
use super::step::as_json;
use pintle_meta::value::to_json;
use pintle_meta::{List, Map, Object, ObjectMut, Value};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Most fields that one row names.
const FIELDS_SHOWN: usize = 6;
/// Longest value that a row shows, in characters.
const VALUE_SHOWN: usize = 40;

/// One update of an object.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Edit {
    #[serde(with = "as_json")]
    before: Value,
    #[serde(with = "as_json")]
    after: Value,
    /// Whether it is somebody else's. Its fields then stay, even if they have the values of an undone edit.
    is_kept: bool,
    /// Owner references are never set back. If their owner is gone, the garbage collector would delete the object.
    pub(super) changes_owners: bool,
}

impl Edit {
    pub(super) fn new(before: &Value, after: &Value) -> Edit {
        let is_same_object = before.uid() == after.uid();
        let changes_owners = is_same_object && before.owner_references() != after.owner_references();
        Edit { before: content(before), after: content(after), is_kept: false, changes_owners }
    }

    pub(super) fn kept(self) -> Edit {
        Edit { is_kept: true, changes_owners: false, ..self }
    }
}

/// An object without the fields that no edit is about.
pub(super) fn content(object: &Value) -> Value {
    let mut object = rules::without_server_fields(object);
    object.remove_meta("ownerReferences");
    object.take_at(&["status"]);
    object.take_at(&["apiVersion"]);
    object
}

/// What becomes of a field of an undone edit that somebody else has changed since.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Conflicts {
    Keep,
    Overwrite,
}

/// An object after edits were undone.
pub(super) struct Undone {
    conflicts: Conflicts,
    pub(super) object: Value,
    /// Fields that somebody else has changed since, and whether they have their former value anyway.
    foreign: BTreeMap<String, bool>,
}

impl Undone {
    /// The fields that were not set back, for a row.
    pub(super) fn conflict(&self) -> Option<String> {
        let paths: Vec<String> =
            self.foreign.iter().filter(|(_, is_back)| !**is_back).map(|(path, _)| path.clone()).collect();
        (!paths.is_empty()).then(|| {
            format!(
                "{} stays, because a change that is not selected has set it since; --overwrite sets it back",
                listed(paths)
            )
        })
    }

    /// The value of a field after one edit is undone. `None` stands for an absent field.
    fn field(&mut self, path: &str, [current, before, after]: [Option<&Value>; 3]) -> Option<Value> {
        if is_equal(before, after) {
            return current.cloned();
        }

        let is_foreign = self.foreign.contains_key(path);
        let is_within = |rest: &str| path.is_empty() || rest.is_empty() || rest.starts_with(['.', '[']);
        let has_foreign_part =
            self.foreign.keys().any(|other| other.strip_prefix(path).is_some_and(is_within));
        if !has_foreign_part && is_equal(current, after) {
            return before.cloned();
        }

        // A part that somebody else has removed stays removed.
        if !is_foreign
            && let Some(mut members) = current.and_then(Members::of)
            && let Some([earlier, later]) = members.others([before, after])
            && members.may_be_split([before, after])
        {
            for name in earlier.names_with(&later) {
                let values = [members.get(&name), earlier.get(&name), later.get(&name)];
                let value = self.field(&members.path(path, &name), values);
                members.set(&name, value, earlier.position(&name));
            }
            return Some(members.into_value());
        }

        if self.conflicts == Conflicts::Overwrite {
            return before.cloned();
        }

        // The earliest edit of the field comes last, and knows the value that it should have.
        self.foreign.insert(path.to_owned(), is_equal(current, before));
        current.cloned()
    }
}

/// Undoes edits, which are oldest first, in an object as it is now.
pub(super) fn undo(edits: &[Edit], current: &Value, conflicts: Conflicts) -> Undone {
    let mut undone = Undone { conflicts, object: current.clone(), foreign: BTreeMap::new() };
    for edit in edits.iter().rev().filter(|edit| !edit.is_kept || conflicts == Conflicts::Keep) {
        if edit.is_kept {
            for path in changed_paths(&edit.before, &edit.after) {
                // It becomes a conflict only if an earlier edit has changed this field.
                undone.foreign.entry(path).or_insert(true);
            }
            continue;
        }

        let current = undone.object.clone();
        let object = undone.field("", [Some(&current), Some(&edit.before), Some(&edit.after)]);
        undone.object = object.unwrap_or(current);
    }
    undone
}

/// The fields in which two objects differ, for a row: `spec.replicas: 0 -> 5`. Empty if they are equal.
pub(super) fn changed_fields(from: &Value, to: &Value, shows_values: bool) -> String {
    let mut fields = Vec::new();
    collect_changes("", Some(from), Some(to), shows_values, &mut fields);
    listed(fields)
}

/// The paths of all fields in which two objects differ.
fn changed_paths(from: &Value, to: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    collect_changes("", Some(from), Some(to), false, &mut paths);
    paths
}

fn collect_changes(
    path: &str,
    from: Option<&Value>,
    to: Option<&Value>,
    shows_values: bool,
    fields: &mut Vec<String>,
) {
    if is_equal(from, to) {
        return;
    }

    if let Some(members) = from.or(to).and_then(Members::of)
        && let Some([earlier, later]) = members.others([from, to])
    {
        let count = fields.len();
        for name in earlier.names_with(&later) {
            collect_changes(
                &members.path(path, &name),
                earlier.get(&name),
                later.get(&name),
                shows_values,
                fields,
            );
        }
        // Otherwise only the order of a list differs.
        if fields.len() > count {
            return;
        }
    }

    match (short_text(from), short_text(to)) {
        (Some(from), Some(to)) if shows_values => fields.push(format!("{path}: {from} -> {to}")),
        _ => fields.push(path.to_owned()),
    }
}

fn short_text(value: Option<&Value>) -> Option<String> {
    let Some(value) = value else { return Some("none".to_owned()) };
    let text = String::from_utf8_lossy(&to_json(value)).into_owned();
    (text.chars().count() <= VALUE_SHOWN).then_some(text)
}

/// The first few names, and the number of the others.
pub(super) fn listed(mut fields: Vec<String>) -> String {
    if fields.len() > FIELDS_SHOWN {
        let more = fields.split_off(FIELDS_SHOWN).len();
        fields.push(format!("and {more} more"));
    }
    fields.join(", ")
}

/// Null is the same as absent.
fn is_equal(left: Option<&Value>, right: Option<&Value>) -> bool {
    left.filter(|value| !value.is_null()) == right.filter(|value| !value.is_null())
}

/// The parts of a map, or of a list whose items have different names, such as containers.
struct Members {
    is_list: bool,
    entries: Vec<(String, Value)>,
}

impl Members {
    fn of(value: &Value) -> Option<Members> {
        if let Some(map) = value.as_map() {
            let entries = map.iter().map(|(name, member)| (name.to_string(), member.clone())).collect();
            return Some(Members { is_list: false, entries });
        }

        let named = |item: &Value| Some((item.get("name")?.as_str()?.to_owned(), item.clone()));
        let entries: Vec<(String, Value)> = value.as_list()?.iter().map(named).collect::<Option<_>>()?;
        let names: BTreeSet<&String> = entries.iter().map(|(name, _)| name).collect();
        (names.len() == entries.len()).then_some(Members { is_list: true, entries })
    }

    /// The members of two other values, if they are of the same form. An absent value has none.
    fn others(&self, values: [Option<&Value>; 2]) -> Option<[Members; 2]> {
        let of = |value: Option<&Value>| match value.filter(|value| !value.is_null()) {
            Some(value) => Members::of(value).filter(|members| members.is_list == self.is_list),
            None => Some(Members { is_list: self.is_list, entries: Vec::new() }),
        };
        Some([of(values[0])?, of(values[1])?])
    }

    /// An item that an edit has added or removed as a whole is not undone in parts: half a container is no container.
    /// Neither is a new order of a list.
    fn may_be_split(&self, values: [Option<&Value>; 2]) -> bool {
        let is_item = !self.is_list && self.get("name").is_some_and(|name| name.as_str().is_some());
        let is_reordered = self.others(values).is_some_and(|[earlier, later]| {
            let common = |first: &Members, second: &Members| -> Vec<String> {
                first
                    .entries
                    .iter()
                    .map(|(name, _)| name.clone())
                    .filter(|name| second.get(name).is_some())
                    .collect()
            };
            self.is_list && common(&earlier, &later) != common(&later, &earlier)
        });
        !(is_reordered || (is_item && values.contains(&None)))
    }

    fn names_with(&self, other: &Members) -> Vec<String> {
        let added = other.entries.iter().filter(|(name, _)| self.get(name).is_none());
        self.entries.iter().chain(added).map(|(name, _)| name.clone()).collect()
    }

    fn position(&self, name: &str) -> Option<usize> {
        // The keys of a large map are nearly always sorted.
        let sorted = self.entries.binary_search_by(|(other, _)| other.as_str().cmp(name)).ok();
        sorted.or_else(|| self.entries.iter().position(|(other, _)| other == name))
    }

    fn get(&self, name: &str) -> Option<&Value> {
        self.position(name).map(|index| &self.entries[index].1)
    }

    /// A new member is inserted at `position`, because the order of containers and variables matters.
    fn set(&mut self, name: &str, value: Option<Value>, position: Option<usize>) {
        let index = self.position(name);
        if let Some(index) = index {
            self.entries.remove(index);
        }
        if let Some(value) = value {
            let index = index.or(position).unwrap_or(usize::MAX).min(self.entries.len());
            self.entries.insert(index, (name.to_owned(), value));
        }
    }

    fn path(&self, parent: &str, name: &str) -> String {
        match (self.is_list, parent) {
            (true, _) => format!("{parent}[{name}]"),
            (false, "") => name.to_owned(),
            (false, _) => format!("{parent}.{name}"),
        }
    }

    fn into_value(self) -> Value {
        if self.is_list {
            return self.entries.into_iter().map(|(_, item)| item).collect::<List>().into();
        }
        self.entries.into_iter().map(|(name, member)| (name.into(), member)).collect::<Map>().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    fn object(json: &str) -> Value {
        parse(json.replace('\'', "\"").as_bytes()).unwrap()
    }

    /// The result of undoing edits, each a pair of versions, and the conflict.
    fn undone(edits: &[[&str; 2]], current: &str) -> (Value, Option<String>) {
        let edits: Vec<Edit> =
            edits.iter().map(|[before, after]| Edit::new(&object(before), &object(after))).collect();
        let undone = undo(&edits, &object(current), Conflicts::Keep);
        (undone.object.clone(), undone.conflict())
    }

    #[test]
    fn only_fields_that_nobody_else_has_changed_are_set_back() {
        let before = "{'replicas':5,'containers':[{'name':'a','image':'1'},{'name':'b'}]}";
        let after = "{'replicas':0,'containers':[{'name':'a','image':'2'}],'paused':true}";
        let current =
            "{'replicas':2,'containers':[{'name':'a','image':'2','tty':true},{'name':'c'}],'paused':true}";

        let (result, conflict) = undone(&[[before, after]], current);

        let expected =
            "{'replicas':2,'containers':[{'name':'a','image':'1','tty':true},{'name':'b'},{'name':'c'}]}";
        assert_eq!(result, object(expected));
        assert!(conflict.unwrap().starts_with("replicas stays, because a change that is not selected"));
    }

    #[test]
    fn overwriting_sets_back_the_fields_of_the_edit_and_no_others() {
        let edit = Edit::new(&object("{'a':1,'b':1}"), &object("{'a':2,'b':1}"));
        let later = Edit::new(&object("{'a':2,'b':1}"), &object("{'a':3,'b':3}")).kept();

        let undone = undo(&[edit, later], &object("{'a':3,'b':3}"), Conflicts::Overwrite);
        assert_eq!((undone.conflict(), undone.object), (None, object("{'a':1,'b':3}")));
    }

    #[test]
    fn second_run_finds_nothing_to_do() {
        let edits = [["{'a':1}", "{'a':2}"], ["{'a':2}", "{'a':3,'b':{'c':1}}"]];

        assert_eq!(undone(&edits, "{'a':3,'b':{'c':1}}"), (object("{'a':1}"), None));
        assert_eq!(undone(&edits, "{'a':1}"), (object("{'a':1}"), None));
    }

    #[test]
    fn change_of_somebody_else_between_or_after_two_edits_stays() {
        let (between, conflict) = undone(&[["{'a':1}", "{'a':2}"], ["{'a':7}", "{'a':3}"]], "{'a':3}");
        assert_eq!((between, conflict.is_some()), (object("{'a':7}"), true));

        let (after, conflict) = undone(&[["{'a':1}", "{'a':2}"], ["{'a':2}", "{'a':3}"]], "{'a':2}");
        assert_eq!((after, conflict.is_some()), (object("{'a':2}"), true));
    }

    #[test]
    fn field_returns_to_the_last_value_that_a_kept_edit_gave_it() {
        let version = |value: u32| object(&format!("{{'data':{{'a':{value}}}}}"));

        // All histories of four edits with three values, and all choices of the undone ones.
        for history in 0..16_u32 {
            for choice in 0..16_u32 {
                let mut edits = Vec::new();
                let mut value = 0;
                let mut expected = 0;
                for position in 0..4 {
                    let next = (value + 1 + ((history >> position) & 1)) % 3;
                    let edit = Edit::new(&version(value), &version(next));
                    if (choice >> position) & 1 == 0 {
                        edits.push(edit);
                    } else {
                        edits.push(edit.kept());
                        expected = next;
                    }
                    value = next;
                }
                assert_eq!(
                    undo(&edits, &version(value), Conflicts::Keep).object,
                    version(expected),
                    "{history:04b} {choice:04b}"
                );
            }
        }
    }

    #[test]
    fn conflict_does_not_spread_to_a_field_whose_name_begins_it() {
        let edits = [["{'host':1}", "{'host':2}"], ["{'hostname':1}", "{'hostname':2}"]];
        assert_eq!(undone(&edits, "{'host':2,'hostname':3}").0, object("{'host':1,'hostname':3}"));
    }

    #[test]
    fn added_item_that_somebody_else_has_changed_stays_whole() {
        let current = "{'c':[{'name':'a','image':'1','tty':true}]}";
        let (result, conflict) = undone(&[["{'c':[]}", "{'c':[{'name':'a','image':'1'}]}"]], current);
        assert_eq!((result, conflict.is_some()), (object(current), true));
    }

    #[test]
    fn values_are_shown_only_on_request() {
        let from = object("{'data':{'key':'old'}}");
        let to = object("{'data':{'key':'new'}}");
        assert_eq!(changed_fields(&from, &to, true), r#"data.key: "old" -> "new""#);
        assert_eq!(changed_fields(&from, &to, false), "data.key");
    }
}
