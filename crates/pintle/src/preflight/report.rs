//! Findings of the checks, and their output. A finding names flags, files and keys, never the content of a
//! file or a stored value.

use pintle_command::failure::Failure;
use pintle_command::terminal::printable;
use pintle_meta::KubernetesVersion;
use serde::Serialize;
use std::fmt::Write;

/// Number of keys that the text lists for a finding.
const KEYS_IN_TEXT: usize = 10;

/// What a finding means for the move, the least severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Severity {
    /// Good to know; no obstacle.
    Note,
    /// Pintle runs, but behaves differently. The operator decides.
    Warning,
    /// Pintle would not start, or can't read or compile a stored object, or a check could not run.
    Error,
}

/// What a finding is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Area {
    Manifest,
    Version,
    Flags,
    Files,
    Storage,
    Values,
    Requests,
}

/// One difference, and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Finding {
    pub(super) severity: Severity,
    pub(super) area: Area,
    pub(super) message: String,
    pub(super) help: String,
    /// Keys in storage that it applies to.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) keys: Vec<String>,
}

/// Results of all checks.
#[derive(Debug, Default)]
pub(super) struct Report {
    /// The most severe first.
    pub(super) findings: Vec<Finding>,
    /// Number of stored values that were read.
    pub(super) values: u64,
    /// Whether the verdict is also about the replacement of etcd.
    pub(super) covers_etcd: bool,
    /// Whether the verdict is about a change of the Kubernetes version, and not about a move.
    pub(super) is_change: bool,
    /// Version of the server with which flags, files and values were checked.
    pub(super) version: Option<KubernetesVersion>,
    /// Version that storage records, and that a server without a setting has.
    pub(super) recorded_version: Option<KubernetesVersion>,
    /// Whether the storage is known to have authentication enabled.
    pub(super) has_users: bool,
    /// Findings that count once that is known.
    pub(super) with_users: Vec<Finding>,
}

#[derive(Serialize)]
struct JsonReport<'a> {
    safe: bool,
    version: Option<String>,
    values: u64,
    findings: &'a [Finding],
}

impl Report {
    /// Adds a finding, unless the report has it.
    pub(super) fn add(&mut self, finding: Finding) {
        if !self.findings.contains(&finding) {
            let position = self.findings.partition_point(|other| other.severity >= finding.severity);
            self.findings.insert(position, finding);
        }
    }

    /// Adds an error.
    pub(super) fn error(&mut self, area: Area, message: impl ToString, help: &str) {
        self.add(Finding::new(Severity::Error, area, &message.to_string(), help));
    }

    /// Adds a finding that holds only if the storage has authentication enabled.
    pub(super) fn error_with_users(&mut self, finding: Finding) {
        if self.has_users { self.add(finding) } else { self.with_users.push(finding) }
    }

    /// Notes that the storage has authentication enabled.
    pub(super) fn found_users(&mut self) {
        self.has_users = true;
        std::mem::take(&mut self.with_users).into_iter().for_each(|finding| self.add(finding));
    }

    /// Adds a warning.
    pub(super) fn warning(&mut self, area: Area, message: impl ToString, help: &str) {
        self.add(Finding::new(Severity::Warning, area, &message.to_string(), help));
    }

    /// Adds a note.
    pub(super) fn note(&mut self, area: Area, message: impl ToString, help: &str) {
        self.add(Finding::new(Severity::Note, area, &message.to_string(), help));
    }

    /// Adds the error that a check was impossible after earlier errors.
    pub(super) fn not_checked(&mut self, what: &str) {
        let help = "fix the errors above, and run this command again";
        self.error(Area::Values, format!("{what} were not checked"), help);
    }

    /// Whether the move or the change is safe.
    ///
    /// # Errors
    /// The reason why it is not, with a hint.
    pub(super) fn verdict(&self, allow_warnings: bool) -> Result<(), Failure> {
        if self.count(Severity::Error) > 0 {
            let help = "fix the errors, and run this command again";
            return Err(Failure::Permanent(format!("the {} is not safe\nhelp: {help}", self.subject())));
        }
        if self.count(Severity::Warning) > 0 && !allow_warnings {
            let help = "remove the causes of the warnings, or accept them with --allow-warnings";
            return Err(Failure::Permanent(format!("Pintle would behave differently\nhelp: {help}")));
        }
        Ok(())
    }

    /// The report for people.
    pub(super) fn text(&self, allow_warnings: bool) -> String {
        let mut text: String = self.findings.iter().map(Finding::text).collect();
        if let Some(version) = self.version {
            text.push_str(&format!("Checked as Kubernetes {version}. "));
        }
        // Writing to a string does not fail.
        let _ = writeln!(
            text,
            "Stored values read: {}. Errors: {}, warnings: {}, notes: {}.",
            self.values,
            self.count(Severity::Error),
            self.count(Severity::Warning),
            self.count(Severity::Note),
        );

        if self.verdict(allow_warnings).is_ok() {
            text.push_str(&format!("The {} is safe", self.subject()));
            if !self.covers_etcd && !self.is_change {
                text.push_str(" for the API server; that of the storage was not checked");
            }
            text.push_str(
                ". docs/reference/compatibility.md has the differences that apply to every cluster.\n",
            );
        }
        text
    }

    /// The report for programs.
    pub(super) fn json(&self, allow_warnings: bool) -> String {
        let safe = self.verdict(allow_warnings).is_ok();
        let version = self.version.map(|version| version.to_string());
        let report = JsonReport { safe, version, values: self.values, findings: &self.findings };
        serde_json::to_string_pretty(&report).expect("the report has no maps, whose keys could be invalid")
    }

    fn subject(&self) -> &'static str {
        if self.is_change { "change" } else { "move" }
    }

    fn count(&self, severity: Severity) -> usize {
        self.findings.iter().filter(|finding| finding.severity == severity).count()
    }
}

impl Finding {
    /// A hint in `message` replaces `help`: the server's own errors know better what to do.
    pub(super) fn new(severity: Severity, area: Area, message: &str, help: &str) -> Finding {
        let (message, help) = message.split_once("\nhelp: ").unwrap_or((message, help));
        let help = help.replace("\nhelp: ", "; ");
        Finding { severity, area, message: message.to_owned(), help, keys: Vec::new() }
    }

    fn text(&self) -> String {
        let severity = match self.severity {
            Severity::Note => "note",
            Severity::Warning => "warning",
            Severity::Error => "error",
        };
        let mut lines = vec![format!("{severity}: {}", printable(&self.message))];

        lines.extend(self.keys.iter().take(KEYS_IN_TEXT).map(|key| format!("    {}", printable(key))));
        if self.keys.len() > KEYS_IN_TEXT {
            lines.push(format!("    and {} more; --output=json lists all", self.keys.len() - KEYS_IN_TEXT));
        }

        lines.push(format!("  help: {}\n\n", printable(&self.help)));
        lines.join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_warnings_can_be_allowed() {
        let mut report = Report::default();
        report.note(Area::Flags, "a", "b");
        assert!(report.verdict(false).is_ok());

        report.warning(Area::Flags, "a", "b");
        assert!(report.verdict(false).is_err());
        assert!(report.verdict(true).is_ok());

        report.error(Area::Flags, "a", "b");
        assert!(report.verdict(true).is_err());
        assert!(!report.text(true).contains("The move is safe"));
    }

    #[test]
    fn text_has_the_most_severe_finding_first_and_few_keys() {
        let mut report = Report::default();
        report.note(Area::Flags, "first\nhelp: its own", "general");
        let keys = vec!["/a\n\u{1b}[2J".to_owned(); KEYS_IN_TEXT + 2];
        report.add(Finding { keys, ..Finding::new(Severity::Error, Area::Values, "second", "rewrite them") });

        let text = report.text(false);
        assert!(text.starts_with("error: second\n    /a\\n\\u{1b}[2J\n"), "{text}");
        assert!(text.contains("    and 2 more; --output=json lists all\n  help: rewrite them\n"), "{text}");
        assert!(text.contains("note: first\n  help: its own\n"), "{text}");
    }
}
