//! The `Impersonate-*` headers.
//!
//! Upstream: impersonation.processImpersonationHeaders

use http::{HeaderMap, HeaderValue};
use pintle_context::header_text;
use pintle_identity::{User, unescaped_extra_key};
use pintle_meta::Status;
use pintle_meta::field::go_quote;
use std::collections::BTreeMap;

const PREFIX: &str = "impersonate-";
const EXTRA_PREFIX: &str = "impersonate-extra-";

/// User that the headers name; `None` without such headers.
///
/// # Errors
/// 400 if the headers have no user name.
pub fn wanted_user(headers: &HeaderMap) -> Result<Option<User>, Status> {
    if !headers.keys().any(|name| name.as_str().starts_with(PREFIX)) {
        return Ok(None);
    }

    let text = |value: &HeaderValue| header_text(value.as_bytes()).into_owned();
    let first = |name: &str| headers.get(name).map(text).unwrap_or_default();

    let mut extra: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for name in headers.keys() {
        let Some(key) = name.as_str().strip_prefix(EXTRA_PREFIX) else { continue };
        let values = extra.entry(unescaped_extra_key(key)).or_default();
        values.extend(headers.get_all(name).iter().map(text));
    }

    let user = User {
        name: first("impersonate-user"),
        uid: first("impersonate-uid"),
        groups: headers.get_all("impersonate-group").iter().map(text).collect(),
        extra: extra.into_iter().collect(),
    };

    if !user.name.is_empty() {
        return Ok(Some(user));
    }
    if user.uid.is_empty() && user.groups.is_empty() && user.extra.is_empty() {
        return Ok(None);
    }
    Err(Status::bad_request(format!("requested {} without impersonating a user name", go_user(&user))))
}

/// The user as Go prints it with `%#v`.
fn go_user(user: &User) -> String {
    let name = go_quote(&user.name);
    let uid = go_quote(&user.uid);
    let groups = if user.groups.is_empty() { "[]string(nil)".to_owned() } else { go_slice(&user.groups) };
    let extra = go_map(&user.extra);

    format!("&user.DefaultInfo{{Name:{name}, UID:{uid}, Groups:{groups}, Extra:{extra}}}")
}

fn go_slice(texts: &[String]) -> String {
    let items: Vec<String> = texts.iter().map(|text| go_quote(text)).collect();
    format!("[]string{{{}}}", items.join(", "))
}

fn go_map(extra: &[(String, Vec<String>)]) -> String {
    if extra.is_empty() {
        return "map[string][]string(nil)".to_owned();
    }

    let entries: Vec<String> =
        extra.iter().map(|(key, values)| format!("{}:{}", go_quote(key), go_slice(values))).collect();
    format!("map[string][]string{{{}}}", entries.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderName;

    fn headers(lines: &[(&str, &str)]) -> HeaderMap {
        let header =
            |(name, value): &(&str, &str)| (name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
        lines.iter().map(header).collect()
    }

    #[test]
    fn headers_name_user_groups_and_extra() {
        let user = wanted_user(&headers(&[
            ("Impersonate-User", "jane"),
            ("Impersonate-Group", "b"),
            ("Impersonate-Group", "a"),
            ("Impersonate-Extra-Acme.com%2FProject", "x"),
            ("Impersonate-Extra-Scopes", "1"),
            ("Impersonate-Extra-Scopes", "2"),
        ]));

        let user = user.unwrap().unwrap();
        assert_eq!(user.name.as_str(), "jane");
        assert_eq!(&user.groups[..], &["b".to_owned(), "a".to_owned()][..]);

        let extra = [("acme.com/project", vec!["x"]), ("scopes", vec!["1", "2"])];
        let extra =
            extra.map(|(key, values)| (key.to_owned(), values.into_iter().map(str::to_owned).collect()));
        assert_eq!(user.extra, extra);

        assert_eq!(wanted_user(&headers(&[("authorization", "x")])), Ok(None));
    }

    #[test]
    fn other_headers_need_a_user_name() {
        for (name, value, printed) in [
            (
                "impersonate-group",
                "devs",
                "UID:\"\", Groups:[]string{\"devs\"}, Extra:map[string][]string(nil)",
            ),
            ("impersonate-uid", "1", "UID:\"1\", Groups:[]string(nil), Extra:map[string][]string(nil)"),
            (
                "impersonate-extra-a",
                "b",
                "Groups:[]string(nil), Extra:map[string][]string{\"a\":[]string{\"b\"}}",
            ),
        ] {
            let status = wanted_user(&headers(&[(name, value)])).unwrap_err();
            assert_eq!(status.code, 400);
            assert!(status.message.contains(printed), "{}", status.message);
        }
    }
}
