//! Log file of audit events, one line each.
//!
//! Upstream: k8s.io/apiserver/plugin/pkg/audit/log, gopkg.in/natefinch/lumberjack.v2

mod backups;
mod legacy;
mod rotation;

use bytes::Bytes;
use parking_lot::Mutex;
use pintle_config::AuditLogConfig;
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
        let output = if config.path == Path::new("-") {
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
        Cow::Owned(events.iter().map(|event| legacy::legacy_line(event)).collect())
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
