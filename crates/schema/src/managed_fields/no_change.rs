//! Detection of writes that change nothing. Like kube-apiserver's IgnoreManagedFieldsTimestampsTransformer.

use crate::form::without_empty;
use crate::types::Struct;
use pintle_meta::{List, Map, Object, ObjectMut, Value};

/// Whether `object` differs from `old` in the timestamps of managed fields only. Such a write is not stored. Empty
/// lists and maps equal missing ones.
pub fn only_times_differ(ty: &Struct, object: &Value, old: &Value) -> bool {
    let Some(new_entries) = entries(object) else { return false };
    let Some(old_entries) = entries(old) else { return false };
    if new_entries.len() != old_entries.len() || new_entries == old_entries {
        return false;
    }

    let has_same_entries =
        new_entries.iter().zip(old_entries.iter()).all(|(entry, old)| is_same_but_time(entry, old));
    has_same_entries && without_managed_fields(ty, object) == without_managed_fields(ty, old)
}

fn entries(object: &Value) -> Option<&List> {
    object.metadata()?.get("managedFields")?.as_list()
}

fn is_same_but_time(entry: &Value, old: &Value) -> bool {
    let (Some(entry), Some(old)) = (entry.as_map(), old.as_map()) else { return entry == old };
    let is_subset = |entry: &Map, other: &Map| {
        entry.iter().all(|(key, value)| key == "time" || other.get(key) == Some(value))
    };
    is_subset(entry, old) && is_subset(old, entry)
}

fn without_managed_fields(ty: &Struct, object: &Value) -> Option<Map> {
    let mut object = object.clone();
    object.remove_meta("managedFields");
    let map = object.as_map()?;
    Some(without_empty(ty, map).unwrap_or_else(|| map.clone()))
}

#[cfg(test)]
mod tests {
    use super::super::tests::kind;
    use super::*;
    use pintle_meta::value::parse;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn ignores_timestamps_of_managed_fields() {
        let object = |time: &str, spec: &str| {
            let managed = json_text!([{"manager": "a", "time": quoted!("{time}")}]);
            let text = json_text!({"metadata": {"managedFields": managed}, "spec": spec});
            parse(text.as_bytes()).unwrap()
        };

        let old = object("1", r#"{"set":["a"]}"#);
        assert!(only_times_differ(&kind(), &object("2", r#"{"set":["a"]}"#), &old));
        assert!(!only_times_differ(&kind(), &old, &old));
        assert!(!only_times_differ(&kind(), &object("2", r#"{"set":["b"]}"#), &old));
    }
}
