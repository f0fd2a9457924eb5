//! Messages of a `.proto` file as generators print it: one statement per line, and no nested messages.

use super::input;
use crate::failure::Failure;
use std::collections::BTreeMap;
use std::path::Path;

/// Field of a message.
pub(super) struct Field {
    pub(super) name: String,
    pub(super) number: u32,
    pub(super) ty: String,
    pub(super) is_repeated: bool,
    pub(super) is_in_oneof: bool,
}

/// Fields by the name of their message.
pub(super) fn messages(path: &Path) -> Result<BTreeMap<String, Vec<Field>>, Failure> {
    let mut messages = Vec::new();
    let mut depth = 0;
    let mut is_comment = false;
    for line in input::lines(path)? {
        if is_comment || line.text.starts_with("/*") {
            is_comment = !line.text.ends_with("*/");
            continue;
        }

        let code = line.text.split("//").next().unwrap_or_default().replace(", ", ",");
        let words: Vec<&str> = code.trim_end().trim_end_matches(';').split_whitespace().collect();
        match (depth, words.as_slice()) {
            (_, [] | ["syntax" | "package" | "import" | "option", ..]) => {}
            (0, ["message", name, "{"]) => {
                messages.push(((*name).to_owned(), Vec::new()));
                depth = 1;
            }
            (1, ["oneof", _, "{"]) => depth = 2,
            (1 | 2, ["}"]) => depth -= 1,
            (1 | 2, [label @ .., ty, name, "=", number]) => {
                let field = Field {
                    name: (*name).to_owned(),
                    number: number.parse().map_err(|_| line.error("expected the number of a field"))?,
                    ty: (*ty).to_owned(),
                    is_repeated: label == ["repeated"],
                    is_in_oneof: depth == 2,
                };
                messages.last_mut().expect("a message is open").1.push(field);
            }
            _ => return Err(line.error("expected a message, a oneof or a field")),
        }
    }
    Ok(messages.into_iter().collect())
}
