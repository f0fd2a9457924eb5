//! Server-side apply.

use super::patches::text;
use pintle_meta::{Map, Object, ObjectMut, Str, Value};
use pintle_samples::documents::Choices;
use pintle_samples::object::{Kind, NOW};
use pintle_samples::ownership;
use pintle_schema::managed_fields::{FieldSet, ManagedFields, PathElement, fields_of};
use pintle_schema::types::{ListMarker, MapMarker};
use pintle_schema::{Struct, Type};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::BTreeMap;

fn bytes() -> impl Strategy<Value = Vec<u8>> {
    vec(any::<u8>(), 0..300)
}

/// JSON without times: nothing is written when only they change.
fn without_times(object: &Value) -> String {
    text(object).replace(&format!(r#""time":"{NOW}","#), "")
}

/// Managed leaf fields that do not exist. A struct may be removed with all its members, and stay in the managed fields
/// of the manager that set it first.
fn absent(kind: &Kind, object: &Value) -> Vec<String> {
    let mut found = Vec::new();
    for (manager, owned) in &ManagedFields::of(object).0 {
        owned.fields.each_path(&mut |path| {
            if ownership::value_at(object, path).is_none() && is_leaf(kind.schema(), path) {
                let path: String = path.iter().map(ToString::to_string).collect();
                found.push(format!("{} manages {path}, which does not exist", manager.name));
            }
        });
    }
    found
}

fn is_leaf(schema: &Struct, path: &[PathElement]) -> bool {
    let Some((PathElement::Field(first), rest)) = path.split_first() else { return true };
    let first = schema.field(first).map(|(_, field)| &field.ty);
    let end = rest.iter().try_fold(first, |ty, element| match (ty?, element) {
        (Type::Struct(ty), PathElement::Field(name)) => Some(ty.field(name).map(|(_, field)| &field.ty)),
        (Type::Map(ty), PathElement::Field(_)) => Some(Some(&ty.value)),
        (Type::List(ty), _) => Some(Some(&ty.item)),
        _ => None,
    });
    !matches!(end, Some(Some(Type::Struct(_) | Type::Map(_) | Type::List(_))))
}

proptest! {
    #![proptest_config(super::config())]

    #[test]
    fn second_apply_changes_nothing(bytes in bytes(), force in any::<bool>()) {
        let mut choices = Choices(&bytes);
        let kind = Kind::chosen(&mut choices);
        let config = kind.document(&mut choices);
        let live = kind.created(kind.document(&mut choices), "creator");

        for live in [kind.nothing(), live] {
            let once = kind.applied(&live, &config, "applier", true).unwrap();
            let twice = kind.applied(&once, &config, "applier", force).unwrap();
            prop_assert_eq!(without_times(&twice), without_times(&once));
        }
    }

    #[test]
    fn managed_fields_exist_in_the_object(bytes in bytes()) {
        let mut choices = Choices(&bytes);
        // The strategies of some kinds derive one member from another.
        let kind = Kind::chosen(&mut choices).without_defaults();
        let mut object = kind.created(kind.full_document(&mut choices), "creator");
        prop_assert_eq!(absent(&kind, &object), Vec::<String>::new());

        for manager in ["a", "b", "a", "c", "b"] {
            let document = kind.full_document(&mut choices);
            object = match choices.below(3) {
                0 => kind.updated(&object, document, manager),
                1 => kind.applied(&object, &document, manager, true).unwrap(),
                _ => kind.applied(&object, &document, manager, false).unwrap_or(object),
            };
            let absent: Vec<String> = absent(&kind, &object);
            prop_assert!(absent.is_empty(), "{absent:?} of {}", text(&object));
        }
    }

    #[test]
    fn apply_removes_omitted_fields_without_other_managers(bytes in bytes()) {
        let mut choices = Choices(&bytes);
        let kind = Kind::chosen(&mut choices).without_defaults();
        let config = kind.full_document(&mut choices);
        let bare = kind.document(&mut Choices(&[]));

        let once = kind.applied(&kind.nothing(), &config, "applier", false).unwrap();
        let after = kind.applied(&once, &bare, "applier", false).unwrap();
        let fresh = kind.applied(&kind.nothing(), &bare, "applier", false).unwrap();
        prop_assert_eq!(without_managed_fields(after), without_managed_fields(fresh));
    }

    #[test]
    fn applies_of_disjoint_fields_commute(bytes in bytes()) {
        let mut choices = Choices(&bytes);
        let kind = Kind::chosen(&mut choices).without_defaults();
        let one = kind.full_document(&mut choices);
        let other = kind.full_document(&mut choices);
        let other = without(kind.schema(), &other, &one);

        let both = |first: (&str, &Value), second: (&str, &Value)| {
            let object = kind.applied(&kind.nothing(), first.1, first.0, false).unwrap();
            kind.applied(&object, second.1, second.0, false)
                .map_err(|error| TestCaseError::fail(format!("{error}: {} and {}", text(first.1), text(second.1))))
        };
        let ab = both(("a", &one), ("b", &other))?;
        let ba = both(("b", &other), ("a", &one))?;

        prop_assert_eq!(fields_by_manager(&ab), fields_by_manager(&ba));
        let in_order = |object| text(&in_order(kind.schema(), without_managed_fields(object)));
        prop_assert_eq!(in_order(ab), in_order(ba));
    }

    #[test]
    fn forced_apply_sets_all_its_fields(bytes in bytes()) {
        let mut choices = Choices(&bytes);
        let kind = Kind::chosen(&mut choices).without_defaults();
        let config = kind.full_document(&mut choices);
        let live = kind.created(kind.full_document(&mut choices), "creator");

        let object = kind.applied(&live, &config, "applier", true).unwrap();
        let missing =
            ownership::set_but_not_owned(kind.schema(), &config, &object, "applier", &FieldSet::new());
        prop_assert!(missing.is_empty(), "{missing:?} of {}", text(&object));

        let wanted = kind.normal(config.clone());
        fields_of(kind.schema(), &config).each_path(&mut |path| {
            let expected = ownership::value_at(&wanted, path);
            let actual = ownership::value_at(&object, path);
            let is_scalar = |value: &Value| value.as_map().is_none() && value.as_list().is_none();
            assert!(expected == actual || !expected.is_some_and(is_scalar), "{expected:?} at {path:?}, not {actual:?}");
        });
    }
}

/// Managed fields by manager, without times.
fn fields_by_manager(object: &Value) -> BTreeMap<String, FieldSet> {
    ManagedFields::of(object)
        .0
        .into_iter()
        .map(|(manager, owned)| (manager.name.to_string(), owned.fields))
        .collect()
}

fn without_managed_fields(mut object: Value) -> Value {
    object.remove_meta("managedFields");
    object
}

/// `document` without the fields that `other` sets, except for the keys of list items.
fn without(ty: &Struct, document: &Value, other: &Value) -> Value {
    let mut kept = rest_of_struct(ty, document, other, &[]).unwrap_or_else(Value::map);
    for name in ["apiVersion", "kind"] {
        if let (Some(map), Some(value)) = (kept.as_map_mut(), document.get(name)) {
            map.insert(name, value.clone());
        }
    }

    let mut metadata =
        kept.take_at(&["metadata"]).filter(|value| value.as_map().is_some()).unwrap_or_else(Value::map);
    if let Some(map) = metadata.as_map_mut() {
        map.insert("name", document.name());
    }
    kept.as_map_mut().expect("a map").insert("metadata", metadata);
    kept
}

fn rest_of_struct(ty: &Struct, value: &Value, other: &Value, keys: &[Str]) -> Option<Value> {
    if ty.atomic {
        return None;
    }

    let map = value.as_map()?;
    let theirs = other.as_map()?;
    let mut kept = Map::new();
    for (name, value) in map.iter() {
        let (_, field) = ty.field(name).expect("made by its type");
        let rest = match theirs.get(name) {
            _ if keys.contains(name) => Some(value.clone()),
            None => Some(value.clone()),
            Some(_) if field.map_marker == MapMarker::Atomic => None,
            Some(theirs) => rest(&field.ty, value, theirs),
        };
        if let Some(rest) = rest {
            kept.insert(name.clone(), rest);
        }
    }
    (!kept.is_empty()).then_some(Value::Map(kept))
}

fn rest(ty: &Type, value: &Value, other: &Value) -> Option<Value> {
    match (ty, value, other) {
        (Type::Struct(ty), value, other) => rest_of_struct(ty, value, other, &[]),
        (Type::Map(ty), Value::Map(map), Value::Map(theirs)) => {
            let kept = map.iter().filter_map(|(name, value)| {
                let rest = match theirs.get(name) {
                    Some(theirs) => rest(&ty.value, value, theirs)?,
                    None => value.clone(),
                };
                Some((name.clone(), rest))
            });
            let kept: Map = kept.collect();
            (!kept.is_empty()).then_some(Value::Map(kept))
        }
        (Type::List(list), Value::List(items), Value::List(theirs)) => {
            match (&list.list_marker, &list.item) {
                (ListMarker::Map(keys), Type::Struct(item)) => {
                    let key_of =
                        |item: &Value| keys.iter().map(|key| item.get(key).cloned()).collect::<Vec<_>>();
                    let kept = items.iter().filter_map(|ours| {
                        match theirs.iter().find(|theirs| key_of(theirs) == key_of(ours)) {
                            Some(theirs) => rest_of_struct(item, ours, theirs, keys),
                            None => Some(ours.clone()),
                        }
                    });
                    Some(kept.collect::<Value>()).filter(|list| !list.is_empty())
                }
                (ListMarker::Set, _) => {
                    let kept = items.iter().filter(|item| !theirs.contains(item)).cloned();
                    Some(kept.collect::<Value>()).filter(|list| !list.is_empty())
                }
                _ => None,
            }
        }
        _ => None,
    }
}

/// Sorts the items of lists with keys, whose order depends on the order of the applies.
fn in_order(ty: &Struct, document: Value) -> Value {
    let Value::Map(map) = &document else { return document };
    let replaced = map.replaced(|name, value| Some(sorted(&ty.field(name)?.1.ty, value.clone())));
    replaced.map_or(document, Value::Map)
}

fn sorted(ty: &Type, value: Value) -> Value {
    match (ty, value) {
        (Type::Struct(ty), value) => in_order(ty, value),
        (Type::Map(ty), Value::Map(mut map)) => {
            Value::Map(map.take().map(|(name, value)| (name, sorted(&ty.value, value))).collect())
        }
        (Type::List(ty), Value::List(mut list)) => {
            let mut items: Vec<Value> = list.take().map(|item| sorted(&ty.item, item)).collect();
            if matches!(ty.list_marker, ListMarker::Map(_) | ListMarker::Set) {
                items.sort_by_cached_key(|item| match &ty.list_marker {
                    ListMarker::Map(keys) => {
                        keys.iter().map(|key| text(item.get(key).unwrap_or(&Value::Null))).collect()
                    }
                    _ => vec![text(item)],
                });
            }
            items.into_iter().collect()
        }
        (_, value) => value,
    }
}

/// Random documents have managed fields, so that the checks above have something to compare.
#[test]
fn random_documents_have_managed_fields() {
    let bytes: Vec<u8> = (0..=255).chain(0..=255).collect();
    let mut owned = 0;
    for start in 0..200 {
        let mut choices = Choices(&bytes[start..]);
        let kind = Kind::chosen(&mut choices);
        let object = kind.created(kind.full_document(&mut choices), "creator");
        for owner in ManagedFields::of(&object).0.values() {
            owner
                .fields
                .each_path(&mut |path| owned += usize::from(matches!(path[0], PathElement::Field(_))));
        }
    }

    assert!(owned > 500, "only {owned} managed fields");
}
