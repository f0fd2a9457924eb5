//! Generated files that are committed.

use crate::Outcome;
use crate::failure::Failure;
use crate::program::{self, cargo};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// Generates the sources of the crate wire, or checks that they are up to date.
pub(crate) fn wire(check: bool) -> Outcome {
    let out = program::built("generated-wire")?;
    let failed = |error| Failure::file(&out, error);
    fs::create_dir_all(&out).map_err(failed)?;
    let mut generator = cargo(&["run", "--quiet", "--package", "pintle-xtask", "--features", "wire"]);
    program::run(generator.args(["--bin", "generate-wire"]).arg(&out))?;

    let mut files = BTreeMap::new();
    for entry in fs::read_dir(&out).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let text = fs::read_to_string(entry.path()).map_err(failed)?;
        files.insert(Path::new("crates/wire/src/generated").join(entry.file_name()), text);
    }
    fs::remove_dir_all(&out).map_err(failed)?;
    if check { compare(&files) } else { write(&files) }
}

/// Writes the files.
pub(crate) fn write(files: &BTreeMap<PathBuf, String>) -> Outcome {
    for (path, text) in files {
        let directory = path.parent().expect("each path begins with a directory");
        fs::create_dir_all(directory).map_err(|error| Failure::file(directory, error))?;
        fs::write(path, text).map_err(|error| Failure::file(path, error))?;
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
