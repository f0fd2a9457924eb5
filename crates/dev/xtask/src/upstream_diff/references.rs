//! Names of upstream's code in our comments. They follow the word "Upstream" or "See upstream" and a colon, with commas
//! between them; a line that ends there or in a comma goes on in the next.

use crate::Outcome;
use crate::failure::Failure;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

const MARKERS: [&str; 2] = ["Upstream:", "See upstream:"];
/// Extensions of the files that are read.
const SOURCES: [&str; 2] = ["rs", "js"];

/// All names in the comments of the repository.
#[derive(Default)]
pub(super) struct References {
    /// `FILE:LINE` of the comments that have each name. A comment without a name stands for itself, and is never found.
    pub(super) places: BTreeMap<String, Vec<String>>,
}

impl References {
    pub(super) fn collect(repository: &Path) -> Result<References, Failure> {
        let mut references = References::default();
        references.read_directory(repository, Path::new(""))?;
        references.places.values_mut().for_each(|places| places.sort());
        Ok(references)
    }

    fn read_directory(&mut self, repository: &Path, relative: &Path) -> Outcome {
        let directory = repository.join(relative);
        let failed = |error| Failure::file(&directory, error);
        for entry in fs::read_dir(&directory).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let name = entry.file_name();
            let path = relative.join(&name);
            let is_source =
                path.extension().is_some_and(|extension| SOURCES.iter().any(|known| extension == *known));

            if entry.file_type().map_err(failed)?.is_dir() {
                if name != "target" && !name.to_string_lossy().starts_with('.') {
                    self.read_directory(repository, &path)?;
                }
            } else if is_source {
                let text = fs::read_to_string(entry.path()).map_err(|error| Failure::file(&path, error))?;
                self.read_file(&path, &text);
            }
        }
        Ok(())
    }

    fn read_file(&mut self, path: &Path, text: &str) {
        let mut lines = (1..).zip(text.lines().map(comment)).peekable();
        while let Some((number, line)) = lines.next() {
            let Some(mut list) = line.and_then(after_marker).map(str::to_owned) else { continue };
            if list.is_empty() || list.ends_with(',') {
                let goes_on = |(_, next): &(u32, Option<&str>)| next.is_some_and(|next| !next.is_empty());
                while let Some((_, Some(next))) = lines.next_if(goes_on) {
                    list = format!("{list}, {next}");
                }
            }

            for name in names(&list) {
                self.places.entry(name).or_default().push(format!("{}:{number}", path.display()));
            }
        }
    }
}

/// Text of a line that is a comment.
fn comment(line: &str) -> Option<&str> {
    let line = line.trim_start();
    let rest = ["//", "/*", "* "].iter().find_map(|opening| line.strip_prefix(opening))?;
    Some(rest.trim_start_matches(['/', '!', '*']).trim_end_matches("*/").trim())
}

fn after_marker(comment: &str) -> Option<&str> {
    let (before, list) = MARKERS.iter().find_map(|marker| comment.split_once(marker))?;
    // In backticks, a comment speaks about the marker.
    let is_in_backticks = before.matches('`').count() % 2 == 1;
    if is_in_backticks { None } else { Some(list.trim()) }
}

/// Words of a list that are names in Go; the whole list if it has none.
fn names(list: &str) -> Vec<String> {
    let is_part_of_name = |letter: char| letter.is_alphanumeric() || "._/-".contains(letter);
    let mut names: Vec<String> = Vec::new();
    for item in list.split(',').map(str::trim) {
        let words = item.split(|letter| !is_part_of_name(letter)).map(|word| word.trim_end_matches('.'));
        for word in words.filter(|word| word.starts_with(char::is_alphabetic)) {
            let is_qualified = word.contains(['.', '/']);
            let is_camel_case =
                word.chars().skip(1).any(char::is_uppercase) && word.contains(char::is_lowercase);
            if is_qualified || is_camel_case || word == item {
                names.push(word.to_owned());
            }
        }
    }

    if names.is_empty() {
        names.push(format!("\"{list}\""));
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_names_in_each_spelling() {
        for (list, expected) in [
            ("a.One, b/c.Type.two", &["a.One", "b/c.Type.two"][..]),
            ("a.One, and LifeCycle of each CRD", &["a.One", "LifeCycle"]),
            ("a.Print(value, 'g', -1), as used by b.Two.", &["a.Print", "b.Two"]),
            ("example.org/a/v1, Event", &["example.org/a/v1", "Event"]),
            ("the verb %q", &["\"the verb %q\""]),
        ] {
            assert_eq!(names(list), expected);
        }
    }

    #[test]
    fn list_goes_on_in_the_next_lines() {
        let text = "/// Upstream: a.One,\n/// a.Two\n///\n/// a.No\n// See upstream:\n// a.Three\n// a.Four\n\
                    fn f() {}\n// The `Upstream: a.No` lines\nlet s = \"Upstream: a.No\";\n";
        let mut references = References::default();
        references.read_file(Path::new("f.rs"), text);

        let found: Vec<String> =
            references.places.iter().map(|(name, at)| format!("{name} {}", at[0])).collect();
        assert_eq!(found, ["a.Four f.rs:5", "a.One f.rs:1", "a.Three f.rs:5", "a.Two f.rs:1"]);
    }
}
