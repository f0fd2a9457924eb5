//! Bearer tokens: `Authorization: Bearer TOKEN`.
//!
//! Upstream: bearertoken.AuthenticateRequest

use http::HeaderMap;
use http::header::AUTHORIZATION;
use pintle_context::{Warnings, header_text};
use std::borrow::Cow;

const SCHEME: &[u8] = b"bearer ";
const EXTRA_SPACE: &str =
    "the provided Authorization header contains extra space before the bearer token, and is ignored";

/// Bearer token of a request. Bytes that are not UTF-8 are replaced, so that no such token is valid.
pub(super) fn token<'a>(headers: &'a HeaderMap, warnings: &Warnings) -> Option<Cow<'a, str>> {
    let value = headers.get(AUTHORIZATION)?.as_bytes().trim_ascii();
    let extra_space = b"bearer  ";
    if value.get(..extra_space.len()).is_some_and(|start| start.eq_ignore_ascii_case(extra_space)) {
        warnings.add(EXTRA_SPACE);
    }

    token_of(value).map(header_text)
}

/// Token after `Bearer` and exactly one space. The rest of the value is ignored.
pub(super) fn token_of(value: &[u8]) -> Option<&[u8]> {
    let (scheme, rest) = value.trim_ascii().split_at_checked(SCHEME.len())?;
    if !scheme.eq_ignore_ascii_case(SCHEME) {
        return None;
    }

    let length = memchr::memchr(b' ', rest).unwrap_or(rest.len());
    if length == 0 { None } else { Some(&rest[..length]) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_is_second_word_of_header() {
        for (value, want) in [
            ("Bearer abc", Some("abc")),
            ("  bEARER abc  ", Some("abc")),
            ("Bearer abc def", Some("abc")),
            ("Bearer  abc", None),
            ("Bearer", None),
            ("Bearerabc def", None),
            ("Bearer\tabc", None),
            ("Basic abc", None),
            ("", None),
        ] {
            assert_eq!(token_of(value.as_bytes()), want.map(str::as_bytes), "{value:?}");
        }
    }
}
