//! Parts of a kubeconfig file that have no effect. client-go ignores most of them, too.

use pintle_config::{unknown_fields, warn_ignored};
use pintle_meta::Value;
use pintle_schema::yaml;
use std::path::Path;

const FILE_FIELDS: [&str; 8] =
    ["apiVersion", "kind", "preferences", "current-context", "clusters", "contexts", "users", "extensions"];

/// List of named entries.
struct Section {
    list: &'static str,
    /// Field of an entry that has its settings.
    entry: &'static str,
    /// Settings that are read, or that are not meant for this client.
    fields: &'static [&'static str],
}

const SECTIONS: [Section; 3] = [
    Section {
        list: "clusters",
        entry: "cluster",
        fields: &[
            "server",
            "certificate-authority",
            "certificate-authority-data",
            "insecure-skip-tls-verify",
            "tls-server-name",
            "proxy-url",
            "disable-compression",
            "extensions",
        ],
    },
    Section { list: "contexts", entry: "context", fields: &["cluster", "user", "namespace", "extensions"] },
    Section {
        list: "users",
        entry: "user",
        fields: &[
            "client-certificate",
            "client-certificate-data",
            "client-key",
            "client-key-data",
            "token",
            "tokenFile",
            "username",
            "password",
            "exec",
            "auth-provider",
            "extensions",
        ],
    },
];

/// Settings of an entry, each with one that takes precedence over it.
const OVERRIDDEN: [(&str, &str); 6] = [
    ("certificate-authority", "certificate-authority-data"),
    ("client-certificate", "client-certificate-data"),
    ("client-key", "client-key-data"),
    ("token", "tokenFile"),
    ("username", "tokenFile"),
    ("username", "token"),
];

/// Reads a kubeconfig file, and logs the documents and fields in it that have no effect.
///
/// # Errors
/// If the file can't be read.
pub(super) fn read_kubeconfig_text(path: &Path) -> std::io::Result<Vec<u8>> {
    let text = std::fs::read(path)?;
    for what in ignored_parts(&text) {
        warn_ignored(path, &what);
    }
    Ok(text)
}

fn ignored_parts(text: &[u8]) -> Vec<String> {
    // The decoder reports a syntax error.
    let Ok(first) = yaml::first_document(text) else { return Vec::new() };
    let document = first.parsed.value;
    let mut ignored: Vec<String> = first.parsed.duplicates.into_iter().map(without_malformed_key).collect();
    ignored.extend(first.warning);
    ignored.extend(unknown_fields(&document, "", &FILE_FIELDS));

    for Section { list, entry, fields } in SECTIONS {
        for (at, item) in document.items_at(&[list]).iter().enumerate() {
            ignored.extend(unknown_fields(item, &format!("{list}[{at}]."), &["name", entry]));

            let prefix = format!("{list}[{at}].{entry}.");
            ignored.extend(unknown_fields(&item[entry], &prefix, fields));
            ignored.extend(unused_settings(&item[entry], &prefix));
        }
    }
    ignored
}

/// Removes a key that may hold a secret from the text of a duplicate. Without a space after the colon,
/// `{token:secret}` is one key.
fn without_malformed_key(duplicate: String) -> String {
    let Some((line, rest)) = duplicate.split_once(": key ") else { return duplicate };
    let key = rest.trim_end_matches(" already set in map");
    if key.contains([':', '=', ' ']) {
        format!("{line}: malformed key already set in map")
    } else {
        duplicate
    }
}

/// One text for each known setting that is not used, because another one is set or missing.
fn unused_settings(settings: &Value, prefix: &str) -> Vec<String> {
    let has = |field: &str| !settings.text_at(&[field]).is_empty();

    let mut unused = Vec::new();
    for (field, other) in OVERRIDDEN {
        if has(field) && has(other) {
            unused.push(format!("field \"{prefix}{field}\", because {other} is set"));
        }
    }
    if has("password") && !has("username") {
        unused.push(format!("field \"{prefix}password\", because username is not set"));
    }
    unused
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_parts_are_named_without_their_content() {
        let text = "clusters:\n- name: a\n  cluster: {server: b, server: c}\n  certificate-authority: d\n\
                    users: [{name: u, user: {token:hunter2, tokenfile: hunter2}}]\n---\nusers: []";
        let expected = [
            "line 3: key \"server\" already set in map",
            "only the first document is read; ignoring all from line 6",
            "unknown field \"clusters[0].certificate-authority\"",
            "unknown field without a value at \"users[0].user.*\"",
            "unknown field \"users[0].user.tokenfile\"",
        ];
        assert_eq!(ignored_parts(text.as_bytes()), expected);
    }

    #[test]
    fn name_that_has_swallowed_a_value_is_not_shown() {
        let text = "users:\n- user:\n    token:hunter2 username: bob\n    password hunter2: x";
        let expected = "unknown field with a malformed name at \"users[0].user.*\"";
        assert_eq!(ignored_parts(text.as_bytes()), [expected; 2]);
    }

    #[test]
    fn repeated_name_that_has_swallowed_a_value_is_not_shown() {
        let expected = [
            "line 1: malformed key already set in map",
            "unknown field without a value at \"users[0].user.*\"",
        ];
        assert_eq!(ignored_parts(b"users: [{user: {token:hunter2, token:hunter2}}]"), expected);
    }

    #[test]
    fn overridden_settings_are_named() {
        let text = "clusters: [{cluster: {certificate-authority: a, certificate-authority-data: b}}]\n\
                    users: [{user: {token: a, username: b, password: c}}, {user: {password: c}}]";
        let expected = [
            "field \"clusters[0].cluster.certificate-authority\", because certificate-authority-data is set",
            "field \"users[0].user.username\", because token is set",
            "field \"users[1].user.password\", because username is not set",
        ];
        assert_eq!(ignored_parts(text.as_bytes()), expected);
    }
}
