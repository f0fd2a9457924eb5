//! Settings of release builds: compressed line tables, which the standard library can read for backtraces, and the origin
//! that `/version` shows.

use std::path::Path;
use std::process::Command;

/// Top directory of the sources. Build scripts run in the directory of their crate.
const TOP: &str = "../..";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let is = |name: &str, value: &str| std::env::var(name).is_ok_and(|found| found == value);
    if !is("PROFILE", "release") {
        return;
    }
    if is("CARGO_CFG_TARGET_OS", "linux") {
        println!("cargo::rustc-link-arg-bins=-Wl,--compress-debug-sections=zlib");
    }
    set_origin();
}

/// Sets the variables that `src/version.rs` reads. The time is that of the commit, or `SOURCE_DATE_EPOCH`
/// (reproducible-builds.org), so that the same sources result in the same program.
fn set_origin() {
    println!("cargo::rerun-if-env-changed=SOURCE_DATE_EPOCH");
    let mut time = std::env::var("SOURCE_DATE_EPOCH").ok();
    // Sources without a repository of their own can lie in that of another project.
    if Path::new(TOP).join(".git").exists()
        && let Some(commit) = git(&["rev-parse", "HEAD"])
        && let Some(changes) = git(&["status", "--porcelain", "--untracked-files=no"])
    {
        println!("cargo::rustc-env=PINTLE_COMMIT={commit}");
        println!("cargo::rustc-env=PINTLE_TREE_STATE={}", if changes.is_empty() { "clean" } else { "dirty" });
        time = time.or_else(|| git(&["log", "-1", "--format=%ct"]));
        rerun_after_changes();
    }
    if let Some(time) = time {
        println!("cargo::rustc-env=PINTLE_BUILD_TIME={time}");
    }
}

/// Runs this script again after a commit or a checkout, and after changes of the sources, which compile this crate again
/// anyway.
fn rerun_after_changes() {
    let records = ["HEAD", "logs/HEAD"].iter().filter_map(|name| git(&["rev-parse", "--git-path", name]));
    let sources = ["crates", "proto", "Cargo.toml", "Cargo.lock"].iter().map(|name| format!("{TOP}/{name}"));
    // A missing file would run it each time.
    for path in records.chain(sources).filter(|path| Path::new(path).exists()) {
        println!("cargo::rerun-if-changed={path}");
    }
}

/// Output of a git command, without the last newline. `None` without git, or if it fails.
fn git(words: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("--no-optional-locks").args(words).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim_end().to_owned())
}
