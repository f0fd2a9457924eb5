//! Helpers for table cells.

use pintle_meta::Value;
use pintle_meta::time::{Duration, MicroTime, Time, human_duration};
use std::collections::BTreeSet;

/// Time since `time` in kubectl's format; `<unknown>` if it is not set.
pub(crate) fn age(time: Option<&Value>, now_unix_seconds: i64) -> String {
    let time = time.and_then(Value::as_str).and_then(|text| Time::parse(text).ok());
    since(time.map(Time::unix), now_unix_seconds)
}

/// [`age`] of a time with microseconds.
pub(crate) fn micro_age(time: Option<&Value>, now_unix_seconds: i64) -> String {
    let time = time.and_then(Value::as_str).and_then(|text| MicroTime::parse(text).ok());
    since(time.map(|time| time.unix_micros().div_euclid(1_000_000)), now_unix_seconds)
}

fn since(time: Option<i64>, now: i64) -> String {
    time.map_or_else(|| "<unknown>".to_owned(), |time| human_duration(Duration::between(time, now)))
}

/// Text at `path`, or `otherwise` if there is none.
pub(crate) fn text_or<'a>(object: &'a Value, path: &[&str], otherwise: &'a str) -> &'a str {
    object.at(path).and_then(Value::as_str).unwrap_or(otherwise)
}

/// Text at `path`, or `otherwise` if it is missing or empty.
pub(crate) fn non_empty_or<'a>(object: &'a Value, path: &[&str], otherwise: &'a str) -> &'a str {
    match object.text_at(path) {
        "" => otherwise,
        text => text,
    }
}

/// Number at `path`; 0 if there is none.
pub(crate) fn count_at(object: &Value, path: &[&str]) -> i64 {
    object.at(path).and_then(Value::as_int).unwrap_or_default()
}

/// Boolean at `path`; false if there is none.
pub(crate) fn flag_at(object: &Value, path: &[&str]) -> bool {
    object.at(path).and_then(Value::as_bool).unwrap_or_default()
}

/// Value at `path`; `None` if it is missing or null.
pub(crate) fn non_null_at<'a>(object: &'a Value, path: &[&str]) -> Option<&'a Value> {
    object.at(path).filter(|value| !value.is_null())
}

/// Whether the value at `path` exists and is not null.
pub(crate) fn is_set(object: &Value, path: &[&str]) -> bool {
    object.at(path).is_some_and(|value| !value.is_null())
}

/// Texts joined by `separator`.
pub(crate) fn joined(texts: &[Value], separator: &str) -> String {
    texts.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(separator)
}

/// The first `max` texts and the number of others; `<unset>` if there are none.
pub(crate) fn shortened(texts: &[&str], max: usize) -> String {
    if texts.len() > max {
        return format!("{} + {} more...", texts[..max].join(","), texts.len() - max);
    }

    let text = texts.join(",");
    if text.is_empty() { "<unset>".to_owned() } else { text }
}

/// Addresses or host names of the `ingress` entries of a load balancer, sorted and without duplicates.
pub(crate) fn load_balancer_addresses(ingress: &[Value]) -> String {
    let addresses = ingress.iter().map(|entry| non_empty_or(entry, &["ip"], entry.text_at(&["hostname"])));
    let addresses: BTreeSet<&str> = addresses.filter(|address| !address.is_empty()).collect();
    Vec::from_iter(addresses).join(",")
}

/// Whether the object has this annotation with this value.
pub(crate) fn annotated(object: &Value, annotation: &str, value: &str) -> bool {
    object.at(&["metadata", "annotations", annotation]).and_then(Value::as_str) == Some(value)
}

/// Condition of this type; the first one if there are several.
pub(crate) fn condition<'a>(object: &'a Value, kind: &str) -> Option<&'a Value> {
    object.items_at(&["status", "conditions"]).iter().find(|condition| condition.text_at(&["type"]) == kind)
}

/// [`condition`] for kinds whose last condition of a type counts in kube-apiserver.
pub(crate) fn last_condition<'a>(object: &'a Value, kind: &str) -> Option<&'a Value> {
    object.items_at(&["status", "conditions"]).iter().rfind(|condition| condition.text_at(&["type"]) == kind)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use pintle_schema::Strategy;

    /// Compares the table cells of objects with the expected ones; the time is 1000 seconds after 1970.
    pub(crate) fn check(strategy: &dyn Strategy, cases: &[(&str, &str)]) {
        for (object, cells) in cases {
            let actual: Value =
                strategy.table_cells(&parse(object.as_bytes()).unwrap(), 1000).into_iter().collect();
            assert_eq!(actual, parse(cells.as_bytes()).unwrap(), "{object}");
        }
    }

    /// Compares defaulted objects with the expected ones, and checks that defaulting is idempotent.
    pub(crate) fn check_default(strategy: &dyn Strategy, version: &str, cases: &[(&str, &str)]) {
        for (object, defaulted) in cases {
            let mut actual = parse(object.as_bytes()).unwrap();
            strategy.set_defaults(version, &mut actual);
            assert_eq!(actual, parse(defaulted.as_bytes()).unwrap(), "{object}");

            let once = actual.clone();
            strategy.set_defaults(version, &mut actual);
            assert_eq!(actual, once, "not idempotent: {object}");
        }
    }

    #[test]
    fn shortens_long_lists() {
        assert_eq!(shortened(&[], 3), "<unset>");
        assert_eq!(shortened(&["a", "b", "c"], 3), "a,b,c");
        assert_eq!(shortened(&["a", "b", "c", "d", "e"], 3), "a,b,c + 2 more...");
    }

    #[test]
    fn age_of_missing_time_is_unknown() {
        assert_eq!(age(None, 10), "<unknown>");
        assert_eq!(age(Some(&"1970-01-01T00:00:00Z".into()), 10), "10s");
        assert_eq!(micro_age(Some(&"1970-01-01T00:00:01.500000Z".into()), 10), "9s");
    }
}
