//! Objects as Go prints them. The canonical form keeps a few empty lists and maps because validation tells
//! them from missing ones; policies and webhooks never see those.

use pintle_meta::{Map, Value};
use pintle_schema::types::Omit;
use pintle_schema::{Struct, Type};

/// `object` without the empty members that Go omits.
pub(super) fn printed(schema: &Struct, object: &Value) -> Value {
    let changed = object.as_map().and_then(|members| of_struct(schema, members));
    changed.map_or_else(|| object.clone(), Value::Map)
}

/// `None` if nothing changes.
fn of_struct(ty: &Struct, members: &Map) -> Option<Map> {
    let is_omitted = |name: &str, value: &Value| {
        value.is_empty() && ty.field(name).is_some_and(|(_, field)| field.omit == Omit::Nil)
    };

    let mut changed = members.replaced(|name, value| {
        let (_, field) = ty.field(name)?;
        of_value(&field.ty, value)
    });
    if members.iter().any(|(name, value)| is_omitted(name, value)) {
        let changed = changed.get_or_insert_with(|| members.clone());
        changed.retain(|name, value| !is_omitted(name, value));
    }
    changed
}

fn of_value(ty: &Type, value: &Value) -> Option<Value> {
    match (ty, value) {
        (Type::Struct(ty), Value::Map(members)) => of_struct(ty, members).map(Value::Map),
        (Type::List(list), Value::List(items)) => {
            items.replaced(|item| of_value(&list.item, item)).map(Value::List)
        }
        _ => None,
    }
}
