//! The flags of an API server: in `apiserver.flags` of the operator, in `apiserver.env`, and in a static Pod.

use pintle_command::access_settings::{self, Content, digest};
use std::collections::BTreeMap;

const VARIABLE: &str = "PINTLE_APISERVER_FLAGS=";

/// Each has the form `--name=value`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Flags(pub(super) Vec<String>);

/// The digests of [`access_settings::FLAGS`], by flag.
pub(super) type Digests = BTreeMap<&'static str, String>;

impl Flags {
    /// Takes `--name value` and `--name` too, as the server does.
    pub(super) fn of_words<'a>(words: impl IntoIterator<Item = &'a str>) -> Flags {
        let mut words = words.into_iter().peekable();
        let mut flags = Vec::new();
        while let Some(word) = words.next() {
            let (name, value) = word
                .split_once('=')
                .unwrap_or_else(|| (word, words.next_if(|next| !next.starts_with('-')).unwrap_or("true")));
            flags.push(format!("{}={value}", name.replace('_', "-")));
        }
        Flags(flags)
    }

    /// Reads the operator's file. The error has the number of a line, and not its text, which may be secret.
    pub(super) fn of_lines(text: &str) -> Result<Flags, String> {
        let mut words = Vec::new();
        for (line, number) in text.lines().map(str::trim).zip(1..) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            // systemd and the kubelet would each give these characters a meaning of their own.
            let is_special = |letter: char| letter.is_whitespace() || "\"'\\$".contains(letter);
            if !line.starts_with("--") || line.contains(is_special) {
                return Err(format!(
                    "line {number} must be one flag such as --event-ttl=2h, without spaces, quotes, \\ or $"
                ));
            }
            words.push(line);
        }
        Ok(Flags::of_words(words))
    }

    pub(super) fn of_environment_file(text: &str) -> Flags {
        let (_, value, _) = split_environment_file(text);
        let lines = value.lines().filter(|line| !line.trim_start().starts_with('#'));
        let words = lines.flat_map(|line| line.trim_end().trim_end_matches('\\').split_whitespace());
        Flags::of_words(words.map(|word| word.trim_matches('"')).filter(|word| !word.is_empty()))
    }

    /// An environment file with these flags in place of its own.
    pub(super) fn in_environment_file(&self, text: &str) -> String {
        let (before, _, after) = split_environment_file(text);
        format!("{before}{VARIABLE} \\\n    {}\n{after}", self.0.join(" \\\n    "))
    }

    /// The values of a flag, whose name has no dashes before it.
    pub(super) fn values(&self, wanted: &str) -> Vec<&str> {
        self.0
            .iter()
            .map(|flag| split(flag))
            .filter(|(name, _)| *name == wanted)
            .map(|(_, value)| value)
            .collect()
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|flag| split(flag).0)
    }

    /// Gives a flag these values, in its present place. Without any, it is removed.
    pub(super) fn set(&mut self, name: &str, values: &[&str]) {
        let position = self.names().position(|other| other == name).unwrap_or(self.0.len());
        self.0.retain(|flag| split(flag).0 != name);
        self.0.splice(position..position, values.iter().map(|value| format!("--{name}={value}")));
    }

    /// Each of `chosen` replaces the flag of its name. An empty one removes it.
    pub(super) fn replace_with(&mut self, chosen: &Flags) {
        for name in chosen.names() {
            let mut values = chosen.values(name);
            values.retain(|value| !value.is_empty());
            self.set(name, &values);
        }
    }

    /// Makes the changes from `before` to `after`. Returns the names of the flags that stay, because somebody has edited them.
    pub(super) fn merge<'a>(&mut self, before: &'a Flags, after: &'a Flags) -> Vec<&'a str> {
        let mut kept = Vec::new();
        for name in before.names().chain(after.names()) {
            let wanted = after.values(name);
            if before.values(name) == wanted || self.values(name) == wanted || kept.contains(&name) {
                continue;
            }
            if self.values(name) == before.values(name) {
                self.set(name, &wanted);
            } else {
                kept.push(name);
            }
        }
        kept
    }

    /// What a server with these flags publishes. `read` returns the text of the file at a path.
    ///
    /// # Errors
    /// The flag that names a file without a text.
    pub(super) fn digests<'a>(
        &self,
        read: impl Fn(&str) -> Option<&'a str>,
    ) -> Result<Digests, &'static str> {
        let mut digests = Digests::new();
        for (flag, content) in access_settings::FLAGS {
            let mut parts = self.values(flag);
            parts.retain(|value| !value.is_empty());
            if content != Content::Values {
                parts = parts.into_iter().map(&read).collect::<Option<_>>().ok_or(flag)?;
            }
            digests.insert(flag, digest(&parts));
        }
        Ok(digests)
    }
}

fn split(flag: &str) -> (&str, &str) {
    flag.trim_start_matches('-').split_once('=').expect("each flag has a value")
}

/// The text before the last assignment of the variable, its value with all continued lines, and the rest.
fn split_environment_file(text: &str) -> (&str, &str, &str) {
    let starts_line = |start: &usize| *start == 0 || text[..*start].ends_with('\n');
    let Some(start) = text.rmatch_indices(VARIABLE).map(|(start, _)| start).find(starts_line) else {
        return (text, "", "");
    };

    let rest = &text[start + VARIABLE.len()..];
    let mut length = 0;
    for line in rest.split_inclusive('\n') {
        length += line.len();
        if !line.trim_end().ends_with('\\') && !line.trim_start().starts_with('#') {
            break;
        }
    }
    (&text[..start], &rest[..length], &rest[length..])
}
