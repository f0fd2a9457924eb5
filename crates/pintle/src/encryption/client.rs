//! Requests the pages of `/debug/encryption`, with a progress bar.

use super::{EncryptionArgs, EncryptionFailure};
use bytes::Bytes;
use http::{Method, Request, StatusCode};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_encryption::{Inventory, InventoryPage, ScanAction};
use pintle_meta::value::parse;
use pintle_transport::{ApiEndpoint, FetchOptions, HttpClient, HttpOptions, KubeconfigChoice, Redirects};
use std::time::Duration;
use tokio::time::{sleep, timeout};

const PATH: &str = "/debug/encryption";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than the default timeout of the server, whose error says more.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

/// Attempts for each page. They outlast the election of a storage leader.
const ATTEMPTS: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_secs(1);

const FETCH: FetchOptions =
    FetchOptions { redirects: Redirects::None, body_max: 4 << 20, compression: false };

pub(super) struct Client {
    endpoint: ApiEndpoint,
    http: HttpClient,
    /// That of the first page. Behind a load balancer, the others may come from other servers.
    config_hash: Option<String>,
}

impl Client {
    pub(super) fn new(args: &EncryptionArgs) -> Result<Client, EncryptionFailure> {
        let choice = KubeconfigChoice { path: args.kubeconfig.clone(), context: args.context.clone() };
        let mut endpoint = ApiEndpoint::load(&choice, CONNECT_TIMEOUT)?;
        if let Some(url) = &args.server {
            endpoint = endpoint.with_server(url)?;
        }

        let http = HttpClient::new(endpoint.dialer(), HttpOptions::default());
        Ok(Client { endpoint, http, config_hash: None })
    }

    /// Hash of the server's configuration file; empty if it has none.
    pub(super) fn config_hash(&self) -> &str {
        self.config_hash.as_deref().unwrap_or_default()
    }

    /// The sum of all pages.
    pub(super) async fn scan(&mut self, action: ScanAction) -> Result<Inventory, EncryptionFailure> {
        let bar = progress_bar(action);
        let mut inventory = Inventory::default();
        let mut token = None;
        loop {
            let page = self.page_with_retries(action, token.as_deref()).await?;
            if *self.config_hash.get_or_insert_with(|| page.config_hash.clone()) != page.config_hash {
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
        let url = self.endpoint.url();
        let failed = |reason: String| EncryptionFailure::Request { url: url.to_owned(), reason };

        let mut request = request(action, token).map_err(|error| failed(error.to_string()))?;
        self.endpoint.prepare(&mut request, &self.endpoint.credentials().await?)?;
        let fetched = timeout(REQUEST_TIMEOUT, self.http.fetch(request, FETCH)).await;
        let response = fetched.map_err(|_| failed("no response in time".to_owned()))?.map_err(failed)?;

        let code = response.status();
        let body = response.into_body().map_err(|error| failed(error.to_string()))?;
        match code {
            StatusCode::OK => serde_json::from_slice(&body).map_err(|error| failed(error.to_string())),
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                Err(EncryptionFailure::Denied(message(code, &body)))
            }
            StatusCode::NOT_FOUND => Err(EncryptionFailure::NotPintle(url.to_owned())),
            _ => Err(failed(message(code, &body))),
        }
    }
}

fn request(action: ScanAction, token: Option<&str>) -> Result<Request<Bytes>, http::Error> {
    let method = if action == ScanAction::Rewrite { Method::POST } else { Method::GET };
    let path = match token {
        Some(token) => format!("{PATH}?continue={}", utf8_percent_encode(token, NON_ALPHANUMERIC)),
        None => PATH.to_owned(),
    };
    Request::builder().method(method).uri(path).body(Bytes::new())
}

/// The message of a Status, or else the code.
fn message(code: StatusCode, body: &[u8]) -> String {
    let status = parse(body).ok();
    let message = status.as_ref().and_then(|status| status["message"].as_str());
    message.map_or_else(|| code.to_string(), str::to_owned)
}

fn progress_bar(action: ScanAction) -> ProgressBar {
    let stage = if action == ScanAction::Rewrite { "rewriting" } else { "counting" };
    let style = ProgressStyle::with_template("{msg:10} [{bar:40}] {pos}/{len} keys {eta}")
        .unwrap_or_else(|_| ProgressStyle::default_bar());

    let bar = ProgressBar::new(0).with_style(style.progress_chars("=> "));
    bar.with_message(stage).with_finish(ProgressFinish::AndClear)
}
