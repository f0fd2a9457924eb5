//! Random documents and texts from the rules in data/grammar.
//!
//! A rule is a list of alternatives, of which the first must not lead back to the rule. In an alternative, the
//! string `$rule` stands for a value of that rule, and within a longer string or a key for its text. An entry
//! whose key ends with `~` is optional. A key of a file may name several rules, separated by spaces.

use crate::{Fallible, data, tree};
use pintle_meta::{Map, Value};
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::collections::HashMap;

/// Expansions of a rule within itself, after which it takes its first alternative.
const RECURSION_MAX: usize = 2;
/// Probability of an optional entry.
const OPTIONAL: f64 = 0.3;

pub(super) struct Grammar {
    rules: HashMap<String, Value>,
}

/// One expansion in progress.
struct Expansion<'a> {
    grammar: &'a Grammar,
    rng: &'a mut StdRng,
    /// Rules that are being expanded.
    stack: Vec<&'a str>,
}

impl Grammar {
    pub(super) fn read() -> Fallible<Grammar> {
        let mut rules = HashMap::new();
        for file in std::fs::read_dir(data::path("grammar"))? {
            let document = data::document(&file?.path())?;
            for (names, alternatives) in tree::children(&document) {
                for name in names.split_whitespace() {
                    let is_duplicate = rules.insert(name.to_owned(), alternatives.clone()).is_some();
                    if is_duplicate || alternatives.items_at(&[]).is_empty() {
                        return Err(format!("grammar rule {name} must be one list of alternatives").into());
                    }
                }
            }
        }
        Ok(Grammar { rules })
    }

    /// Random value of a rule; `None` if there is no such rule.
    pub(super) fn expand(&self, rule: &str, rng: &mut StdRng) -> Option<Value> {
        Expansion { grammar: self, rng, stack: Vec::new() }.rule(rule)
    }
}

impl Expansion<'_> {
    fn rule(&mut self, name: &str) -> Option<Value> {
        let (name, alternatives) = self.grammar.rules.get_key_value(name)?;
        let mut alternatives = alternatives.items_at(&[]);
        if self.stack.iter().filter(|open| **open == name.as_str()).count() >= RECURSION_MAX {
            alternatives = &alternatives[..1];
        }
        let alternative = alternatives.choose(self.rng)?;

        self.stack.push(name);
        let value = self.value(alternative);
        self.stack.pop();
        Some(value)
    }

    fn value(&mut self, template: &Value) -> Value {
        match template {
            Value::String(text) => {
                let whole = text.strip_prefix('$').and_then(|name| self.rule(name));
                whole.unwrap_or_else(|| self.text(text).into())
            }
            Value::List(items) => items.iter().map(|item| self.value(item)).collect(),
            Value::Map(entries) => {
                let mut map = Map::new();
                for (key, value) in entries.iter() {
                    if !key.ends_with('~') || self.rng.random_bool(OPTIONAL) {
                        map.insert(self.text(key.trim_end_matches('~')), self.value(value));
                    }
                }
                map.into()
            }
            scalar => scalar.clone(),
        }
    }

    /// A `$` that starts no name of a rule stays, as in `$patch`.
    fn text(&mut self, template: &str) -> String {
        let mut parts = template.split('$');
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let end = part.find(|character: char| !character.is_ascii_alphanumeric()).unwrap_or(part.len());
            let (name, rest) = part.split_at(end);
            match self.rule(name) {
                Some(Value::String(expanded)) => text.push_str(&expanded),
                Some(value) => text.push_str(&tree::json(&value)),
                None => text.push_str(&format!("${name}")),
            }
            text.push_str(rest);
        }
        text
    }
}
