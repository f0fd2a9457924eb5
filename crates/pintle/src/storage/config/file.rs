//! `--config-file`: YAML with flag names as keys. It replaces the command line and the environment, as in etcd.

use super::etcd_flags::EtcdFlags;
use super::{LogLine, Setting, usage};
use pintle_command::failure::Failure;
use pintle_meta::Value;
use pintle_schema::yaml;
use std::path::Path;

/// Paths of the sections, and the prefix of their flags.
const SECTIONS: [(&str, &str); 7] = [
    ("client-transport-security", ""),
    ("peer-transport-security", "peer-"),
    ("socket-options", "socket-"),
    ("discovery-config", "discovery-"),
    ("discovery-config.client", "discovery-"),
    ("discovery-config.client.secure", "discovery-"),
    ("discovery-config.client.auth", "discovery-"),
];
/// Paths of keys whose flag has another name, and that name.
const RENAMED: [(&str, &str); 6] = [
    ("client-transport-security.crl-file", "client-crl-file"),
    ("client-transport-security.allowed-hostname", "client-cert-allowed-hostname"),
    ("client-transport-security.allowed-cn", "client-cert-allowed-cn"),
    ("peer-transport-security.allowed-hostname", "peer-cert-allowed-hostname"),
    ("peer-transport-security.allowed-cn", "peer-cert-allowed-cn"),
    ("discovery-config.client.auth.username", "discovery-user"),
];
/// Paths of keys that have no flag, and no effect here.
const WITHOUT_FLAG: [&str; 6] = [
    "force-new-cluster-bump-amount",
    "grpc-additional-server-options",
    "client-transport-security.skip-client-san-verification",
    "discovery-config.client.max-request-bytes",
    "discovery-config.client.max-recv-bytes",
    "discovery-config.client.secure.server-name",
];

/// Reads the settings of a configuration file.
///
/// # Errors
/// If the file can't be read, a key is unknown, or a value has the wrong type.
pub(super) fn read(
    flags: &EtcdFlags,
    path: &Path,
    log_lines: &mut Vec<LogLine>,
) -> Result<Vec<Setting>, Failure> {
    let help = "--config-file must be a YAML file with etcd's keys";
    let bytes = std::fs::read(path).map_err(|error| Failure::file(path, &error, help))?;
    parse(flags, &bytes, &path.display().to_string(), log_lines)
}

fn parse(
    flags: &EtcdFlags,
    bytes: &[u8],
    file: &str,
    log_lines: &mut Vec<LogLine>,
) -> Result<Vec<Setting>, Failure> {
    let first = yaml::first_document(bytes).map_err(|error| usage(format!("{file}: {error}")))?;
    if let Some(warning) = &first.warning {
        log_lines.push(LogLine::Warning(format!("{file}: {warning}")));
    }

    let parsed = first.parsed;
    if let Some(duplicate) = parsed.overwritten.first() {
        return Err(usage(format!("{file}: {duplicate}")));
    }
    let entries = match &parsed.value {
        // etcd would start with its defaults, and so without TLS and in another directory.
        Value::Null => {
            return Err(usage(format!(
                "{file} has no settings; add them, such as `name: a`, or leave out --config-file"
            )));
        }
        value => value.as_map().ok_or_else(|| usage(format!("{file}: expected a mapping")))?,
    };

    let mut reader = KeyReader { flags, file, log_lines, settings: Vec::new() };
    for (key, value) in entries.iter() {
        reader.read(key, key, value)?;
    }
    Ok(reader.settings)
}

/// Collects the settings of a file.
struct KeyReader<'a> {
    flags: &'a EtcdFlags,
    file: &'a str,
    log_lines: &'a mut Vec<LogLine>,
    settings: Vec<Setting>,
}

impl KeyReader<'_> {
    /// Reads the key or section at `path`. A key sets `flag`, unless it is [`RENAMED`].
    fn read(&mut self, path: &str, flag: &str, value: &Value) -> Result<(), Failure> {
        let origin = format!("{}: {path}", self.file);
        if WITHOUT_FLAG.contains(&path) {
            self.log_lines.push(LogLine::Info(format!("{origin} is accepted but has no effect")));
            return Ok(());
        }

        let Some(prefix) = look_up(&SECTIONS, path) else {
            let flag = look_up(&RENAMED, path).unwrap_or(flag);
            self.settings.extend(setting(self.flags, flag, value, origin)?);
            return Ok(());
        };
        if value.is_null() {
            return Ok(());
        }

        let entries = value.as_map().ok_or_else(|| usage(format!("{origin}: expected a mapping")))?;
        for (key, value) in entries.iter() {
            self.read(&format!("{path}.{key}"), &format!("{prefix}{key}"), value)?;
        }
        Ok(())
    }
}

fn look_up(table: &[(&str, &'static str)], path: &str) -> Option<&'static str> {
    table.iter().find(|(known, _)| *known == path).map(|(_, value)| *value)
}

/// Setting of one key; `None` if its value is null.
fn setting(flags: &EtcdFlags, name: &str, value: &Value, origin: String) -> Result<Option<Setting>, Failure> {
    let Some(flag) = flags.find(name) else { return Err(usage(format!("{origin}: unknown key"))) };
    let value = match value {
        Value::Null => return Ok(None),
        // Go serializes a duration as nanoseconds.
        Value::Int(number) if flag.is_duration() => format!("{number}ns"),
        Value::List(values) => {
            let texts: Option<Vec<&str>> = values.iter().map(Value::as_str).collect();
            texts.ok_or_else(|| usage(format!("{origin}: expected a list of strings")))?.join(",")
        }
        Value::Map(_) => return Err(usage(format!("{origin}: expected a single value"))),
        Value::String(text) | Value::Number(text) => text.to_string(),
        Value::Lossy(lossy) => lossy.text().to_owned(),
        Value::Int(number) => number.to_string(),
        Value::Bool(is_on) => is_on.to_string(),
        Value::Float(number) => number.to_string(),
    };
    Ok(Some(Setting { name: name.to_owned(), value, origin }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Vec<String>, String> {
        let settings = parse(&EtcdFlags::load(), text.as_bytes(), "etcd.yaml", &mut Vec::new())
            .map_err(|error| error.to_string())?;
        Ok(settings.into_iter().map(|Setting { name, value, .. }| format!("{name}={value}")).collect())
    }

    /// Types of values in etcd's etcd.conf.yml.sample.
    #[test]
    fn keys_are_converted_to_flags() {
        let text = "\
name: 'one'
data-dir:
snapshot-count: 10000
strict-reconfig-check: true
watch-progress-notify-interval: 5000000000
log-outputs: [stderr]
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
client-transport-security:
  cert-file: server.crt
  client-cert-auth: true
  allowed-hostname: [a, b]
  crl-file: clients.crl
peer-transport-security:
  cert-file: peer.crt
  client-cert-auth: false
  allowed-cn: [c]
  crl-file: peers.crl
";
        let mut settings = read(text).unwrap();
        settings.sort();
        let expected = [
            "cert-file=server.crt",
            "cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
            "client-cert-allowed-hostname=a,b",
            "client-cert-auth=true",
            "client-crl-file=clients.crl",
            "log-outputs=stderr",
            "name=one",
            "peer-cert-allowed-cn=c",
            "peer-cert-file=peer.crt",
            "peer-client-cert-auth=false",
            "peer-crl-file=peers.crl",
            "snapshot-count=10000",
            "strict-reconfig-check=true",
            "watch-progress-notify-interval=5000000000ns",
        ];
        assert_eq!(settings, expected);
        assert_eq!(read("---\n# licence\n---\nname: one").unwrap(), ["name=one"]);
        assert_eq!(read("history-retention: 7d").unwrap(), ["history-retention=7d"]);
    }

    #[test]
    fn errors_contain_file_and_key() {
        let cases = [
            ("", "etcd.yaml has no settings"),
            ("nam: one", "etcd.yaml: nam: unknown key\n"),
            (
                "client-transport-security:\n  allowed-ou: [a]",
                "etcd.yaml: client-transport-security.allowed-ou: ",
            ),
            ("name: {a: b}", "etcd.yaml: name: expected a single value\n"),
            ("name: a\nname: b", "etcd.yaml: line 2: key \"name\" already set in map\n"),
            ("- a", "etcd.yaml: expected a mapping\n"),
            ("peer-transport-security: true", "etcd.yaml: peer-transport-security: expected a mapping\n"),
        ];
        for (text, expected) in cases {
            let error = read(text).unwrap_err();
            assert!(error.starts_with(expected), "{text}: {error}");
        }
    }
}
