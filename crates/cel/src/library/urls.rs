//! URLs.
//!
//! Upstream: library.URLs

use crate::declarations::Declaration;
use crate::eval::{EvalError, Evaluated};
use crate::value::{Extension, Key, Map, Val};
use pintle_meta::url::{Url, unescape};
use std::collections::BTreeMap;

/// Go reads no parameter of a query that has more.
const QUERY_PARAMETERS_MAX: usize = 10_000;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("string_to_url", "url(string): URL", |_, values| match values {
            [Val::String(text)] => {
                // Only the second parser separates a fragment.
                let url = Url::parse_request_uri(text).and_then(|_| Url::parse(text));
                url.map(|url| Val::extension(Extension::Url(Url { path: escaped_path(&url.path), ..url })))
                    .map_err(|error| {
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
            part(values, |url| split_host(&url.host).0.to_owned())
        }),
        ("url_get_port", "URL.getPort(): string", |_, values| {
            part(values, |url| split_host(&url.host).1.to_owned())
        }),
        ("url_get_escaped_path", "URL.getEscapedPath(): string", |_, values| {
            part(values, |url| url.path.clone())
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

/// Name or address without brackets, and port.
///
/// Upstream: url.splitHostPort
fn split_host(host: &str) -> (&str, &str) {
    let (name, port) = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => (name, port),
        _ => (host, ""),
    };
    (name.strip_prefix('[').and_then(|address| address.strip_suffix(']')).unwrap_or(name), port)
}

fn query<'a>(context: &crate::eval::Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let url = match values {
        [Val::Extension(value)] if let Extension::Url(url) = &**value => url,
        _ => return Err(EvalError::NoOverload),
    };
    context.write(url.query.len())?;
    if url.query.split('&').count() > QUERY_PARAMETERS_MAX {
        return Ok(Val::map([]));
    }

    let mut entries: BTreeMap<Key, Vec<Val<'a>>> = BTreeMap::new();
    for pair in url.query.split('&').filter(|pair| !pair.is_empty() && !pair.contains(';')) {
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        let text =
            |part: &str| Some(String::from_utf8_lossy(&unescape(&part.replace('+', " ")).ok()?).into_owned());
        if let (Some(key), Some(value)) = (text(key), text(value)) {
            entries.entry(Key::String(key.into())).or_default().push(Val::string(value));
        }
    }
    let entries = entries.into_iter().map(|(key, values)| (key, Val::list(values))).collect();
    Ok(Val::Map(Map::new(entries)))
}
