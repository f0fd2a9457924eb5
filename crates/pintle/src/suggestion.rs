//! Suggestions for mistyped flags, where clap does not make them: in the syntax of kube-apiserver and of etcd, and after
//! a single dash.

use strsim::osa_distance;

/// Length from which a part of a name is enough for a suggestion.
const PART_MIN: usize = 4;

/// The known name that was probably meant: the nearest of those that differ by a few letters, or contain what was typed.
pub(crate) fn nearest<'a>(typed: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let typed = typed.to_ascii_lowercase().replace('_', "-");
    // With a looser limit, some name among hundreds is always similar.
    let typos_max = typed.len().div_ceil(5);

    let similar = known.filter(|name| {
        let is_part = typed.len() >= PART_MIN && name.contains(&typed);
        is_part || osa_distance(&typed, name) <= typos_max
    });
    similar.min_by_key(|name| osa_distance(&typed, name))
}

/// Adds the `similar` flag, if there is one, to the error for an unknown flag.
pub(crate) fn append(error: &str, similar: Option<&str>) -> String {
    match similar {
        Some(name) => format!("{error}\nhelp: a similar flag exists: '--{name}'"),
        None => error.to_owned(),
    }
}
