//! Tables (meta.k8s.io): columns and cells that the server computes, so that all clients show the same.
//!
//! Many cells need no code: values, ages, counts, labels, selectors and JSONPaths. kube-apiserver prints fields of Go
//! structs, so a missing value is the zero value of its type.

use crate::decode::zero_of;
use crate::partial;
use crate::resource::{Cell, Column, Resource, Version};
use crate::types::{Special, Struct, Type};
use pintle_meta::selector::LabelSelector;
use pintle_meta::time::{Duration, Time, human_duration};
use pintle_meta::value::to_json;
use pintle_meta::{List, Str, Value};

/// Annotation of the bookmark that follows the initial events of a watch.
pub const INITIAL_EVENTS_END: &str = "k8s.io/initial-events-end";

/// Part of the object that each row has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IncludeObject {
    /// Nothing.
    None,
    /// Metadata.
    #[default]
    Metadata,
    /// Whole object.
    Object,
}

impl IncludeObject {
    /// Parses the parameter `includeObject`.
    ///
    /// # Errors
    /// kube-apiserver's text for an unknown value.
    pub fn parse(word: &str) -> Result<IncludeObject, String> {
        match word {
            "" | "Metadata" => Ok(IncludeObject::Metadata),
            "None" => Ok(IncludeObject::None),
            "Object" => Ok(IncludeObject::Object),
            other => Err(format!(
                "includeObject: Invalid value: {}: must be 'Metadata', 'Object', 'None', or empty",
                pintle_meta::field::go_quote(other)
            )),
        }
    }
}

/// Table in `version` of meta.k8s.io. Missing columns, as in later watch events, are null. So are the rows of an empty
/// table of a kind with default columns: defaultTableConvertor appends to a nil slice.
pub fn table(version: &str, columns: Option<&[Column]>, list_meta: Value, rows: Vec<Value>) -> Value {
    let definitions = match columns {
        Some(columns) => columns.iter().map(column_definition).collect::<Value>(),
        None => Value::Null,
    };
    let rows = match columns {
        Some(columns) if rows.is_empty() && are_default_columns(columns) => Value::Null,
        _ => Value::List(rows.into_iter().collect::<List>()),
    };

    Value::from([
        ("kind", "Table".into()),
        ("apiVersion", format!("meta.k8s.io/{version}").into()),
        ("metadata", list_meta),
        ("columnDefinitions", definitions),
        ("rows", rows),
    ])
}

/// Whether these are the default columns, the only ones that show the creation timestamp and not the age.
fn are_default_columns(columns: &[Column]) -> bool {
    let timestamp_path = ["metadata", "creationTimestamp"];
    columns.iter().any(|column| matches!(&column.cell, Cell::Path(path) if path.iter().eq(timestamp_path)))
}

/// Row of an object; `version` is that of the table.
pub fn row(
    resource: &Resource,
    served_version: &Version,
    object: &Value,
    include: IncludeObject,
    version: &str,
    now_unix_seconds: i64,
) -> Value {
    let mut computed = resource.strategy.table_cells(object, now_unix_seconds).into_iter();
    let mut steps = ROW_STEPS_MAX;
    let mut cells: Vec<Value> = served_version
        .columns
        .iter()
        .map(|column| match &column.cell {
            Cell::Computed => computed.next().unwrap_or(Value::Null),
            _ => cell_value(column, &served_version.schema, object, now_unix_seconds, &mut steps),
        })
        .collect();

    // A kind can have more cells than columns.
    cells.extend(computed);
    let cells: Value = cells.into_iter().collect();

    let included = included_object(object, include, version, resource.strategy.conversion_annotations());
    let conditions = resource.strategy.row_conditions(object);
    if conditions.is_empty() {
        return Value::from([("cells", cells), ("object", included)]);
    }

    let conditions: Value = conditions.into_iter().collect();
    Value::from([("cells", cells), ("conditions", conditions), ("object", included)])
}

/// Marks a row as that of the default object, after the name in its first cell.
pub fn mark_default(row: &mut Value) {
    if let Some(Value::List(cells)) = row.entry_at(&["cells"])
        && let Some(name) = cells.make_mut().first_mut()
    {
        *name = format!("{} (default)", name.as_str().unwrap_or_default()).into();
    }
}

/// Row of a subresource's document of type `schema`, which has its own columns.
pub fn view_row(
    columns: &[Column],
    schema: &Struct,
    document: &Value,
    include: IncludeObject,
    version: &str,
    now_unix_seconds: i64,
) -> Value {
    let mut steps = ROW_STEPS_MAX;
    let cell = |column: &Column| cell_value(column, schema, document, now_unix_seconds, &mut steps);
    let cells: Value = columns.iter().map(cell).collect();
    Value::from([("cells", cells), ("object", included_object(document, include, version, &[]))])
}

/// Part of the object that the row has.
fn included_object(object: &Value, include: IncludeObject, version: &str, hidden: &[&str]) -> Value {
    // A client that waits for the bookmark after the initial events recognizes it by its metadata.
    let ends_initial_events = || object.text_at(&["metadata", "annotations", INITIAL_EVENTS_END]) == "true";
    match include {
        IncludeObject::None if !ends_initial_events() => Value::Null,
        IncludeObject::None | IncludeObject::Metadata => partial::object(object, version, hidden),
        IncludeObject::Object => object.clone(),
    }
}

fn column_definition(column: &Column) -> Value {
    Value::from([
        ("name", column.name.clone().into()),
        ("type", column.ty.clone().into()),
        ("format", column.format.clone().into()),
        ("description", column.description.clone().into()),
        ("priority", Value::Int(column.priority.into())),
    ])
}

/// Text for an empty value.
const NONE: &str = "<none>";
/// Text for a missing time.
const UNKNOWN: &str = "<unknown>";
/// Text for an invalid selector.
const ERROR: &str = "<error>";
/// Text for an invalid time.
const INVALID: &str = "<invalid>";
/// Go's zero time.
const ZERO_TIME: &str = "0001-01-01T00:00:00Z";

/// Steps of the JSONPaths of one row: values that they look at, and bytes of the cells. A CRD can have
/// thousands of columns that each search or show the whole object. Cells after the last step are null.
const ROW_STEPS_MAX: usize = 4_000_000;

/// Cell of `object`, which has the type `ty`; null for computed cells. `steps` are those that the row has
/// left.
fn cell_value(column: &Column, ty: &Struct, object: &Value, now: i64, steps: &mut usize) -> Value {
    match &column.cell {
        Cell::Path(path) => value_at(object, path).cloned().unwrap_or_else(|| zero(ty.type_at(path))),
        Cell::Age(path) => age(value_at(object, path), now),
        Cell::Len(path) => Value::Int(value_at(object, path).map_or(0, length)),
        Cell::Labels(path) => labels(value_at(object, path)),
        Cell::Selector(path) => selector(value_at(object, path)),
        Cell::JsonPath(path) => {
            let cell = path
                .first(object, steps)
                .map_or(Value::Null, |found| cell_for_json_value(found, &column.ty, now));
            *steps = steps.saturating_sub(cell.as_str().map_or(0, str::len));
            cell
        }
        Cell::Computed => Value::Null,
    }
}

/// Value at `path`; `None` if it is null.
fn value_at<'a>(object: &'a Value, path: &[Str]) -> Option<&'a Value> {
    path.iter().try_fold(object, |value, key| value.get(key)).filter(|value| !value.is_null())
}

fn zero(ty: Option<&Type>) -> Value {
    match ty {
        None => Value::Null,
        Some(Type::Special(Special::Time | Special::MicroTime)) => ZERO_TIME.into(),
        Some(ty) => zero_of(ty),
    }
}

fn age(value: Option<&Value>, now: i64) -> Value {
    let time = value.and_then(Value::as_str).and_then(|text| Time::parse(text).ok());
    let elapsed = time.map(|time| Duration::between(time.unix(), now));
    Value::from(elapsed.map_or_else(|| UNKNOWN.to_owned(), human_duration))
}

/// Value in a column of type `ty`; null if it has another type.
///
/// Upstream: tableconvertor.cellForJSONValue
fn cell_for_json_value(value: &Value, ty: &str, now: i64) -> Value {
    match (ty, value) {
        ("string", value) => to_text(value),
        ("integer", Value::Int(_))
        | ("number", Value::Int(_) | Value::Float(_))
        | ("boolean", Value::Bool(_)) => value.clone(),
        ("integer", Value::Float(number)) => Value::Int(*number as i64),
        ("date", Value::String(text)) => match Time::parse(text) {
            Ok(_) => age(Some(value), now),
            Err(_) if text.is_empty() || text == "null" => UNKNOWN.into(),
            Err(_) => INVALID.into(),
        },
        _ => Value::Null,
    }
}

/// Value as text. Lists and maps are JSON.
fn to_text(value: &Value) -> Value {
    match value.plain() {
        Value::String(_) => value.clone(),
        Value::Null => "<no value>".into(),
        other => Value::from(String::from_utf8_lossy(&to_json(other)).into_owned()),
    }
}

fn length(value: &Value) -> i64 {
    let length = match value.plain() {
        Value::List(list) => list.len(),
        Value::Map(map) => map.len(),
        Value::String(text) => text.len(),
        _ => 0,
    };
    i64::try_from(length).unwrap_or(i64::MAX)
}

fn labels(value: Option<&Value>) -> Value {
    let Some(map) = value.and_then(Value::as_map).filter(|map| !map.is_empty()) else { return NONE.into() };

    let mut pairs: Vec<String> =
        map.iter().map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default())).collect();
    pairs.sort();
    Value::from(pairs.join(","))
}

fn selector(value: Option<&Value>) -> Value {
    let Ok(selector) = LabelSelector::from_document(value.unwrap_or(&Value::Null)) else {
        return ERROR.into();
    };

    let text = selector.to_string();
    if text.is_empty() { NONE.into() } else { Value::from(text) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{Field, IntType};
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;
    use std::sync::Arc;

    #[test]
    fn bookmark_after_the_initial_events_always_has_its_metadata() {
        let bookmark =
            parse(br#"{"metadata":{"annotations":{"k8s.io/initial-events-end":"true"}}}"#).unwrap();
        assert_eq!(
            included_object(&bookmark, IncludeObject::None, "v1", &[])["metadata"],
            bookmark["metadata"]
        );
        assert!(included_object(&Value::map(), IncludeObject::None, "v1", &[]).is_null());
    }

    fn field(name: &str, ty: Type) -> Field {
        Field { go_name: name.into(), ..Field::new(name, ty) }
    }

    /// A type with one member of each kind that cells show, below `s`.
    fn ty() -> Struct {
        let status = Struct::new("Status", "v1.Status", "v1.Status", false);
        let members = [
            field("int", Type::Int(IntType::I32)),
            field("flag", Type::Bool),
            field("text", Type::String),
            field("time", Type::Special(Special::Time)),
        ];
        status.lay_out(members.into(), Vec::new());

        let root = Struct::new("Whole", "v1.Whole", "v1.Whole", false);
        root.lay_out(vec![field("s", Type::Struct(Arc::new(status)))], Vec::new());
        root
    }

    fn column(ty: &str, cell: Cell) -> Column {
        Column {
            name: Str::new(),
            ty: ty.into(),
            format: Str::new(),
            description: Str::new(),
            priority: 0,
            cell,
        }
    }

    #[test]
    fn found_values_have_the_type_of_their_column() {
        let object = parse(
            br#"{"i":3,"f":2.5,"b":true,"s":"x","t":"1970-01-01T00:00:00Z","l":[1,{"a":null}],"n":null}"#,
        );
        let object = object.unwrap();

        for (column_type, path, expected) in [
            ("integer", ".i", Value::Int(3)),
            ("integer", ".f", Value::Int(2)),
            ("integer", ".s", Value::Null),
            ("number", ".f", Value::Float(2.5)),
            ("boolean", ".b", Value::Bool(true)),
            ("boolean", ".s", Value::Null),
            ("string", ".i", "3".into()),
            ("string", ".l", r#"[1,{"a":null}]"#.into()),
            ("string", ".n", "<no value>".into()),
            ("string", ".none", Value::Null),
            ("date", ".t", "90s".into()),
            ("date", ".s", "<invalid>".into()),
            ("date", ".i", Value::Null),
        ] {
            let source = column(column_type, Cell::JsonPath(crate::JsonPath::parse(path).unwrap()));
            assert_eq!(cell_value(&source, &ty(), &object, 90, &mut 1_000), expected, "{column_type} {path}");
        }
    }

    fn path(text: &str) -> Vec<Str> {
        text.split('.').map(Str::from).collect()
    }

    #[test]
    fn missing_values_are_zero() {
        for (object, member, expected) in [
            (r#"{"s":{"int":3}}"#, "s.int", Value::Int(3)),
            (r#"{"s":{}}"#, "s.int", Value::Int(0)),
            (r#"{}"#, "s.int", Value::Int(0)),
            (r#"{"s":{"flag":true}}"#, "s.flag", Value::Bool(true)),
            (r#"{"s":{}}"#, "s.flag", Value::Bool(false)),
            (r#"{"s":{"text":null}}"#, "s.text", Value::from("")),
            (r#"{"s":{"time":null}}"#, "s.time", Value::from(ZERO_TIME)),
            (r#"{"s":{}}"#, "s.unknown", Value::Null),
        ] {
            let source = column("", Cell::Path(path(member)));
            let object = parse(object.as_bytes()).unwrap();
            assert_eq!(cell_value(&source, &ty(), &object, 0, &mut 1_000), expected, "{member}");
        }
    }

    #[test]
    fn computed_texts_for_missing_values() {
        let now = Time::parse("2026-01-02T00:00:00Z").unwrap().unix();
        for (source, member, expected) in [
            (Cell::Age as fn(Vec<Str>) -> Cell, r#""2026-01-01T23:58:30Z""#, Value::from("90s")),
            (Cell::Age, r#""2026-01-02T00:00:01Z""#, "0s".into()),
            (Cell::Age, r#""2026-01-02T00:00:09Z""#, "<invalid>".into()),
            (Cell::Age, r#""9999-12-31T23:59:59Z""#, "<invalid>".into()),
            (Cell::Age, r#""0002-01-01T00:00:00Z""#, "292y".into()),
            (Cell::Age, "null", "<unknown>".into()),
            (Cell::Len, "[1,2]", Value::Int(2)),
            (Cell::Len, r#"{"a":"b"}"#, Value::Int(1)),
            (Cell::Len, "null", Value::Int(0)),
            (Cell::Labels, r#"{"b":"2","a":"1","a-b":""}"#, "a-b=,a=1,b=2".into()),
            (Cell::Labels, "{}", "<none>".into()),
            (Cell::Labels, "null", "<none>".into()),
            (Cell::Selector, r#"{"matchLabels":{"b":"1","a":"2"}}"#, "a=2,b=1".into()),
            (
                Cell::Selector,
                r#"{"matchExpressions":[{"key":"a","operator":"In","values":["y","x"]},{"key":"b","operator":"Exists"}]}"#,
                "a in (x,y),b".into(),
            ),
            (Cell::Selector, r#"{"matchExpressions":[{"key":"a","operator":"Odd"}]}"#, "<error>".into()),
            (Cell::Selector, "{}", "<none>".into()),
            (Cell::Selector, "null", "<none>".into()),
        ] {
            let object = parse(json_text!({"m": member}).as_bytes()).unwrap();
            assert_eq!(
                cell_value(&column("", source(path("m"))), &ty(), &object, now, &mut 1_000),
                expected,
                "{member}"
            );

            let empty = Value::map();
            let null = parse(br#"{"m":null}"#).unwrap();
            let absent = cell_value(&column("", source(path("m"))), &ty(), &empty, now, &mut 1_000);
            let null = cell_value(&column("", source(path("m"))), &ty(), &null, now, &mut 1_000);
            assert_eq!(absent, null);
        }
    }
}
