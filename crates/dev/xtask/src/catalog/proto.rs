//! Messages of a `.proto` file as generators print it: one statement per line, and no nested messages. The table of the
//! protobuf messages of OpenAPI documents is made of them.

use super::input;
use crate::failure::Failure;
use crate::go::Checkout;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Field of a message.
pub(super) struct Field {
    name: String,
    number: u32,
    ty: String,
    is_repeated: bool,
    is_in_oneof: bool,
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

/// Module with the `.proto` files of OpenAPI documents, in the checkout.
const GNOSTIC_MODULE: &str = "vendor/github.com/google/gnostic-models";

/// Generates the table of the messages that an OpenAPI document can contain, with one line for each:
/// `VERSION MESSAGE FIELD=NUMBER:TYPE...`; `*TYPE` is repeated, `|FIELD` is part of a oneof.
pub(super) fn gnostic_table(checkout: &Checkout) -> Result<String, Failure> {
    let mut text = String::new();
    for version in ["v2", "v3"] {
        let path = checkout.root().join(format!("{GNOSTIC_MODULE}/openapi{version}/OpenAPI{version}.proto"));
        let messages = messages(&path)?;
        if !messages.contains_key("Document") {
            return Err(Failure::file(&path, "has no message Document"));
        }

        let mut wanted = BTreeSet::new();
        let mut pending = vec!["Document"];
        while let Some(name) = pending.pop() {
            if let Some(fields) = messages.get(name)
                && wanted.insert(name)
            {
                pending.extend(fields.iter().map(|field| field.ty.as_str()));
            }
        }

        for name in wanted {
            let fields: String = messages[name].iter().map(field_word).collect();
            text.push_str(&format!("{version} {name}{fields}\n"));
        }
    }
    Ok(text)
}

fn field_word(field: &Field) -> String {
    let choice = if field.is_in_oneof { "|" } else { "" };
    let repeated = if field.is_repeated { "*" } else { "" };
    format!(" {choice}{}={}:{repeated}{}", field.name, field.number, field.ty)
}
