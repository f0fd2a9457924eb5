//! Links in Markdown files, and paths below `docs/` in any text file, lead to a file and a heading that exist.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use std::fs;
use std::path::{Path, PathBuf};

/// The checkout may have other directories, such as caches.
const SOURCE_DIRECTORIES: [&str; 11] =
    [".cargo", ".ci", ".github", "benches", "chaos", "crates", "deploy", "docs", "helm", "proto", "tests"];
/// Directories that tools create among the sources.
const OUTPUT_DIRECTORIES: [&str; 2] = ["node_modules", "target"];

#[test]
fn links_and_paths_lead_to_files_and_headings() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).unwrap();

    let mut broken = Vec::new();
    for file in source_files(root) {
        let Ok(text) = String::from_utf8(fs::read(&file).unwrap()) else { continue };

        let mut targets = Vec::from_iter(manual_paths(&text).into_iter().map(|path| (root, path)));
        if file.extension().is_some_and(|extension| extension == "md") {
            targets.extend(links(&text).into_iter().map(|link| (file.parent().unwrap(), link)));
        }

        for (directory, target) in targets {
            if !exists(&target, directory, &file) {
                broken.push(format!("{}: {target}", file.strip_prefix(root).unwrap().display()));
            }
        }
    }
    assert!(broken.is_empty(), "these files or headings do not exist:\n{}", broken.join("\n"));
}

#[test]
fn links_are_found_outside_of_code() {
    let page = "[a\nb](a.md#b), `x[0](y)`, [`c`](#c), [d](https://example.com)\n```\n[e](e.md)\n```\n";
    assert_eq!(links(page), ["a.md#b", "#c"]);
}

#[test]
fn paths_are_found_outside_of_urls() {
    let text = "See docs/README.md#start. (../docs/images) https://example.com/docs/a";
    assert_eq!(manual_paths(text), ["docs/README.md#start", "docs/images"]);
}

#[test]
fn anchors_are_those_of_github() {
    let page = "# 1. The `--load` flag\n```sh\n# comment\n```\n## A\n### A\n";
    assert_eq!(anchors(page), ["1-the---load-flag", "a", "a-1"]);
}

/// Whether the file and the heading of `target` exist. A target that is only an anchor is in `source`.
fn exists(target: &str, directory: &Path, source: &Path) -> bool {
    let Some((path, anchor)) = target.split_once('#') else { return directory.join(target).exists() };

    let file = if path.is_empty() { source.to_owned() } else { directory.join(path) };
    let Ok(page) = fs::read_to_string(file) else { return false };
    // Code may append the anchor later.
    anchor.is_empty() || anchors(&page).iter().any(|found| found == anchor)
}

fn source_files(root: &Path) -> Vec<PathBuf> {
    let mut files = Vec::from_iter(entries(root).filter(|path| path.is_file()));
    for directory in SOURCE_DIRECTORIES {
        add_files_below(&root.join(directory), &mut files);
    }
    files
}

fn add_files_below(directory: &Path, files: &mut Vec<PathBuf>) {
    for path in entries(directory) {
        let is_output = OUTPUT_DIRECTORIES.iter().any(|name| path.ends_with(name));
        if is_output || path.is_symlink() {
            continue;
        }

        if path.is_dir() {
            add_files_below(&path, files);
        } else if path.is_file() {
            files.push(path);
        }
    }
}

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path())
}

/// Paths that begin with `docs/`, also after `../`, with their anchors.
fn manual_paths(text: &str) -> Vec<String> {
    let is_in_path = |character: char| character.is_ascii_alphanumeric() || "/._-#".contains(character);

    let mut paths = Vec::new();
    for (start, _) in text.match_indices("docs/") {
        let (before, rest) = text.split_at(start);
        if before.ends_with(is_in_path) && !before.ends_with("../") {
            continue;
        }

        let length = rest.find(|character| !is_in_path(character)).unwrap_or(rest.len());
        paths.push(rest[..length].trim_end_matches('.').to_owned());
    }
    paths
}

/// Targets of the links and images in a page, except URLs.
fn links(page: &str) -> Vec<String> {
    let text = lines_outside_of_fences(page).join("\n");
    let without_code: String = text.split('`').step_by(2).collect();

    let targets = without_code.split("](").skip(1).map(|rest| rest.split(')').next().unwrap());
    targets.filter(|target| !target.contains("://")).map(str::to_owned).collect()
}

/// Anchors of the headings in a page. A repeated heading gets a number.
fn anchors(page: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    for line in lines_outside_of_fences(page) {
        let Some(heading) = line.strip_prefix('#') else { continue };
        let mut plain = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        plain.retain(|character| character.is_alphanumeric() || "-_".contains(character));

        let mut anchor = plain.clone();
        let mut number = 0;
        while anchors.contains(&anchor) {
            number += 1;
            anchor = format!("{plain}-{number}");
        }
        anchors.push(anchor);
    }
    anchors
}

fn lines_outside_of_fences(page: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut is_in_fence = false;
    for line in page.lines() {
        if line.trim_start().starts_with("```") {
            is_in_fence = !is_in_fence;
        } else if !is_in_fence {
            lines.push(line);
        }
    }
    lines
}
