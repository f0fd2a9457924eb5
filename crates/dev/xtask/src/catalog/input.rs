//! Edited input of the generator: what no checkout says in a form that can be read.

use crate::failure::Failure;
use crate::file::read_text;
use std::fmt::Display;
use std::path::{Path, PathBuf};

pub(super) const RELEASES: &str = "crates/model/catalog/data/input/releases.facts";
pub(super) const RESOURCES: &str = "crates/model/catalog/data/input/resources.facts";
pub(super) const SERVER: &str = "crates/model/catalog/data/input/server.facts";
pub(super) const TYPES: &str = "crates/model/catalog/data/input/types.facts";
pub(super) const FILES: [&str; 4] = [RELEASES, RESOURCES, SERVER, TYPES];

/// Line of a file.
#[derive(Clone)]
pub(super) struct Line {
    path: PathBuf,
    number: u32,
    /// Text without the indentation.
    pub(super) text: String,
}

impl Line {
    /// First word, and the rest.
    pub(super) fn split(&self) -> (&str, &str) {
        self.text.split_once(' ').unwrap_or((&self.text, ""))
    }

    /// Error that names the file and this line.
    pub(super) fn error(&self, reason: impl Display) -> Failure {
        Failure::line(&self.path, self.number, reason)
    }
}

/// Lines of a file, without empty ones and comments.
pub(super) fn lines(path: &Path) -> Result<Vec<Line>, Failure> {
    let line =
        |(number, text): (u32, &str)| Line { path: path.to_owned(), number, text: text.trim().to_owned() };
    let text = read_text(path)?;
    let all = (1..).zip(text.lines()).map(line);
    Ok(all.filter(|line| !line.text.is_empty() && !line.text.starts_with('#')).collect())
}
