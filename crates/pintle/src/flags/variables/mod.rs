//! The environment variables that kube-apiserver and etcd read through their libraries. Each is honoured, or named in
//! the log and by `pintle preflight`. Values are never shown, since some have credentials.

mod table;

use crate::span_export;
use crate::storage::config::LogLine;
use std::collections::BTreeMap;
use table::{Support, VARIABLES, Variables};

/// The server that has an environment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Server {
    Apiserver,
    Member,
}

/// Variables by name. An empty one counts as unset, and a value is `None` if only the kubelet knows it. It has no
/// `Debug`, so that it can't reach a log.
#[derive(Default)]
pub(crate) struct Environment(BTreeMap<String, Option<String>>);

impl Environment {
    pub(crate) fn new<'a>(variables: impl IntoIterator<Item = (&'a str, Option<&'a str>)>) -> Environment {
        let trimmed = variables.into_iter().map(|(name, value)| (name, value.map(str::trim)));
        let set = trimmed.filter(|(_, value)| *value != Some(""));
        Environment(set.map(|(name, value)| (name.to_owned(), value.map(str::to_owned))).collect())
    }

    pub(crate) fn of_process() -> Environment {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        let variables = Vec::from_iter(std::env::vars_os().map(|(name, value)| (text(name), text(value))));
        Environment::new(variables.iter().map(|(name, value)| (name.as_str(), Some(value.as_str()))))
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// The value, without the white space around it.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_deref()
    }

    /// One line for each variable that this server does not honour in full.
    pub(crate) fn log_lines(&self, server: Server) -> Vec<LogLine> {
        let line = |name: &String| {
            let warning =
                |text: String| Some(LogLine::Warning(format!("environment variable {name} {text}")));
            match find(name)?.support(server) {
                Support::Unread => None,
                Support::Honoured(_) => warning(span_export::problem_of(name, self.get(name)?)?),
                Support::Except(exception) => {
                    Some(LogLine::Info(format!("environment variable {name} is used, but {exception}")))
                }
                Support::NoEffect(reason) => warning(format!("has no effect: {reason}")),
                Support::Unsupported(consequence) => warning(format!("is not supported: {consequence}")),
            }
        };
        self.0.keys().filter_map(line).collect()
    }
}

impl Variables {
    fn support(&self, server: Server) -> Support {
        match server {
            Server::Apiserver => self.apiserver,
            Server::Member => self.member,
        }
    }
}

/// The first row that has a name.
fn find(name: &str) -> Option<&'static Variables> {
    let matches = |pattern: &&str| match pattern.strip_suffix('*') {
        Some(prefix) => name.starts_with(prefix) && !is_of_service(name),
        None => name == *pattern,
    };
    VARIABLES.iter().find(|row| row.names.iter().any(matches))
}

/// The kubelet adds variables for each Service, such as `OTEL_COLLECTOR_PORT` for `otel-collector`.
///
/// Upstream: envvars.FromServices
fn is_of_service(name: &str) -> bool {
    let has_number = |rest: &str| rest.starts_with(|letter: char| letter.is_ascii_digit());
    name.ends_with("_SERVICE_HOST")
        || name.ends_with("_PORT")
        || name.contains("_SERVICE_PORT_")
        || name.split("_PORT_").skip(1).any(has_number)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::generated_page;

    fn lines(server: Server, variables: &[(&str, &str)]) -> Vec<LogLine> {
        Environment::new(variables.iter().map(|(name, value)| (*name, Some(*value)))).log_lines(server)
    }

    #[test]
    fn variable_without_effect_is_named_once_and_without_its_value() {
        for (server, name) in [
            (Server::Apiserver, "GOMEMLIMIT"),
            (Server::Apiserver, "KUBE_FEATURE_WatchListClient"),
            (Server::Apiserver, "OTEL_SERVICE_NAME"),
            (Server::Apiserver, "OTEL_EXPORTER_OTLP_TRACES_COMPRESSION"),
            (Server::Member, "GRPC_GO_LOG_SEVERITY_LEVEL"),
            (Server::Member, "OTEL_EXPORTER_OTLP_ENDPOINT"),
            (Server::Member, "https_proxy"),
        ] {
            let lines = lines(server, &[(name, "secret")]);
            let [LogLine::Warning(text)] = &lines[..] else { panic!("{name}: {lines:?}") };
            assert!(text.contains(&format!(" {name} has no effect: ")) && !text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn honoured_empty_and_foreign_variables_are_not_named() {
        let variables = [
            ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://collector:4317"),
            ("OTEL_RESOURCE_ATTRIBUTES", "a=b"),
            ("OTEL_EXPORTER_OTLP_HEADERS", "a=b"),
            ("GOGC", " "),
            ("GOPATH", "/go"),
            ("KUBE_DNS_SERVICE_HOST", "192.0.2.1"),
            ("OTEL_COLLECTOR_SERVICE_HOST", "192.0.2.2"),
            ("OTEL_COLLECTOR_SERVICE_PORT_OTLP", "4317"),
            ("OTEL_COLLECTOR_PORT", "tcp://192.0.2.2:4317"),
            ("OTEL_COLLECTOR_PORT_4317_TCP_ADDR", "192.0.2.2"),
        ];
        assert_eq!(lines(Server::Apiserver, &variables), []);
    }

    #[test]
    fn honoured_variable_with_an_unusable_value_is_named() {
        for name in ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_RESOURCE_ATTRIBUTES"] {
            let lines = lines(Server::Apiserver, &[(name, "https://user:secret@collector")]);
            let [LogLine::Warning(text)] = &lines[..] else { panic!("{name}: {lines:?}") };
            assert!(text.contains(name) && !text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn no_row_is_hidden_by_an_earlier_one() {
        for row in VARIABLES {
            for name in row.names {
                assert_eq!(find(&name.replace('*', "X")).unwrap().names, row.names, "{name}");
            }
        }
    }

    #[test]
    fn variable_reference_is_current() {
        let describe = |support: Support| match support {
            Support::Unread => "not read".to_owned(),
            Support::Honoured(effect) => effect.to_owned(),
            Support::Except(exception) => format!("used, but {exception}"),
            Support::NoEffect(reason) => format!("**no effect**: {reason}"),
            Support::Unsupported(consequence) => format!("**not supported**: {consequence}"),
        };

        let mut table = "| variable | API server | storage member |\n|---|---|---|".to_owned();
        for row in VARIABLES {
            let member =
                if row.member == row.apiserver { "the same".to_owned() } else { describe(row.member) };
            table += &format!("\n| `{}` | {} | {member} |", row.names.join("`, `"), describe(row.apiserver));
        }
        generated_page::assert_current("environment.md", &[table]);
    }
}
