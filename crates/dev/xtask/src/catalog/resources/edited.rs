//! The edited part of the resources: what upstream has as code. The top of the file describes its lines.

use crate::catalog::input::{self, Line};
use crate::failure::Failure;
use pintle_meta::KubernetesVersion;
use std::collections::BTreeMap;
use std::path::Path;

/// Words of a line `strategy`, besides `generation=...`.
const STRATEGY_WORDS: [&str; 5] =
    ["name=label", "name=own", "name=path-segment", "orphan", "returns-deleted"];

/// Keys of a line `lifecycle`.
const LIFECYCLE_KEYS: [&str; 3] = ["introduced", "removed", "stored-before"];

/// Content of [`input::RESOURCES`].
#[derive(Default)]
pub(super) struct Edited {
    /// Lines `column` above the first resource, by name: they hold for each resource without its own.
    pub(super) common_columns: BTreeMap<String, Line>,
    /// By `GROUP PLURAL`.
    pub(super) resources: BTreeMap<String, Entry>,
}

/// Lines of one resource.
pub(super) struct Entry {
    pub(super) heading: Line,
    pub(super) strategy: Vec<String>,
    pub(super) index: Option<String>,
    pub(super) fields: Option<String>,
    /// Lines `column NAME|CELL`, by name.
    pub(super) columns: BTreeMap<String, Line>,
    /// Lines `lifecycle VERSION KEY=RELEASE...`, by version.
    pub(super) lifecycles: BTreeMap<String, Line>,
}

impl Edited {
    /// Reads the lines that hold for a release.
    pub(super) fn read(repository: &Path, release: KubernetesVersion) -> Result<Edited, Failure> {
        let mut edited = Edited::default();
        let mut current = String::new();
        for mut line in input::lines(&repository.join(input::RESOURCES))? {
            let Some(text) = release.select_line(&line.text).map(str::to_owned) else { continue };
            line.text = text;

            let is_repeated = match (line.split(), edited.resources.get_mut(&current)) {
                (("resource", name), _) => {
                    current = name.to_owned();
                    edited.resources.insert(current.clone(), Entry::new(&line)).is_some()
                }
                (("column", _), None) => {
                    edited.common_columns.insert(column_name(&line)?, line.clone()).is_some()
                }
                (("column", _), Some(entry)) => {
                    entry.columns.insert(column_name(&line)?, line.clone()).is_some()
                }
                (("strategy", words), Some(entry)) => {
                    entry.strategy.extend(strategy_words(words).map_err(|reason| line.error(reason))?);
                    false
                }
                (("lifecycle", _), Some(entry)) => {
                    entry.lifecycles.insert(lifecycle_version(&line)?, line.clone()).is_some()
                }
                (("index", members), Some(entry)) => entry.index.replace(members.to_owned()).is_some(),
                (("fields", labels), Some(entry)) => entry.fields.replace(labels.to_owned()).is_some(),
                _ => {
                    let reason =
                        "expected `resource`, or below it one of the lines that the top of this file lists";
                    return Err(line.error(reason));
                }
            };
            if is_repeated {
                return Err(line.error("an earlier line says this already"));
            }
        }
        Ok(edited)
    }
}

impl Entry {
    fn new(heading: &Line) -> Entry {
        Entry {
            heading: heading.clone(),
            strategy: Vec::new(),
            index: None,
            fields: None,
            columns: BTreeMap::new(),
            lifecycles: BTreeMap::new(),
        }
    }
}

/// Cell of a line `column NAME|CELL`.
pub(super) fn cell(line: &Line) -> &str {
    line.text.split_once('|').map_or("", |(_, cell)| cell)
}

fn column_name(line: &Line) -> Result<String, Failure> {
    let is_path = ["", "age:", "len:", "labels:", "selector:"]
        .iter()
        .any(|function| cell(line).strip_prefix(function).is_some_and(|path| path.starts_with('.')));

    match line.split().1.split_once('|') {
        Some((name, cell)) if is_path || cell == "code" => Ok(name.to_owned()),
        _ => {
            Err(line.error("expected `column NAME|code` or `column NAME|[age:|len:|labels:|selector:].PATH`"))
        }
    }
}

fn lifecycle_version(line: &Line) -> Result<String, Failure> {
    let is_valid = |word: &str| {
        word.split_once('=').is_some_and(|(key, release)| {
            LIFECYCLE_KEYS.contains(&key) && KubernetesVersion::parse(release).is_some()
        })
    };

    match line.split().1.split_once(' ') {
        Some((version, words)) if words.split(' ').all(is_valid) => Ok(version.to_owned()),
        _ => Err(line.error("expected `lifecycle VERSION introduced|removed|stored-before=1.MINOR...`")),
    }
}

fn strategy_words(words: &str) -> Result<Vec<String>, String> {
    let is_generation = |word: &str| word.starts_with("generation=1:") || word.starts_with("generation=-:");
    match words.split(' ').find(|word| !STRATEGY_WORDS.contains(word) && !is_generation(word)) {
        Some(word) => {
            Err(format!("unknown word {word:?}; the top of this file lists the words of a strategy"))
        }
        None => Ok(words.split(' ').map(str::to_owned).collect()),
    }
}
