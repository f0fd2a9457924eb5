//! Turns API faults on for a test server, and reports them when it stops.
//!
//! `pintle apiserver` has no flag for them, because a suite with that flag would no longer start on kube-apiserver.

use crate::options::Options;
use pintle_command::failure::Failure;
use pintle_faults::{Faults, Rules, VARIABLE};
use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;

/// Names a file to which each server appends its report, because envtest discards the output of its servers.
const REPORT_VARIABLE: &str = "PINTLE_FAULTS_REPORT";

/// The rules of the environment, if it has any.
///
/// # Errors
/// If they are invalid.
pub(crate) fn rules_of_environment() -> Result<Option<Rules>, Failure> {
    Rules::of_environment().map_err(|error| Failure::Usage(error.to_string()))
}

/// Lets a server inject faults. This is the only way to do that.
///
/// # Errors
/// If other machines could reach the server.
pub(crate) fn enable(options: &mut Options) -> Result<Arc<Faults>, Failure> {
    let address = options.bind_address.ip();
    if !address.is_loopback() {
        return Err(Failure::Usage(format!(
            "a server that injects API faults can't listen on {address}\n\
             help: set --bind-address=127.0.0.1 for a test; on any other server, unset {VARIABLE}"
        )));
    }
    Ok(Arc::clone(options.faults.insert(Arc::default())))
}

/// Writes the report when it is dropped.
pub(crate) struct PendingReport {
    faults: Arc<Faults>,
    file: Option<File>,
}

/// Says in the log that the server injects faults.
///
/// # Errors
/// If the file for the report can't be opened.
pub(crate) fn announce(faults: Arc<Faults>) -> Result<PendingReport, Failure> {
    tracing::warn!("this server injects API faults on purpose; /debug/faults has the rules and the report");

    let Some(path) = std::env::var_os(REPORT_VARIABLE).filter(|path| !path.is_empty()) else {
        return Ok(PendingReport { faults, file: None });
    };
    match File::options().create(true).append(true).open(&path) {
        Ok(file) => Ok(PendingReport { faults, file: Some(file) }),
        Err(error) => Err(Failure::file(Path::new(&path), &error, format!("correct {REPORT_VARIABLE}"))),
    }
}

impl Drop for PendingReport {
    fn drop(&mut self) {
        let report = self.faults.report();
        for rule in &report.rules {
            if rule.matched == 0 {
                tracing::warn!(rule = rule.rule, "a fault rule has never matched");
            } else {
                tracing::info!(
                    rule = rule.rule,
                    matched = rule.matched,
                    injected = rule.injected,
                    "faults injected"
                );
            }
        }

        // One write, so that the reports of parallel servers don't mix.
        if let Some(file) = &mut self.file
            && let Err(error) = file.write_all(format!("{report}\n").as_bytes())
        {
            tracing::error!(%error, "writing the report of the faults failed");
        }
    }
}
