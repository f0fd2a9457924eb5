//! Descriptions of the columns of tables. A column that shows one field has the description of that field.

use crate::openapi::{Descriptions, descriptions};
use pintle_meta::Str;
use pintle_schema::resource::{Cell, Column};
use pintle_schema::{Struct, Type};
use std::collections::HashMap;

/// Computed columns: `KIND|COLUMN|TEXT`, with `*` for any kind. A text such as `io.k8s.api.core.v1.PodSpec.nodeName`
/// stands for the description of that field.
const COMPUTED: &str = include_str!("../../data/columns.texts");

pub(super) struct ColumnDescriptions {
    fields: Descriptions,
    /// By kind and name of the column.
    computed: HashMap<(&'static str, &'static str), &'static str>,
}

impl ColumnDescriptions {
    pub(super) fn read() -> ColumnDescriptions {
        let mut computed = HashMap::new();
        for line in COMPUTED.lines() {
            let parts: Vec<&str> = line.split('|').collect();
            let [kind, column, text] = parts[..] else { panic!("a description has three parts: {line}") };
            computed.insert((kind, column), text);
        }
        ColumnDescriptions { fields: descriptions(), computed }
    }

    /// Sets the descriptions of the columns of `kind`, whose paths start at `schema`.
    pub(super) fn fill(&self, columns: &mut [Column], kind: &str, schema: &Struct) {
        for column in columns {
            let description = match &column.cell {
                Cell::Path(path)
                | Cell::Age(path)
                | Cell::Len(path)
                | Cell::Labels(path)
                | Cell::Selector(path) => self.of_field(schema, path),
                Cell::Computed | Cell::JsonPath(_) => self.of_computed(kind, &column.name),
            };
            column.description = description.unwrap_or_default().into();
        }
    }

    fn of_field(&self, schema: &Struct, path: &[Str]) -> Option<&'static str> {
        let (field, parent) = path.split_last()?;
        let owner = match schema.type_at(parent) {
            Some(Type::Struct(owner)) => owner,
            _ => schema,
        };
        self.fields.get(&owner.openapi_name, Some(field))
    }

    fn of_computed(&self, kind: &str, column: &str) -> Option<&'static str> {
        let text = *self.computed.get(&(kind, column)).or_else(|| self.computed.get(&("*", column)))?;
        if !text.starts_with("io.k8s.") {
            return Some(text);
        }

        let (definition, field) = text.rsplit_once('.')?;
        self.fields.get(definition, Some(field))
    }
}
