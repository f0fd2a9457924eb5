//! Joins the data files of all packages into one text, and extracts the descriptions of types and fields from the
//! published Rust types, so that this repository does not contain them.
#![allow(clippy::print_stdout, reason = "cargo reads the output of build scripts")]

mod descriptions;
mod published;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("cargo sets OUT_DIR"))?);

    println!("cargo::rerun-if-changed=build");
    println!("cargo::rerun-if-changed=data/types");
    println!("cargo::rerun-if-changed=data/overlay");
    println!("cargo::rerun-if-changed=data/own.texts");

    join_facts(Path::new("data/types"), &out.join("types.facts"))?;
    join_facts(Path::new("data/overlay"), &out.join("overlay.facts"))?;
    descriptions::write(&published::schemas(), Path::new("data/own.texts"), &out)
}

fn join_facts(directory: &Path, target: &Path) -> io::Result<()> {
    let mut files: Vec<PathBuf> =
        fs::read_dir(directory)?.map(|file| Ok(file?.path())).collect::<io::Result<_>>()?;
    files.sort();

    let mut joined = fs::File::create(target)?;
    files.iter().try_for_each(|file| joined.write_all(&fs::read(file)?))
}
