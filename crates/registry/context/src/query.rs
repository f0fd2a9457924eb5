//! Query parameters, parsed as Go's `net/url` does.

use http::request::Parts;
use pintle_meta::Str;
use std::sync::Arc;

/// Decoded parameters in order. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Query {
    /// `None` for an empty query, because all empty `Arc` slices of a process count their references in one place.
    pairs: Option<Arc<[(Str, Str)]>>,
    has_dropped_pair: bool,
}

impl Query {
    /// Parses a query string. Drops parameters with a semicolon or an invalid escape, as Go does.
    pub fn parse(text: &str) -> Query {
        if text.is_empty() {
            return Query::default();
        }

        let mut has_dropped_pair = false;
        let pairs = text.split('&').filter(|pair| {
            let is_valid = !pair.contains(';') && escapes_are_valid(pair);
            has_dropped_pair |= !is_valid;
            is_valid
        });
        let decoded = pairs.flat_map(|pair| form_urlencoded::parse(pair.as_bytes()));
        let pairs = Some(decoded.map(|(name, value)| (Str::from(&*name), Str::from(&*value))).collect());
        Query { pairs, has_dropped_pair }
    }

    /// Whether [`parse`](Self::parse) has dropped no parameter.
    pub fn is_complete(&self) -> bool {
        !self.has_dropped_pair
    }

    /// The name of each parameter, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.pairs.as_deref().unwrap_or_default().iter().map(|(name, _)| name.as_str())
    }

    /// Query of a request: the one in its extensions if it is decoded already.
    pub fn of(head: &Parts) -> Query {
        let decoded = head.extensions.get::<Query>().cloned();
        decoded.unwrap_or_else(|| Query::parse(head.uri.query().unwrap_or_default()))
    }

    /// First value of `key`.
    pub fn first(&self, key: &str) -> Option<&str> {
        self.all(key).next()
    }

    /// All values of `key`, in order.
    pub fn all(&self, key: &str) -> impl Iterator<Item = &str> {
        let pairs = self.pairs.as_deref().unwrap_or_default();
        pairs.iter().filter(move |(name, _)| name.as_str() == key).map(|(_, value)| value.as_str())
    }

    /// Boolean parameter `key`: true if it is present and neither `false` nor `0`.
    pub fn flag(&self, key: &str) -> bool {
        self.flag_if_given(key).unwrap_or_default()
    }

    /// Boolean parameter `key`; `None` if it is absent.
    pub fn flag_if_given(&self, key: &str) -> Option<bool> {
        let value = self.first(key)?;
        let is_false = value == "0" || value.eq_ignore_ascii_case("false");
        Some(!is_false)
    }

    /// Integer parameter `key`; `None` if it is absent.
    ///
    /// # Errors
    /// The message of Go's `strconv.ParseInt`.
    pub fn integer(&self, key: &str) -> Result<Option<i64>, String> {
        let Some(text) = self.first(key) else { return Ok(None) };
        if let Ok(number) = text.parse() {
            return Ok(Some(number));
        }

        let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
        let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        let problem = if is_number { "value out of range" } else { "invalid syntax" };
        Err(format!("strconv.ParseInt: parsing {}: {problem}", pintle_meta::field::go_quote(text)))
    }
}

/// Whether two hexadecimal digits follow every percent sign.
fn escapes_are_valid(text: &str) -> bool {
    text.split('%').skip(1).all(|after_percent| match after_percent.as_bytes() {
        [high, low, ..] => high.is_ascii_hexdigit() && low.is_ascii_hexdigit(),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_parsed_as_in_go() {
        let query = Query::parse(
            "x%=1&y=%4&z=%zz&a=1&a=2&flag&off=False&zero=0&s=x%3Dy+z&bad;=1&n=-5&big=99999999999999999999&e=",
        );

        assert_eq!(query.all("a").collect::<Vec<_>>(), ["1", "2"]);
        assert!(query.flag("flag") && !query.flag("off") && !query.flag("zero") && !query.flag("absent"));
        assert_eq!(query.first("s"), Some("x=y z"));
        assert_eq!(["x%", "x", "y", "z"].map(|key| query.first(key)), [None; 4]);
        assert!(!query.is_complete());

        let with_empty_pairs = Query::parse("&a=%3B&&b&");
        assert!(with_empty_pairs.is_complete());
        assert_eq!(with_empty_pairs.names().collect::<Vec<_>>(), ["a", "b"]);

        assert_eq!(query.integer("n"), Ok(Some(-5)));
        assert_eq!(query.integer("e"), Err("strconv.ParseInt: parsing \"\": invalid syntax".to_owned()));
        let range = "strconv.ParseInt: parsing \"99999999999999999999\": value out of range";
        assert_eq!(query.integer("big"), Err(range.to_owned()));
    }
}
