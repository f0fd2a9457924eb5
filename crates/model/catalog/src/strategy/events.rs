//! Strategies of the Event of core/v1, and of the Event of events.k8s.io, which is stored as core/v1 with other field
//! names.

use crate::cells::{age, micro_age, non_empty_or, non_null_at};
use pintle_meta::Value;
use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "Event" => Some(Box::new(Event)),
        _ => None,
    }
}

/// Field names in core/v1 and events.k8s.io/v1.
const NAMES: [(&str, &str); 7] = [
    ("involvedObject", "regarding"),
    ("message", "note"),
    ("source", "deprecatedSource"),
    ("firstTimestamp", "deprecatedFirstTimestamp"),
    ("lastTimestamp", "deprecatedLastTimestamp"),
    ("count", "deprecatedCount"),
    ("reportingComponent", "reportingController"),
];

/// events.k8s.io Event.
#[derive(Debug)]
struct Event;

impl Strategy for Event {
    /// Both groups have a version v1, so `apiVersion` decides.
    fn convert(&self, _from: &str, _to: &str, object: &mut Value) {
        if is_events_group(object) { to_core(object) } else { from_core(object) }
    }

    /// Selectable fields have the names of core/v1.
    fn selectable_field(&self, object: &Value, field: &str) -> Option<String> {
        let (first, rest) = field.split_once('.').map_or((field, None), |(first, rest)| (first, Some(rest)));
        let (_, new) = NAMES.iter().find(|(core, _)| *core == first)?;

        let path = [Some(*new), rest];
        let path: Vec<&str> = path.into_iter().flatten().collect();
        Some(object.text_at(&path).to_owned())
    }

    fn table_cells(&self, object: &Value, now_unix_seconds: i64) -> Vec<Value> {
        let mut core = object.clone();
        to_core(&mut core);
        cells(&core, now_unix_seconds)
    }
}

/// core Event.
#[derive(Debug)]
pub(super) struct CoreEvent;

impl Strategy for CoreEvent {
    /// `source` is the reporting component in either field.
    fn selectable_field(&self, object: &Value, field: &str) -> Option<String> {
        if field != "source" {
            return None;
        }

        let reporting_component = object.text_at(&["reportingComponent"]);
        Some(non_empty_or(object, &["source", "component"], reporting_component).to_owned())
    }

    fn table_cells(&self, object: &Value, now_unix_seconds: i64) -> Vec<Value> {
        cells(object, now_unix_seconds)
    }
}

fn is_events_group(object: &Value) -> bool {
    object.text_at(&["apiVersion"]).starts_with("events.k8s.io/")
}

/// Renames the fields of an event of events.k8s.io to those of core/v1.
pub(super) fn to_core(object: &mut Value) {
    for (core, new) in NAMES {
        rename(object, new, core);
    }
}

fn from_core(object: &mut Value) {
    for (core, new) in NAMES {
        rename(object, core, new);
    }
}

fn rename(object: &mut Value, from: &str, to: &str) {
    if let (Some(value), Some(map)) = (object.take_at(&[from]), object.as_map_mut()) {
        *map.entry(to) = value;
    }
}

/// Table cells of an event in its core/v1 form.
fn cells(event: &Value, now: i64) -> Vec<Value> {
    let first_seen = match non_null_at(event, &["firstTimestamp"]) {
        Some(time) => age(Some(time), now),
        None => micro_age(event.get("eventTime"), now),
    };

    let series = non_null_at(event, &["series"]);
    let last_seen = match (series, non_null_at(event, &["lastTimestamp"])) {
        (Some(series), _) => micro_age(series.get("lastObservedTime"), now),
        (None, Some(time)) => age(Some(time), now),
        (None, None) => first_seen.clone(),
    };
    let count = match series {
        Some(series) => count_of(series),
        // Events of events.k8s.io without a series have no count.
        None if count_of(event) == 0 => 1,
        None => count_of(event),
    };

    let message = event.text_at(&["message"]).trim();
    vec![
        last_seen.into(),
        involved_object(event).into(),
        source(event).into(),
        message.into(),
        first_seen.into(),
        count.into(),
    ]
}

fn count_of(parent: &Value) -> i64 {
    parent.get("count").and_then(Value::as_int).unwrap_or(0)
}

/// `kind/name`.
fn involved_object(event: &Value) -> String {
    let kind = event.text_at(&["involvedObject", "kind"]).to_lowercase();
    match event.text_at(&["involvedObject", "name"]) {
        "" => kind,
        name => format!("{kind}/{name}"),
    }
}

/// Reporting component and instance.
fn source(event: &Value) -> String {
    let component = non_empty_or(event, &["source", "component"], event.text_at(&["reportingComponent"]));
    match non_empty_or(event, &["source", "host"], event.text_at(&["reportingInstance"])) {
        "" => component.to_owned(),
        instance => format!("{component}, {instance}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;
    use pintle_meta::value::parse;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &Event,
            &[
                (
                    r#"{"regarding":{"kind":"Pod","name":"p"},"eventTime":"1970-01-01T00:16:30.000000Z",
                        "note":" text\n","reportingController":"c","reportingInstance":"i"}"#,
                    r#"["10s","pod/p","c, i","text","10s",1]"#,
                ),
                (
                    r#"{"regarding":{"kind":"Node"},"eventTime":null,"deprecatedSource":{"component":"k"},
                        "deprecatedFirstTimestamp":"1970-01-01T00:16:00Z","deprecatedCount":3,
                        "deprecatedLastTimestamp":"1970-01-01T00:16:39Z"}"#,
                    r#"["1s","node","k","","40s",3]"#,
                ),
                (
                    r#"{"series":{"count":4,"lastObservedTime":"1970-01-01T00:16:38.500000Z"},"eventTime":null}"#,
                    r#"["2s","","","","<unknown>",4]"#,
                ),
            ],
        );
    }

    #[test]
    fn selects_fields_by_core_names() {
        let event = parse(br#"{"regarding":{"name":"p"},"reportingController":"c","reason":"r"}"#).unwrap();
        let text = |field: &str| Event.selectable_field(&event, field);
        assert_eq!(text("involvedObject.name").as_deref(), Some("p"));
        assert_eq!(text("involvedObject.uid").as_deref(), Some(""));
        assert_eq!(text("reportingComponent").as_deref(), Some("c"));
        assert_eq!(text("reason"), None);

        let event = parse(br#"{"source":{},"reportingComponent":"c"}"#).unwrap();
        assert_eq!(CoreEvent.selectable_field(&event, "source").as_deref(), Some("c"));
        let event = parse(br#"{"source":{"component":"s"},"reportingComponent":"c"}"#).unwrap();
        assert_eq!(CoreEvent.selectable_field(&event, "source").as_deref(), Some("s"));
        assert_eq!(CoreEvent.selectable_field(&event, "involvedObject.name"), None);
    }

    #[test]
    fn converts_field_names_between_groups() {
        let new = r#"{"apiVersion":"events.k8s.io/v1","regarding":{"kind":"Pod"},"note":"n","deprecatedCount":1,
            "reportingController":"c","reason":"r","deprecatedSource":{}}"#;
        let core = r#"{"apiVersion":"v1","involvedObject":{"kind":"Pod"},"message":"n","count":1,
            "reportingComponent":"c","reason":"r","source":{}}"#;
        for (from, to) in [(new, core), (core, new)] {
            let mut actual = parse(from.as_bytes()).unwrap();
            let mut expected = parse(to.as_bytes()).unwrap();
            Event.convert("v1", "v1", &mut actual);

            // The caller sets it.
            for object in [&mut actual, &mut expected] {
                object.take_at(&["apiVersion"]);
            }
            assert_eq!(actual, expected);
        }
    }
}
