//! Matchers for the patterns of names. They do not allocate and look at each byte once.

/// `[a-z0-9]`
pub(super) fn lower_or_digit(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

/// Whether `text` is not empty, all its bytes match `inner`, and the first and last match `outer`.
pub(super) fn ends_and_inner_match(
    text: &str,
    outer: impl Fn(u8) -> bool,
    inner: impl Fn(u8) -> bool,
) -> bool {
    match text.as_bytes() {
        [] => false,
        [only] => outer(*only),
        [first, middle @ .., last] => outer(*first) && middle.iter().all(|byte| inner(*byte)) && outer(*last),
    }
}

/// `[a-z0-9]([-a-z0-9]*[a-z0-9])?`
pub(super) fn is_dns1123_label(text: &str) -> bool {
    ends_and_inner_match(text, lower_or_digit, |byte| byte == b'-' || lower_or_digit(byte))
}

/// One or more labels, joined by dots.
pub(super) fn is_dns1123_subdomain(text: &str) -> bool {
    let mut previous = b'.';
    for byte in text.bytes() {
        let may_follow = match byte {
            b'a'..=b'z' | b'0'..=b'9' => true,
            b'-' => previous != b'.',
            b'.' => lower_or_digit(previous),
            _ => false,
        };
        if !may_follow {
            return false;
        }
        previous = byte;
    }
    lower_or_digit(previous)
}

/// Whether `text` is not empty and all its bytes are `allowed`.
pub(super) fn all_match(text: &str, allowed: impl Fn(u8) -> bool) -> bool {
    !text.is_empty() && text.bytes().all(allowed)
}

/// Whether the first byte matches `first` and all others match `rest`.
pub(super) fn first_and_rest_match(
    text: &str,
    first: impl Fn(u8) -> bool,
    rest: impl Fn(u8) -> bool,
) -> bool {
    match text.as_bytes() {
        [] => false,
        [head, tail @ ..] => first(*head) && tail.iter().all(|byte| rest(*byte)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subdomain_is_labels_joined_by_dots() {
        let alphabet = ['a', '0', '-', '.', 'A'];
        for length in 0..=6 {
            for number in 0..alphabet.len().pow(length) {
                let letter = |position| alphabet[number / alphabet.len().pow(position) % alphabet.len()];
                let text: String = (0..length).map(letter).collect();
                assert_eq!(is_dns1123_subdomain(&text), text.split('.').all(is_dns1123_label), "{text}");
            }
        }
    }
}
