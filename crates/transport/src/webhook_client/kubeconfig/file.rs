//! Fields of a kubeconfig file. Errors of the YAML parser and of generic decoders quote values, which may be
//! secrets here, so the errors of this module only name lines and fields.

use pintle_meta::Value;
use pintle_schema::yaml::{self, YamlError};
use std::collections::HashMap;
use std::fmt;

/// Entries of a file by name.
#[derive(Debug, Default)]
pub(super) struct File {
    pub(super) current_context: String,
    pub(super) clusters: HashMap<String, Cluster>,
    pub(super) contexts: HashMap<String, Context>,
    pub(super) users: HashMap<String, User>,
}

pub(super) struct Cluster {
    pub(super) server: String,
    pub(super) certificate_authority: String,
    pub(super) certificate_authority_data: String,
    pub(super) insecure_skip_tls_verify: bool,
    pub(super) tls_server_name: String,
    pub(super) proxy_url: String,
}

#[derive(Debug)]
pub(super) struct Context {
    pub(super) cluster: String,
    pub(super) user: String,
}

#[derive(Default)]
pub(super) struct User {
    pub(super) client_certificate: String,
    pub(super) client_certificate_data: String,
    pub(super) client_key: String,
    pub(super) client_key_data: String,
    pub(super) token: String,
    pub(super) token_file: String,
    pub(super) username: String,
    pub(super) password: String,
    /// Whether `exec` or `auth-provider` is set.
    pub(super) has_plugin: bool,
}

impl File {
    pub(super) fn parse(text: &[u8]) -> Result<File, String> {
        let document = yaml::first_document(text).map_err(|error| without_content(&error))?.parsed.value;
        if document.as_map().is_none() {
            return Err("the file must be a YAML or JSON object".to_owned());
        }

        let file = Fields { object: &document, prefix: String::new() };
        Ok(File {
            current_context: file.text("current-context")?,
            clusters: file.entries("clusters", "cluster", cluster)?,
            contexts: file.entries("contexts", "context", context)?,
            users: file.entries("users", "user", user)?,
        })
    }
}

fn cluster(fields: &Fields<'_>) -> Result<Cluster, String> {
    Ok(Cluster {
        server: fields.text("server")?,
        certificate_authority: fields.text("certificate-authority")?,
        certificate_authority_data: fields.text("certificate-authority-data")?,
        insecure_skip_tls_verify: fields.flag("insecure-skip-tls-verify")?,
        tls_server_name: fields.text("tls-server-name")?,
        proxy_url: fields.text("proxy-url")?,
    })
}

fn context(fields: &Fields<'_>) -> Result<Context, String> {
    Ok(Context { cluster: fields.text("cluster")?, user: fields.text("user")? })
}

fn user(fields: &Fields<'_>) -> Result<User, String> {
    Ok(User {
        client_certificate: fields.text("client-certificate")?,
        client_certificate_data: fields.text("client-certificate-data")?,
        client_key: fields.text("client-key")?,
        client_key_data: fields.text("client-key-data")?,
        token: fields.text("token")?,
        token_file: fields.text("tokenFile")?,
        username: fields.text("username")?,
        password: fields.text("password")?,
        has_plugin: fields.get("exec").is_some() || fields.get("auth-provider").is_some(),
    })
}

/// Text of a YAML error up to where it would quote the document. Errors with a line number quote nothing.
fn without_content(error: &YamlError) -> String {
    let text = error.to_string();
    if text.starts_with("yaml: line ") {
        return text;
    }
    let problem = text.strip_prefix("yaml: ").unwrap_or(&text);
    let problem = problem.split([':', '\'', '"', '`']).next().unwrap_or_default();
    format!("invalid YAML ({}); put values with special characters in quotes", problem.trim_end())
}

/// Object in the file.
struct Fields<'a> {
    object: &'a Value,
    /// Its path and a dot; "" for the document.
    prefix: String,
}

impl<'a> Fields<'a> {
    fn of(object: &'a Value, path: &str) -> Result<Fields<'a>, String> {
        if object.as_map().is_none() {
            return Err(format!("{path} must be an object"));
        }
        Ok(Fields { object, prefix: format!("{path}.") })
    }

    /// A field that is null is absent: `users: null` is common.
    fn get(&self, name: &str) -> Option<&'a Value> {
        self.object.get(name).filter(|value| !value.is_null())
    }

    fn text(&self, name: &str) -> Result<String, String> {
        let text = self.get(name).map_or(Some(""), Value::as_str).map(str::to_owned);
        text.ok_or_else(|| format!("{}{name} must be a string; put its value in quotes", self.prefix))
    }

    fn flag(&self, name: &str) -> Result<bool, String> {
        let flag = self.get(name).map_or(Some(false), Value::as_bool);
        flag.ok_or_else(|| format!("{}{name} must be true or false", self.prefix))
    }

    /// Items of a list by their names, each read from its field `field`. Of equal names the first is used.
    fn entries<T>(
        &self,
        list: &str,
        field: &str,
        read: fn(&Fields<'_>) -> Result<T, String>,
    ) -> Result<HashMap<String, T>, String> {
        let mut entries = HashMap::new();
        let Some(items) = self.get(list) else { return Ok(entries) };
        let items = items.as_list().ok_or_else(|| format!("{list} must be a list"))?;

        for (index, item) in items.iter().enumerate() {
            let path = format!("{list}[{index}]");
            let item = Fields::of(item, &path)?;
            let name = item.text("name")?;
            let Some(content) = item.get(field) else { continue };
            let entry = read(&Fields::of(content, &format!("{path}.{field}"))?)?;

            if entries.contains_key(&name) {
                tracing::warn!(entry = path, name, "kubeconfig file repeats a name; using its first entry");
            }
            entries.entry(name).or_insert(entry);
        }
        Ok(entries)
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
