//! Rules for names of objects. Each rule checks either a whole name or a prefix to which a suffix will be added.

use super::{dns1035_label, dns1123_label, dns1123_subdomain};
use std::borrow::Cow;

/// Checks a name, or a `generateName` when `prefix` is set.
pub type NameRule = fn(name: &str, prefix: bool) -> Vec<String>;

/// A DNS subdomain, which is the rule of most kinds.
pub fn name_is_dns_subdomain(name: &str, prefix: bool) -> Vec<String> {
    dns1123_subdomain(&masked(name, prefix))
}

/// A DNS label, which is the rule of namespaces.
pub fn name_is_dns_label(name: &str, prefix: bool) -> Vec<String> {
    dns1123_label(&masked(name, prefix))
}

/// A DNS label that starts with a letter.
pub fn name_is_dns1035_label(name: &str, prefix: bool) -> Vec<String> {
    dns1035_label(&masked(name, prefix))
}

/// Checks that a name can be a segment of a URL path, as every name must be. Does not check the length.
pub fn path_segment_name(name: &str) -> Vec<String> {
    if matches!(name, "." | "..") {
        return vec![format!("may not be '{name}'")];
    }
    path_segment_prefix(name)
}

/// A segment of a URL path, which is the rule that all kinds have besides their own.
pub fn name_is_path_segment(name: &str, prefix: bool) -> Vec<String> {
    if prefix { path_segment_prefix(name) } else { path_segment_name(name) }
}

/// Checks a prefix of a path segment.
pub fn path_segment_prefix(name: &str) -> Vec<String> {
    let mut errors = Vec::new();
    for illegal in [b'/', b'%'] {
        if name.as_bytes().contains(&illegal) {
            errors.push(format!("may not contain '{}'", char::from(illegal)));
        }
    }
    errors
}

/// Replaces a trailing dash of `name`, and the byte before it, by a letter that may be the last one, because the
/// generated suffix follows it. A name that no rule accepts is returned unchanged.
pub fn mask_trailing_dash(name: &str) -> Cow<'_, str> {
    let Some(rest) = name.strip_suffix('-') else { return Cow::Borrowed(name) };
    match rest.len().checked_sub(1).and_then(|end| rest.get(..end)) {
        Some(front) => Cow::Owned(format!("{front}a")),
        None => Cow::Borrowed(name),
    }
}

fn masked(name: &str, prefix: bool) -> Cow<'_, str> {
    if prefix { mask_trailing_dash(name) } else { Cow::Borrowed(name) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_may_end_in_a_dash() {
        for (name, prefix, valid) in [
            ("a-", true, true),
            ("a-", false, false),
            ("a--", true, true),
            ("a.-", true, true),
            ("-", true, false),
            ("A-", true, true),
            ("AB-", true, false),
            ("é-", true, false),
        ] {
            assert_eq!(name_is_dns_subdomain(name, prefix).is_empty(), valid, "{name:?}");
        }
        assert!(name_is_dns_label("a.b", false).contains(&"must not contain dots".to_owned()));
        assert!(name_is_dns1035_label("ab-", true).is_empty());
    }

    #[test]
    fn path_segments_reject_unsafe_characters() {
        assert_eq!(path_segment_name(".."), ["may not be '..'"]);
        assert_eq!(path_segment_name("a/%"), ["may not contain '/'", "may not contain '%'"]);
        assert!(path_segment_name("system:node a").is_empty());
        assert!(path_segment_prefix("..").is_empty());
    }
}
