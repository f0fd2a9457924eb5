//! URLs.
//!
//! Upstream: library.URLs

use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::{Extension, Key, Map, Val};
use pintle_meta::url::{Url, unescape};
use std::collections::BTreeMap;

/// Go reads no parameter of a query that has more.
const QUERY_PARAMETERS_MAX: usize = 10_000;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("string_to_url", "url(string): URL", to_url),
        ("is_url_string", "isURL(string): bool", |_, values| match values {
            [Val::String(text)] => Ok(Val::Bool(Url::parse_request_uri(text).is_ok())),
            _ => Err(EvalError::NoOverload),
        }),
        ("url_get_scheme", "URL.getScheme(): string", |context, values| {
            url_part(context, values, |url| &url.scheme)
        }),
        ("url_get_host", "URL.getHost(): string", |context, values| {
            url_part(context, values, |url| &url.host)
        }),
        ("url_get_hostname", "URL.getHostname(): string", |context, values| {
            url_part(context, values, |url| split_host_port(&url.host).0)
        }),
        ("url_get_port", "URL.getPort(): string", |context, values| {
            url_part(context, values, |url| split_host_port(&url.host).1)
        }),
        ("url_get_escaped_path", "URL.getEscapedPath(): string", |context, values| {
            url_part(context, values, |url| &url.path)
        }),
        ("url_get_query", "URL.getQuery(): map(string, list(string))", query),
    ]
}

fn to_url<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [Val::String(text)] = values else { return Err(EvalError::NoOverload) };

    // Only the second parser separates a fragment.
    let url = Url::parse_request_uri(text).and_then(|_| Url::parse(text));
    let mut url = url
        .map_err(|error| EvalError::new(format!("URL parse error during conversion from string: {error}")))?;
    url.path = escaped(&url.path, b"$&+,/:;=@");

    let printed = url_to_string(&url, text);
    context.write(printed.len())?;
    Ok(Val::extension(Extension::Url(url, printed)))
}

/// Usual form of a URL that was parsed from `text`.
///
/// Upstream: url.URL.String
fn url_to_string(url: &Url, text: &str) -> String {
    let mut printed = if url.scheme.is_empty() { String::new() } else { format!("{}:", url.scheme) };
    let keeps_slashes =
        !url.scheme.is_empty() && !url.path.is_empty() && text[printed.len()..].starts_with("//");
    if keeps_slashes || url.user.is_some() || !url.host.is_empty() {
        printed += "//";
    }

    if let Some(user) = &url.user {
        let parts: Vec<String> = user.splitn(2, ':').map(|part| reescape(part, b"$&+,;=")).collect();
        printed += &format!("{}@", parts.join(":"));
    }
    printed += &format!("{}{}{}", url.opaque, url.host, url.path);

    if text.split('#').next().is_some_and(|before| before.contains('?')) {
        printed += &format!("?{}", url.query);
    }
    if !url.fragment.is_empty() {
        printed += &format!("#{}", escaped(&url.fragment, b"$&+,/:;=@?!()*"));
    }
    printed
}

fn url_part<'a>(context: &Context<'_>, values: &[Val<'a>], read: fn(&Url) -> &str) -> Evaluated<'a> {
    match values {
        [Val::Extension(value)] if let Extension::Url(url, _) = &**value => {
            // The call costs only 1, because Go copies nothing. The search for a port reads the host.
            let part = read(url);
            context.write(part.len().max(url.host.len()))?;
            Ok(Val::string(part))
        }
        _ => Err(EvalError::NoOverload),
    }
}

/// Path or fragment with all characters escaped that need it; the text itself if it has none of them.
///
/// Upstream: url.URL.EscapedPath, url.URL.EscapedFragment
fn escaped(text: &str, allowed: &[u8]) -> String {
    if text.bytes().all(|byte| is_plain(byte, allowed) || b"!'()*[]%".contains(&byte)) {
        return text.to_owned();
    }
    reescape(text, allowed)
}

fn reescape(text: &str, allowed: &[u8]) -> String {
    let mut escaped = String::with_capacity(text.len());
    // The text was checked when the URL was parsed.
    for byte in unescape(text).unwrap_or_default() {
        if is_plain(byte, allowed) {
            escaped.push(char::from(byte));
        } else {
            escaped.push_str(&format!("%{byte:02X}"));
        }
    }
    escaped
}

fn is_plain(byte: u8, allowed: &[u8]) -> bool {
    byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) || allowed.contains(&byte)
}

/// Name or address without brackets, and port.
///
/// Upstream: url.splitHostPort
fn split_host_port(host: &str) -> (&str, &str) {
    let (name, port) = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => (name, port),
        _ => (host, ""),
    };

    let address = name.strip_prefix('[').and_then(|address| address.strip_suffix(']'));
    (address.unwrap_or(name), port)
}

fn query<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let url = match values {
        [Val::Extension(value)] if let Extension::Url(url, _) = &**value => url,
        _ => return Err(EvalError::NoOverload),
    };

    context.write(url.query.len())?;
    if url.query.split('&').count() > QUERY_PARAMETERS_MAX {
        return Ok(Val::map([]));
    }

    let mut entries: BTreeMap<Key, Vec<Val<'a>>> = BTreeMap::new();
    for pair in url.query.split('&').filter(|pair| !pair.is_empty() && !pair.contains(';')) {
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        if let (Some(key), Some(value)) = (query_unescape(key), query_unescape(value)) {
            entries.entry(Key::String(key.into())).or_default().push(Val::string(value));
        }
    }

    let entries = entries.into_iter().map(|(key, values)| (key, Val::list(values))).collect();
    Ok(Val::Map(Map::new(entries)))
}

fn query_unescape(text: &str) -> Option<String> {
    let bytes = unescape(&text.replace('+', " ")).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}
