//! Reads the files in `data/`. They are read at run time, so that a change needs no build.

use crate::Fallible;
use pintle_meta::Value;
use std::path::{Path, PathBuf};

/// Path of a file in `data/`.
pub(crate) fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("differences/data").join(name)
}

/// Content of a file in YAML or JSON.
pub(crate) fn document(file: &Path) -> Fallible<Value> {
    let parsed = pintle_schema::yaml::parse(text(file)?.as_bytes());
    let parsed = parsed.map_err(|error| format!("{}: {error}", file.display()))?;
    match parsed.duplicates.first() {
        Some(duplicate) => Err(format!("{}: {duplicate}", file.display()).into()),
        None => Ok(parsed.value),
    }
}

/// Rows of a table in `data/`, with three columns that ` | ` separates. Comments start with `#`.
pub(crate) fn table(name: &str) -> Fallible<Vec<[String; 3]>> {
    let text = text(&path(name))?;
    let mut rows = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let columns: Vec<String> = line.split(" | ").map(|column| column.trim().to_owned()).collect();
        rows.push(columns.try_into().map_err(|_| format!("{name}: expected three columns: {line}"))?);
    }
    Ok(rows)
}

fn text(file: &Path) -> Fallible<String> {
    Ok(std::fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))?)
}
