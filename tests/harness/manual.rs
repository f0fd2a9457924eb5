//! Commands of the pages in `docs/`, for tests that follow the manual.

use std::path::Path;

/// A code block, without its indentation.
#[derive(Debug)]
pub struct Block {
    /// The word after the fence. An indented block counts as `sh`.
    pub language: String,
    /// Its lines.
    pub text: String,
}

/// A command, which may have several lines, and the output that a `console` block shows below it.
#[derive(Debug)]
pub struct Step {
    /// The command, without `$`.
    pub command: String,
    /// The lines of its output that are not blank.
    pub shown: Vec<String>,
}

/// The fenced and the indented code blocks of a Markdown text.
pub fn all_blocks(markdown: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    for (index, part) in markdown.split("```").enumerate() {
        if index % 2 == 1 {
            let (language, text) = part.split_once('\n').expect("a fence ends its line");
            blocks.push(Block::new(language, text));
        } else {
            let indented =
                part.split("\n\n").filter(|text| text.starts_with("    ") && !text.trim().is_empty());
            blocks.extend(indented.map(|text| Block::new("sh", text)));
        }
    }
    blocks
}

/// The commands of the `sh` and `console` blocks of a Markdown text.
pub fn steps(markdown: &str) -> Vec<Step> {
    all_blocks(markdown).iter().flat_map(Block::steps).collect()
}

impl Block {
    fn new(language: &str, text: &str) -> Block {
        let indentation = &text[..text.len() - text.trim_start_matches(' ').len()];
        let lines = text.trim_end().lines().map(|line| line.strip_prefix(indentation).unwrap_or(line));
        Block { language: language.to_owned(), text: lines.collect::<Vec<_>>().join("\n") }
    }

    fn steps(&self) -> Vec<Step> {
        let prompt = match self.language.as_str() {
            "sh" => "",
            "console" => "$ ",
            _ => return Vec::new(),
        };

        let mut steps: Vec<Step> = Vec::new();
        for line in self.text.lines().filter(|line| !line.trim().is_empty()) {
            let is_in_body = prompt.is_empty() && (line.starts_with(' ') || line == "done" || line == "}");
            match (steps.last_mut(), line.strip_prefix(prompt)) {
                (Some(last), _) if is_in_body || last.is_incomplete() => last.command += &format!("\n{line}"),
                (_, Some(command)) => steps.push(Step { command: command.to_owned(), shown: Vec::new() }),
                (last, None) => last.expect("output follows a command").shown.push(line.to_owned()),
            }
        }
        steps
    }
}

impl Step {
    fn is_incomplete(&self) -> bool {
        let is_in_here_document = self.command.contains("<<END") && !self.command.ends_with("\nEND");
        is_in_here_document || self.command.ends_with(['\\', '|'])
    }
}

/// Lines of all code blocks between a heading of a page and the next one.
pub fn commands(page: &str, heading: &str) -> Vec<String> {
    blocks(page, heading).iter().flat_map(|block| block.lines()).map(|line| line.trim().to_owned()).collect()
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
    let code = all_blocks(&section.collect::<Vec<_>>().join("\n\n"));
    let shell_code = code.iter().filter(|block| block.language == "sh");
    let blocks: Vec<_> = shell_code.map(|block| block.text.clone()).collect();
    assert!(!blocks.is_empty(), "{heading:?} in {page} has no commands");
    blocks
}
