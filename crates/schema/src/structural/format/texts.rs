//! Colors, social security numbers, and names of hosts and devices.

use pintle_meta::regexp::Regexp;
use std::sync::LazyLock;

static RGB_COLOR: LazyLock<Regexp> = LazyLock::new(|| {
    let part = r"\s*(0|[1-9]\d?|1\d\d?|2[0-4]\d|25[0-5])\s*";
    Regexp::new(format!(r"^rgb\({part},{part},{part}\)$"))
});
static SSN: LazyLock<Regexp> = LazyLock::new(|| Regexp::new(r"^\d{3}[- ]?\d{2}[- ]?\d{4}$"));
static HOST_CHARACTERS: LazyLock<Regexp> = LazyLock::new(|| Regexp::new(r"^[a-zA-Z0-9\p{S}\p{L}]*$"));
static LETTERS: LazyLock<Regexp> = LazyLock::new(|| Regexp::new(r"^[a-zA-Z\p{L}]*$"));

fn matches(regexp: &Regexp, text: &str) -> bool {
    regexp.is_match(text).unwrap_or_default()
}

pub(super) fn is_rgb_color(text: &str) -> bool {
    matches(&RGB_COLOR, text)
}

pub(super) fn is_ssn(text: &str) -> bool {
    text.len() == 11 && matches(&SSN, text)
}

/// A name without dots can only have a dash after its first character.
///
/// Upstream: validation/strfmt.IsHostname
pub(super) fn is_hostname(text: &str) -> bool {
    if text.len() > 255 || text.split('.').any(|label| label.len() > 63) {
        return false;
    }

    let is_plain = |text: &str| matches(&HOST_CHARACTERS, text);
    let Some((labels, last)) = text.rsplit_once('.') else {
        let Some(first) = text.chars().next() else { return false };
        let (first, rest) = text.split_at(first.len_utf8());
        return is_plain(first) && is_plain(rest.strip_prefix('-').unwrap_or(rest));
    };

    let is_label = |label: &str| {
        !label.is_empty()
            && !label.starts_with('-')
            && !label.ends_with('-')
            && is_plain(&label.replace('-', ""))
    };
    labels.split('.').all(is_label) && last.chars().count() >= 2 && matches(&LETTERS, last)
}

/// Upstream: net.ParseMAC
pub(super) fn is_mac(text: &str) -> bool {
    let (separator, digits) = match text.as_bytes() {
        [_, _, separator @ (b':' | b'-'), ..] => (*separator, 2),
        [_, _, _, _, b'.', ..] => (b'.', 4),
        digits => return matches!(digits.len(), 12 | 16 | 40) && digits.iter().all(u8::is_ascii_hexdigit),
    };

    let mut groups = text.split(char::from(separator));
    let is_group = |group: &str| group.len() == digits && group.bytes().all(|byte| byte.is_ascii_hexdigit());
    let byte_count = groups.clone().count() * digits / 2;
    matches!(byte_count, 6 | 8 | 20) && groups.all(is_group)
}
