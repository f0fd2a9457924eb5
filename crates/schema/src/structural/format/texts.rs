//! Dates, durations, and names of hosts and devices.

use pintle_meta::regexp::Regexp;
use pintle_meta::time::{Duration, Time};
use std::sync::LazyLock;

static RGB_COLOR: LazyLock<Regexp> = LazyLock::new(|| {
    let part = r"\s*(0|[1-9]\d?|1\d\d?|2[0-4]\d|25[0-5])\s*";
    Regexp::new(format!(r"^rgb\({part},{part},{part}\)$"))
});
static SSN: LazyLock<Regexp> = LazyLock::new(|| Regexp::new(r"^\d{3}[- ]?\d{2}[- ]?\d{4}$"));
static TIME: LazyLock<Regexp> =
    LazyLock::new(|| Regexp::new(r"^([01]\d|2[0-3]):[0-5]\d:[0-5]\d(.\d+)?(z|([+-]\d{2}:\d{2}))$"));
static DURATION_PARTS: LazyLock<Regexp> = LazyLock::new(|| Regexp::new(r"\d+\s*[A-Za-zµ]+"));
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

pub(super) fn is_base64(text: &str) -> bool {
    let digits = text.trim_end_matches('=');
    let is_digit = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/');
    !digits.is_empty()
        && text.len().is_multiple_of(4)
        && text.len() - digits.len() < 3
        && digits.bytes().all(is_digit)
}

pub(super) fn is_date(text: &str) -> bool {
    text.len() == 10 && Time::parse(&format!("{text}T00:00:00Z")).is_ok()
}

/// Upstream: validation/strfmt.IsDateTime
pub(super) fn is_date_time(text: &str) -> bool {
    let lower = text.to_lowercase();
    let mut parts = lower.split('t');
    matches!((parts.next(), parts.next()), (Some(date), Some(time)) if is_date(date) && matches(&TIME, time))
}

/// Upstream: validation/strfmt.ParseDuration
pub(super) fn is_duration(text: &str) -> bool {
    const EXACT: [&str; 11] = ["ns", "us", "µs", "ms", "s", "m", "h", "hr", "d", "w", "wk"];
    const PREFIXES: [&str; 8] = ["nano", "micro", "milli", "sec", "min", "hour", "day", "week"];
    if Duration::parse(text).is_ok() {
        return true;
    }
    let Ok(parts) = DURATION_PARTS.program() else { return false };
    // The steps are linear in the text, because no search reads beyond the start of the next match.
    let mut steps = u64::MAX;
    let Ok(parts) = parts.find_all(text, usize::MAX, &mut steps) else { return false };

    let mut found = false;
    for part in parts {
        let (number, unit) = part.split_at(part.bytes().take_while(u8::is_ascii_digit).count());
        if number.parse::<i64>().is_err() {
            return false;
        }
        let unit = unit.trim_start().to_lowercase();
        found |= EXACT.contains(&unit.as_str()) || PREFIXES.iter().any(|prefix| unit.starts_with(prefix));
    }
    found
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
        _ => return false,
    };
    let mut groups = text.split(char::from(separator));
    let is_group = |group: &str| group.len() == digits && group.bytes().all(|byte| byte.is_ascii_hexdigit());
    matches!((groups.clone().count() * digits) / 2, 6 | 8 | 20) && groups.all(is_group)
}

/// UUID with or without dashes, of any version or the given one.
pub(super) fn is_uuid(text: &str, version: Option<char>) -> bool {
    let mut rest = text;
    for (index, length) in [8, 4, 4, 4, 12].into_iter().enumerate() {
        if index > 0 {
            rest = rest.strip_prefix('-').unwrap_or(rest);
        }
        let Some((group, behind)) = rest.split_at_checked(length) else { return false };
        let variant = |c: char| matches!(c.to_ascii_lowercase(), '8' | '9' | 'a' | 'b');
        let fits = match (index, version) {
            (2, Some(version)) => group.starts_with(version),
            (3, Some('4' | '5')) => group.starts_with(variant),
            _ => true,
        };
        if !fits || !group.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return false;
        }
        rest = behind;
    }
    rest.is_empty()
}
