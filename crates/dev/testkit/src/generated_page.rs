//! Keeps the generated part of a page in `docs/reference` current.

use std::fs;

/// The text above this line is written by hand.
const MARKER: &str =
    "<!-- The rest is generated: PINTLE_UPDATE_DOCS=1 cargo tests --lib reference_is_current -->\n";
/// With this variable, the tests write the pages.
const UPDATE_VARIABLE: &str = "PINTLE_UPDATE_DOCS";

/// Asserts that `blocks`, such as headings, paragraphs and tables, follow the marker in the page `name`.
pub fn assert_current(name: &str, blocks: &[String]) {
    let path = format!("{}/../../../docs/reference/{name}", env!("CARGO_MANIFEST_DIR"));
    let stored = fs::read_to_string(&path).unwrap();
    let Some((introduction, _)) = stored.split_once(MARKER) else {
        panic!("docs/reference/{name} lacks the line {MARKER}");
    };

    let page = format!("{introduction}{MARKER}\n{}\n", blocks.join("\n\n"));
    if page == stored {
        return;
    }
    if std::env::var_os(UPDATE_VARIABLE).is_some() {
        fs::write(&path, page).unwrap();
        return;
    }

    let difference = page.lines().zip(stored.lines()).find(|(expected, found)| expected != found);
    panic!("docs/reference/{name} is outdated; run the command in\n{MARKER}{difference:#?}");
}
