//! Table columns of custom resources: the name, and those that the CRD declares.

use pintle_meta::{Str, Value};
use pintle_schema::JsonPath;
use pintle_schema::resource::{Cell, Column};

/// Columns of a version. Without declared ones, there is the age. If one cannot be parsed, only the name is left.
///
/// Upstream: tableconvertor.New
pub(super) fn of(version: &Value) -> Vec<Column> {
    let declared = version.items_at(&["additionalPrinterColumns"]);
    let mut columns = vec![name()];
    if declared.is_empty() {
        columns.extend(column("Age", "date", ".metadata.creationTimestamp"));
        return columns;
    }
    for declared in declared {
        let text = |key: &str| declared.text_at(&[key]);
        let Some(column) = column(text("name"), text("type"), text("jsonPath")) else { return vec![name()] };
        let priority = declared.get("priority").and_then(Value::as_int).unwrap_or_default();
        columns.push(Column {
            format: Str::from(text("format")),
            priority: i32::try_from(priority).unwrap_or_default(),
            ..column
        });
    }
    columns
}

/// Columns of Scales.
///
/// Upstream: apiserver.getScaleColumnsForVersion
pub(super) fn of_scale(spec_replicas: &str, status_replicas: &str) -> Vec<Column> {
    let declared = [
        ("Desired", "integer", spec_replicas),
        ("Available", "integer", status_replicas),
        ("Age", "date", ".metadata.creationTimestamp"),
    ];
    let declared: Option<Vec<Column>> =
        declared.into_iter().map(|(name, ty, path)| column(name, ty, path)).collect();
    let mut columns = vec![name()];
    columns.extend(declared.into_iter().flatten());
    columns
}

fn name() -> Column {
    let path = vec![Str::from("metadata"), Str::from("name")];
    Column {
        name: "Name".into(),
        ty: "string".into(),
        format: "name".into(),
        priority: 0,
        cell: Cell::Path(path),
    }
}

fn column(name: &str, ty: &str, path: &str) -> Option<Column> {
    let cell = Cell::Found(JsonPath::parse(path).ok()?);
    Some(Column { name: name.into(), ty: ty.into(), format: Str::new(), priority: 0, cell })
}
