//! Conditions of an object, of which each type exists once.

use pintle_meta::{List, Value};

/// Replaces the condition of the same type, or appends it. `lastTransitionTime` changes only with the status.
pub(super) fn replace_condition(object: &mut Value, mut condition: Value, now: &str) {
    let Some(slot) = object.entry_at(&["status", "conditions"]) else { return };
    if slot.is_null() {
        *slot = Value::List(List::new());
    }
    let Some(conditions) = slot.as_list_mut() else { return };

    let is_same = |old: &Value| old.text_at(&["type"]) == condition.text_at(&["type"]);
    let before = conditions.iter().position(is_same);
    let kept = before
        .map(|at| &conditions[at])
        .filter(|old| old.text_at(&["status"]) == condition.text_at(&["status"]))
        .and_then(|old| old.get("lastTransitionTime").cloned());
    if let Some(time) = condition.entry_at(&["lastTransitionTime"]) {
        *time = kept.unwrap_or_else(|| now.into());
    }

    match before.and_then(|at| conditions.get_mut(at)) {
        Some(old) => *old = condition,
        None => conditions.push(condition),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use serde_json::json;

    #[test]
    fn last_transition_time_changes_only_with_the_status() {
        let mut object = Value::map();
        let condition = |status: &str| Value::from([("type", "Ready".into()), ("status", status.into())]);
        for (status, now, time) in
            [("True", "one", "one"), ("True", "two", "one"), ("False", "three", "three")]
        {
            replace_condition(&mut object, condition(status), now);
            let expected = json!({"type": "Ready", "status": status, "lastTransitionTime": time});
            let expected = json!({"status": {"conditions": [expected]}});
            assert_eq!(object, parse(expected.to_string().as_bytes()).unwrap());
        }
    }
}
