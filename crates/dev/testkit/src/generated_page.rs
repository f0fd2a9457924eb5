//! Keeps generated documentation current: the pages in `docs/reference`, and the man page.

use std::fs;

/// The text above this line is written by hand.
const MARKER: &str =
    "<!-- The rest is generated: PINTLE_UPDATE_DOCS=1 cargo tests --lib reference_is_current -->\n";
/// With this variable, the tests write the pages.
const UPDATE_VARIABLE: &str = "PINTLE_UPDATE_DOCS";

/// Asserts that `blocks`, such as headings, paragraphs and tables, follow the marker in the page `name`.
pub fn assert_current(name: &str, blocks: &[String]) {
    let file = format!("docs/reference/{name}");
    let stored = fs::read_to_string(pintle_skip::repository().join(&file)).unwrap();
    let Some((introduction, _)) = stored.split_once(MARKER) else {
        panic!("{file} lacks the line {MARKER}");
    };

    let page = format!("{introduction}{MARKER}\n{}\n", blocks.join("\n\n"));
    assert_file_current(&file, &page);
}

/// Asserts that `page` is the whole content of `file`, whose path begins at the top of the repository.
pub fn assert_file_current(file: &str, page: &str) {
    let path = pintle_skip::repository().join(file);
    let stored = fs::read_to_string(&path).unwrap();
    if page == stored {
        return;
    }
    if std::env::var_os(UPDATE_VARIABLE).is_some() {
        fs::write(&path, page).unwrap();
        return;
    }

    let difference = page.lines().zip(stored.lines()).find(|(expected, found)| expected != found);
    panic!("{file} is outdated; run the command in\n{MARKER}{difference:#?}");
}
