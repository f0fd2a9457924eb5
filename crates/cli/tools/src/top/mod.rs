//! `pintle top`: who uses the API servers, and what fills their storage.
//!
//! ```text
//! cluster (asks the servers) > rows (groups and sorts) > table (text) > live (the screen), or one print
//! ```

mod args;
mod cluster;
mod live;
mod rows;
mod screen;
mod table;

pub use args::{EXAMPLES, TopArgs};

use crate::api_client::{ApiClient, ApiError};
use args::{Choice, Output, name};
use cluster::{Cluster, Reading};
use http::StatusCode;
use indicatif::ProgressBar;
use pintle_command::errln;
use pintle_command::failure::Failure;
use pintle_command::runtime;
use pintle_command::terminal::{self, printable, printable_json};
use pintle_transport::EndpointError;
use rows::Rows;
use serde::Serialize;
use std::time::Duration;
use table::Table;
use tokio::runtime::Builder;

const SPINNER_INTERVAL: Duration = Duration::from_millis(100);

/// Error of the command, with what to do next.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TopFailure {
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error("the view {view} has no column {column}\nhelp: sort it by one of {known}")]
    NoColumn { view: String, column: String, known: String },
    #[error("the view {view} can't be grouped\nhelp: leave out --by, which only groups clients")]
    NoGroups { view: String },
    #[error("{0}\nhelp: the user needs the verb get on the non-resource URL /debug/top")]
    Forbidden(String),
    #[error("{0}\nhelp: check the credentials in the kubeconfig")]
    Unauthorized(String),
    #[error(
        "the server does not serve /debug/top\nhelp: name a Pintle API server of this release with --server"
    )]
    NotPintle,
    #[error("{0}\nhelp: run the command again, or name another API server with --server")]
    Request(String),
    #[error("can't encode the result: {0}")]
    Encoding(#[from] serde_json::Error),
}

impl From<ApiError> for TopFailure {
    fn from(error: ApiError) -> TopFailure {
        let text = printable(&error.to_string());
        match error {
            ApiError::Endpoint(error) => TopFailure::Endpoint(error),
            ApiError::Status { code: StatusCode::FORBIDDEN, .. } => TopFailure::Forbidden(text),
            ApiError::Status { code: StatusCode::UNAUTHORIZED, .. } => TopFailure::Unauthorized(text),
            ApiError::Status { code: StatusCode::NOT_FOUND, .. } => TopFailure::NotPintle,
            ApiError::Status { .. } | ApiError::Request { .. } => TopFailure::Request(text),
        }
    }
}

impl From<TopFailure> for Failure {
    fn from(error: TopFailure) -> Failure {
        Failure::Other(error.to_string())
    }
}

/// Output of `--output=json`.
#[derive(Serialize)]
struct Document<'a> {
    servers: &'a [String],
    warnings: &'a [String],
    rows: Rows,
}

/// Shows the live table, or prints it once.
///
/// # Errors
/// If the flags do not fit the view, or no server responds.
pub fn run(args: &TopArgs) -> Result<(), Failure> {
    args.choice.check()?;
    runtime::block_on(&mut Builder::new_current_thread(), run_command(args))
}

async fn run_command(args: &TopArgs) -> Result<(), Failure> {
    let client = ApiClient::new(&args.kubeconfig).map_err(TopFailure::from)?;
    let mut cluster = Cluster::new(client, &args.apiservers).map_err(TopFailure::from)?;

    // Before the screen is taken over, so that an error ends the command, and a plugin can ask for a password.
    cluster.log_in().await.map_err(TopFailure::from)?;
    let spinner = ProgressBar::new_spinner().with_message("asking the API servers");
    spinner.enable_steady_tick(SPINNER_INTERVAL);
    let reading = cluster.read(args.choice.query()).await;
    spinner.finish_and_clear();
    let reading = reading.map_err(TopFailure::from)?;

    match args.output {
        None if screen::is_available() => live::run(cluster, args.choice.clone(), reading).await,
        None | Some(Output::Table) => print_table(&reading, &args.choice),
        Some(Output::Json) => print_json(&reading, &args.choice),
    }
}

fn print_table(reading: &Reading, choice: &Choice) -> Result<(), Failure> {
    let rows = Rows::new(&reading.data, choice);
    let lines = Table::new(&rows, choice).lines();
    terminal::print(&format!("{}\n", lines.join("\n")))?;

    let column = choice.sort_column();
    if column.counts_failures() && matches!(&rows, Rows::Clients(clients) if clients.is_empty()) {
        errln!("No request was {} in the last {}.", name(&column), name(&choice.window));
    }
    for warning in reading.warnings(choice.view) {
        errln!("warning: {}", printable(&warning));
    }
    Ok(())
}

fn print_json(reading: &Reading, choice: &Choice) -> Result<(), Failure> {
    let document = Document {
        servers: &reading.servers,
        warnings: &reading.warnings(choice.view),
        rows: Rows::new(&reading.data, choice),
    };
    let text = serde_json::to_string_pretty(&document).map_err(TopFailure::from)?;
    terminal::print(&format!("{}\n", printable_json(&text)))
}
