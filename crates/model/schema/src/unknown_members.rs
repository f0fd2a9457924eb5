//! Unknown members of objects that are stored as JSON. An update keeps them by the rules of `protobuf/keep.rs`.

use crate::decode;
use crate::types::{ListMarker, ListType, Struct, Type};
use pintle_meta::Value;
use pintle_meta::value::to_json;
use std::collections::HashMap;

/// Copies the members that `ty` lacks from `old` to `new`, also in the structs and list items that both have.
pub(crate) fn copy(ty: &Struct, old: &Value, new: &mut Value) {
    let (Value::Map(old), Value::Map(new)) = (old, new) else { return };

    for (name, old_member) in old.iter() {
        let Some((_, field)) = ty.field(name) else {
            new.insert(name.clone(), old_member.clone());
            continue;
        };

        match (&field.ty, new.get_mut(name)) {
            (Type::Struct(inner), Some(member)) => copy(inner, old_member, member),
            (Type::List(list), Some(Value::List(items))) => {
                copy_into_items(list, old_member.items_at(&[]), items.make_mut());
            }
            _ => {}
        }
    }
}

fn copy_into_items(list: &ListType, old: &[Value], new: &mut [Value]) {
    let Some(ty) = list.item.as_struct() else { return };
    let earlier: HashMap<Vec<u8>, &Value> =
        old.iter().filter_map(|item| Some((identity(list, ty, item)?, item))).collect();

    for item in new {
        if let Some(old_item) = identity(list, ty, item).and_then(|identity| earlier.get(&identity)) {
            copy(ty, old_item, item);
        }
    }
}

/// Keys of an item, or all its known members if the list has no keys.
fn identity(list: &ListType, ty: &Struct, item: &Value) -> Option<Vec<u8>> {
    let identity: Value = match &list.list_marker {
        ListMarker::Map(keys) => keys.iter().map(|key| item[key.as_str()].clone()).collect(),
        ListMarker::Unset | ListMarker::Atomic | ListMarker::Set => {
            decode::value(item.clone(), ty).ok()?.value
        }
    };
    Some(to_json(&identity))
}
