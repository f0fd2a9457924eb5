//! The files in `cases/`. Each is an area: cases that share a server.

use crate::case::Case;
use crate::{Fallible, data_path, json, read_text};
use pintle_meta::Value;
use std::path::PathBuf;

pub(crate) struct Area {
    pub(crate) name: String,
    pub(crate) cases: Vec<Case>,
    /// Indexes of the cases to run.
    pub(crate) selected: Vec<usize>,
}

impl Area {
    /// Names of all areas, sorted.
    pub(crate) fn names() -> Fallible<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(data_path("cases"))? {
            let file_name = entry?.file_name();
            if let Some(name) = file_name.to_string_lossy().strip_suffix(".json") {
                names.push(name.to_owned());
            }
        }
        names.sort();
        Ok(names)
    }

    /// Reads the areas that `wanted` names, whole (`write`) or in part (`write/name-`); all if it is empty.
    pub(crate) fn select(wanted: &[String]) -> Fallible<Vec<Area>> {
        let names = Area::names()?;
        let prefix = |name: &String| if name.contains('/') { name.clone() } else { format!("{name}/") };
        let wanted = if wanted.is_empty() { names.as_slice() } else { wanted };
        let prefixes: Vec<String> = wanted.iter().map(prefix).collect();

        let mut areas = Vec::new();
        for name in &names {
            if !prefixes.iter().any(|start| start.starts_with(&prefix(name))) {
                continue;
            }
            let mut area = Area::read(name)?;
            let is_wanted = |case: &Case| prefixes.iter().any(|start| case.name().starts_with(start));
            area.selected.retain(|index| is_wanted(&area.cases[*index]));
            areas.push(area);
        }

        for start in &prefixes {
            if !areas.iter().flat_map(|area| &area.cases).any(|case| case.name().starts_with(start)) {
                return Err(format!("no case starts with {start}; the areas are {}", names.join(", ")).into());
            }
        }
        Ok(areas)
    }

    /// Reads an area, with all its cases selected.
    pub(crate) fn read(name: &str) -> Fallible<Area> {
        let file = Area::file(name);
        Ok(Area::parse(name, &read_text(&file)?).map_err(|error| format!("{}: {error}", file.display()))?)
    }

    pub(crate) fn parse(name: &str, text: &str) -> Fallible<Area> {
        let document = json::parse(text)?;

        let mut cases: Vec<Case> = Vec::new();
        for value in document.as_list().ok_or("expected a list of cases")? {
            let case = Case::new(value)?;
            if !case.name().starts_with(&format!("{name}/")) {
                return Err(format!("the name {:?} must start with {name}/", case.name()).into());
            }
            if cases.iter().any(|earlier| earlier.name() == case.name()) {
                return Err(format!("two cases have the name {}", case.name()).into());
            }
            cases.push(case);
        }
        Ok(Area { name: name.to_owned(), selected: (0..cases.len()).collect(), cases })
    }

    /// Content of the file.
    pub(crate) fn text(&self) -> String {
        json::file(&self.cases.iter().map(Case::to_value).collect::<Value>())
    }

    pub(crate) fn write(&self) -> Fallible<()> {
        let file = Area::file(&self.name);
        Ok(std::fs::write(&file, self.text()).map_err(|error| format!("{}: {error}", file.display()))?)
    }

    pub(crate) fn file(name: &str) -> PathBuf {
        data_path(&format!("cases/{name}.json"))
    }
}
