//! Carries a change of generated settings into a file that an operator may have edited. A line is replaced only if it is
//! still as it was generated.

pub(super) struct Merged<'a> {
    pub(super) text: String,
    /// The new lines that the file does not get.
    pub(super) left_out: Vec<&'a str>,
}

/// `before` and `after` are the generated texts, and `current` is that of the file.
pub(super) fn merge<'a>(before: &str, after: &'a str, current: &str) -> Merged<'a> {
    if current == before {
        return Merged { text: after.to_owned(), left_out: Vec::new() };
    }

    let mut lines: Vec<String> = current.split_inclusive('\n').map(String::from).collect();
    let mut left_out = Vec::new();
    for new in settings(after).filter(|new| !has(before, new) && !has(current, new)) {
        let old = settings(before).find(|old| name(old) == name(new) && !has(after, old));
        match lines.iter_mut().find(|line| Some(setting(line)) == old) {
            Some(line) => *line = line.replacen(setting(line), new, 1),
            None => left_out.push(new),
        }
    }
    Merged { text: lines.concat(), left_out }
}

/// `--etcd-servers` of `--etcd-servers=https://a:2379`, and `server` of `server: https://a:6443`.
pub(super) fn name(setting: &str) -> &str {
    setting.split(['=', ':']).next().unwrap_or_default()
}

/// A line without its indentation, and without the backslash that continues it.
fn setting(line: &str) -> &str {
    line.trim().trim_end_matches('\\').trim_end()
}

fn settings(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(setting).filter(|line| !line.is_empty() && !line.starts_with('#'))
}

fn has(text: &str, wanted: &str) -> bool {
    settings(text).any(|setting| setting == wanted)
}
