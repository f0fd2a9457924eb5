//! A response as lines that can be compared: one for each cause, warning and value, without what must differ.

use super::client::Reply;
use crate::{Fallible, data, tree};
use pintle_meta::Value;
use pintle_meta::value::parse;
use regex::Regex;

/// Rows of data/masks.txt: patterns, and their replacements.
pub(super) struct Masks(Vec<(Regex, String)>);

impl Masks {
    pub(super) fn read() -> Fallible<Masks> {
        let mut masks = Vec::new();
        for [pattern, replacement, _reason] in data::table("masks.txt")? {
            masks.push((Regex::new(&pattern)?, replacement));
        }
        Ok(Masks(masks))
    }

    fn apply(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (pattern, replacement) in &self.0 {
            text = pattern.replace_all(&text, replacement.as_str()).into_owned();
        }
        text
    }
}

#[derive(PartialEq)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) lines: Vec<String>,
}

impl Response {
    pub(super) fn new(reply: &Reply, masks: &Masks) -> Response {
        let text = masks.apply(&reply.text);
        let mut body = parse(text.as_bytes()).unwrap_or_else(|_| [("message", text.as_str().into())].into());
        let mut lines = Vec::new();

        if let Some(causes) = body.take_at(&["details", "causes"]) {
            for cause in causes.items_at(&[]) {
                let [field, message, reason] =
                    ["field", "message", "reason"].map(|key| cause.text_at(&[key]));
                lines.push(format!("cause {field}: {message} ({reason})"));
            }
        }

        if !reply.is_success()
            && let Some(message) = body.take_at(&["message"])
        {
            lines.push(format!("message: {}", message.text_at(&[])));
        }
        lines.extend(reply.warnings.iter().map(|warning| format!("warning: {}", masks.apply(warning))));

        let mut entries = body.take_at(&["metadata", "managedFields"]).unwrap_or_default();
        sort_entries(&mut entries);
        for path in tree::paths(&body) {
            if path.last().is_some_and(|key| key == "managedFields")
                && let Some(entries) = tree::get_mut(&mut body, &path)
            {
                sort_entries(entries);
            }
        }

        flatten("field ", &body, &mut lines);
        if entries.items_at(&[]).is_empty() {
            // So that a row of known.txt can tell the loss of all managers from the loss of one.
            lines.push("managed: none".to_owned());
        }
        for entry in entries.items_at(&[]) {
            flatten(&format!("managed {}", manager(entry)), entry, &mut lines);
        }
        if reply.is_unchanged {
            lines.push("unchanged: the resourceVersion is the previous one".to_owned());
        }
        Response { status: reply.status, lines }
    }

    /// Whether both have the same characters, in any order: the same errors, also within one message.
    pub(super) fn is_permutation_of(&self, other: &Response) -> bool {
        let histogram = |response: &Response| {
            let mut counts = [0_usize; 256];
            for byte in response.lines.iter().flat_map(|line| line.bytes()) {
                counts[usize::from(byte)] += 1;
            }
            counts
        };
        self.status == other.status && histogram(self) == histogram(other)
    }
}

/// Sorts `managedFields` by manager. The servers sort them by their times, in whole seconds.
fn sort_entries(entries: &mut Value) {
    if let Value::List(entries) = entries {
        entries.make_mut().sort_by_key(manager);
    }
}

/// Identity of an entry of `managedFields`.
fn manager(entry: &Value) -> String {
    ["manager", "operation", "apiVersion", "subresource"].map(|key| entry.text_at(&[key])).join("/")
}

fn flatten(path: &str, value: &Value, lines: &mut Vec<String>) {
    let children = tree::children(value);
    if children.is_empty() {
        lines.push(format!("{path}: {}", tree::json(value)));
    }
    for (key, child) in children {
        let path = if value.as_list().is_some() { format!("{path}[{key}]") } else { format!("{path}.{key}") };
        flatten(&path, child, lines);
    }
}
