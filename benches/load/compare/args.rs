//! Flags of `pintle-load compare`.

use super::rows::{FAILOVER, Kind, Row};
use crate::args::{at_least_one, positive};
use crate::cluster::ClusterArgs;
use crate::control_plane::{Deployment, Program, Shape};
use crate::failure::Failure;
use clap::Args;
use clap::builder::RangedU64ValueParser;
use std::path::{Path, PathBuf};

#[derive(Args, Clone, Debug)]
#[command(
    after_help = "Each server starts on empty storage in $TMPDIR, with TLS, RBAC, default admission, flow control, \
audit at Metadata and fsync. Requests use HTTP/2 and the token of a service account. \
With an etcd that is too old for consistent lists from the watch cache, lists are skipped.

Examples:
  pintle-load compare kube-apiserver,etcd target/release/pintle --chart cost.svg
  pintle-load compare --members 3 --apiservers 2 --rate 200 pintle
  pintle-load compare --members 3 --apiservers 1,2,4 pintle --rows get-pod
  pintle-load compare --members 3 --apiservers 2 pintle --rows failover
  pintle-load compare old=/usr/bin/pintle new=target/release/pintle
  pintle-load compare embedded=pintle separate=pintle,pintle --rows renew-lease"
)]
pub(crate) struct CompareArgs {
    /// Servers as `[LABEL=]APISERVER[,STORAGE]`. Programs whose names begin with kube-apiserver or etcd are those; all
    /// others are Pintle. Ratios are relative to the first server
    #[arg(required = true, value_name = "SERVER", value_parser = Contender::parse)]
    pub(super) contenders: Vec<Contender>,
    /// Rows to measure; by default all but busy-events, two-resources, cluster and failover
    #[arg(long, value_delimiter = ',', value_parser = Row::parser())]
    rows: Vec<Row>,
    /// Number of members of a storage cluster, with mutual TLS; adds the Node authorizer. Without STORAGE, members run
    /// the program of the API server
    #[arg(long, value_parser = at_least_one())]
    members: Option<usize>,
    /// Number of API servers, over which clients and watchers are spread; several numbers are compared
    #[arg(long, value_delimiter = ',', default_value = "1", value_parser = at_least_one())]
    #[arg(requires = "members")]
    apiservers: Vec<usize>,
    /// Number of storage clusters: 1, or 2 with Secrets in the second one; 1,2 compares both
    #[arg(long, value_delimiter = ',', default_value = "1", value_parser = one_or_two())]
    #[arg(requires = "members")]
    storage_clusters: Vec<usize>,
    /// Also measure each row of single objects at this number of requests per second; latency then counts from the
    /// time at which a request is due
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(super) rate: Option<u32>,
    /// Number of measurements of each row and server; the median counts
    #[arg(long, default_value_t = 3, value_parser = at_least_one())]
    pub(super) rounds: usize,
    /// Multiplier of the number of requests, and of the duration of watches
    #[arg(long, value_name = "FACTOR", default_value_t = 1.0, value_parser = positive)]
    pub(super) scale: f64,
    /// Number of concurrent clients for each API server and storage cluster; those of a server share 4 connections
    #[arg(long, default_value_t = 64, value_parser = at_least_one())]
    pub(super) clients: usize,
    /// Number of watchers
    #[arg(long, default_value_t = 1000, value_parser = at_least_one())]
    pub(super) watchers: usize,
    /// Number of Pods, and of custom resources, for gets and lists
    #[arg(long, default_value_t = 5000, value_parser = at_least_one())]
    pub(super) pods: usize,
    /// Count the instructions of the API server with valgrind, instead of the CPU time of all processes
    #[arg(long, conflicts_with_all = ["members", "rate"])]
    pub(super) instructions: bool,
    /// Fail if the last server needs 5 % more instructions than this file lists, or 15 % for a list. Only the functions
    /// that serve a request count then, which needs a debug build of Pintle
    #[arg(long, value_name = "FILE", requires = "instructions")]
    pub(super) baseline: Option<PathBuf>,
    /// Write the counts to the baseline instead of checking them
    #[arg(long, requires = "baseline")]
    pub(super) record: bool,
    /// Write a chart of the ratios between the first and the last server
    #[arg(long, value_name = "FILE.svg")]
    pub(super) chart: Option<PathBuf>,
    #[command(flatten, next_help_heading = "Options of the row cluster")]
    pub(super) cluster: ClusterArgs,
}

/// One of the compared servers.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Contender {
    pub(super) label: String,
    pub(super) apiserver: Program,
    pub(super) storage: Option<Program>,
    pub(super) shape: Option<Shape>,
}

/// Reason why an argument names no server.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(super) enum ContenderError {
    #[error("expected [LABEL=]APISERVER[,STORAGE]")]
    Syntax,
    #[error("kube-apiserver needs a storage, as in kube-apiserver,etcd")]
    NoStorage,
}

impl CompareArgs {
    pub(super) fn rows(&self) -> Vec<Row> {
        if self.rows.is_empty() { Row::defaults() } else { self.rows.clone() }
    }

    fn has_cluster_row(&self) -> bool {
        self.rows.iter().any(|row| matches!(row.kind, Kind::Cluster))
    }

    /// Each server in each of the shapes.
    pub(super) fn shaped_contenders(&self) -> Vec<Contender> {
        let Some(members) = self.members else { return self.contenders.clone() };

        let mut shaped = Vec::new();
        for contender in &self.contenders {
            for &apiservers in &self.apiservers {
                for &storage_clusters in &self.storage_clusters {
                    let shape = Shape { apiservers, members, storage_clusters };
                    let label = self.label(contender, shape);
                    shaped.push(Contender { label, shape: Some(shape), ..contender.clone() });
                }
            }
        }
        shaped
    }

    /// Names the numbers in which the shapes differ.
    fn label(&self, contender: &Contender, shape: Shape) -> String {
        let mut label = contender.label.clone();
        if self.apiservers.len() > 1 {
            label.push_str(&format!(", servers: {}", shape.apiservers));
        }
        if self.storage_clusters.len() > 1 {
            label.push_str(&format!(", clusters: {}", shape.storage_clusters));
        }
        label
    }

    /// Rejects rows that a shape can't run, before any server starts.
    pub(super) fn check_rows(&self) -> Result<(), Failure> {
        let wrong = |text: &str| Err(Failure::Wrong(text.to_owned()));

        if self.has_cluster_row() && self.members.is_none() {
            return wrong("the row cluster needs the Node authorizer\nhelp: add --members 3");
        }
        if self.rows.contains(&FAILOVER) && self.apiservers.contains(&1) {
            return wrong("the row failover needs two API servers\nhelp: add --members 3 --apiservers 2");
        }
        Ok(())
    }

    /// What a reader of the results must know, in lines that fit into the chart.
    pub(super) fn settings(&self) -> Vec<String> {
        let CompareArgs { clients, watchers, pods, .. } = self;
        let factor = if self.storage_clusters.contains(&2) { " and storage cluster" } else { "" };

        let mut lines = vec![
            format!("Control plane: {}; TLS, RBAC, admission, audit, fsync.", self.control_plane()),
            format!("Saturated: {clients} clients per API server{factor} send without a pause."),
        ];
        if let Some(rate) = self.rate {
            lines.push(format!("{rate}/s: requests are due at this rate; a slower server falls behind."));
        }

        lines.push(format!("List: {pods} objects to one client. Event: to one of {watchers} watchers."));
        if self.has_cluster_row() {
            lines.push(format!("Simulated cluster: {}.", self.cluster.describe()));
        }
        lines
    }

    fn control_plane(&self) -> String {
        let Some(members) = self.members else { return "1 API server".to_owned() };

        let apiservers: Vec<String> = self.apiservers.iter().map(usize::to_string).collect();
        format!("{} API servers and {members} storage members with mutual TLS", apiservers.join("/"))
    }
}

fn one_or_two() -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..=2)
}

impl Contender {
    /// Its API servers write an audit log, and get these further flags.
    pub(super) fn deployment(&self, shape: Option<Shape>, flags: &[&str]) -> Deployment {
        let audit = ["--audit-policy-file=audit-policy.yaml", "--audit-log-path=$name.audit.log"];
        Deployment {
            apiserver: self.apiserver.clone(),
            storage: self.storage.clone(),
            shape,
            wrapper: String::new(),
            flags: audit.iter().chain(flags).map(|flag| (*flag).to_owned()).collect(),
        }
    }

    pub(super) fn parse(text: &str) -> Result<Contender, ContenderError> {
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
        Ok(Contender { label, apiserver, storage, shape: None })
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
    use clap::Parser;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        args: CompareArgs,
    }

    fn parse(words: &str) -> Result<CompareArgs, clap::Error> {
        Ok(Command::try_parse_from(format!("compare {words}").split(' '))?.args)
    }

    #[test]
    fn each_server_runs_in_each_shape() {
        let shaped = parse("--members 3 --apiservers 1,4 old new").unwrap().shaped_contenders();
        let labels: Vec<&str> = shaped.iter().map(|contender| contender.label.as_str()).collect();

        assert_eq!(labels, ["old, servers: 1", "old, servers: 4", "new, servers: 1", "new, servers: 4"]);
        assert_eq!(shaped[3].shape, Some(Shape { apiservers: 4, members: 3, storage_clusters: 1 }));
        assert_eq!(parse("pintle").unwrap().shaped_contenders()[0].shape, None);
    }

    #[test]
    fn settings_say_that_a_second_storage_cluster_has_its_own_clients() {
        let settings = |words: &str| parse(words).unwrap().settings().concat();

        assert!(settings("--members 3 pintle").contains("64 clients per API server send"));
        assert!(settings("--members 3 --storage-clusters 1,2 pintle").contains("server and storage cluster"));
    }

    #[test]
    fn settings_name_the_shape_the_rate_and_the_simulated_cluster() {
        let args = parse("--members 3 --apiservers 2 --rate 200 --rows cluster pintle").unwrap();
        let settings = args.settings().concat();

        for part in ["2 API servers and 3 storage members", "200/s: ", "100 nodes with 30 Pods each"] {
            assert!(settings.contains(part), "{settings}");
        }
    }

    #[test]
    fn shapes_and_rows_that_cannot_run_are_rejected() {
        for words in ["--apiservers 2", "--members 3 --storage-clusters 3", "--members 3 --instructions"] {
            assert!(parse(&format!("{words} pintle")).is_err(), "{words}");
        }

        let check = |words: &str| parse(words).unwrap().check_rows().is_ok();
        assert!(!check("--rows cluster pintle"));
        assert!(!check("--rows failover --members 3 --apiservers 1,2 pintle"));
        assert!(check("--rows cluster,failover --members 3 --apiservers 2 pintle"));
    }

    #[test]
    fn file_names_decide_the_implementation() {
        let expected = Contender {
            label: "kube-apiserver-1.34 + pintle".to_owned(),
            apiserver: Program::Upstream("bin/kube-apiserver-1.34".into()),
            storage: Some(Program::Pintle("etcd/pintle".into())),
            shape: None,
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
