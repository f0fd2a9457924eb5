//! Tables (meta.k8s.io): columns and cells that the server computes, so that all clients show the same.

mod cell;

use crate::partial;
use crate::resource::{Cell, Column, Resource, Version};
use crate::types::Struct;
use pintle_meta::{List, Value};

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
    let mut steps = cell::ROW_STEPS_MAX;
    let mut cells: Vec<Value> = served_version
        .columns
        .iter()
        .map(|column| match &column.cell {
            Cell::Computed => computed.next().unwrap_or(Value::Null),
            _ => cell::cell_value(column, &served_version.schema, object, now_unix_seconds, &mut steps),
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
    let mut steps = cell::ROW_STEPS_MAX;
    let cell = |column: &Column| cell::cell_value(column, schema, document, now_unix_seconds, &mut steps);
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

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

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
}
