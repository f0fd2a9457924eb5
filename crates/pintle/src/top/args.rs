//! Command line of `pintle top`.

use crate::api_client::KubeconfigArgs;
use clap::{Args, ValueEnum};
use std::num::NonZeroUsize;

pub(crate) const EXAMPLES: &str = "\
Examples:
  pintle top
  pintle top --by user --sort requests --window 10s
  pintle top --sort denied --output table
  pintle top largest --limit 10

On a terminal the table is live, and its last line lists the keys.
The user needs the verb get on the non-resource URL /debug/top.";

/// Arguments of `pintle top`.
#[derive(Debug, Args)]
pub(crate) struct TopArgs {
    #[command(flatten)]
    pub(super) choice: Choice,
    /// Print once in this format; table if the output is no terminal
    #[arg(long, short, value_name = "FORMAT")]
    pub(super) output: Option<Output>,
    /// URLs of the other API servers, in place of the endpoints of the Service kubernetes
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    pub(super) apiservers: Vec<String>,
    #[command(flatten)]
    pub(super) kubeconfig: KubeconfigArgs,
}

/// What is shown. In the live table, keys change it.
#[derive(Clone, Debug, Args)]
pub(super) struct Choice {
    /// What to show
    #[arg(default_value = "clients")]
    pub(super) view: View,
    /// Fields by which clients are grouped
    #[arg(long, value_name = "FIELDS", value_delimiter = ',', default_value = "user,agent,verb,resource")]
    pub(super) by: Vec<Field>,
    /// Column by which clients are sorted
    #[arg(long, value_name = "COLUMN", default_value = "cpu")]
    pub(super) sort: Column,
    /// Time to look back
    #[arg(long, value_name = "DURATION", default_value = "1m")]
    pub(super) window: Window,
    /// Maximum number of rows
    #[arg(long, value_name = "N")]
    pub(super) limit: Option<NonZeroUsize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum View {
    /// What the requests of each client cost
    Clients,
    /// Objects, size and writes of each resource
    Resources,
    /// The largest namespaces
    Namespaces,
    /// The largest objects
    Largest,
    /// The most often written objects
    Written,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Field {
    User,
    Agent,
    Verb,
    Resource,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Column {
    /// CPU time, in cores
    Cpu,
    /// Requests per second
    Requests,
    /// Bytes sent per second
    Bytes,
    /// Watch events per second
    Events,
    /// Open watches
    Watches,
    /// Requests that flow control rejected with 429
    Rejected,
    /// Requests that got 401 or 403
    Denied,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Window {
    #[value(name = "10s")]
    TenSeconds = 10,
    #[value(name = "1m")]
    Minute = 60,
    #[value(name = "5m")]
    FiveMinutes = 300,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Output {
    Table,
    Json,
}

/// The part of a choice that the servers are asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Query {
    pub(super) is_storage: bool,
    pub(super) window_seconds: u32,
}

impl Choice {
    pub(super) fn query(&self) -> Query {
        Query { is_storage: self.view != View::Clients, window_seconds: self.window as u32 }
    }
}

/// Name of a value on the command line.
pub(super) fn name(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

#[cfg(test)]
impl Choice {
    /// The choice of these arguments.
    pub(super) fn parse(line: &str) -> Choice {
        use clap::FromArgMatches;

        let command = Choice::augment_args(clap::Command::new("top").no_binary_name(true));
        Choice::from_arg_matches(&command.get_matches_from(line.split_whitespace())).unwrap()
    }
}
