//! Table columns of custom resources: the name, and those that the CRD declares.

use crate::openapi::{CREATION_DESCRIPTION, NAME_DESCRIPTION};
use pintle_meta::{Str, Value};
use pintle_schema::JsonPath;
use pintle_schema::resource::{Cell, Column};

/// Columns of a version. Without declared ones, there is the age. They end before one that cannot be parsed.
///
/// Upstream: tableconvertor.New
pub(super) fn table_columns(version: &Value) -> Vec<Column> {
    let declared = version.items_at(&["additionalPrinterColumns"]);
    let mut columns = vec![name()];
    if declared.is_empty() {
        columns.extend(age());
    }

    columns.extend(declared.iter().map_while(declared_column));
    columns
}

/// Columns of Scales. Their paths are those of a Scale, not of the object.
///
/// Upstream: apiserver.getScaleColumnsForVersion
pub(super) fn scale_columns() -> Vec<Column> {
    let desired = column("Desired", "integer", ".spec.replicas", "Number of desired replicas".into());
    let available = column("Available", "integer", ".status.replicas", "Number of actual replicas".into());
    [Some(name()), desired, available, age()].into_iter().flatten().collect()
}

fn declared_column(declared: &Value) -> Option<Column> {
    let text = |key: &str| declared.text_at(&[key]);
    let path = text("jsonPath");
    let description = match text("description") {
        "" => format!("Custom resource definition column (in JSONPath format): {path}").into(),
        description => description.into(),
    };
    let priority = declared.get("priority").and_then(Value::as_int).unwrap_or_default();

    Some(Column {
        format: Str::from(text("format")),
        priority: i32::try_from(priority).unwrap_or_default(),
        ..column(text("name"), text("type"), path, description)?
    })
}

fn name() -> Column {
    let path = vec![Str::from("metadata"), Str::from("name")];
    Column {
        name: "Name".into(),
        ty: "string".into(),
        format: "name".into(),
        description: NAME_DESCRIPTION.clone(),
        priority: 0,
        cell: Cell::Path(path),
    }
}

fn age() -> Option<Column> {
    column("Age", "date", ".metadata.creationTimestamp", CREATION_DESCRIPTION.clone())
}

fn column(name: &str, ty: &str, path: &str, description: Str) -> Option<Column> {
    let cell = Cell::JsonPath(JsonPath::parse(path).ok()?);
    Some(Column { name: name.into(), ty: ty.into(), format: Str::new(), description, priority: 0, cell })
}
