//! Compares the table columns of each resource with kube-apiserver's printers.

use pintle_catalog::{catalog, catalog_of};
use pintle_meta::KubernetesVersion;
use pintle_schema::resource::{Cell, Column, Resource};
use std::collections::BTreeMap;
use std::sync::Arc;

#[test]
fn columns_match_kube_apiserver() {
    let printers = printers(include_str!("data/printers.tsv"));
    let mut with_own_columns = 0;
    let mut problems = Vec::new();

    for resource in catalog().resources() {
        let kind = resource.names.kind.as_str();
        with_own_columns += usize::from(printers.contains_key(kind));
        let published = printers.get(kind).unwrap_or_else(|| &printers["*"]);

        for version in &resource.versions {
            // Printers use the internal type, where this field has another name.
            let internal = |line: String| match resource.group.as_str() {
                "events.k8s.io" => line.replace(".regarding", ".involvedObject"),
                _ => line,
            };

            let ours: Vec<String> = version.columns.iter().map(|column| internal(line(column))).collect();
            if ours != *published {
                let name = format!("{}/{}", version.kind.group_version(), resource.names.plural);
                problems.push(format!("{name}:\n  ours {ours:?}\n  published {published:?}"));
            }

            for view in version.subresources.iter().filter(|sub| !sub.columns.is_empty()) {
                let ours: Vec<String> = view.columns.iter().map(line).collect();
                assert_eq!(
                    ours,
                    printers[view.kind.kind.as_str()],
                    "{}/{}",
                    resource.names.plural,
                    view.name
                );
            }
        }
    }

    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert!(with_own_columns > 50, "only {with_own_columns} resources have columns of their own");
}

#[test]
fn all_columns_have_descriptions() {
    let mut missing = Vec::new();

    for version in of_all_releases().flat_map(|resource| &resource.versions) {
        let of_subresources = version.subresources.iter().flat_map(|subresource| &subresource.columns);
        for column in version.columns.iter().chain(of_subresources) {
            if column.description.is_empty() {
                missing.push(format!("{}: {}", version.kind, column.name));
            }
        }
    }

    assert!(missing.is_empty(), "{}", missing.join("\n"));
}

#[test]
fn cell_paths_exist_in_schema() {
    let mut problems = Vec::new();
    for resource in of_all_releases() {
        for version in &resource.versions {
            for column in &version.columns {
                let (Cell::Path(path)
                | Cell::Age(path)
                | Cell::Len(path)
                | Cell::Labels(path)
                | Cell::Selector(path)) = &column.cell
                else {
                    continue;
                };
                if version.schema.type_at(path).is_none() {
                    let name = format!("{}/{}", version.kind.group_version(), resource.names.plural);
                    problems.push(format!("{name} has no field {}", path.join(".")));
                }
            }
        }
    }

    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn of_all_releases() -> impl Iterator<Item = &'static Arc<Resource>> {
    KubernetesVersion::served().flat_map(|version| catalog_of(version).resources())
}

/// Columns of each kind as `name|type|format|priority|source`; `*` stands for kinds without their own.
fn printers(text: &str) -> BTreeMap<String, Vec<String>> {
    let mut printers: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for row in text.lines().skip(1) {
        let fields: Vec<&str> = row.split('\t').collect();
        let columns = printers.entry(fields[0].to_owned()).or_default();
        columns.push(fields[2..7].join("|"));
        assert_eq!(fields[1], columns.len().to_string(), "columns of {} are out of order", fields[0]);
    }
    printers
}

/// Column in the format of [`printers`].
fn line(column: &Column) -> String {
    let (prefix, path) = match &column.cell {
        Cell::Path(path) => ("", path),
        Cell::Age(path) => ("age:", path),
        Cell::Len(path) => ("len:", path),
        Cell::Labels(path) => ("labels:", path),
        Cell::Selector(path) => ("selector:", path),
        Cell::Computed => ("code", &Vec::new()),
        Cell::JsonPath(_) => panic!("only columns of custom resources have a JSON path: {column:?}"),
    };

    let path: String = path.iter().map(|member| format!(".{member}")).collect();
    let Column { name, ty, format, priority, .. } = column;
    format!("{name}|{ty}|{format}|{priority}|{prefix}{path}")
}
