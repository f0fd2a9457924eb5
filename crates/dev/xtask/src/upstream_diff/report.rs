//! Compares two snapshots, and prints the differences as tables.

use super::references::References;
use super::survey::{SURVEYS, Survey};
use super::{Entry, Inventory, Snapshot};
use std::collections::{BTreeSet, HashSet};

/// Width up to which a column is padded. One long cell does not widen all rows.
const WIDTH_MAX: usize = 72;

/// All tables, and a summary.
pub(super) fn text(references: &References, old: &Snapshot, new: &Snapshot) -> String {
    let mut changed =
        Table::new("Changed code that our comments name", &["change", "name", "ours", "upstream"]);
    let mut missing = Table::new("Names in our comments that neither checkout has", &["name", "ours"]);
    let mut unchanged = 0;
    for (name, places) in &references.places {
        let before = &old.named[name];
        let after = &new.named[name];
        if before.0.is_empty() && after.0.is_empty() {
            missing.add(&[vec![name.clone()], places.clone()]);
        } else if values(before) == values(after) {
            unchanged += 1;
        } else {
            let change = word(!before.0.is_empty(), !after.0.is_empty());
            let row = [vec![change.to_owned()], vec![name.clone()], places.clone(), details(before, after)];
            changed.add(&row);
        }
    }

    let names = references.places.len();
    let mut summary = format!("Kubernetes {} to {}\n", old.version, new.version);
    summary.push_str(&format!("{names:6}  Names in our comments, of which {unchanged} are unchanged\n"));

    let inventories = old.named.values().chain(new.named.values());
    let named: HashSet<&str> =
        inventories.flat_map(|inventory| inventory.0.keys()).map(String::as_str).collect();
    let snapshots = old.surveys.iter().zip(&new.surveys);
    let surveys =
        SURVEYS.iter().zip(snapshots).map(|(survey, (old, new))| survey_table(survey, old, new, &named));

    let mut text = String::new();
    for table in [changed].into_iter().chain(surveys).chain([missing]) {
        text.push_str(&table.text());
        summary.push_str(&format!("{:6}  {}\n", table.count, table.title));
    }
    text + &summary
}

/// Values without their names: a declaration that only moves to another package is unchanged.
fn values(inventory: &Inventory) -> Vec<&str> {
    let mut values: Vec<&str> = inventory.0.values().map(|entry| entry.value.as_str()).collect();
    values.sort_unstable();
    values
}

fn word(is_in_old: bool, is_in_new: bool) -> &'static str {
    match (is_in_old, is_in_new) {
        (true, true) => "changed",
        (true, false) => "removed",
        (false, _) => "new",
    }
}

/// Thing that is not the same in both checkouts.
struct Difference<'a> {
    name: &'a str,
    change: &'static str,
    old: Option<&'a Entry>,
    /// In the new checkout, unless it is removed.
    latest: &'a Entry,
}

fn differences<'a>(old: &'a Inventory, new: &'a Inventory) -> impl Iterator<Item = Difference<'a>> {
    let names: BTreeSet<&String> = old.0.keys().chain(new.0.keys()).collect();
    names.into_iter().filter_map(|name| {
        let before = old.0.get(name);
        let after = new.0.get(name);
        if before.map(|entry| &entry.value) == after.map(|entry| &entry.value) {
            return None;
        }

        let change = word(before.is_some(), after.is_some());
        Some(Difference { name, change, old: before, latest: after.or(before)? })
    })
}

/// Places of the declarations of one name that differ; with their own names, if there are several.
fn details(old: &Inventory, new: &Inventory) -> Vec<String> {
    let line = |difference: Difference<'_>| match old.0.len().max(new.0.len()) {
        1 => difference.latest.place.clone(),
        _ => format!("{} {} {}", difference.latest.place, difference.change, bare(difference.name)),
    };
    differences(old, new).map(line).collect()
}

/// Name of a declaration without its import path.
fn bare(name: &str) -> &str {
    name.rsplit(' ').next().unwrap_or(name)
}

fn survey_table(survey: &Survey, old: &Inventory, new: &Inventory, named: &HashSet<&str>) -> Table {
    let headings: &[&str] = if survey.is_code {
        &["change", "name", "upstream"]
    } else {
        &["change", "name", "value", "upstream"]
    };

    let mut table = Table::new(survey.title, headings);
    let unnamed = differences(old, new).filter(|difference| !named.contains(difference.name));
    for Difference { name, change, old, latest } in unnamed {
        let mut cells = vec![vec![change.to_owned()]];
        if survey.is_code {
            cells.push(vec![bare(name).to_owned()]);
        } else {
            let former = old.filter(|old| old.value != latest.value).map(|old| format!("was {}", old.value));
            cells.push(vec![name.to_owned()]);
            cells.push([latest.value.clone()].into_iter().chain(former).collect());
        }
        cells.push(vec![latest.place.clone()]);
        table.add(&cells);
    }
    table
}

struct Table {
    title: &'static str,
    /// The first has the headings.
    lines: Vec<Vec<String>>,
    /// Number of rows, each of which may have several lines.
    count: usize,
}

impl Table {
    fn new(title: &'static str, headings: &[&str]) -> Table {
        let headings = headings.iter().map(|heading| heading.to_uppercase()).collect();
        Table { title, lines: vec![headings], count: 0 }
    }

    /// Adds a row from the lines of each cell.
    fn add(&mut self, cells: &[Vec<String>]) {
        for at in 0..cells.iter().map(Vec::len).max().unwrap_or_default() {
            self.lines.push(cells.iter().map(|cell| cell.get(at).cloned().unwrap_or_default()).collect());
        }
        self.count += 1;
    }

    /// Nothing for a table without rows.
    fn text(&self) -> String {
        if self.count == 0 {
            return String::new();
        }

        let width =
            |column: usize| self.lines.iter().map(|line| line[column].len()).max().unwrap_or_default();
        let widths: Vec<usize> =
            (0..self.lines[0].len()).map(|column| width(column).min(WIDTH_MAX)).collect();

        let mut text = format!("== {} ({})\n", self.title, self.count);
        for line in &self.lines {
            let cells: String =
                line.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}  ")).collect();
            text.push_str(cells.trim_end());
            text.push('\n');
        }
        text + "\n"
    }
}
