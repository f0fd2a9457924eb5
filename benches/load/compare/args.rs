//! Flags of `pintle-load compare`.

use super::rows::Row;
use crate::args::{at_least_one, positive};
use crate::control_plane::Program;
use clap::Args;
use std::path::{Path, PathBuf};

#[derive(Args, Clone, Debug)]
#[command(
    after_help = "Each server starts on empty storage in $TMPDIR, with TLS, RBAC, default admission, flow control, \
audit at Metadata and fsync. Requests use HTTP/2 and the token of a service account. \
With an etcd that is too old for consistent lists from the watch cache, lists are skipped.

Examples:
  pintle-load compare kube-apiserver,etcd target/release/pintle --chart cost.svg
  pintle-load compare old=/usr/bin/pintle new=target/release/pintle
  pintle-load compare embedded=pintle separate=pintle,pintle --rows renew-lease"
)]
pub(crate) struct CompareArgs {
    /// Servers as [LABEL=]APISERVER[,STORAGE]. Programs whose names begin with kube-apiserver or etcd are those; all
    /// others are Pintle. Ratios are relative to the first server
    #[arg(required = true, value_name = "SERVER", value_parser = Contender::parse)]
    pub(super) contenders: Vec<Contender>,
    /// Rows to measure; by default all but busy-events
    #[arg(long, value_delimiter = ',')]
    rows: Vec<Row>,
    /// Number of measurements of each row and server; the median counts
    #[arg(long, default_value_t = 3, value_parser = at_least_one())]
    pub(super) rounds: usize,
    /// Multiplier of the number of requests, and of the duration of watches
    #[arg(long, value_name = "FACTOR", default_value_t = 1.0, value_parser = positive)]
    pub(super) scale: f64,
    /// Number of concurrent clients, which share 4 connections
    #[arg(long, default_value_t = 64, value_parser = at_least_one())]
    pub(super) clients: usize,
    /// Number of watchers
    #[arg(long, default_value_t = 1000, value_parser = at_least_one())]
    pub(super) watchers: usize,
    /// Number of Pods for gets and lists
    #[arg(long, default_value_t = 5000, value_parser = at_least_one())]
    pub(super) pods: usize,
    /// Count the instructions of the API server with valgrind, instead of the CPU time of all processes. openraft's
    /// main task and the memory monitor are left out
    #[arg(long)]
    pub(super) instructions: bool,
    /// Fail if the last server needs a quarter more instructions than this file lists
    #[arg(long, value_name = "FILE", requires = "instructions")]
    pub(super) baseline: Option<PathBuf>,
    /// Write a chart of the ratios between the first and the last server
    #[arg(long, value_name = "FILE.svg")]
    pub(super) chart: Option<PathBuf>,
}

/// One of the compared servers.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Contender {
    pub(super) label: String,
    pub(super) apiserver: Program,
    pub(super) storage: Option<Program>,
}

/// Reason why an argument names no server.
#[derive(Debug, PartialEq, thiserror::Error)]
enum ContenderError {
    #[error("expected [LABEL=]APISERVER[,STORAGE]")]
    Syntax,
    #[error("kube-apiserver needs a storage, as in kube-apiserver,etcd")]
    NoStorage,
}

impl CompareArgs {
    pub(super) fn rows(&self) -> Vec<Row> {
        if self.rows.is_empty() { Row::defaults() } else { self.rows.clone() }
    }

    /// What a reader of the results must know.
    pub(super) fn settings(&self) -> String {
        let CompareArgs { clients, watchers, pods, .. } = self;
        format!(
            "{clients} clients, {watchers} watchers, lists of {pods} Pods; TLS, RBAC, admission, audit, fsync"
        )
    }
}

impl Contender {
    fn parse(text: &str) -> Result<Contender, ContenderError> {
        let (label, paths) = text.split_once('=').unwrap_or(("", text));
        let paths: Vec<&str> = paths.split(',').collect();
        if paths.len() > 2 || paths.contains(&"") {
            return Err(ContenderError::Syntax);
        }

        let apiserver = program(paths[0], "kube-apiserver");
        let storage = paths.get(1).map(|path| program(path, "etcd"));
        if matches!(apiserver, Program::Upstream(_)) && storage.is_none() {
            return Err(ContenderError::NoStorage);
        }

        let names: Vec<&str> = paths.iter().map(|path| file_name(path)).collect();
        let label = if label.is_empty() { names.join(" + ") } else { label.to_owned() };
        Ok(Contender { label, apiserver, storage })
    }
}

fn program(path: &str, upstream_name: &str) -> Program {
    if file_name(path).starts_with(upstream_name) {
        Program::Upstream(path.into())
    } else {
        Program::Pintle(path.into())
    }
}

fn file_name(path: &str) -> &str {
    Path::new(path).file_name().and_then(|name| name.to_str()).unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_decide_the_implementation() {
        let expected = Contender {
            label: "kube-apiserver-1.34 + pintle".to_owned(),
            apiserver: Program::Upstream("bin/kube-apiserver-1.34".into()),
            storage: Some(Program::Pintle("etcd/pintle".into())),
        };
        assert_eq!(Contender::parse("bin/kube-apiserver-1.34,etcd/pintle"), Ok(expected));
        assert_eq!(Contender::parse("new=pintle").unwrap().label, "new");
    }

    #[test]
    fn incomplete_servers_are_rejected() {
        assert_eq!(Contender::parse("kube-apiserver"), Err(ContenderError::NoStorage));
        for text in ["", "new=", "pintle,", "pintle,etcd,etcd"] {
            assert_eq!(Contender::parse(text), Err(ContenderError::Syntax), "{text}");
        }
    }
}
