//! Bearer tokens: `Authorization: Bearer TOKEN`.
//!
//! Upstream: bearertoken.AuthenticateRequest

use http::HeaderMap;
use http::header::AUTHORIZATION;
use pintle_resources::Warnings;

const EXTRA_SPACE: &str =
    "the provided Authorization header contains extra space before the bearer token, and is ignored";

/// Bearer token of a request. Bytes that are not UTF-8 are replaced, so that no such token is valid.
pub(super) fn token(headers: &HeaderMap, warnings: &Warnings) -> Option<String> {
    let value = headers.get(AUTHORIZATION)?.as_bytes().trim_ascii();
    let extra_space = b"bearer  ";
    if value.get(..extra_space.len()).is_some_and(|start| start.eq_ignore_ascii_case(extra_space)) {
        warnings.add(EXTRA_SPACE);
    }

    let token = token_of(value)?;
    Some(String::from_utf8_lossy(token).into_owned())
}

/// Token after `Bearer` and exactly one space. The rest of the value is ignored.
pub(super) fn token_of(value: &[u8]) -> Option<&[u8]> {
    let mut words = value.trim_ascii().split(|byte| *byte == b' ');
    let scheme = words.next()?;
    let token = words.next()?;

    let is_bearer = scheme.eq_ignore_ascii_case(b"bearer");
    if is_bearer && !token.is_empty() { Some(token) } else { None }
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
            ("Basic abc", None),
            ("", None),
        ] {
            assert_eq!(token_of(value.as_bytes()), want.map(str::as_bytes), "{value:?}");
        }
    }
}
