//! Commands of the pages in `docs/`, for tests that follow the manual.

use std::path::Path;

/// Lines of all code blocks between a heading of a page and the next one.
pub fn commands(page: &str, heading: &str) -> Vec<String> {
    blocks(page, heading).iter().flat_map(|block| block.lines()).map(str::to_owned).collect()
}

/// The code blocks between a heading and the next one. Panics if the page has gained or lost one.
pub fn code_blocks<const COUNT: usize>(page: &str, heading: &str) -> [String; COUNT] {
    let blocks = blocks(page, heading);
    assert_eq!(blocks.len(), COUNT, "the code blocks of {heading:?} in {page} have changed: {blocks:#?}");
    blocks.try_into().unwrap()
}

/// Replaces an example value, which must be in the text.
pub fn replace(text: &str, example: &str, actual: &str) -> String {
    assert!(text.contains(example), "{example:?} is no longer in:\n{text}");
    text.replace(example, actual)
}

fn blocks(page: &str, heading: &str) -> Vec<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(page);
    let text = std::fs::read_to_string(path).expect(page);
    let (_, rest) = text.split_once(&format!("# {heading}\n\n")).expect(heading);

    let section = rest.split("\n\n").take_while(|paragraph| !paragraph.starts_with('#'));
    let code = section.filter(|paragraph| paragraph.starts_with("    "));
    let blocks: Vec<_> = code.map(without_indentation).collect();
    assert!(!blocks.is_empty(), "{heading:?} in {page} has no commands");
    blocks
}

fn without_indentation(block: &str) -> String {
    block.lines().map(str::trim).collect::<Vec<_>>().join("\n")
}
