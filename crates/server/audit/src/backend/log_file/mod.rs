//! Log file of audit events, one line each.
//!
//! Upstream: k8s.io/apiserver/plugin/pkg/audit/log, gopkg.in/natefinch/lumberjack.v2

mod rotation;

use bytes::Bytes;
use parking_lot::Mutex;
use pintle_config::AuditLogConfig;
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use pintle_meta::value::parse;
use pintle_sources::Sources;
use rotation::RotatingFile;
use std::borrow::Cow;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use tokio_util::task::TaskTracker;

/// Log file, or standard output.
#[derive(Debug)]
pub(crate) struct LogFile {
    is_json: bool,
    output: Mutex<Output>,
}

#[derive(Debug)]
enum Output {
    Stdout,
    File(RotatingFile),
}

/// Log file that can't be opened.
#[derive(Debug, thiserror::Error)]
#[error("opening the audit log {path}: {source}", path = path.display())]
pub struct LogFileError {
    path: PathBuf,
    source: io::Error,
}

impl LogFile {
    /// Opens the file, and creates it and its directory if they don't exist. Only the owner can read them.
    ///
    /// Upstream: options.getWriter
    pub(super) fn open(
        config: &AuditLogConfig,
        sources: Sources,
        tasks: &TaskTracker,
    ) -> Result<LogFile, LogFileError> {
        // Opened again, a redirected output would have two positions, and log lines would overwrite events.
        let output = if config.path == Path::new("-") || config.path == Path::new("/dev/stdout") {
            Output::Stdout
        } else {
            let file = RotatingFile::open(config, sources, tasks)
                .map_err(|source| LogFileError { path: config.path.clone(), source })?;
            Output::File(file)
        };

        Ok(LogFile { is_json: config.json, output: Mutex::new(output) })
    }

    /// Writes events. Blocks for as long as the disk, or the reader of a pipe, needs.
    pub(super) fn write(&self, events: &[Bytes]) -> io::Result<()> {
        let lines = self.lines(events);
        self.output.lock().write(&lines)
    }

    fn lines<'a>(&self, events: &'a [Bytes]) -> Cow<'a, [Bytes]> {
        if self.is_json {
            return Cow::Borrowed(events);
        }
        Cow::Owned(events.iter().map(|event| legacy_line(event)).collect())
    }
}

impl Output {
    fn write(&mut self, lines: &[Bytes]) -> io::Result<()> {
        match self {
            Output::File(file) => file.write(lines),
            Output::Stdout => {
                let mut stdout = io::stdout().lock();
                for line in lines {
                    stdout.write_all(line)?;
                }
                stdout.flush()
            }
        }
    }
}

/// Line for an encoded event in the legacy format, which is text with part of the event's data.
///
/// Upstream: audit.EventString
fn legacy_line(event: &[u8]) -> Bytes {
    let event = parse(event).unwrap_or_default();
    let text = |path: &[&str], missing: &str| {
        let text = event.text_at(path);
        go_quote(if text.is_empty() { missing } else { text })
    };
    let groups = |user: &str, missing: &str| go_quote(&quoted_groups(&event[user]["groups"], missing));

    let response = match event["responseStatus"]["code"].as_int() {
        Some(code) => code.to_string(),
        None => "<deferred>".to_owned(),
    };
    let address = event.items_at(&["sourceIPs"]).first().and_then(Value::as_str);

    let line = format!(
        "{} AUDIT: id={} stage={} ip={} method={} user={} groups={} as={} asgroups={} user-agent={} namespace={} uri={} \
         response=\"{response}\"\n",
        time(event.text_at(&["requestReceivedTimestamp"])),
        text(&["auditID"], ""),
        text(&["stage"], ""),
        go_quote(address.unwrap_or("<unknown>")),
        text(&["verb"], ""),
        text(&["user", "username"], "<none>"),
        groups("user", "<none>"),
        text(&["impersonatedUser", "username"], "<self>"),
        groups("impersonatedUser", "<lookup>"),
        text(&["userAgent"], ""),
        text(&["objectRef", "namespace"], "<none>"),
        text(&["requestURI"], ""),
    );
    line.into()
}

/// Go's RFC3339Nano has no zeros at the end of a fraction.
fn time(text: &str) -> String {
    let digits = text.trim_end_matches('Z').trim_end_matches('0').trim_end_matches('.');
    format!("{digits}Z")
}

fn quoted_groups(groups: &Value, missing: &str) -> String {
    let Some(groups) = groups.as_list() else { return missing.to_owned() };

    let quoted: Vec<String> = groups.iter().filter_map(Value::as_str).map(go_quote).collect();
    quoted.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_is_that_of_kube_apiserver() {
        let event = br#"{"auditID":"1","stage":"ResponseComplete","requestURI":"/api","verb":"get",
            "user":{"username":"bob","groups":["a","b"]},"sourceIPs":["::1"],"userAgent":"curl",
            "responseStatus":{"code":200},"requestReceivedTimestamp":"2024-01-02T03:04:05.120000Z"}"#;
        assert_eq!(
            legacy_line(event),
            "2024-01-02T03:04:05.12Z AUDIT: id=\"1\" stage=\"ResponseComplete\" ip=\"::1\" method=\"get\" user=\"bob\" \
             groups=\"\\\"a\\\",\\\"b\\\"\" as=\"<self>\" asgroups=\"<lookup>\" user-agent=\"curl\" \
             namespace=\"<none>\" uri=\"/api\" response=\"200\"\n"
        );
    }
}
