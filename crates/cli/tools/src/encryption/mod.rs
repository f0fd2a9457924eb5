//! `pintle encryption`: counts and rewrites stored values through an API server, which has the keys.

mod report;

use crate::api_client::{ApiClient, ApiError, KubeconfigArgs};
use crate::archive_key::ArchiveKeyArgs;
use clap::{Args, Subcommand};
use http::{Method, Request, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_archive::OldValuesReport;
use pintle_command::failure::Failure;
use pintle_command::terminal::{progress_bar, spinner};
use pintle_command::{errln, runtime, terminal};
use pintle_encryption::{Inventory, InventoryPage, ScanAction, ValueState};
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::time::sleep;

const PATH: &str = "/debug/encryption";

/// Attempts for each page. They outlast the election of a storage leader.
const ATTEMPTS: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle encryption status
  pintle encryption status --server https://10.0.0.2:6443
  pintle encryption rewrite --kubeconfig /etc/kubernetes/admin.conf

The user needs the verbs get and post on the non-resource URL /debug/encryption.";

/// Arguments of `pintle encryption`.
#[derive(Debug, Args)]
pub struct EncryptionArgs {
    #[command(subcommand)]
    command: EncryptionCommand,
    #[command(flatten)]
    kubeconfig: KubeconfigArgs,
    /// Directory or s3:// URL of an archive of the storage; warns of old keys that it still needs
    #[arg(long, global = true, env = "PINTLE_ARCHIVE", hide_env_values = true, value_name = "URL")]
    archive: Option<String>,
    #[command(flatten)]
    archive_key: ArchiveKeyArgs,
}

#[derive(Clone, Copy, Debug, Subcommand)]
enum EncryptionCommand {
    /// Count stored values by resource and key, and name the old keys and plain values in history; fails if one can't be decrypted
    Status,
    /// Store all stale values again with the first key; run it again to resume; fails if any are left
    Rewrite,
}

/// Error of the command, with what to do next.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EncryptionFailure {
    #[error(transparent)]
    Endpoint(#[from] pintle_transport::EndpointError),
    #[error(
        "request to {url} failed: {reason}\nhelp: run the command again; values that are rewritten stay so"
    )]
    Request { url: String, reason: String },
    #[error("{0}\nhelp: use the kubeconfig of a cluster administrator")]
    Denied(String),
    #[error(
        "{0} does not serve /debug/encryption\nhelp: name a Pintle API server of this release with --server"
    )]
    NotPintle(String),
    #[error(
        "the API servers have different encryption configurations, or it has just changed\nhelp: wait until all \
         have loaded the same file, and run the command again"
    )]
    ConfigChanged,
    #[error(
        "stored values that can't be decrypted: {0}\nhelp: add their keys to --encryption-provider-config"
    )]
    Unreadable(u64),
    #[error(
        "stored values that are still stale: {0}\nhelp: check that all API servers encrypt with the same key \
         and have healthy KMS plugins, and run the command again"
    )]
    Stale(u64),
    #[error(
        "stored values that may be stale, because their KMS plugin reports no key ID: {0}\nhelp: repair the \
         plugin, and run the command again"
    )]
    Unknown(u64),
}

impl From<EncryptionFailure> for Failure {
    fn from(error: EncryptionFailure) -> Failure {
        Failure::Other(error.to_string())
    }
}

/// Runs the command.
///
/// # Errors
/// If a request fails, or values are unreadable or still stale.
pub fn run(args: &EncryptionArgs) -> Result<(), Failure> {
    runtime::block_on(&mut Builder::new_current_thread(), run_command(args))
}

async fn run_command(args: &EncryptionArgs) -> Result<(), Failure> {
    let mut client = Client::new(args)?;
    let is_rewrite = matches!(args.command, EncryptionCommand::Rewrite);
    if is_rewrite {
        let rewrite = client.scan(ScanAction::Rewrite).await?;
        terminal::print(&report::rewrite(&rewrite))?;
    }

    // After a rewrite, this finds what other servers have written with an old key in the meantime.
    let inventory = client.scan(ScanAction::Count).await?;
    terminal::print(&report::status(client.config_hash(), &inventory))?;
    for warning in &inventory.warnings {
        errln!("warning: {warning}");
    }

    terminal::print(&report::history(&client.history().await, &inventory))?;

    match &args.archive {
        Some(url) => {
            let reader = args.archive_key.reader(url).await?;
            terminal::print_to_stderr(&report::archive_warnings(reader.encryption_keys(), &inventory));
        }
        None if is_rewrite => errln!(
            "note: storage has the old values until its next compaction, and backups and archives keep them; --archive \
             shows which keys an archive needs"
        ),
        None => {}
    }

    let unreadable = inventory.total(ValueState::Unreadable);
    if unreadable > 0 {
        return Err(EncryptionFailure::Unreadable(unreadable).into());
    }

    let unknown = inventory.total(ValueState::Unknown);
    if unknown > 0 {
        return Err(EncryptionFailure::Unknown(unknown).into());
    }

    let stale = inventory.total(ValueState::Stale);
    if is_rewrite && stale > 0 {
        return Err(EncryptionFailure::Stale(stale).into());
    }
    Ok(())
}

/// Requests the pages of `/debug/encryption`, with a progress bar.
struct Client {
    api: ApiClient,
    /// That of the first page. Behind a load balancer, the others may come from other servers.
    config_hash: Option<String>,
}

impl Client {
    fn new(args: &EncryptionArgs) -> Result<Client, EncryptionFailure> {
        Ok(Client { api: ApiClient::new(&args.kubeconfig)?, config_hash: None })
    }

    /// Hash of the server's configuration file; empty if it has none.
    fn config_hash(&self) -> &str {
        self.config_hash.as_deref().unwrap_or_default()
    }

    /// What history has. A failure is part of the result, because the counts of the stored values stay valid.
    async fn history(&self) -> OldValuesReport {
        let _spinner = spinner("reading the history");
        let request = Request::builder().uri(format!("{PATH}?history=true"));
        let report = match self.api.body(request).await {
            Ok(body) => serde_json::from_slice(&body)
                .map_err(|error| format!("the API server has sent an invalid report: {error}")),
            Err(error) => Err(self.failure(error).to_string()),
        };
        report.unwrap_or_else(|problem| OldValuesReport { values: Vec::new(), problems: vec![problem] })
    }

    /// The sum of all pages.
    async fn scan(&mut self, action: ScanAction) -> Result<Inventory, EncryptionFailure> {
        let stage = if action == ScanAction::Rewrite { "rewriting" } else { "counting" };
        let bar = progress_bar("{msg:10} [{bar:40}] {pos}/{len} keys {eta}", stage, 0);

        let mut inventory = Inventory::default();
        let mut token = None;
        loop {
            let page = self.page_with_retries(action, token.as_deref()).await?;
            let first_hash = self.config_hash.get_or_insert_with(|| page.config_hash.clone());
            if *first_hash != page.config_hash {
                return Err(EncryptionFailure::ConfigChanged);
            }

            bar.set_length(bar.position() + page.read + page.remaining);
            bar.inc(page.read);
            inventory.merge(page.inventory);

            token = page.next;
            if token.is_none() {
                return Ok(inventory);
            }
        }
    }

    async fn page_with_retries(
        &self,
        action: ScanAction,
        token: Option<&str>,
    ) -> Result<InventoryPage, EncryptionFailure> {
        for _ in 1..ATTEMPTS {
            match self.page(action, token).await {
                Err(EncryptionFailure::Request { .. }) => sleep(RETRY_DELAY).await,
                outcome => return outcome,
            }
        }
        self.page(action, token).await
    }

    async fn page(
        &self,
        action: ScanAction,
        token: Option<&str>,
    ) -> Result<InventoryPage, EncryptionFailure> {
        let body = self.api.body(request(action, token)).await.map_err(|error| self.failure(error))?;
        serde_json::from_slice(&body).map_err(|error| self.failure(self.api.failed(error)))
    }

    fn failure(&self, error: ApiError) -> EncryptionFailure {
        let url = self.api.url().to_owned();
        match error {
            ApiError::Endpoint(error) => error.into(),
            ApiError::Status { code: StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN, message } => {
                EncryptionFailure::Denied(message)
            }
            ApiError::Status { code: StatusCode::NOT_FOUND, .. } => EncryptionFailure::NotPintle(url),
            ApiError::Status { message: reason, .. } | ApiError::Request { reason, .. } => {
                EncryptionFailure::Request { url, reason }
            }
        }
    }
}

fn request(action: ScanAction, token: Option<&str>) -> http::request::Builder {
    let method = if action == ScanAction::Rewrite { Method::POST } else { Method::GET };
    let path = match token {
        Some(token) => format!("{PATH}?continue={}", utf8_percent_encode(token, NON_ALPHANUMERIC)),
        None => PATH.to_owned(),
    };
    Request::builder().method(method).uri(path)
}
