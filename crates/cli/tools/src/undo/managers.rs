//! The field managers of an object that both the undone changes and other users have edited.

use super::step::Step;
use super::{is_own_manager, rules};
use pintle_meta::value::parse;
use pintle_meta::{Map, Object, Value};
use pintle_schema::managed_fields::{FieldSet, fields_v1};

/// The entries of `object`, if each manager had gained and lost the same fields as in the edit from `before` to `after`.
pub(super) fn with_edit(object: &Value, before: &Value, after: &Value) -> Value {
    let mut entries = object.meta_list("managedFields").to_vec();
    for later in after.meta_list("managedFields") {
        if !entries.iter().any(|entry| is_same(entry, later)) {
            entries.push(later.clone());
        }
    }

    let taken = newly_managed(before, after);
    entries.retain_mut(|entry| {
        let [had, earlier, later] = [object, before, after].map(|version| fields_in(version, entry));
        let lost = earlier.clone().union(taken.clone()).difference(&later);
        let gained = later.difference(&earlier);

        let fields = had.difference(&lost).union(gained);
        rules::set(entry, &["fieldsV1"], fields_v1::to_document(&fields));
        !fields.is_empty()
    });
    Value::from_iter(entries)
}

/// `before` without the values that have got a further manager in `after`. So an apply of the same value counts as an edit.
pub(super) fn without_newly_managed(before: &Value, after: &Value) -> Value {
    let mut object = before.clone();
    remove_values(&mut object, &fields_v1::to_document(&newly_managed(before, after)), &Value::Null);
    object
}

/// `fields` has the form of `fieldsV1`. The fields of `key` stay, because they identify an item of a list.
fn remove_values(part: &mut Value, fields: &Value, key: &Value) {
    for (element, below) in fields.as_map().into_iter().flat_map(Map::iter) {
        match (element.as_str().split_once(':'), &mut *part) {
            (Some(("f", name)), Value::Map(members)) if key.get(name).is_none() => {
                match members.get_mut(name) {
                    Some(member) if !below.is_empty() => remove_values(member, below, &Value::Null),
                    // An empty map may be managed without its members.
                    Some(Value::Map(_)) | None => {}
                    Some(_) => {
                        members.remove(name);
                    }
                }
            }
            (Some(("k", json)), Value::List(items)) => {
                let Ok(key) = parse(json.as_bytes()) else { continue };
                let has_key = |item: &&mut Value| {
                    key.as_map()
                        .is_some_and(|key| key.iter().all(|(name, value)| item[name.as_str()] == *value))
                };
                if let Some(item) = items.make_mut().iter_mut().find(has_key) {
                    remove_values(item, below, &key);
                }
            }
            _ => {}
        }
    }
}

fn newly_managed(before: &Value, after: &Value) -> FieldSet {
    let gained = |entry: &Value| fields_of(entry).difference(&fields_in(before, entry));
    after.meta_list("managedFields").iter().map(gained).fold(FieldSet::new(), FieldSet::union)
}

/// The fields that the manager of `entry` has in an object.
fn fields_in(object: &Value, entry: &Value) -> FieldSet {
    let same = object.meta_list("managedFields").iter().find(|other| is_same(other, entry));
    same.map(fields_of).unwrap_or_default()
}

/// The entries of an object that others have edited since. Several users may share a field manager, as with Helm, so its
/// former entry would lack their fields. Only the fields that were set back return to their former managers.
pub(super) fn with_fields_returned(step: &Step, live: &Value) -> Vec<Value> {
    let is_own = |entry: &Value| is_own_manager(entry.text_at(&["manager"]));
    let (own, mut entries): (Vec<Value>, Vec<Value>) =
        live.meta_list("managedFields").iter().cloned().partition(is_own);
    let set_back = own.iter().map(fields_of).fold(FieldSet::new(), FieldSet::union);

    for former in step.former.object.meta_list("managedFields").iter().filter(|former| !is_own(former)) {
        let mut fields = fields_of(former).intersection(&set_back);
        if fields.is_empty() {
            continue;
        }

        let mut entry = former.clone();
        if let Some(position) = entries.iter().position(|entry| is_same(entry, former)) {
            entry = entries.remove(position);
            fields = fields.union(fields_of(&entry));
        }
        rules::set(&mut entry, &["fieldsV1"], fields_v1::to_document(&fields));
        entries.push(entry);
    }
    entries
}

/// Whether two entries of `managedFields` are those of one manager.
pub(super) fn is_same(left: &Value, right: &Value) -> bool {
    ["manager", "operation", "subresource"].into_iter().all(|field| left[field] == right[field])
}

fn fields_of(entry: &Value) -> FieldSet {
    fields_v1::from_document(&entry["fieldsV1"]).unwrap_or_default()
}
