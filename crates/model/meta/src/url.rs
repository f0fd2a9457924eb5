//! Parses URLs as Go's net/url does, as far as the rules of Kubernetes need it.

use crate::go_quote::go_quote;
use crate::netip;

/// The parts of a URL. Missing parts are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Url {
    /// Such as `https`, in lower case.
    pub scheme: String,
    /// The text after the scheme, if it does not begin with a slash: `a@b` in `mailto:a@b`.
    pub opaque: String,
    /// The text before the `@`.
    pub user: Option<String>,
    /// The name or address, with its port.
    pub host: String,
    /// The text after the host, escaped.
    pub path: String,
    /// The text after the first `?`.
    pub query: String,
    /// The text after the first `#`.
    pub fragment: String,
}

impl Url {
    /// Parses a URL.
    ///
    /// # Errors
    /// Go's message: `parse "...": missing protocol scheme`.
    pub fn parse(text: &str) -> Result<Url, String> {
        let (rest, fragment) = text.split_once('#').unwrap_or((text, ""));
        let mut url = parse(rest, false).map_err(|error| format!("parse {}: {error}", go_quote(rest)))?;
        unescape(fragment).map_err(|error| format!("parse {}: {error}", go_quote(text)))?;
        url.fragment = fragment.to_owned();
        Ok(url)
    }

    /// Parses an absolute URL, or a path that begins with a slash, without a fragment.
    ///
    /// # Errors
    /// Go's message: `parse "a/b": invalid URI for request`.
    pub fn parse_request_uri(text: &str) -> Result<Url, String> {
        parse(text, true).map_err(|error| format!("parse {}: {error}", go_quote(text)))
    }
}

/// Upstream: url.parse
fn parse(text: &str, is_request: bool) -> Result<Url, String> {
    if text.bytes().any(|byte| byte < b' ' || byte == 0x7f) {
        return Err("net/url: invalid control character in URL".to_owned());
    }
    if text.is_empty() && is_request {
        return Err("empty url".to_owned());
    }

    let (scheme, rest) = get_scheme(text)?;
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let mut url = Url { scheme: scheme.to_ascii_lowercase(), query: query.to_owned(), ..Url::default() };

    if !rest.starts_with('/') && text != "*" {
        if !scheme.is_empty() {
            return Ok(Url { opaque: rest.to_owned(), ..url });
        }
        if is_request {
            return Err("invalid URI for request".to_owned());
        }
        if rest.split('/').next().is_some_and(|first| first.contains(':')) {
            return Err("first path segment in URL cannot contain colon".to_owned());
        }
    }

    let mut path = rest;
    let may_have_host = !scheme.is_empty() || !(is_request || rest.starts_with("///"));
    if may_have_host && let Some(after_slashes) = rest.strip_prefix("//") {
        let end = after_slashes.find('/').unwrap_or(after_slashes.len());
        let (user, host) = parse_authority(&url.scheme, &after_slashes[..end])?;
        url.user = user;
        url.host = host;
        path = &after_slashes[end..];
    }

    unescape(path)?;
    url.path = path.to_owned();
    Ok(url)
}

/// Splits a URL into the scheme and the text after its colon.
fn get_scheme(text: &str) -> Result<(&str, &str), String> {
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' => {}
            b'0'..=b'9' | b'+' | b'-' | b'.' if at > 0 => {}
            b':' if at == 0 => return Err("missing protocol scheme".to_owned()),
            b':' => return Ok((&text[..at], &text[at + 1..])),
            _ => break,
        }
    }
    Ok(("", text))
}

/// Upstream: url.parseAuthority
fn parse_authority(scheme: &str, text: &str) -> Result<(Option<String>, String), String> {
    let (user, host) = text.rsplit_once('@').map_or((None, text), |(user, host)| (Some(user), host));
    let host = match host.rfind('[') {
        Some(0) => ip_literal(host)?,
        Some(_) => return Err("invalid IP-literal".to_owned()),
        None => {
            // URLs of databases list several hosts with their ports.
            let colon = if matches!(scheme, "http" | "https") { host.find(':') } else { host.rfind(':') };
            check_port(colon.map_or("", |at| &host[at..]))?;
            unescape_host(host, false)?
        }
    };

    if user.is_some_and(|user| user.chars().any(|c| !is_userinfo_char(c))) {
        return Err("net/url: invalid userinfo".to_owned());
    }
    for part in user.unwrap_or_default().splitn(2, ':') {
        unescape(part)?;
    }
    Ok((user.map(str::to_owned), host))
}

/// Checks and unescapes a host that begins with a bracket.
fn ip_literal(host: &str) -> Result<String, String> {
    let (address, port) = host[1..].rsplit_once(']').ok_or("missing ']' in host")?;
    check_port(port)?;

    let (address, zone) = address.split_at(address.find("%25").unwrap_or(address.len()));
    let address = unescape_host(address, false)? + &unescape_host(zone, true)?;
    let (parsed, _) = netip::parse_address(&address).map_err(|error| format!("invalid host: {error}"))?;
    if parsed.is_ipv4() {
        return Err("invalid IP-literal".to_owned());
    }
    Ok(format!("[{address}]{port}"))
}

/// Checks the text after a name or address: nothing, or a colon with any number of digits.
fn check_port(text: &str) -> Result<(), String> {
    let is_port = text.strip_prefix(':').is_some_and(|port| port.bytes().all(|byte| byte.is_ascii_digit()));
    if text.is_empty() || is_port {
        Ok(())
    } else {
        Err(format!("invalid port {} after host", go_quote(text)))
    }
}

/// Names may only escape what is not ASCII; zones only what they could also contain as it is, and spaces.
fn unescape_host(text: &str, is_zone: bool) -> Result<String, String> {
    for (at, c) in text.char_indices() {
        if c == '%' {
            let byte = escaped_byte(&text[at..])?;
            let may_be_escaped =
                if is_zone { byte == b' ' || is_host_char(byte.into()) } else { !byte.is_ascii() };
            if byte != b'%' && !may_be_escaped {
                return Err(format!("invalid URL escape {}", go_quote(&text[at..at + 3])));
            }
        } else if c.is_ascii() && !is_host_char(c) {
            return Err(format!("invalid character {} in host name", go_quote(&c.to_string())));
        }
    }
    Ok(String::from_utf8_lossy(&unescape(text)?).into_owned())
}

fn is_host_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "-_.~!$&'()*+,;=:[]<>\"".contains(c)
}

fn is_userinfo_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "-._:~!$&'()*+,;=%@".contains(c)
}

/// Bytes of a text with escapes such as `%20`.
///
/// # Errors
/// Go's message: `invalid URL escape "%zz"`.
pub fn unescape(text: &str) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('%') {
        bytes.extend_from_slice(&rest.as_bytes()[..at]);
        bytes.push(escaped_byte(&rest[at..])?);
        rest = &rest[at + 3..];
    }
    bytes.extend_from_slice(rest.as_bytes());
    Ok(bytes)
}

/// Value of the escape at the start of a text.
fn escaped_byte(text: &str) -> Result<u8, String> {
    let digit = |at: usize| char::from(*text.as_bytes().get(at)?).to_digit(16);
    match (digit(1), digit(2)) {
        (Some(high), Some(low)) => Ok((high * 16 + low) as u8),
        _ => Err(format!("invalid URL escape {}", go_quote(&text[..text.ceil_char_boundary(3)]))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_match_go() {
        let url = Url::parse("HTTPS://u:p@host:443/a?b=c#d").unwrap();
        assert_eq!((url.scheme.as_str(), url.host.as_str()), ("https", "host:443"));
        assert_eq!(
            (url.user.as_deref(), url.query.as_str(), url.fragment.as_str()),
            (Some("u:p"), "b=c", "d")
        );
        assert_eq!(url.path, "/a");
        assert_eq!(Url::parse("https://[::1]:1/").unwrap().host, "[::1]:1");
        assert_eq!(Url::parse("host/path").unwrap(), Url { path: "host/path".into(), ..Url::default() });
        assert_eq!(Url::parse("https://[fe80::1%25eth0]").unwrap().host, "[fe80::1%eth0]");
        assert_eq!(Url::parse("db://a:1,b:2/c").unwrap().host, "a:1,b:2");
        assert_eq!(Url::parse("https:host").unwrap().host, "");
    }

    #[test]
    fn request_uris_are_absolute() {
        for text in ["https://a/b", "/a#b", "*", "mailto:a", "//no host"] {
            assert!(Url::parse_request_uri(text).is_ok(), "{text}");
        }
        assert_eq!(Url::parse_request_uri("a/b").unwrap_err(), "parse \"a/b\": invalid URI for request");
        assert!(Url::parse_request_uri("*a").is_err());
        assert_eq!(Url::parse_request_uri("").unwrap_err(), "parse \"\": empty url");
    }

    #[test]
    fn errors_match_go() {
        for (text, error) in [
            (":a", "parse \":a\": missing protocol scheme"),
            ("1a:b", "parse \"1a:b\": first path segment in URL cannot contain colon"),
            ("https://h:x/", "parse \"https://h:x/\": invalid port \":x\" after host"),
            ("http://a:1:2/", "parse \"http://a:1:2/\": invalid port \":1:2\" after host"),
            ("http://[1.2.3.4]", "parse \"http://[1.2.3.4]\": invalid IP-literal"),
            ("http://[a]", "parse \"http://[a]\": invalid host: ParseAddr(\"a\"): unable to parse IP"),
            ("http://a%41", "parse \"http://a%41\": invalid URL escape \"%41\""),
            ("http://a#%4", "parse \"http://a#%4\": invalid URL escape \"%4\""),
            ("https://a b/", "parse \"https://a b/\": invalid character \" \" in host name"),
            ("https://a/%zz", "parse \"https://a/%zz\": invalid URL escape \"%zz\""),
            ("https://a/\n", "parse \"https://a/\\n\": net/url: invalid control character in URL"),
        ] {
            assert_eq!(Url::parse(text).unwrap_err(), error);
        }
    }
}
