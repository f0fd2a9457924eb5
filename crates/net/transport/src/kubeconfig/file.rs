//! Fields of a kubeconfig file. Errors of the YAML parser and of generic decoders quote values, which may be
//! secrets here, so the errors of this module only name lines and fields.

use super::error::SettingError;
use pintle_meta::Value;
use pintle_schema::{unknown_fields, yaml};
use std::collections::HashMap;
use std::fmt;
use std::path::Path;

const FILE_FIELDS: [&str; 8] =
    ["apiVersion", "kind", "preferences", "current-context", "clusters", "contexts", "users", "extensions"];

/// Name of the extension of a cluster that a credential plugin gets.
const EXEC_EXTENSION: &str = "client.authentication.k8s.io/exec";

const EXEC_FIELDS: [&str; 7] =
    ["apiVersion", "command", "args", "env", "installHint", "provideClusterInfo", "interactiveMode"];

/// Settings of an entry, each with one that takes precedence over it. `token` is used while `tokenFile` is unreadable.
const OVERRIDDEN: [(&str, &str); 5] = [
    ("certificate-authority", "certificate-authority-data"),
    ("client-certificate", "client-certificate-data"),
    ("client-key", "client-key-data"),
    ("username", "tokenFile"),
    ("username", "token"),
];

/// Entries of a file by name.
#[derive(Debug, Default)]
pub(super) struct File {
    pub(super) current_context: String,
    pub(super) clusters: HashMap<String, Cluster>,
    pub(super) contexts: HashMap<String, Context>,
    pub(super) users: HashMap<String, User>,
}

#[derive(Default)]
pub(super) struct Cluster {
    pub(super) server: String,
    pub(super) certificate_authority: String,
    pub(super) certificate_authority_data: String,
    pub(super) insecure_skip_tls_verify: bool,
    pub(super) tls_server_name: String,
    pub(super) proxy_url: String,
    pub(super) disable_compression: bool,
    /// Extension with settings for a credential plugin, or null.
    pub(super) exec_config: Value,
}

#[derive(Debug, Default)]
pub(super) struct Context {
    pub(super) cluster: String,
    pub(super) user: String,
    pub(super) namespace: String,
}

#[derive(Default)]
pub(super) struct User {
    /// Name of the entry, once a tool has selected it.
    pub(super) name: String,
    pub(super) client_certificate: String,
    pub(super) client_certificate_data: String,
    pub(super) client_key: String,
    pub(super) client_key_data: String,
    pub(super) token: String,
    pub(super) token_file: String,
    pub(super) username: String,
    pub(super) password: String,
    pub(super) as_user: String,
    pub(super) as_uid: String,
    pub(super) as_groups: Vec<String>,
    pub(super) as_user_extra: Vec<(String, Vec<String>)>,
    pub(super) exec: Option<Exec>,
    pub(super) auth_provider: Option<Value>,
}

/// Settings of a credential plugin.
#[derive(Clone, Default)]
pub(super) struct Exec {
    pub(super) api_version: String,
    pub(super) command: String,
    pub(super) args: Vec<String>,
    /// Names and values.
    pub(super) env: Vec<(String, String)>,
    pub(super) install_hint: String,
    pub(super) provide_cluster_info: bool,
    pub(super) interactive_mode: String,
    /// Whether it may read from the terminal. That is never so in a server.
    pub(super) is_interactive: bool,
}

impl User {
    pub(super) fn has_certificate(&self) -> bool {
        !self.client_certificate.is_empty() || !self.client_certificate_data.is_empty()
    }
}

impl File {
    /// Reads the file of a webhook. A document or field that would have no effect is an error: it may be the CA that
    /// verifies the webhook, or the credentials for it.
    pub(super) fn read_strictly(path: &Path) -> Result<File, SettingError> {
        File::parse_strictly(&std::fs::read(path)?)
    }

    fn parse_strictly(text: &[u8]) -> Result<File, SettingError> {
        let mut ignored = Vec::new();
        let file = File::parse(text, &mut ignored)?;
        if ignored.is_empty() { Ok(file) } else { Err(SettingError::NoEffect(ignored)) }
    }

    /// Reads the file of a command, and logs the documents and fields in it that have no effect. kubectl shares the
    /// file, and ignores most of them, too.
    pub(super) fn read(path: &Path) -> Result<File, SettingError> {
        let text = std::fs::read(path)?;

        let mut ignored = Vec::new();
        let file = File::parse(&text, &mut ignored);
        for what in ignored {
            tracing::warn!(file = %path.display(), "part of a configuration file has no effect: {what}");
        }
        file
    }

    /// Adds the parts that have no effect to `ignored`, up to the first error.
    pub(super) fn parse(text: &[u8], ignored: &mut Vec<String>) -> Result<File, SettingError> {
        let first =
            yaml::first_document(text).map_err(|error| SettingError::Yaml(error.without_content()))?;
        let document = first.parsed.value;

        ignored.extend(first.parsed.overwritten.into_iter().map(without_malformed_key));
        ignored.extend(first.warning);
        ignored.extend(unknown_fields(&document, "", &FILE_FIELDS));
        if document.as_map().is_none() {
            return Err(SettingError::FileNotAnObject);
        }

        let mut file = Fields { object: &document, prefix: String::new(), known: Vec::new() };
        Ok(File {
            current_context: file.text("current-context")?,
            clusters: file.entries("clusters", "cluster", cluster, ignored)?,
            contexts: file.entries("contexts", "context", context, ignored)?,
            users: file.entries("users", "user", user, ignored)?,
        })
    }
}

fn cluster(fields: &mut Fields<'_>) -> Result<Cluster, SettingError> {
    let extensions = fields.object.items_at(&["extensions"]);
    let of_exec = extensions.iter().find(|extension| extension.text_at(&["name"]) == EXEC_EXTENSION);

    Ok(Cluster {
        server: fields.text("server")?,
        certificate_authority: fields.text("certificate-authority")?,
        certificate_authority_data: fields.text("certificate-authority-data")?,
        insecure_skip_tls_verify: fields.flag("insecure-skip-tls-verify")?,
        tls_server_name: fields.text("tls-server-name")?,
        proxy_url: fields.text("proxy-url")?,
        disable_compression: fields.flag("disable-compression")?,
        exec_config: of_exec.map_or(Value::Null, |extension| extension["extension"].clone()),
    })
}

fn context(fields: &mut Fields<'_>) -> Result<Context, SettingError> {
    let namespace = fields.text("namespace")?;
    Ok(Context { cluster: fields.text("cluster")?, user: fields.text("user")?, namespace })
}

fn user(fields: &mut Fields<'_>) -> Result<User, SettingError> {
    Ok(User {
        name: String::new(),
        client_certificate: fields.text("client-certificate")?,
        client_certificate_data: fields.text("client-certificate-data")?,
        client_key: fields.text("client-key")?,
        client_key_data: fields.text("client-key-data")?,
        token: fields.text("token")?,
        token_file: fields.text("tokenFile")?,
        username: fields.text("username")?,
        password: fields.text("password")?,
        as_user: fields.text("as")?,
        as_uid: fields.text("as-uid")?,
        as_groups: fields.texts("as-groups")?,
        as_user_extra: match fields.child("as-user-extra")? {
            Some(extra) => extra.lists()?,
            None => Vec::new(),
        },
        exec: fields.child("exec")?.map(exec).transpose()?,
        auth_provider: fields.get("auth-provider").cloned(),
    })
}

fn exec(mut fields: Fields<'_>) -> Result<Exec, SettingError> {
    let mut env = Vec::new();
    for (index, item) in fields.list("env")?.iter().enumerate() {
        let mut variable = Fields::of(item, &format!("{}env[{index}]", fields.prefix))?;
        env.push((variable.text("name")?, variable.text("value")?));
    }

    Ok(Exec {
        api_version: fields.text("apiVersion")?,
        command: fields.text("command")?,
        args: fields.texts("args")?,
        env,
        install_hint: fields.text("installHint")?,
        provide_cluster_info: fields.flag("provideClusterInfo")?,
        interactive_mode: fields.text("interactiveMode")?,
        is_interactive: false,
    })
}

/// The strings of a list at `path`.
fn texts(items: &[Value], path: &str) -> Result<Vec<String>, SettingError> {
    let texts: Option<Vec<String>> = items.iter().map(|item| item.as_str().map(str::to_owned)).collect();
    texts.ok_or_else(|| SettingError::NotStrings(path.to_owned()))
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

/// Object in the file.
struct Fields<'a> {
    object: &'a Value,
    /// Its path and a dot; "" for the document.
    prefix: String,
    /// Fields that were read, or that are not meant for this client.
    known: Vec<&'static str>,
}

impl<'a> Fields<'a> {
    fn of(object: &'a Value, path: &str) -> Result<Fields<'a>, SettingError> {
        if object.as_map().is_none() {
            return Err(SettingError::NotAnObject(path.to_owned()));
        }
        Ok(Fields { object, prefix: format!("{path}."), known: vec!["extensions"] })
    }

    /// A field that is null is absent: `users: null` is common.
    fn get(&mut self, name: &'static str) -> Option<&'a Value> {
        self.known.push(name);
        self.object.get(name).filter(|value| !value.is_null())
    }

    fn path_of(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn text(&mut self, name: &'static str) -> Result<String, SettingError> {
        let Some(value) = self.get(name) else { return Ok(String::new()) };
        value.as_str().map(str::to_owned).ok_or_else(|| SettingError::NotAString(self.path_of(name)))
    }

    fn flag(&mut self, name: &'static str) -> Result<bool, SettingError> {
        let Some(value) = self.get(name) else { return Ok(false) };
        value.as_bool().ok_or_else(|| SettingError::NotABool(self.path_of(name)))
    }

    fn list(&mut self, name: &'static str) -> Result<&'a [Value], SettingError> {
        let Some(value) = self.get(name) else { return Ok(&[]) };
        let list = value.as_list().ok_or_else(|| SettingError::NotAList(self.path_of(name)))?;
        Ok(list)
    }

    fn texts(&mut self, name: &'static str) -> Result<Vec<String>, SettingError> {
        texts(self.list(name)?, &self.path_of(name))
    }

    fn child(&mut self, name: &'static str) -> Result<Option<Fields<'a>>, SettingError> {
        let Some(object) = self.get(name) else { return Ok(None) };
        Fields::of(object, &self.path_of(name)).map(Some)
    }

    /// All fields, which must be lists of strings.
    fn lists(&self) -> Result<Vec<(String, Vec<String>)>, SettingError> {
        let path = self.path_of("*");
        let mut lists = Vec::new();
        for (key, value) in self.object.as_map().into_iter().flat_map(|map| map.iter()) {
            let items = value.as_list().ok_or_else(|| SettingError::NotAList(path.clone()))?;
            lists.push((key.to_string(), texts(items, &path)?));
        }
        Ok(lists)
    }

    /// Items of a list by their names, each read from its field `field`. Of equal names the first is used.
    fn entries<T>(
        &mut self,
        list: &'static str,
        field: &'static str,
        read: fn(&mut Fields<'_>) -> Result<T, SettingError>,
        ignored: &mut Vec<String>,
    ) -> Result<HashMap<String, T>, SettingError> {
        let mut entries = HashMap::new();
        let empty = Value::map();

        for (index, item) in self.list(list)?.iter().enumerate() {
            let path = format!("{list}[{index}]");
            let mut item = Fields::of(item, &path)?;
            ignored.extend(unknown_fields(item.object, &item.prefix, &["name", field]));
            let name = item.text("name")?;
            let content = item.get(field).unwrap_or(&empty);

            let mut settings = Fields::of(content, &format!("{path}.{field}"))?;
            let entry = read(&mut settings)?;
            settings.report_ignored(ignored);

            if entries.contains_key(&name) {
                ignored.push(format!("{path}, because an earlier entry has its name"));
            }
            entries.entry(name).or_insert(entry);
        }
        Ok(entries)
    }

    /// Adds the fields that are unknown, and those that are not used because another one is set or missing.
    fn report_ignored(&self, ignored: &mut Vec<String>) {
        let prefix = &self.prefix;
        ignored.extend(unknown_fields(self.object, prefix, &self.known));
        ignored.extend(unknown_fields(&self.object["exec"], &format!("{prefix}exec."), &EXEC_FIELDS));

        let has = |field: &str| !self.object.text_at(&[field]).is_empty();
        for (field, other) in OVERRIDDEN {
            if has(field) && has(other) {
                ignored.push(format!("field \"{prefix}{field}\", because {other} is set"));
            }
        }
        if has("password") && !has("username") {
            ignored.push(format!("field \"{prefix}password\", because username is not set"));
        }
    }
}

/// Prints no secrets: URLs may have passwords.
impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").finish_non_exhaustive()
    }
}

/// Prints no secrets.
impl fmt::Debug for User {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("User").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ignored_parts(text: &[u8]) -> Vec<String> {
        let mut ignored = Vec::new();
        File::parse(text, &mut ignored).unwrap();
        ignored
    }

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
    fn file_of_a_webhook_is_refused_if_a_part_would_have_no_effect() {
        for (text, part) in [
            ("clusters: [{cluster: {certificate-autority: a}}]", "clusters[0].cluster.certificate-autority"),
            ("users: [{user: {exec: {command: a, arg: [b]}}}]", "users[0].user.exec.arg"),
            ("users: [{name: a}, {name: a}]", "users[1], because an earlier entry has its name"),
            ("users: []\n---\nusers: []", "from line 2"),
        ] {
            let error = File::parse_strictly(text.as_bytes()).unwrap_err().to_string();
            assert!(error.contains(part), "{text}: {error}");
        }
        File::parse_strictly(b"preferences: {}\nusers: [{user: {token: a, tokenFile: b}}]").unwrap();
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
                    users: [{user: {token: a, username: b, password: c}}, {name: b, user: {password: c}}]";
        let expected = [
            "field \"clusters[0].cluster.certificate-authority\", because certificate-authority-data is set",
            "field \"users[0].user.username\", because token is set",
            "field \"users[1].user.password\", because username is not set",
        ];
        assert_eq!(ignored_parts(text.as_bytes()), expected);
    }
}
