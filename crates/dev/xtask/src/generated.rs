//! Generated files that are committed.

use crate::Outcome;
use crate::failure::Failure;
use crate::file::{self, entries, read_text};
use crate::program::{self, cargo};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// Generates the sources of the crate wire, or checks that they are up to date.
pub(crate) fn wire(check: bool) -> Outcome {
    let out = program::built("generated-wire")?;
    let failed = |error| Failure::file(&out, error);
    fs::create_dir_all(&out).map_err(failed)?;
    let mut generator = cargo(&["run", "--quiet", "--package", "pintle-wiregen", "--features", "generator"]);
    program::run(generator.arg(&out))?;

    let mut files = BTreeMap::new();
    for path in entries(&out)? {
        let name = path.file_name().expect("an entry has a name");
        files.insert(Path::new("crates/storage/wire/src/generated").join(name), read_text(&path)?);
    }
    fs::remove_dir_all(&out).map_err(failed)?;
    if check { compare(&files) } else { write(&files) }
}

/// Writes the files.
pub(crate) fn write(files: &BTreeMap<PathBuf, String>) -> Outcome {
    for (path, text) in files {
        file::write(path, text)?;
    }
    println!("wrote {} files", files.len());
    Ok(())
}

/// Fails if a file in the work tree has another content.
pub(crate) fn compare(files: &BTreeMap<PathBuf, String>) -> Outcome {
    let outdated =
        files.iter().filter(|(path, text)| !fs::read_to_string(path).is_ok_and(|old| old == **text));
    let outdated: Vec<_> = outdated.map(|(path, _)| path.display().to_string()).collect();
    if outdated.is_empty() {
        println!("{} files are up to date", files.len());
        return Ok(());
    }
    Err(Failure::Found(format!("outdated files: {}; run the command without --check", outdated.join(", "))))
}
