//! The field managers of an object that both the undone changes and other users have edited.

use super::step::Step;
use super::{is_own_manager, rules};
use pintle_meta::{Object, Value};
use pintle_schema::managed_fields::{FieldSet, fields_v1};

/// The entries of `object`, if each manager had gained and lost the same fields as in the edit from `before` to `after`.
pub(super) fn with_edit(object: &Value, before: &Value, after: &Value) -> Value {
    let mut entries = object.meta_list("managedFields").to_vec();
    for later in after.meta_list("managedFields") {
        if !entries.iter().any(|entry| is_same(entry, later)) {
            entries.push(later.clone());
        }
    }

    entries.retain_mut(|entry| {
        let [had, earlier, later] = [object, before, after].map(|version| {
            let same = version.meta_list("managedFields").iter().find(|other| is_same(other, entry));
            same.map(fields_of).unwrap_or_default()
        });
        let lost = earlier.clone().difference(&later);
        let gained = later.difference(&earlier);

        let fields = had.difference(&lost).union(gained);
        rules::set(entry, &["fieldsV1"], fields_v1::to_document(&fields));
        !fields.is_empty()
    });
    Value::from_iter(entries)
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
