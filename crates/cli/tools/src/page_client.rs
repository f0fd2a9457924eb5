//! Reads the metrics and health checks of a server with a client certificate, where there is no kubeconfig.

use bytes::Bytes;
use http::Request;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::printable;
use pintle_tls::{ClientFiles, ClientTls};
use pintle_transport::{AllowedAddresses, Dialer, FetchOptions, HttpClient, HttpOptions, Redirects};
use std::time::Duration;
use tokio::time::timeout;

const FETCH: FetchOptions =
    FetchOptions { redirects: Redirects::None, body_max: 16 << 20, compression: false };
/// Most lines of a response that an error quotes.
const QUOTED_MAX: usize = 3;

pub(crate) struct PageClient {
    http: HttpClient,
    time_limit: Duration,
}

impl PageClient {
    pub(crate) fn new(files: ClientFiles, time_limit: Duration) -> Result<PageClient, Failure> {
        let tls = ClientTls::load_for_storage(files).map_err(failed)?.with_protocols(&["http/1.1"]);
        // Connections to members never use a proxy.
        let dialer = Dialer::new(tls, time_limit, AllowedAddresses::Anywhere).without_proxies();
        Ok(PageClient { http: HttpClient::new(dialer, HttpOptions::default()), time_limit })
    }

    /// The body of a successful response. The error of a health check names the checks that have failed.
    pub(crate) async fn get(&self, url: &str) -> Result<String, Failure> {
        let request = Request::get(url).body(Bytes::new()).map_err(failed)?;
        let fetched = timeout(self.time_limit, self.http.fetch(request, FETCH)).await;
        let (head, body) = fetched.map_err(|_| failed("no response in time"))?.map_err(failed)?.into_parts();

        let text = String::from_utf8_lossy(&body.map_err(failed)?).into_owned();
        if head.status.is_success() {
            return Ok(text);
        }
        let lines = text.lines().filter(|line| !line.starts_with("[+]")).take(QUOTED_MAX);
        Err(failed(format!("{}: {}", head.status, Vec::from_iter(lines.map(printable)).join("; "))))
    }
}
