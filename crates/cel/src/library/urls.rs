//! URLs.
//!
//! Upstream: library.URLs

use crate::declarations::Declaration;
use crate::eval::{EvalError, Evaluated};
use crate::value::{Extension, Key, Map, Val};
use pintle_meta::url::Url;
use std::collections::BTreeMap;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("string_to_url", "url(string): URL", |_, values| match values {
            [Val::String(text)] => {
                Url::parse_request_uri(text).map(|url| Val::extension(Extension::Url(url))).map_err(|error| {
                    EvalError::new(format!("URL parse error during conversion from string: {error}"))
                })
            }
            _ => Err(EvalError::NoOverload),
        }),
        ("is_url_string", "isURL(string): bool", |_, values| match values {
            [Val::String(text)] => Ok(Val::Bool(Url::parse_request_uri(text).is_ok())),
            _ => Err(EvalError::NoOverload),
        }),
        ("url_get_scheme", "URL.getScheme(): string", |_, values| part(values, |url| url.scheme.clone())),
        ("url_get_host", "URL.getHost(): string", |_, values| part(values, |url| url.host.clone())),
        ("url_get_hostname", "URL.getHostname(): string", |_, values| {
            part(values, |url| split_host(&url.host).0.trim_matches(['[', ']']).to_owned())
        }),
        ("url_get_port", "URL.getPort(): string", |_, values| {
            part(values, |url| split_host(&url.host).1.to_owned())
        }),
        ("url_get_escaped_path", "URL.getEscapedPath(): string", |_, values| {
            part(values, |url| escaped_path(&url.path))
        }),
        ("url_get_query", "URL.getQuery(): map(string, list(string))", query),
    ]
}

fn part<'a>(values: &[Val<'a>], read: fn(&Url) -> String) -> Evaluated<'a> {
    match values {
        [Val::Extension(value)] if let Extension::Url(url) = &**value => Ok(Val::string(read(url))),
        _ => Err(EvalError::NoOverload),
    }
}

/// Path with all characters escaped that need it; the path itself if it has none of them.
///
/// Upstream: url.URL.EscapedPath
fn escaped_path(path: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~$&+,/:;=@".contains(&byte);
    if path.bytes().all(|byte| is_plain(byte) || b"!'()*[]%".contains(&byte)) {
        return path.to_owned();
    }
    let mut escaped = String::with_capacity(path.len());
    // The path was checked when the URL was parsed.
    for byte in unescape(path).unwrap_or_default() {
        if is_plain(byte) {
            escaped.push(char::from(byte));
        } else {
            escaped.push_str(&format!("%{byte:02X}"));
        }
    }
    escaped
}

/// Name or address, and port.
fn split_host(host: &str) -> (&str, &str) {
    match host.rsplit_once(':') {
        Some((name, port)) if !port.contains(']') => (name, port),
        _ => (host, ""),
    }
}

fn query<'a>(context: &crate::eval::Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let url = match values {
        [Val::Extension(value)] if let Extension::Url(url) = &**value => url,
        _ => return Err(EvalError::NoOverload),
    };
    context.write(url.query.len())?;
    let mut entries: BTreeMap<Key, Vec<Val<'a>>> = BTreeMap::new();
    for pair in url.query.split('&').filter(|pair| !pair.is_empty() && !pair.contains(';')) {
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        let text = |part: &str| String::from_utf8(unescape(&part.replace('+', " "))?).ok();
        if let (Some(key), Some(value)) = (text(key), text(value)) {
            entries.entry(Key::String(key.into())).or_default().push(Val::string(value));
        }
    }
    let entries = entries.into_iter().map(|(key, values)| (key, Val::list(values))).collect();
    Ok(Val::Map(Map::new(entries)))
}

/// Bytes of an escaped text. `None` if it is malformed.
fn unescape(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let [first, after @ ..] = rest {
        rest = after;
        bytes.push(match first {
            b'%' => {
                let digits = std::str::from_utf8(after.get(..2)?).ok()?;
                rest = &after[2..];
                u8::from_str_radix(digits, 16).ok()?
            }
            other => *other,
        });
    }
    Some(bytes)
}
