//! Edits of shared maps and lists: nothing is copied unless a member changes.

use pintle_meta::{List, Map, Str, Value};

/// Change of a member.
pub(crate) enum Edit {
    /// The member stays as it is.
    Keep,
    /// The member is removed.
    Remove,
    /// The member gets another value.
    Replace(Value),
}

impl From<Option<Value>> for Edit {
    fn from(changed: Option<Value>) -> Edit {
        changed.map_or(Edit::Keep, Edit::Replace)
    }
}

/// Copy of `map` with the changes of its members; `None` if there are none.
pub(crate) fn members(map: &Map, mut edit: impl FnMut(&str, &Value) -> Edit) -> Option<Map> {
    let mut copy: Option<Vec<(Str, Value)>> = None;
    for (index, (key, value)) in map.iter().enumerate() {
        let edit = edit(key, value);
        if let (Edit::Keep, None) = (&edit, &copy) {
            continue;
        }

        let kept = || map.iter().take(index).map(|(key, value)| (key.clone(), value.clone())).collect();
        let copy = copy.get_or_insert_with(kept);
        match edit {
            Edit::Keep => copy.push((key.clone(), value.clone())),
            Edit::Remove => {}
            Edit::Replace(value) => copy.push((key.clone(), value)),
        }
    }
    copy.map(|members| members.into_iter().collect())
}

/// Copy of `list` with the changes of its items; `None` if there are none.
pub(crate) fn items(list: &List, mut edit: impl FnMut(&Value) -> Edit) -> Option<List> {
    let mut copy: Option<List> = None;
    for (index, item) in list.iter().enumerate() {
        let edit = edit(item);
        if let (Edit::Keep, None) = (&edit, &copy) {
            continue;
        }

        let copy = copy.get_or_insert_with(|| list[..index].iter().cloned().collect());
        match edit {
            Edit::Keep => copy.push(item.clone()),
            Edit::Remove => {}
            Edit::Replace(item) => copy.push(item),
        }
    }
    copy
}
