//! `cargo xtask upstream-diff`: what changed between two checkouts of Kubernetes, and where that concerns our code.
//!
//! ```text
//! our comments --references--> names --search--> declarations --\
//!                     checkout --survey--> fields, gates, ... ---+--> snapshot of each checkout --report--> tables
//! ```

mod references;
mod report;
mod search;
mod survey;
#[cfg(test)]
mod tests;

use crate::Outcome;
use crate::failure::Failure;
use crate::go::{Checkout, Declaration, Source};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use references::References;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// Flags of `cargo xtask upstream-diff`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Checkout of kubernetes/kubernetes in the version that we follow
    old: PathBuf,
    /// Checkout in the version to move to
    new: PathBuf,
    /// Go installations (GOROOT) of the two versions; without them, names in Go's standard library are not found
    #[arg(long, num_args = 2, value_names = ["OLD_GO", "NEW_GO"], action = clap::ArgAction::Set)]
    go: Vec<PathBuf>,
}

/// Prints the tables.
pub(crate) fn run(args: &Args) -> Outcome {
    let text = compare(args, Path::new("."))?;
    match io::stdout().write_all(text.as_bytes()) {
        // The tables are long, so they often go to a pager that ends early.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(Failure::file(Path::new("stdout"), error))
        }
        _ => Ok(()),
    }
}

fn compare(args: &Args, repository: &Path) -> Result<String, Failure> {
    let references = References::collect(repository)?;
    let old = open(&args.old, args.go.first())?;
    let new = open(&args.new, args.go.get(1))?;

    let old = Snapshot::take(old, &references)?;
    let new = Snapshot::take(new, &references)?;
    Ok(report::text(&references, &old, &new))
}

fn open(root: &Path, goroot: Option<&PathBuf>) -> Result<Checkout, Failure> {
    let mut checkout = Checkout::open(root)?;
    if let Some(goroot) = goroot {
        checkout.add_standard_library(goroot)?;
    }
    Ok(checkout)
}

/// All that is compared of one checkout.
struct Snapshot {
    version: String,
    /// Declarations that each name in our comments can mean.
    named: BTreeMap<String, Inventory>,
    /// In the order of [`survey::SURVEYS`].
    surveys: Vec<Inventory>,
}

impl Snapshot {
    /// Drops the checkout, so that only one is in memory at a time.
    fn take(checkout: Checkout, references: &References) -> Result<Snapshot, Failure> {
        let version = checkout.version()?;
        let style =
            ProgressStyle::with_template("reading {msg} {wide_bar} {pos}/{len}").expect("it is valid");
        let steps = checkout.import_paths().count() + references.places.len() + survey::SURVEYS.len();
        let progress = ProgressBar::new(steps as u64).with_style(style).with_message(version.clone());
        let progress = progress.with_finish(ProgressFinish::AndClear);

        let named = search::all(&checkout, references.places.keys().map(String::as_str), &progress)?;
        let mut surveys = Vec::new();
        for survey in &survey::SURVEYS {
            surveys.push((survey.read)(&checkout)?);
            progress.inc(1);
        }
        Ok(Snapshot { version, named, surveys })
    }
}

/// Things of one checkout by their names.
#[derive(Default)]
struct Inventory(BTreeMap<String, Entry>);

struct Entry {
    /// Text that differs if the thing has changed.
    value: String,
    /// `FILE:LINE`, from the top of the checkout.
    place: String,
}

impl Inventory {
    /// Adds a thing. Several of one name, as for different platforms, count as one.
    fn add(&mut self, checkout: &Checkout, name: String, value: &str, source: &Source, line: u32) {
        let file = source.path.strip_prefix(checkout.root()).unwrap_or(&source.path);
        let place = format!("{}:{line}", file.display());
        self.0.entry(name).or_insert(Entry { value: String::new(), place }).value.push_str(value);
    }

    /// Adds a declaration under the name `IMPORT_PATH NAME`.
    fn add_declaration(&mut self, checkout: &Checkout, declaration: &Declaration) {
        let name = format!("{} {}", declaration.source.package, declaration.full_name());
        self.add(checkout, name, &declaration.code(), &declaration.source, declaration.line());
    }
}
