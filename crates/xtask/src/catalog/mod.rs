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
use crate::generated::{compare, write};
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
        return Err(Failure::Missing(format!("the published tables in {}", facts.display())));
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
