//! Command line of `pintle top`.

use super::TopFailure;
use crate::api_client::KubeconfigArgs;
use clap::{Args, ValueEnum};
use std::num::NonZeroUsize;
use std::time::Duration;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle top
  pintle top --by user --sort requests --window 10s
  pintle top --sort denied --output table
  pintle top resources --sort writes
  pintle top largest --limit 10

On a terminal the table is live, and its last line lists the keys.
The user needs the verb get on the non-resource URL /debug/top.";

/// Arguments of `pintle top`.
#[derive(Debug, Args)]
pub struct TopArgs {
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
    /// Column by which rows are sorted; if not set, cpu for clients, writes for written, and else size
    #[arg(long, value_name = "COLUMN")]
    pub(super) sort: Option<Column>,
    /// Time to look back: 10s, 1m or 5m
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = parse_window)]
    pub(super) window: Window,
    /// Maximum number of rows
    #[arg(long, value_name = "N", value_parser = parse_limit)]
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
    /// Requests that flow control rejected with 429; hides clients without any
    Rejected,
    /// Requests that got 401 or 403; hides clients without any
    Denied,
    /// Stored bytes
    Size,
    /// Stored objects
    Objects,
    /// Writes in the window
    Writes,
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

fn parse_window(text: &str) -> Result<Window, &'static str> {
    let typed = pintle_input::duration::parse(text).ok();
    let mut windows = Window::value_variants().iter().copied();
    windows.find(|window| Some(Duration::from_secs(*window as u64)) == typed).ok_or("expected 10s, 1m or 5m")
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

impl View {
    /// The columns by which it can be sorted. The first one is the default.
    pub(super) fn columns(self) -> &'static [Column] {
        use Column::{Bytes, Cpu, Denied, Events, Objects, Rejected, Requests, Size, Watches, Writes};

        match self {
            View::Clients => &[Cpu, Requests, Bytes, Events, Watches, Rejected, Denied],
            View::Resources => &[Size, Objects, Writes],
            View::Namespaces => &[Size, Objects],
            View::Largest => &[Size, Writes],
            View::Written => &[Writes, Size],
        }
    }
}

impl Column {
    /// Whoever sorts by such a column looks for the clients that have failures, and for no others.
    pub(super) fn counts_failures(self) -> bool {
        matches!(self, Column::Rejected | Column::Denied)
    }
}

impl Choice {
    /// Rejects flags that would have no effect on the view.
    pub(super) fn check(&self) -> Result<(), TopFailure> {
        let view = name(&self.view);
        let columns = self.view.columns();
        if !columns.contains(&self.sort_column()) {
            let known = columns.iter().map(name).collect::<Vec<_>>().join(", ");
            return Err(TopFailure::NoColumn { view, column: name(&self.sort_column()), known });
        }

        let has_all_fields = Field::value_variants().iter().all(|field| self.by.contains(field));
        if self.view != View::Clients && !has_all_fields {
            return Err(TopFailure::NoGroups { view });
        }
        Ok(())
    }

    pub(super) fn sort_column(&self) -> Column {
        self.sort.unwrap_or(self.view.columns()[0])
    }

    pub(super) fn query(&self) -> Query {
        Query { is_storage: self.view != View::Clients, window_seconds: self.window as u32 }
    }
}

fn parse_limit(text: &str) -> Result<NonZeroUsize, &'static str> {
    text.parse().map_err(|_| "expected a whole number, 1 or more")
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_must_fit_the_view() {
        for line in ["", "--by user --sort denied", "resources --sort writes", "written"] {
            assert!(Choice::parse(line).check().is_ok(), "{line}");
        }

        let error = |line| Choice::parse(line).check().unwrap_err().to_string();
        assert_eq!(
            error("resources --sort cpu"),
            "the view resources has no column cpu\nhelp: sort it by one of size, objects, writes"
        );
        assert!(error("--sort size").starts_with("the view clients has no column size"));
        assert!(error("largest --by user").starts_with("the view largest can't be grouped"));
    }
}
