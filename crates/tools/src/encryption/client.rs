//! Requests the pages of `/debug/encryption`, with a progress bar.

use super::{EncryptionArgs, EncryptionFailure};
use crate::api_client::{ApiClient, ApiError};
use http::{Method, Request, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_command::terminal::progress_bar;
use pintle_encryption::{Inventory, InventoryPage, ScanAction};
use std::time::Duration;
use tokio::time::sleep;

const PATH: &str = "/debug/encryption";

/// Attempts for each page. They outlast the election of a storage leader.
const ATTEMPTS: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_secs(1);

pub(super) struct Client {
    api: ApiClient,
    /// That of the first page. Behind a load balancer, the others may come from other servers.
    config_hash: Option<String>,
}

impl Client {
    pub(super) fn new(args: &EncryptionArgs) -> Result<Client, EncryptionFailure> {
        Ok(Client { api: ApiClient::new(&args.kubeconfig)?, config_hash: None })
    }

    /// Hash of the server's configuration file; empty if it has none.
    pub(super) fn config_hash(&self) -> &str {
        self.config_hash.as_deref().unwrap_or_default()
    }

    /// The sum of all pages.
    pub(super) async fn scan(&mut self, action: ScanAction) -> Result<Inventory, EncryptionFailure> {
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
