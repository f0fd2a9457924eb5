//! `cargo xtask catalog`: converts the published tables of the Kubernetes API to the tables of this project.
//!
//! ```text
//! go-fields.tsv, openapi-v3/*.json ----> fields.rs ----> data/types/<package>.facts, data/removed/
//! internal-fields.tsv -----------------> printed.rs ----/
//! openapi-v2.json ---------------------> openapi.rs ---> data/openapi.facts
//! resources.tsv, strategies.tsv,   \
//! printers.tsv, discovery/*.json  ----> resources.rs --> data/resources.facts
//! go-fields.tsv -----------------------> outdated.rs --> data/outdated.facts
//! bootstrap/*.json --------------------> bootstrap.rs -> data/bootstrap.facts
//! flags.tsv ---------------------------> flags.rs -----> pintle/data/flags.facts
//! gnostic-fields.tsv ------------------> gnostic.rs ---> data/gnostic.facts of the crate schema
//! ```

mod bootstrap;
mod fields;
mod flags;
mod gnostic;
mod openapi;
mod outdated;
mod printed;
mod resources;
mod table;

use crate::Outcome;
use crate::failure::Failure;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Tables of resources and types.
const DATA: &str = "crates/catalog/data";
/// Table of flags.
const FLAGS: &str = "crates/pintle/data/flags.facts";
/// Tables of encodings.
const SCHEMA_DATA: &str = "crates/schema/data";

/// Generates the tables, or checks that they are up to date.
pub(crate) fn run(facts: &Path, check: bool) -> Outcome {
    if check && !facts.is_dir() {
        println!("SKIPPED: no published tables at {}", facts.display());
        return Ok(());
    }
    let made = make(facts)?;
    if check { compare(&made) } else { write(&made) }
}

fn make(facts: &Path) -> Result<BTreeMap<PathBuf, String>, Failure> {
    let published = openapi::Published::read(facts)?;
    let data = Path::new(DATA);
    let mut files = BTreeMap::new();
    for (path, text) in fields::make(facts, &published)? {
        files.insert(data.join(path), text);
    }
    files.insert(data.join("resources.facts"), resources::make(facts, &published)?);
    files.insert(data.join("openapi.facts"), published.facts());
    files.insert(data.join("outdated.facts"), outdated::make(facts)?);
    files.insert(data.join("bootstrap.facts"), bootstrap::make(&facts.join("bootstrap"))?);
    files.insert(PathBuf::from(FLAGS), flags::make(facts)?);
    files.insert(Path::new(SCHEMA_DATA).join("gnostic.facts"), gnostic::make(facts)?);
    Ok(files)
}

fn write(made: &BTreeMap<PathBuf, String>) -> Outcome {
    let mut bytes = 0;
    for (path, text) in made {
        let directory = path.parent().expect("each path begins with a directory");
        std::fs::create_dir_all(directory).map_err(|error| Failure::file(directory, error))?;
        std::fs::write(path, text).map_err(|error| Failure::file(path, error))?;
        bytes += text.len();
    }
    println!("wrote {} files, {} KB, below {DATA} and {SCHEMA_DATA}, and {FLAGS}", made.len(), bytes / 1024);
    Ok(())
}

fn compare(made: &BTreeMap<PathBuf, String>) -> Outcome {
    let differs = |(path, text): (&PathBuf, &String)| {
        let have = std::fs::read_to_string(path).unwrap_or_default();
        (have != *text).then(|| path.display().to_string())
    };
    let stale: Vec<String> = made.iter().filter_map(differs).collect();
    if stale.is_empty() {
        println!("{} files are up to date", made.len());
        return Ok(());
    }
    Err(Failure::Found(format!("outdated files: {}; run `cargo xtask catalog`", stale.join(", "))))
}
